/* HyperLogLog in the encoding of Redis, so that values can be copied between
 * Redis and ConcordKV.
 *
 * Layout: "HYLL" | u8 encoding | 3 unused bytes | u64 cached count, which is
 * stale if its highest bit is set | the registers.
 *   0, dense   6 bits for each register, from the lowest bit of a byte on
 *   1, sparse  runs of equal registers; each length and value is less 1:
 *              00llllll zeros | 01llllll llllllll zeros | 1vvvvvll a value
 *
 * All nodes must compute the same results, on every processor. The functions
 * keep no state. Source of the estimate: Ertl, New cardinality estimation
 * algorithms for HyperLogLog sketches, 2017, algorithm 6. */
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

/* A decoded HyperLogLog. A struct filled with zeros is an empty HyperLogLog. */
struct hll {
    uint8_t registers[HLL_REGISTERS];
    bool is_dense; /* use the dense encoding even if the sparse one would fit */
};

/* Whether a string is a HyperLogLog: it has a valid header and, if it is dense,
 * the right size. The other functions accept only values that pass this
 * test. */
bool hll_is_value(struct bytes value);
bool hll_is_dense(struct bytes value);
/* Get the count that is cached in the header. Returns false if it is stale. */
bool hll_get_cached(struct bytes value, int64_t *count);
/* Whether adding the element would change a dense value. */
bool hll_dense_lacks(struct bytes value, struct bytes element);

/* These two give the same bytes as hll_merge, hll_add and hll_encode, but are
 * faster. If no register changes, no byte does. */
void hll_dense_add(uint8_t value[HLL_DENSE_SIZE], struct bytes element);
/* The result is `value` if nothing changes, or else points into `out`. It is
 * empty if the value must be decoded: it is corrupt, has other runs than
 * hll_encode writes, or the change does not merely split a run of zeros. */
struct bytes hll_sparse_add(struct bytes value, struct bytes element,
                            uint8_t out[HLL_DENSE_SIZE]);

/* Merge an encoded HyperLogLog into h. Returns false if its sparse encoding is
 * corrupt; h may then be partly changed. */
bool hll_merge(struct hll *h, struct bytes value);
/* Add an element. Returns true if that has changed a register. */
bool hll_add(struct hll *h, struct bytes element);
int64_t hll_count(const struct hll *h);
/* Encode h into `out`, with the cached count marked as stale. The result points
 * into `out`. */
struct bytes hll_encode(const struct hll *h, uint8_t out[HLL_DENSE_SIZE]);

#endif
