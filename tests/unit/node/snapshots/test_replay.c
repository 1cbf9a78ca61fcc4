/* Snapshots that are due by the work of applying entries, and before a stop. */
#include "tests/unit/node/snapshots/fake_node.h"

static struct fake_node n;

enum { SEGMENT = 4 * 1024 * 1024, STEP_MS = 10 };

static void work(unsigned ms)
{
    fake_set(&n, "key", "value");
    for (unsigned i = 0; i < ms; i += STEP_MS) {
        snapshots_worked(n.s, STEP_MS * UINT64_C(1000), n.view.applied_index,
                         n.view.commit_index);
    }
}

/* Add 8 bytes of data for each key that the log does not contain. */
static void compute_keys(unsigned n_keys)
{
    for (uint64_t i = 0; i < n_keys; i++) {
        uint64_t random = (i + 1) * UINT64_C(0x9e3779b97f4a7c15);
        struct bytes bytes = {(const uint8_t *)&random, sizeof random};
        assert_int_equal(store_set(n.view.store, 0, bytes, bytes, 0, 0), 0);
    }
}

static uint64_t n_done_after_a_tick(void)
{
    fake_advance(&n, FAKE_TICK_MS);
    return fake_stats(&n).n_done;
}

static void test_replay_work_of_two_seconds_causes_a_snapshot(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    work(1990);
    assert_int_equal(n_done_after_a_tick(), 0);
    assert_in_range(fake_stats(&n).restart_ms, 1990, 2000);
    work(10);
    assert_int_equal(n_done_after_a_tick(), 1);
    assert_int_equal(fake_stats(&n).pending_work_ms, 0);
    assert_in_range(fake_stats(&n).restart_ms, 0, 10);
    fake_close(&n);
}

static void test_replay_stall_of_the_process_causes_no_snapshot(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    work(0);
    snapshots_worked(n.s, 60000000, 1, 1);
    assert_int_equal(n_done_after_a_tick(), 0);
    fake_close(&n);
}

static void test_replay_snapshot_starts_between_two_long_entries(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    work(2000);
    n.is_applying = true;
    assert_int_equal(n_done_after_a_tick(), 0);
    n.is_applying = false;
    work(0);
    assert_true(fake_status(&n).taking);
    fake_close(&n);
}

static void test_replay_work_during_a_snapshot_enlarges_slices(void **state)
{
    unsigned n_slices = 0;
    (void)state;
    fake_open(&n, 1, SEGMENT);
    compute_keys(256 * 60);
    work(2000);
    fake_settle(&n);
    assert_int_equal(snapshots_take(n.s), 0);
    for (; fake_status(&n).taking && n_slices < 100; n_slices++) {
        snapshots_worked(n.s, 10000, 1, 1);
        job_list_run(&n.jobs, 0);
    }
    assert_in_range(n_slices, 10, 13);
    assert_int_equal(fake_stats(&n).pending_work_ms, 10 * n_slices);
    fake_close(&n);
}

static void test_replay_large_snapshot_postpones_the_next_one(void **state)
{
    uint64_t ms;
    (void)state;
    fake_open(&n, 1, SEGMENT);
    n.options.compact_rate_bytes = 40000;
    compute_keys(4000);
    work(2000);
    fake_advance(&n, 3000);
    assert_int_equal(fake_stats(&n).n_done, 1);
    ms = fake_stats(&n).written_bytes / 10; /* at a quarter of the rate */
    assert_true(ms > 3000);
    work((unsigned)ms * 8 / 10);
    assert_int_equal(n_done_after_a_tick(), 1);
    work((unsigned)ms * 2 / 10);
    assert_int_equal(n_done_after_a_tick(), 2);
    work(2000); /* that delta was small */
    assert_int_equal(n_done_after_a_tick(), 3);
    fake_close(&n);
}

static void test_replay_stop_after_much_work_takes_a_snapshot(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    work(500);
    assert_true(snapshots_prepare_stop(n.s));
    fake_settle(&n);
    assert_false(snapshots_prepare_stop(n.s));
    assert_int_equal(fake_status(&n).index, n.view.applied_index);
    fake_close(&n);
}

static void test_replay_stop_after_little_work_takes_none(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    work(490);
    assert_false(snapshots_prepare_stop(n.s));
    assert_int_equal(n_done_after_a_tick(), 0);
    fake_close(&n);
}

static void test_replay_stop_before_a_slow_snapshot_takes_none(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    n.options.compact_rate_bytes = 1 << 20;
    compute_keys(10000);
    work(500);
    assert_false(snapshots_prepare_stop(n.s));
    assert_int_equal(n_done_after_a_tick(), 0);
    fake_close(&n);
}

static void test_replay_stop_waits_no_longer_than_the_work(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    work(800);
    fake_settle(&n);
    n.jobs_deferred = true;
    assert_true(snapshots_prepare_stop(n.s));
    fake_advance(&n, 700);
    assert_true(snapshots_prepare_stop(n.s));
    fake_advance(&n, 100);
    assert_false(snapshots_prepare_stop(n.s));
    fake_close(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_replay_work_of_two_seconds_causes_a_snapshot),
        cmocka_unit_test(test_replay_stall_of_the_process_causes_no_snapshot),
        cmocka_unit_test(test_replay_snapshot_starts_between_two_long_entries),
        cmocka_unit_test(test_replay_work_during_a_snapshot_enlarges_slices),
        cmocka_unit_test(test_replay_large_snapshot_postpones_the_next_one),
        cmocka_unit_test(test_replay_stop_after_much_work_takes_a_snapshot),
        cmocka_unit_test(test_replay_stop_after_little_work_takes_none),
        cmocka_unit_test(test_replay_stop_before_a_slow_snapshot_takes_none),
        cmocka_unit_test(test_replay_stop_waits_no_longer_than_the_work),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
