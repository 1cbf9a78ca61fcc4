/* The allocator of Lua's heap. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/script/arena.h"
#include "util/checksum.h"

enum { BLOCK = 40960, N_BLOCKS = 300 };

static void open_empty(struct arena *a, size_t limit)
{
    arena_open(a, limit);
    a->limit = limit;
    assert_true(arena_reset(a));
}

static void test_arena_random_blocks_keep_their_bytes_and_merge(void **state)
{
    struct {
        uint8_t *data;
        size_t size;
    } blocks[N_BLOCKS] = {{0}};
    struct arena a;
    size_t empty;

    (void)state;
    open_empty(&a, 64 << 20);
    empty = arena_used(&a);
    for (size_t step = 0; step < 5000 + N_BLOCKS; step++) {
        uint64_t random = checksum(&step, sizeof step, 0);
        size_t i = step < 5000 ? random % N_BLOCKS : step - 5000;
        size_t size = BLOCK + (random >> 32) % (2 * BLOCK);
        uint8_t *data = blocks[i].data;

        if (data != NULL) {
            assert_int_equal(data[0], (uint8_t)i);
            assert_true(memcmp(data, data + 1, blocks[i].size - 1) == 0);
        }
        if (data == NULL && step < 5000) {
            data = arena_allocate(&a, size);
            assert_non_null(data);
        } else if (data != NULL &&
                   (step >= 5000 ||
                    !arena_resize(&a, data, blocks[i].size, size))) {
            arena_release(&a, data, blocks[i].size);
            data = NULL;
        }
        blocks[i].data = data != NULL ? memset(data, (int)i, size) : NULL;
        blocks[i].size = size;
    }
    assert_int_equal(arena_used(&a), empty);
    arena_close(&a);
}

static void test_arena_at_its_limit_uses_holes_for_small_blocks(void **state)
{
    struct arena a;
    uint8_t *first;
    int n = 0;

    (void)state;
    open_empty(&a, 1 << 20);
    a.limit = arena_used(&a) + (size_t)2 * BLOCK;
    first = arena_allocate(&a, BLOCK);
    assert_non_null(arena_allocate(&a, BLOCK));
    assert_null(arena_allocate(&a, 1));
    arena_release(&a, first, BLOCK);
    while (n <= BLOCK && arena_allocate(&a, 64) != NULL) {
        n++;
    }
    assert_int_equal(n, BLOCK / 64);
    assert_false(a.is_starved);
    arena_close(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_arena_random_blocks_keep_their_bytes_and_merge),
        cmocka_unit_test(test_arena_at_its_limit_uses_holes_for_small_blocks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
