/*
 * A place is the sort key of an element of a list: a sequence of big-endian
 * u64, whose byte order is the order of the list. A new place can be found
 * between any two, so an insertion moves no other element. No place ends with
 * the number 0.
 *
 * All nodes must compute the same places, so these rules must not change.
 */
#ifndef NODE_STORE_PLACE_H
#define NODE_STORE_PLACE_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

enum { PLACE_NUMBER_SIZE = 8, PLACE_SIZE_MAX = 1024 };

struct place {
    size_t size;
    uint8_t data[PLACE_SIZE_MAX];
};

/* Find a place after a and before b. An empty a or b stands for the start or
 * the end of the list. False if the place would be too long, which takes at
 * least 4,000 insertions at one spot. */
bool place_between(struct bytes a, struct bytes b, struct place *out);
/* Compute place i of n evenly spaced places that all begin with the number
 * `first`. */
void place_spread(uint64_t first, uint64_t i, uint64_t n, struct place *out);

/* Read or write a u64 in big-endian order, as all keys of elements have it. */
static inline uint64_t place_get_number(const uint8_t *at)
{
    uint64_t number;

    memcpy(&number, at, sizeof number);
    return be64toh(number);
}

static inline void place_put_number(uint8_t *at, uint64_t number)
{
    number = htobe64(number);
    memcpy(at, &number, sizeof number);
}

#endif
