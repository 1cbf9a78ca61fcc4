#include "util/lz4_block.h"

#include <lz4.h>
#include <stdlib.h>

#include "util/err.h"

/* One byte of a block adds at most this much to the length of a match. */
enum { RATIO_MAX = 255 };

size_t lz4_block_compress(const void *raw, size_t raw_size, size_t saving,
                          void *out)
{
    void *state;
    int size;

    if (raw_size <= saving || raw_size > LZ4_MAX_INPUT_SIZE) {
        return 0;
    }
    /* Its 16 KiB may be all the stack of a thread that calls the library. */
    state = malloc((size_t)LZ4_sizeofState());
    if (state == NULL) {
        return 0;
    }
    size = LZ4_compress_fast_extState(state, raw, out, (int)raw_size,
                                      (int)(raw_size - saving), 1);
    free(state);
    return (size_t)size;
}

int lz4_block_check(size_t block_size, uint64_t raw_size, size_t raw_size_max)
{
    if (raw_size > raw_size_max || raw_size > LZ4_MAX_INPUT_SIZE) {
        return ERR_TOOBIG;
    }
    if (raw_size == 0 || block_size > (size_t)LZ4_COMPRESSBOUND(raw_size) ||
        raw_size > (uint64_t)block_size * RATIO_MAX) {
        return ERR_CORRUPT;
    }
    return 0;
}

int lz4_block_decode(const void *block, size_t block_size, void *raw,
                     size_t raw_size)
{
    if (lz4_block_check(block_size, raw_size, raw_size) != 0 ||
        LZ4_decompress_safe(block, raw, (int)block_size, (int)raw_size) !=
            (int)raw_size) {
        return ERR_CORRUPT;
    }
    return 0;
}

bool lz4_policy_tries(struct lz4_policy *p)
{
    if (p->n_left == 0) {
        return true;
    }
    p->n_left--;
    return false;
}

void lz4_policy_record(struct lz4_policy *p, bool is_good)
{
    if (is_good) {
        p->n_skips = 0;
    } else if (p->n_skips < LZ4_POLICY_SKIPS_MAX) {
        p->n_skips = p->n_skips == 0 ? 1 : 2 * p->n_skips;
    }
    p->n_left = p->n_skips;
}
