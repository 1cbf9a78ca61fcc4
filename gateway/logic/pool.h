/* Reuses small blocks of memory. A pipeline allocates and frees many calls at
 * once, and malloc has only a few blocks of each size ready.
 *
 * All gateways of a process share the pool, so they need the same thread. */
#ifndef GATEWAY_LOGIC_POOL_H
#define GATEWAY_LOGIC_POOL_H

#include <stddef.h>

/* size must not be 0. NULL: out of memory. */
void *pool_alloc(size_t size);
/* size: as for pool_alloc. */
void pool_free(void *block, size_t size);

#endif
