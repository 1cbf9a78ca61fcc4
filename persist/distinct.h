/* Estimates the number of distinct keys in 4 KiB of memory: HyperLogLog with
 * 4,096 registers, standard error 1.6%.
 *
 * Source: Flajolet et al., HyperLogLog, 2007; small counts by linear counting,
 * section 4. */
#ifndef PERSIST_DISTINCT_H
#define PERSIST_DISTINCT_H

#include <stdint.h>

#include "util/byte.h"

enum { DISTINCT_BITS = 12, DISTINCT_REGISTERS = 1 << DISTINCT_BITS };

/* Zeroed memory is a valid, empty estimator. */
struct distinct {
    uint8_t registers[DISTINCT_REGISTERS];
};

void distinct_clear(struct distinct *d);
/* Returns the hash of the key, which is its checksum with seed 0. */
uint64_t distinct_add(struct distinct *d, struct bytes key);
/* Add the keys of `from`. */
void distinct_merge(struct distinct *d, const struct distinct *from);
double distinct_count(const struct distinct *d);

#endif
