/* Arithmetic on unsigned numbers. */
#ifndef UTIL_NUMBER_H
#define UTIL_NUMBER_H

#include <stdint.h>

static inline uint64_t number_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t number_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* The amount by which a exceeds b; 0 if it does not. */
static inline uint64_t number_excess(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* The value that would have index `rank` if the n values were sorted in
 * ascending order. Its time is quadratic in n. */
static inline uint32_t number_ranked(const uint32_t *values, unsigned n,
                                     unsigned rank)
{
    uint32_t result = UINT32_MAX;

    for (unsigned i = 0; i < n; i++) {
        unsigned n_at_most = 0;

        for (unsigned j = 0; j < n; j++) {
            n_at_most += values[j] <= values[i];
        }
        if (n_at_most > rank && values[i] < result) {
            result = values[i];
        }
    }
    return result;
}

#endif
