/* Bytes that do not compress, as a function of a seed and a position. */
#ifndef TESTS_LIB_NOISE_H
#define TESTS_LIB_NOISE_H

#include <stdint.h>

static inline uint8_t noise_byte(uint64_t seed, uint32_t at)
{
    uint64_t x = (seed << 32 | at) * UINT64_C(0x9e3779b97f4a7c15);

    return (uint8_t)((x ^ x >> 29) * UINT64_C(0xbf58476d1ce4e5b9) >> 56);
}

#endif
