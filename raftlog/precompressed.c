/* Keeps the owner's LZ4 block for the next frame; see precompressed.h. */
#include "raftlog/internal.h"

#include <string.h>

#include "util/block.h"

void raftlog_set_precompressed(struct raftlog *log,
                               const struct precompressed *p)
{
    if (log->commit.unframed_first > log->index.last) {
        precompressed_clear(log);
        log->precompressed = *p;
        (void)block_ref(p->plain_block);
        (void)block_ref(p->lz4_block);
    }
}

struct bytes precompressed_find(const struct raftlog *log, struct bytes body)
{
    const struct precompressed *p = &log->precompressed;

    return bytes_compare(p->plain, body) == 0 ? p->lz4 : (struct bytes){0};
}

void precompressed_clear(struct raftlog *log)
{
    block_unref(log->precompressed.plain_block);
    block_unref(log->precompressed.lz4_block);
    log->precompressed = (struct precompressed){0};
}
