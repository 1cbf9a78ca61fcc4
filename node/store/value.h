/* Large values: each has an allocation of its own, so that several items can
 * share it, and a part can be changed in place.
 *
 * The hash of a value is the sum (mod 2^128) of XXH3-128 over its chunks of
 * VALUE_CHUNK bytes, with their numbers as seeds. A change hashes only the
 * chunks that it touches. */
#ifndef NODE_STORE_VALUE_H
#define NODE_STORE_VALUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"
#include "util/checksum.h"

enum { VALUE_CHUNK = 4096 };

struct value {
    uint32_t refs; /* atomic; immutable while there are several */
    uint32_t kept; /* its number among the values of a trial (trial.c); or 0 */
    struct checksum128 hash;
    uint8_t data[];
};

static inline void hash_add(struct checksum128 *sum, struct checksum128 v)
{
    sum->low += v.low;
    sum->high += v.high + (sum->low < v.low);
}

static inline void hash_subtract(struct checksum128 *sum, struct checksum128 v)
{
    uint64_t borrow = sum->low < v.low;

    sum->low -= v.low;
    sum->high -= v.high + borrow;
}

/* Allocated bytes of a value of this size: up to an eighth more, so that
 * appending rarely moves it. */
size_t value_space(size_t size);
struct checksum128 value_hash(struct bytes data);
/* With one reference. NULL: out of memory. */
struct value *value_new(struct bytes data);
struct value *value_ref(struct value *v);
void value_unref(struct value *v); /* any thread */
uint32_t value_refs(const struct value *v);
/* Replace all bytes in place. False, and unchanged, if the value is shared or
 * its allocation has another size. data may belong to it. */
bool value_overwrite(struct value *v, size_t size, struct bytes data);
/* Whether value_write changes the value in place. */
bool value_stays(const struct value *v, size_t size, size_t new_size,
                 uint32_t refs_max);
/* Write part at an offset; zero bytes fill the gap before it. *v is replaced if
 * it needs more space, or if it has more than refs_max references.
 * Errors: ERR_NOMEM, unchanged. */
int value_write(struct value **v, size_t *size, size_t offset,
                struct bytes part, uint32_t refs_max);

#endif
