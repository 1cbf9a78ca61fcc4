/* A log grows with its load, and returns its files afterwards. */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/raftlog/log_fixture.h"

enum {
    MIB = 1024 * 1024,
    LARGE = 4 * MIB,
    REST = 2 * MIB,
    ENTRY = 256 * 1024,
    N_ENTRIES = 48,
    MINUTE_MS = 60 * 1000
};

static struct raftlog_stats stats_of(struct log_owner *x)
{
    struct raftlog_stats stats;
    raftlog_get_stats(x->log, &stats);
    return stats;
}

static void pass(struct log_owner *x, uint64_t ms)
{
    x->now_ms += ms;
    for (unsigned i = 0; i < 8; i++) {
        fixture_tick(x);
    }
}

/* Write 12 MiB, and release them. */
static void burst(struct log_owner *x)
{
    x->options.segment_bytes_min = FIXTURE_SEGMENT;
    x->options.segment_bytes = LARGE;
    fixture_open(x);
    fixture_settle(x);
    assert_int_equal(stats_of(x).bytes_on_disk, FIXTURE_SEGMENT + REST);
    fixture_append_each(x, 1, N_ENTRIES, 1, ENTRY);
    raftlog_release(x->log, N_ENTRIES);
    pass(x, 0);
    assert_int_equal(x->log->active->bytes, LARGE);
    assert_true(stats_of(x).bytes_on_disk > 3 * (uint64_t)LARGE);
}

static void expect_small_and_usable(struct log_owner *x)
{
    assert_int_equal(stats_of(x).bytes_on_disk, 2 * REST);
    assert_false(raftlog_is_shrinking(x->log));
    fixture_restart(x); /* it measures the files */
    assert_int_equal(stats_of(x).bytes_on_disk, 2 * REST);
    fixture_append_each(x, N_ENTRIES + 1, N_ENTRIES + 10, 1, ENTRY);
    fixture_restart(x);
    fixture_check_range(x, N_ENTRIES + 1, N_ENTRIES + 10, 1, ENTRY);
}

static void test_shrink_after_quiet_minutes_succeeds(void **state)
{
    struct log_owner *x = *state;
    burst(x);
    pass(x, 2 * (uint64_t)MINUTE_MS);
    assert_int_equal(x->log->active->bytes, LARGE);
    pass(x, 2 * (uint64_t)MINUTE_MS);
    expect_small_and_usable(x);
}

static void test_shrink_on_request_succeeds_unless_busy(void **state)
{
    struct log_owner *x = *state;
    burst(x);
    assert_false(raftlog_shrink(x->log, 0));
    assert_false(raftlog_is_shrinking(x->log));
    assert_true(raftlog_shrink(x->log, stats_of(x).written_bytes));
    assert_true(raftlog_is_shrinking(x->log));
    pass(x, 0);
    expect_small_and_usable(x);
}

static void test_shrink_right_after_a_restart_is_not_done(void **state)
{
    struct log_owner *x = *state;
    burst(x);
    fixture_restart(x);
    pass(x, MINUTE_MS);
    assert_int_equal(x->log->active->bytes, LARGE);
}

static void test_shrink_for_a_snapshot_shortens_the_last_files(void **state)
{
    struct log_owner *x = *state;
    uint64_t bytes;
    burst(x);
    raftlog_set_limit(x->log, &(struct budget_limit){0});
    pass(x, 0);
    assert_int_equal(stats_of(x).bytes_on_disk, 2 * FIXTURE_SEGMENT);
    assert_int_equal(file_size(x->log->active->file, &bytes), 0);
    assert_int_equal(bytes, FIXTURE_SEGMENT);
}

static void test_shrink_that_fails_loses_only_a_free_file(void **state)
{
    struct log_owner *x = *state;
    burst(x);
    fault_file_arm(FAULT_TRUNCATE, 1, ERR_IO, FAULT_ONCE);
    raftlog_set_limit(x->log, &(struct budget_limit){0});
    pass(x, 0);
    assert_true(fault_file_disarm());
    assert_int_equal(x->n_fatal, 0);
    assert_int_equal(stats_of(x).bytes_on_disk, 2 * FIXTURE_SEGMENT);
    fixture_append_durable(x, N_ENTRIES + 1, 1, 1, 100);
}

/* Begin the only free file on a disk that was filled after the last limit. */
static void begin_last_file(struct log_owner *x, bool keeps_files, bool fails)
{
    x->options.segment_bytes_min = FIXTURE_SEGMENT;
    x->options.segment_bytes = LARGE;
    fixture_open(x);
    fixture_settle(x);
    raftlog_set_limit(x->log,
                      &(struct budget_limit){1 << 30, 1 << 30, keeps_files});
    fault_file_limit_free(0);
    fault_file_arm(FAULT_TRUNCATE, fails, ERR_IO, FAULT_ONCE);
    fixture_append_each(x, 1, 1, 1, ENTRY);
    assert_int_equal(fault_file_disarm(), fails);
    fault_file_limit_free(UINT64_MAX);
    fixture_restart(x);
    fixture_check_range(x, 1, 1, 1, ENTRY);
}

static void test_shrink_on_a_filled_disk_halves_the_last_file(void **state)
{
    struct log_owner *x = *state;
    begin_last_file(x, false, false);
    assert_int_equal(x->log->active->bytes, REST / 2);
}

static void test_shrink_of_a_last_file_for_deletions_is_not_done(void **state)
{
    struct log_owner *x = *state;
    begin_last_file(x, true, false);
    assert_int_equal(x->log->active->bytes, REST);
}

static void test_shrink_of_the_last_file_that_fails_takes_another(void **state)
{
    begin_last_file(*state, false, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_shrink_after_quiet_minutes_succeeds),
        fixture_test(test_shrink_on_request_succeeds_unless_busy),
        fixture_test(test_shrink_right_after_a_restart_is_not_done),
        fixture_test(test_shrink_for_a_snapshot_shortens_the_last_files),
        fixture_test(test_shrink_that_fails_loses_only_a_free_file),
        fixture_test(test_shrink_on_a_filled_disk_halves_the_last_file),
        fixture_test(test_shrink_of_a_last_file_for_deletions_is_not_done),
        fixture_test(test_shrink_of_the_last_file_that_fails_takes_another),
    };
    return cmocka_run_group_tests_name("shrink", tests, NULL, NULL);
}
