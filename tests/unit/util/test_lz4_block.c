/* LZ4 blocks: the required saving, the checks of sizes, and the policy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "util/err.h"
#include "util/lz4_block.h"
#include "tests/lib/noise.h"

enum { SIZE = 4000 };

static uint8_t raw[SIZE], block[SIZE], back[SIZE + 1];

static void fill(uint32_t period)
{
    for (uint32_t i = 0; i < SIZE; i++) {
        raw[i] = noise_byte(1, i % period);
    }
}

static void test_lz4_block_without_the_saving_is_not_made(void **state)
{
    size_t size;

    (void)state;
    fill(1000);
    size = lz4_block_compress(raw, SIZE, 2000, block);
    assert_in_range(size, 1000, 1100);
    assert_int_equal(lz4_block_compress(raw, SIZE, SIZE - size + 1, block), 0);
    assert_int_equal(lz4_block_compress(raw, SIZE, SIZE, block), 0);
    assert_int_equal(lz4_block_compress(raw, SIZE, SIZE + 1, block), 0);
    fill(SIZE);
    assert_int_equal(lz4_block_compress(raw, SIZE, 1, block), 0);
}

static void test_lz4_block_with_another_size_is_rejected(void **state)
{
    size_t size;

    (void)state;
    fill(100);
    size = lz4_block_compress(raw, SIZE, 1, block);
    assert_int_equal(lz4_block_decode(block, size, back, SIZE), 0);
    assert_memory_equal(back, raw, SIZE);
    assert_int_equal(lz4_block_decode(block, size, back, SIZE - 1),
                     ERR_CORRUPT);
    assert_int_equal(lz4_block_decode(block, size, back, SIZE + 1),
                     ERR_CORRUPT);
    for (size_t n = 0; n < size; n++) {
        assert_int_equal(lz4_block_decode(block, n, back, SIZE), ERR_CORRUPT);
    }
}

static void test_lz4_block_impossible_sizes_are_rejected(void **state)
{
    (void)state;
    assert_int_equal(lz4_block_check(100, 1000, 1000), 0);
    assert_int_equal(lz4_block_check(100, 1001, 1000), ERR_TOOBIG);
    assert_int_equal(lz4_block_check(100, UINT32_MAX, SIZE_MAX), ERR_TOOBIG);
    assert_int_equal(lz4_block_check(3, 1000, 1000), ERR_CORRUPT);
    assert_int_equal(lz4_block_check(2000, 1000, 1000), ERR_CORRUPT);
    assert_int_equal(lz4_block_check(1, 0, 1000), ERR_CORRUPT);
}

static unsigned count_skips(struct lz4_policy *p)
{
    unsigned n = 0;

    while (n < 1000 && !lz4_policy_tries(p)) {
        n++;
    }
    return n;
}

static void test_lz4_policy_after_poor_results_skips_more(void **state)
{
    static const unsigned expected[] = {0, 1, 2, 4, 8, 16, 32, 64, 64};
    struct lz4_policy p = {0};

    (void)state;
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        assert_int_equal(count_skips(&p), expected[i]);
        lz4_policy_record(&p, false);
    }
    lz4_policy_record(&p, true);
    assert_int_equal(count_skips(&p), 0);
    lz4_policy_record(&p, false);
    assert_int_equal(count_skips(&p), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lz4_block_without_the_saving_is_not_made),
        cmocka_unit_test(test_lz4_block_with_another_size_is_rejected),
        cmocka_unit_test(test_lz4_block_impossible_sizes_are_rejected),
        cmocka_unit_test(test_lz4_policy_after_poor_results_skips_more),
    };
    return cmocka_run_group_tests_name("lz4_block", tests, NULL, NULL);
}
