/* How long the files stay in place for a copy of the directory. */
#include "tests/unit/node/snapshots/fake_node.h"

static struct fake_node n;

enum { SEGMENT = 256 * 1024, VALUE = 10000, N_WRITES = 30, N_SAVES = 9 };

static void write_values(void)
{
    static char value[VALUE + 1];
    memset(value, 'v', VALUE);
    for (unsigned i = 0; i < N_WRITES; i++) {
        fake_set(&n, "k", value);
        fake_settle(&n);
    }
}

/* As SAVE. After N_SAVES of them, a release and a merge are due. */
static void save(void)
{
    snapshots_hold(n.s, true);
    write_values();
    assert_int_equal(snapshots_compact(n.s), 0);
    fake_advance(&n, 1000);
    assert_int_equal(fake_status(&n).index, n.view.applied_index);
}

static int open_held(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    for (unsigned i = 0; i < N_SAVES; i++) {
        save();
    }
    write_values();
    fake_advance(&n, 55 * 1000);
    assert_int_equal(fake_status(&n).index, N_SAVES * N_WRITES);
    assert_int_equal(fake_stats(&n).n_deltas, N_SAVES - 1);
    assert_int_equal(raftlog_first_index(n.log), 1);
    return 0;
}

static int expect_released(void **state)
{
    (void)state;
    assert_true(raftlog_first_index(n.log) > 1);
    fake_close(&n);
    return 0;
}

static void test_hold_after_a_minute_ends(void **state)
{
    (void)state;
    fake_advance(&n, 6 * 1000);
    assert_true(fake_stats(&n).stored_bytes[COMPACTION_MERGE] > 0);
}

static void test_hold_that_is_renewed_ends_at_the_limit_of_the_log(void **state)
{
    (void)state;
    n.options.snapshot_log_bytes = N_SAVES * N_WRITES * VALUE;
    snapshots_hold(n.s, true);
    fake_advance(&n, 1000);
}

static void test_hold_that_is_cancelled_ends(void **state)
{
    (void)state;
    snapshots_hold(n.s, false);
    fake_advance(&n, 1000);
}

#define held_test(f)                                                           \
    cmocka_unit_test_setup_teardown(f, open_held, expect_released)

static void test_hold_frequent_saves_only_delay_the_watermark(void **state)
{
    enum { STEP_MS = 10 * 1000, MINUTE = 6, N_STEPS = 6 * MINUTE };
    static struct fake_node lone;
    uint64_t ends[N_STEPS];

    (void)state;
    fake_open(&lone, 1, 16 * 4096);
    lone.view.is_only_voter = true;
    for (int i = 0; i < N_STEPS; i++) {
        ends[i] = raftlog_end(lone.log);
        snapshots_hold(lone.s, true);
        fake_set(&lone, "k", "v");
        fake_advance(&lone, STEP_MS);
        assert_true(lone.log->watermark.durable <=
                    ends[i < MINUTE ? 0 : i - MINUTE + 1]);
    }
    assert_true(lone.log->watermark.durable >= ends[N_STEPS - 3 * MINUTE]);
    fake_advance(&lone, MINUTE * STEP_MS);
    assert_int_equal(lone.log->watermark.durable, raftlog_end(lone.log));
    fake_close(&lone);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_hold_frequent_saves_only_delay_the_watermark),
        held_test(test_hold_after_a_minute_ends),
        held_test(test_hold_that_is_renewed_ends_at_the_limit_of_the_log),
        held_test(test_hold_that_is_cancelled_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
