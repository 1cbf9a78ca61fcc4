/* Keeps a list of free blocks for each small size. */
#include "gateway/logic/pool.h"

#include <stdlib.h>

enum {
    STEP_BYTES = 16,        /* as in malloc */
#ifdef __SANITIZE_ADDRESS__ /* it must see each free */
    N_SIZES = 1,
#else
    N_SIZES = 128,
#endif
    FREE_BYTES_MAX = 256 * 1024
};

struct block {
    struct block *next;
};

static struct block *lists[N_SIZES];
static size_t free_bytes;

static size_t n_steps(size_t size)
{
    return (size + STEP_BYTES - 1) / STEP_BYTES;
}

static struct block *take(size_t n)
{
    struct block *block = lists[n];

    lists[n] = block->next;
    free_bytes -= n * STEP_BYTES;
    return block;
}

void *pool_alloc(size_t size)
{
    size_t n = n_steps(size);

    if (n >= N_SIZES) {
        return malloc(size);
    }
    return lists[n] != NULL ? take(n) : malloc(n * STEP_BYTES);
}

/* Free all blocks, because those of unused sizes could fill the pool. */
static __attribute__((noinline)) void clear(void)
{
    for (size_t n = 0; n < N_SIZES; n++) {
        while (lists[n] != NULL) {
            free(take(n));
        }
    }
}

void pool_free(void *block, size_t size)
{
    size_t n = n_steps(size);

    if (n >= N_SIZES) {
        free(block);
        return;
    }
    ((struct block *)block)->next = lists[n];
    lists[n] = block;
    free_bytes += n * STEP_BYTES;
    if (free_bytes > FREE_BYTES_MAX) {
        clear();
    }
}
