/* Records that the owner of the log has compressed for a message, or has
 * decompressed from one, so that the log need not compress them again.
 *
 * The log builds each frame from its entries. It takes the owner's LZ4 block
 * only if the body equals the block's plain bytes. So the block may be for
 * entries that are then not appended, or are replaced.
 *
 * Thread: the loop. */
#ifndef RAFTLOG_PRECOMPRESSED_H
#define RAFTLOG_PRECOMPRESSED_H

#include "raftlog/raftlog.h"
#include "util/byte.h"

/* `lz4` must decode to exactly `plain`. Each points into its block (block.h).
 */
struct precompressed {
    struct bytes plain, lz4;
    void *plain_block, *lz4_block;
};

/* Call before raftlog_append. The log takes its own references, until its next
 * frame or call. It ignores the call while entries wait for a frame: the new
 * ones join them, and compress better together. */
void raftlog_set_precompressed(struct raftlog *log,
                               const struct precompressed *p);

#endif
