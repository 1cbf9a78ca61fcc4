/* LZ4 blocks, for writes to the log and for messages.
 *
 * A block has no header and no checksum: its container stores both sizes and
 * protects the bytes. To read one, call lz4_block_check, allocate the raw size,
 * and call lz4_block_decode.
 *
 * Thread: any; a struct lz4_policy belongs to one thread. */
#ifndef UTIL_LZ4_BLOCK_H
#define UTIL_LZ4_BLOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Compress raw into out, if that saves at least `saving` bytes. out has space
 * for raw_size - saving bytes and does not overlap raw. Returns the size of the
 * block; 0 if it would be larger or memory is lacking, and then the content of
 * out is undefined. */
size_t lz4_block_compress(const void *raw, size_t raw_size, size_t saving,
                          void *out);

/* Check the sizes that a container claims, before memory is allocated. Errors:
 * ERR_TOOBIG raw_size exceeds raw_size_max; ERR_CORRUPT no block of this size
 * decodes to raw_size bytes. */
int lz4_block_check(size_t block_size, uint64_t raw_size, size_t raw_size_max);

/* Decode a block into exactly raw_size bytes. Errors: ERR_CORRUPT, and then the
 * content of raw is undefined. */
int lz4_block_decode(const void *block, size_t block_size, void *raw,
                     size_t raw_size);

/* Limits the time spent on data that does not compress. After a poor result, 1
 * batch is skipped; after each further one twice as many, up to
 * LZ4_POLICY_SKIPS_MAX. A good result ends that. Initialize with zeroes. */
enum { LZ4_POLICY_SKIPS_MAX = 64 };
struct lz4_policy {
    unsigned n_skips; /* after the last poor result */
    unsigned n_left;  /* of those */
};
/* Whether to compress the next batch. If so, call lz4_policy_record. */
bool lz4_policy_tries(struct lz4_policy *p);
void lz4_policy_record(struct lz4_policy *p, bool is_good);

#endif
