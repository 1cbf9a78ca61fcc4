/* Growable byte buffers: contents, moves and failures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/resp/buffer.h"

static void assert_contents(const struct buffer *b, const char *want)
{
    assert_int_equal(buffer_size(b), strlen(want));
    assert_memory_equal(buffer_data(b), want, strlen(want));
}

static void test_buffer_append_and_consume_keeps_order(void **state)
{
    struct buffer b;

    (void)state;
    buffer_init(&b);
    assert_int_equal(buffer_size(&b), 0);
    buffer_append(&b, "hello ", 6);
    buffer_append(&b, NULL, 0);
    buffer_append(&b, "world", 5);
    assert_contents(&b, "hello world");
    buffer_consume(&b, 6);
    assert_contents(&b, "world");
    buffer_printf(&b, "-%d-%s", 42, "x");
    assert_contents(&b, "world-42-x");
    buffer_truncate(&b, 7);
    buffer_truncate(&b, 100);
    assert_contents(&b, "world-4");
    buffer_consume(&b, 7);
    assert_int_equal(buffer_size(&b), 0);
    assert_false(b.failed);
    buffer_close(&b);
}

static void test_buffer_printf_at_end_of_space_is_complete(void **state)
{
    char want[600];

    (void)state;
    for (int n = 0; n < 590; n++) {
        struct buffer b = {0};

        (void)snprintf(want, sizeof want, "ab%*s.", n, "");
        buffer_printf(&b, "ab");
        buffer_printf(&b, "%*s", n, "");
        buffer_append(&b, ".", 1);
        assert_contents(&b, want);
        buffer_close(&b);
    }
}

static void test_buffer_reserved_space_counts_after_commit(void **state)
{
    struct buffer b;
    uint8_t *space;

    (void)state;
    buffer_init(&b);
    space = buffer_reserve(&b, 1000);
    assert_non_null(space);
    memset(space, 'x', 1000);
    assert_int_equal(buffer_size(&b), 0);
    buffer_commit(&b, 3);
    assert_contents(&b, "xxx");
    buffer_close(&b);
}

/* A buffer that is filled and drained for a long time keeps the size of its
 * contents. */
static void test_buffer_constant_load_does_not_grow(void **state)
{
    struct buffer b;
    uint32_t next_in = 0;
    uint32_t next_out = 0;

    (void)state;
    buffer_init(&b);
    for (unsigned i = 0; i < 100000; i++) {
        uint32_t got;
        buffer_append(&b, &next_in, sizeof next_in);
        next_in++;
        if (i < 50) {
            continue;
        }
        memcpy(&got, buffer_data(&b), sizeof got);
        assert_int_equal(got, next_out);
        next_out++;
        buffer_consume(&b, sizeof got);
    }
    assert_in_range(b.capacity, 200, 1024);
    buffer_close(&b);
}

static void test_buffer_clear_frees_large_memory(void **state)
{
    struct buffer b;

    (void)state;
    buffer_init(&b);
    buffer_append(&b, "abc", 3);
    buffer_clear(&b);
    assert_int_equal(buffer_size(&b), 0);
    assert_true(b.capacity > 0);
    assert_non_null(buffer_reserve(&b, 1000000));
    buffer_clear(&b);
    assert_int_equal(b.capacity, 0);
    buffer_append(&b, "abc", 3);
    assert_contents(&b, "abc");
    buffer_close(&b);
}

static void test_buffer_impossible_size_fails(void **state)
{
    struct buffer b;

    (void)state;
    buffer_init(&b);
    buffer_append(&b, "abc", 3);
    assert_null(buffer_reserve(&b, SIZE_MAX));
    assert_null(buffer_reserve(&b, SIZE_MAX / 2));
    assert_false(b.failed);
    assert_contents(&b, "abc");
    buffer_close(&b);
}

static void test_buffer_move_of_large_contents_keeps_their_memory(void **state)
{
    static char large[3 * 1024 * 1024];
    struct buffer b, from;
    const uint8_t *base;

    (void)state;
    memset(large, 'x', sizeof large);
    buffer_init(&b);
    buffer_init(&from);
    buffer_append(&b, "-ab", 3);
    buffer_consume(&b, 1);
    buffer_append(&from, "-c", 2);
    buffer_consume(&from, 1);
    buffer_append(&from, large, sizeof large);
    base = from.base;
    buffer_move(&b, &from);
    assert_ptr_equal(b.base, base);
    assert_int_equal(buffer_size(&from), 0);
    assert_int_equal(buffer_size(&b), 3 + sizeof large);
    for (int i = 0; i < 8; i++) { /* becomes a mapping, which grows */
        buffer_append(&b, large, sizeof large);
    }
    assert_false(b.failed);
    assert_memory_equal(buffer_data(&b), "abc", 3);
    assert_memory_equal(buffer_data(&b) + 3, large, sizeof large);
    from.failed = true;
    buffer_move(&b, &from);
    assert_true(b.failed);
    buffer_close(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_buffer_append_and_consume_keeps_order),
        cmocka_unit_test(test_buffer_printf_at_end_of_space_is_complete),
        cmocka_unit_test(test_buffer_reserved_space_counts_after_commit),
        cmocka_unit_test(test_buffer_constant_load_does_not_grow),
        cmocka_unit_test(test_buffer_clear_frees_large_memory),
        cmocka_unit_test(test_buffer_impossible_size_fails),
        cmocka_unit_test(test_buffer_move_of_large_contents_keeps_their_memory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
