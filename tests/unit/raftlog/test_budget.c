/* How much of its disk a log takes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raftlog/budget.h"

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)

/* A node with the default options and 1 MiB of data on a large disk, which has
 * had single writes for minutes. */
static struct budget_facts busy_node(void)
{
    return (struct budget_facts){.segment_bytes_min = 256 * KIB,
                                 .segment_bytes_max = 64 * MIB,
                                 .n_pooled = 4,
                                 .recent_bytes = 1000 * MIB,
                                 .frame_bytes = 4 * KIB,
                                 .frame_plain_bytes = 4 * KIB,
                                 .limit = {100000 * MIB, 100000 * MIB, false},
                                 .used_bytes = 4 * MIB,
                                 .pool_bytes = 2 * MIB,
                                 .snapshots = {.data_bytes = MIB,
                                               .live_bytes = MIB,
                                               .cycle_bytes_max = 256 * MIB}};
}

static void test_budget_segment_follows_the_frames(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    assert_int_equal(budget_decide(&f).segment_bytes, 2 * MIB);
    f.frame_bytes = 40 * KIB;
    assert_int_equal(budget_decide(&f).segment_bytes, 16 * MIB);
    f.frame_bytes = MIB;
    assert_int_equal(budget_decide(&f).segment_bytes, 64 * MIB);
    f.segment_bytes_max = 5 * MIB;
    assert_int_equal(budget_decide(&f).segment_bytes, 5 * MIB);
}

static void test_budget_long_log_has_large_segments(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    f.recent_bytes = MIB;
    f.used_bytes = 4096 * MIB;
    assert_int_equal(budget_decide(&f).segment_bytes, 64 * MIB);
}

static void test_budget_quiet_log_returns_its_files(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    f.frame_bytes = MIB;
    f.new_sealed_bytes = 4 * MIB;
    assert_int_equal(budget_decide(&f).file_bytes_max, 64 * MIB);
    assert_false(budget_decide(&f).is_due);
    f.recent_bytes = 0;
    assert_int_equal(budget_decide(&f).file_bytes_max, 2 * MIB);
    assert_int_equal(budget_decide(&f).pool_bytes, 0);
    assert_true(budget_decide(&f).is_due);
}

static void test_budget_snapshot_is_due_by_plain_bytes(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    f.new_bytes = 100 * KIB;
    f.new_plain_bytes = 8 * MIB - 1;
    assert_false(budget_decide(&f).is_due);
    f.new_plain_bytes++;
    assert_true(budget_decide(&f).is_due);
    assert_true(budget_decide(&f).pool_bytes >= 8 * MIB);
}

static void test_budget_large_data_are_due_at_their_own_size(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    f.snapshots.data_bytes = f.snapshots.live_bytes = 100 * MIB;
    f.new_bytes = f.new_plain_bytes = 99 * MIB;
    assert_false(budget_decide(&f).is_due);
    f.new_plain_bytes = 100 * MIB;
    assert_true(budget_decide(&f).is_due);
}

static void test_budget_small_limit_makes_a_snapshot_due(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    f.limit = (struct budget_limit){7 * MIB, 5 * MIB, false};
    f.new_sealed_bytes = 3 * MIB;
    assert_int_equal(budget_decide(&f).segment_bytes, 256 * KIB);
    assert_int_equal(budget_decide(&f).pool_bytes, MIB);
    assert_true(budget_decide(&f).is_due);
}

static void test_budget_files_stay_if_the_limit_says_so(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    f.limit = (struct budget_limit){5 * MIB, 2 * MIB, false};
    assert_true(budget_decide(&f).file_bytes_max < f.pool_bytes);
    f.limit.keeps_files = true;
    assert_int_equal(budget_decide(&f).file_bytes_max, 64 * MIB);
    assert_int_equal(budget_decide(&f).pool_bytes, f.pool_bytes);
}

static void test_budget_zeroing_follows_the_frames(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    assert_int_equal(budget_decide(&f).fill_bytes, 32 * KIB);
    f.waiting_bytes = 100 * KIB; /* a burst begins */
    assert_int_equal(budget_decide(&f).fill_bytes, 800 * KIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_budget_zeroing_follows_the_frames),
        cmocka_unit_test(test_budget_segment_follows_the_frames),
        cmocka_unit_test(test_budget_long_log_has_large_segments),
        cmocka_unit_test(test_budget_quiet_log_returns_its_files),
        cmocka_unit_test(test_budget_snapshot_is_due_by_plain_bytes),
        cmocka_unit_test(test_budget_large_data_are_due_at_their_own_size),
        cmocka_unit_test(test_budget_small_limit_makes_a_snapshot_due),
        cmocka_unit_test(test_budget_files_stay_if_the_limit_says_so),
    };
    return cmocka_run_group_tests_name("budget", tests, NULL, NULL);
}
