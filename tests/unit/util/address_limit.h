/* The setup of a group of tests in which slabs come from malloc, as they do
 * under `ulimit -v`. Earlier tests must have freed all objects. */
#ifndef TESTS_UNIT_UTIL_ADDRESS_LIMIT_H
#define TESTS_UNIT_UTIL_ADDRESS_LIMIT_H

#include <stdlib.h>
#include <sys/resource.h>

#include "util/slab.h"

/* qemu-user ignores the limit; see scripts/arm64-check. */
static inline bool can_limit_address_space(void)
{
    return getenv("EMULATOR") == NULL;
}

/* The limit is so high that a sanitizer does not reach it. */
static inline int limit_address_space(void **state)
{
    struct rlimit space;

    (void)state;
    if (getrlimit(RLIMIT_AS, &space) != 0) {
        return -1;
    }
    space.rlim_cur -= space.rlim_cur == RLIM_INFINITY;
    slab_trim();
    if (setrlimit(RLIMIT_AS, &space) != 0) {
        return -1;
    }
    slab_enable();
    return slab_get_stats().uses_malloc ? 0 : -1;
}

#endif
