/* Damages encoded proposals, which must be rejected. The bytes are in an
 * allocation of their own, so that the sanitizer detects reads after their end.
 */
#ifndef TESTS_UNIT_NODE_COMMAND_PROPOSAL_DAMAGE_H
#define TESTS_UNIT_NODE_COMMAND_PROPOSAL_DAMAGE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/command/proposal.h"
#include "util/err.h"

/* Decode invalid bytes, and free them. Returns the error. */
static inline int decode_refused(uint8_t *bytes, size_t size)
{
    struct proposal p;
    int rc = proposal_decode(bytes, size, &p);

    assert_int_not_equal(rc, 0);
    free(bytes);
    return rc;
}

/* Copy the first bytes of a proposal, followed by zeros. The caller frees them.
 */
static inline uint8_t *copy_of(const uint8_t *bytes, size_t size, size_t space)
{
    uint8_t *copy = calloc(1, space > 0 ? space : 1);

    assert_non_null(copy);
    memcpy(copy, bytes, size);
    return copy;
}

/* Every prefix must be rejected, and also one additional byte. */
static inline void assert_only_complete(const uint8_t *bytes, size_t size)
{
    for (size_t n = 0; n < size; n++) {
        assert_int_equal(decode_refused(copy_of(bytes, n, n), n), ERR_CORRUPT);
    }
    assert_int_equal(decode_refused(copy_of(bytes, size, size + 1), size + 1),
                     ERR_CORRUPT);
}

/* The error after changing the byte at `at`. */
static inline int decode_changed(const uint8_t *bytes, size_t size, size_t at,
                                 uint8_t to)
{
    uint8_t *copy = copy_of(bytes, size, size);

    copy[at] = to;
    return decode_refused(copy, size);
}

/* Copy the bytes and change n of them at random. True if the result is valid
 * and was decoded. Else one of the two errors must be returned. */
static inline bool decode_damaged(const uint8_t *bytes, size_t size,
                                  unsigned n_changes, uint8_t *copy,
                                  struct proposal *p)
{
    int rc;

    memcpy(copy, bytes, size);
    while (n_changes-- > 0) {
        copy[(unsigned)rand() % size] = (uint8_t)rand();
    }
    rc = proposal_decode(copy, size, p);
    assert_true(rc == 0 || rc == ERR_CORRUPT || rc == ERR_VERSION);
    return rc == 0;
}

#endif
