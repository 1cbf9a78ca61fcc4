/* XXH3, the checksum of every record, block, small file and peer frame. */
#ifndef UTIL_CHECKSUM_H
#define UTIL_CHECKSUM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"

/* Checksum of data. seed: the checksum before it in a chain, a salt, or 0.
 * Source: xxHash specification, XXH3_64bits_withSeed. */
uint64_t checksum(const void *data, size_t size, uint64_t seed);

/* Check data that begins with 8 bytes of magic and a u32 version, and ends with
 * the checksum of all bytes before it. *fields reads the bytes between. Errors:
 * ERR_VERSION newer than `version`; else ERR_CORRUPT, also if the checksum
 * shows that only the version is damaged. */
int checksum_open(const void *data, size_t size, const void *magic,
                  uint32_t version, uint64_t seed, struct byte_reader *fields);

/* 128-bit hash, for the state hash and for content ids. */
struct checksum128 {
    uint64_t low;
    uint64_t high;
};
struct checksum128 checksum128(const void *data, size_t size, uint64_t seed);
static inline bool checksum128_equal(struct checksum128 a, struct checksum128 b)
{
    return a.low == b.low && a.high == b.high;
}

/* Incremental forms for data that arrives in pieces. */
struct checksum_stream;
struct checksum_stream *checksum_stream_new(uint64_t seed); /* NULL: NOMEM */
void checksum_stream_add(struct checksum_stream *s, const void *p, size_t n);
uint64_t checksum_stream_64(const struct checksum_stream *s);
struct checksum128 checksum_stream_128(const struct checksum_stream *s);
void checksum_stream_free(struct checksum_stream *s); /* NULL is allowed */

#endif
