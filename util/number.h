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

#endif
