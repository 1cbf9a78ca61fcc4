/* The share of time that snapshots and merges get. The clocks are simulated. */
#include "tests/unit/node/snapshots/fake_node.h"

#include "tests/lib/fault_file.h"

static struct fake_node n;

enum {
    SEGMENT = 8 * 1024 * 1024,
    N_STEPS = 20,
    N_KEYS = N_STEPS * 256,
    DATA_BYTES = N_KEYS * 25,
    STEP_MS = 50,
    WORK_MS = N_STEPS * STEP_MS,
    MIB = 1024 * 1024
};

/* Set n_keys keys to values that do not compress. */
static void set_keys(unsigned n_keys, size_t size)
{
    static char value[MIB];
    static uint32_t random = 1;

    for (unsigned i = 0; i < n_keys; i++) {
        char key[16];

        for (size_t k = 0; k < size; k++) {
            random = random * 1664525 + 1013904223;
            value[k] = (char)(1 + (random >> 16) % 255);
        }
        value[size] = '\0';
        (void)snprintf(key, sizeof key, "k%u", i);
        fake_set(&n, key, value);
    }
    fake_settle(&n);
}

static int setup(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    set_keys(N_KEYS, 20);
    n.step_us = STEP_MS * UINT64_C(1000);
    n.options.compact_rate_bytes = 1000; /* too low to matter */
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fault_file_limit_free(UINT64_MAX);
    fake_close(&n);
    return 0;
}

static void begin_snapshot(void)
{
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
    assert_true(fake_status(&n).taking);
}

/* The duration of a base while the log writes for a part of the time. */
static unsigned base_ms(unsigned log_percent)
{
    unsigned ms = 0;

    begin_snapshot();
    for (; fake_status(&n).taking; ms += FAKE_TICK_MS) {
        assert_true(ms < 10 * WORK_MS);
        n.log->stats.write_us_total +=
            UINT64_C(10) * FAKE_TICK_MS * log_percent;
        fake_advance(&n, FAKE_TICK_MS);
    }
    assert_int_equal(fake_stats(&n).n_done, 1);
    return ms;
}

static void test_pace_without_clients_gives_all_time(void **state)
{
    (void)state;
    assert_in_range(base_ms(0), WORK_MS * 9 / 10, WORK_MS * 11 / 10);
}

static void test_pace_with_a_used_loop_gives_the_rest(void **state)
{
    (void)state;
    n.loop_percent = 20;
    assert_in_range(base_ms(10), WORK_MS * 23 / 10, WORK_MS * 27 / 10);
}

static void test_pace_with_a_used_disk_gives_the_rest(void **state)
{
    (void)state;
    n.loop_percent = 10;
    assert_in_range(base_ms(20), WORK_MS * 23 / 10, WORK_MS * 27 / 10);
}

/* One client that waits for each sync keeps the log writing all the time. */
static void test_pace_with_a_steady_writer_keeps_the_least_rate(void **state)
{
    (void)state;
    n.options.compact_rate_bytes = DATA_BYTES;
    assert_in_range(base_ms(100), 800, 1100);
}

static void test_pace_under_full_load_keeps_the_least_rate(void **state)
{
    (void)state;
    n.options.compact_rate_bytes = DATA_BYTES / 4;
    n.loop_percent = 100;
    assert_in_range(base_ms(100), 3600, 4400);
}

static void test_pace_after_a_stall_continues_soon(void **state)
{
    (void)state;
    n.step_us = UINT64_C(60) * 1000 * 1000;
    begin_snapshot();
    n.step_us = 0;
    fake_advance(&n, 600);
    assert_int_equal(fake_stats(&n).n_done, 1);
}

static void test_pace_keeps_up_with_the_log(void **state)
{
    (void)state;
    n.loop_percent = 100;
    begin_snapshot();
    set_keys(1, 70000); /* over half of the data */
    fake_advance(&n, FAKE_TICK_MS);
    assert_true(fake_status(&n).taking);
    set_keys(1, 70000);
    fake_advance(&n, FAKE_TICK_MS);
    assert_int_equal(fake_stats(&n).n_done, 1);
}

static void test_pace_with_a_short_disk_has_no_pause(void **state)
{
    (void)state;
    begin_snapshot();
    fault_file_limit_free(0);
    fake_advance(&n, FAKE_TICK_MS);
    assert_int_equal(fake_stats(&n).n_done, 1);
}

static void test_pace_with_short_memory_has_no_pause(void **state)
{
    (void)state;
    begin_snapshot();
    n.view.is_urgent = true;
    fake_advance(&n, FAKE_TICK_MS);
    assert_int_equal(fake_stats(&n).n_done, 1);
}

