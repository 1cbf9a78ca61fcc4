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
                                 .volume_bytes = 100000 * MIB,
                                 .used_bytes = 4 * MIB,
                                 .pool_bytes = 2 * MIB,
                                 .snapshots = {.chain_bytes = MIB,
                                               .base_bytes = MIB,
                                               .next_bytes = MIB,
                                               .data_bytes = MIB,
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

/* On each volume, from a state right after a base. */
static void test_budget_leaves_space_for_the_next_base(void **state)
{
    (void)state;
    for (uint64_t volume = 10 * MIB; volume < 1000000 * MIB; volume *= 3) {
        for (uint64_t percent = 1; percent < 100; percent++) {
            struct budget_facts f = busy_node();
            uint64_t base = volume / 100 * percent;
            struct budget b;
            f.volume_bytes = volume;
            f.frame_bytes = MIB;
            f.snapshots.chain_bytes = f.snapshots.base_bytes = base;
            f.snapshots.next_bytes = 1;
            f.used_bytes = budget_decide(&f).segment_bytes;
            b = budget_decide(&f);
            assert_true(percent > 33 || (b.growth_bytes > 0 &&
                                         b.spare_bytes >= b.growth_bytes / 2));
            assert_true(percent <= 40 || base >= b.base_bytes_max);
            assert_true(b.growth_bytes == 0 ||
                        2 * (base + b.growth_bytes) + MIB < volume);
            assert_true(b.log_bytes == 0 || 2 * base + b.log_bytes <= volume);
            assert_true(b.pool_bytes <= b.log_bytes / 2 || percent > 90);
        }
    }
}

static void test_budget_small_disk_is_due_and_releases_early(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    f.volume_bytes = 10 * MIB;
    f.new_sealed_bytes = 3 * MIB;
    assert_int_equal(budget_decide(&f).segment_bytes, 256 * KIB);
    assert_true(budget_decide(&f).is_due);
    assert_int_equal(budget_decide(&f).excess_bytes, 0);
    f.used_bytes = 7 * MIB;
    assert_in_range(budget_decide(&f).excess_bytes, MIB, 2 * MIB);
}

static void test_budget_files_stay_if_no_snapshot_would_fit(void **state)
{
    struct budget_facts f = busy_node();
    (void)state;
    f.volume_bytes = 7 * MIB; /* nothing is free */
    assert_true(budget_decide(&f).file_bytes_max < f.pool_bytes);
    f.snapshots.next_bytes = 3 * MIB;
    assert_int_equal(budget_decide(&f).file_bytes_max, 64 * MIB);
    assert_int_equal(budget_decide(&f).pool_bytes, f.pool_bytes);
}

static void
test_budget_log_takes_deletions_if_data_exceed_the_disk(void **state)
{
    struct budget_facts f = busy_node();
    struct budget b;
    (void)state;
    f.volume_bytes = 101 * MIB;
    f.snapshots.base_bytes = f.snapshots.next_bytes = 200 * MIB;
    b = budget_decide(&f);
    assert_int_equal(b.log_bytes, 50 * MIB);
    assert_int_equal(b.segment_bytes, 2 * MIB);
    assert_int_equal(b.growth_bytes + b.spare_bytes, 0);
    f.snapshots.next_bytes = MIB; /* a delta frees the log instead */
    assert_int_equal(budget_decide(&f).log_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_budget_segment_follows_the_frames),
        cmocka_unit_test(test_budget_long_log_has_large_segments),
        cmocka_unit_test(test_budget_quiet_log_returns_its_files),
        cmocka_unit_test(test_budget_snapshot_is_due_by_plain_bytes),
        cmocka_unit_test(test_budget_large_data_are_due_at_their_own_size),
        cmocka_unit_test(test_budget_leaves_space_for_the_next_base),
        cmocka_unit_test(test_budget_small_disk_is_due_and_releases_early),
        cmocka_unit_test(test_budget_files_stay_if_no_snapshot_would_fit),
        cmocka_unit_test(
            test_budget_log_takes_deletions_if_data_exceed_the_disk),
    };
    return cmocka_run_group_tests_name("budget", tests, NULL, NULL);
}
