/* HyperLogLog in the encoding of Redis, so that values move between both.
 *
 * Layout: "HYLL" | u8 encoding | 3 unused bytes | u64 cached count, which is
 * stale if its highest bit is set | the registers.
 *   0, dense   6 bits for each register, from the lowest bit of a byte on
 *   1, sparse  runs of equal registers; each length and value is less 1:
 *              00llllll zeros | 01llllll llllllll zeros | 1vvvvvll a value
 *
 * Part of the replicated behavior, and the same on every processor. Pure.
 * Source of the estimate: Ertl, New cardinality estimation algorithms for
 * HyperLogLog sketches, 2017, algorithm 6. */
#ifndef NODE_COMMAND_HLL_H
#define NODE_COMMAND_HLL_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

enum {
    HLL_REGISTERS = 1 << 14,
    HLL_HEAD_SIZE = 16,
    HLL_DENSE_SIZE = HLL_HEAD_SIZE + HLL_REGISTERS * 6 / 8
};

/* Decoded. All zero bytes are an empty one. */
struct hll {
    uint8_t registers[HLL_REGISTERS];
    bool is_dense; /* it is encoded so even if it would fit the sparse form */
};

/* Whether a value has a valid head and, if it is dense, the right size. The
 * other functions need such a value. */
bool hll_is_value(struct bytes value);
bool hll_is_dense(struct bytes value);
/* False if the cached count is stale. */
bool hll_get_cached(struct bytes value, int64_t *count);
/* Whether adding the element would change a dense value. */
bool hll_dense_lacks(struct bytes value, struct bytes element);

/* Add all elements of a value. False if its runs are corrupt; h is then
 * changed in part. */
bool hll_merge(struct hll *h, struct bytes value);
/* True if a register has changed. */
bool hll_add(struct hll *h, struct bytes element);
int64_t hll_count(const struct hll *h);
/* The cached count of the result is stale. The result borrows from `out`. */
struct bytes hll_encode(const struct hll *h, uint8_t out[HLL_DENSE_SIZE]);

#endif