/* The memory is the only copy of the data that the base had. */
static void test_pace_of_a_healing_has_no_pause(void **state)
{
    (void)state;
    (void)base_ms(0);
    n.loop_percent = 100;
    fake_damage(&n, &n.s->chain.files[0]);
    snapshots_check(n.s);
    fake_advance(&n, 5 * FAKE_TICK_MS);
    assert_int_equal(fake_stats(&n).heal.n_found, 1);
    assert_int_equal(fake_stats(&n).n_done, 2);
}

static void test_pace_before_a_stop_has_no_pause(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 5; i++) {
        snapshots_worked(n.s, 200000, N_KEYS, N_KEYS);
    }
    begin_snapshot();
    assert_true(snapshots_prepare_stop(n.s));
    fake_advance(&n, FAKE_TICK_MS);
    assert_int_equal(fake_stats(&n).n_done, 1);
}

/* Under full load, start a merge of the base, and let it pause. */
static void begin_merge(void)
{
    n.step_us = 0;
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
    set_keys(2, MIB - 1);
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
    n.step_us = UINT64_C(500) * 1000;
    n.loop_percent = 100;
    fake_advance(&n, 2000);
    assert_non_null(n.s->merger);
    assert_int_equal(n.s->chain.n_files, 2);
}

static void test_pace_of_a_merge_rises_when_clients_leave(void **state)
{
    (void)state;
    begin_merge();
    n.loop_percent = 0;
    fake_advance(&n, 700); /* a pause as long as its last step */
    assert_int_equal(n.s->chain.n_files, 1);
}

static void test_pace_of_a_merge_keeps_up_with_the_log(void **state)
{
    (void)state;
    begin_merge();
    set_keys(2, MIB - 1);
    fake_advance(&n, FAKE_TICK_MS);
    assert_int_equal(n.s->chain.n_files, 1);
}

static void test_pace_of_a_merge_with_a_full_chain_has_no_pause(void **state)
{
    (void)state;
    begin_merge();
    n.step_us = 0;
    while (n.s->chain.n_files < SNAPSHOT_FILES_MAX) {
        fake_set(&n, "k0", "v");
        assert_int_equal(snapshots_take(n.s), 0);
        fake_settle(&n);
    }
    fake_advance(&n, FAKE_TICK_MS);
    assert_true(n.s->chain.n_files < SNAPSHOT_FILES_MAX);
}

/* Each file of more than a piece is passed to the disk before its sync. */
static void test_pace_spreads_the_writes_of_each_job(void **state)
{
    (void)state;
    n.step_us = 0;
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
    set_keys(2, MIB - 1);
    fault_file_arm(FAULT_WRITE_BACK, 0, 0, FAULT_ONCE);
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
    assert_int_equal(fault_file_count(), 8);
    fake_advance(&n, FAKE_TICK_MS);
    assert_int_equal(n.s->chain.n_files, 1);
    assert_int_equal(fault_file_count(), 16);
    assert_false(fault_file_disarm());
}

/* The kernel may not report this error again at the sync. */
static void test_pace_failed_write_back_fails_the_snapshot(void **state)
{
    (void)state;
    n.step_us = 0;
    set_keys(1, MIB - 1);
    fault_file_arm(FAULT_WRITE_BACK, 2, ERR_IO, FAULT_ONCE);
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
    assert_true(fault_file_disarm());
    assert_int_equal(fake_stats(&n).n_failed, 1);
    assert_int_equal(n.s->chain.n_files, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_pace_without_clients_gives_all_time),
        TEST(test_pace_with_a_used_loop_gives_the_rest),
        TEST(test_pace_with_a_used_disk_gives_the_rest),
        TEST(test_pace_with_a_steady_writer_keeps_the_least_rate),
        TEST(test_pace_under_full_load_keeps_the_least_rate),
        TEST(test_pace_after_a_stall_continues_soon),
        TEST(test_pace_keeps_up_with_the_log),
        TEST(test_pace_with_a_short_disk_has_no_pause),
        TEST(test_pace_with_short_memory_has_no_pause),
        TEST(test_pace_of_a_healing_has_no_pause),
        TEST(test_pace_before_a_stop_has_no_pause),
        TEST(test_pace_of_a_merge_rises_when_clients_leave),
        TEST(test_pace_of_a_merge_keeps_up_with_the_log),
        TEST(test_pace_of_a_merge_with_a_full_chain_has_no_pause),
        TEST(test_pace_spreads_the_writes_of_each_job),
        TEST(test_pace_failed_write_back_fails_the_snapshot),
    };
    return cmocka_run_group_tests_name("pace", tests, NULL, NULL);
}
