/* The hard state records where the log ends. */
#include "tests/unit/raftlog/recover_fixture.h"

static void pass_seconds(struct log_owner *x, unsigned n)
{
    for (unsigned i = 0; i < 10 * n; i++) {
        fixture_tick(x);
    }
}

static void expect_newest_needed(struct log_owner *x)
{
    bool is_only = x->log->n_segments == 1;
    char tail[PATH];

    tail_path(x, tail);
    log_owner_kill(x);
    expect_refused_without(x, tail,
                           is_only ? RECOVER_SEGMENTS_GONE : RECOVER_CORRUPT,
                           is_only ? "no segments" : "later segment");
}

static uint64_t stored_watermark(struct log_owner *x)
{
    struct hardstate_loaded hard;

    assert_int_equal(hardstate_load(x->dir.path, &x->options, &hard, NULL), 0);
    return hard.log_sequence;
}

/* The crash comes in the same step in which the entry is reported. */
static void test_watermark_missing_newest_segment_is_refused(void **state)
{
    struct log_owner *x = *state;

    for (unsigned n = 0; n < 60; n++) {
        fixture_fresh_dir(x);
        x->options.sync.policy =
            n % 2 ? RAFTLOG_SYNC_INTERVAL : RAFTLOG_SYNC_ALWAYS;
        fixture_open(x);
        for (uint64_t i = 1; i <= 1 + n / 2; i++) {
            assert_int_equal(fixture_append(x, i, 1, 1, 3000), 0);
            while (raftlog_persisted_index(x->log) < i) {
                fixture_turn(x);
            }
            assert_false(x->log->hard.in_flight);
        }
        assert_int_equal(x->log->n_segments, 1 + n / 24);
        expect_newest_needed(x);
    }
}

static void test_watermark_zeroed_tail_is_refused_after_a_second(void **state)
{
    struct log_owner *x = *state;
    char tail[PATH];

    x->options.segment_bytes = 64 * BLOCK;
    fixture_open(x);
    for (uint64_t i = 1; i <= 35; i++) { /* no tick finds the log idle */
        assert_int_equal(fixture_append(x, i, 1, 1, 100), 0);
        fixture_tick(x);
    }
    tail_path(x, tail);
    log_owner_kill(x);
    zero(tail, 24 * BLOCK, 40 * BLOCK);
    expect_refused(x, RECOVER_CORRUPT, "entry 24");
}

static void test_watermark_of_a_slow_disk_follows_ten_writes(void **state)
{
    struct log_owner *x = *state;

    fixture_open(x);
    fixture_append_each(x, 1, 5, 1, 100);
    x->now_ms += 4000;
    x->log->stats.recent_write_us = 500 * 1000;
    assert_true(watermark_is_due(x->log)); /* no frame would wait */
    assert_int_equal(fixture_append(x, 6, 1, 1, 100), 0);
    assert_false(watermark_is_due(x->log));
    x->now_ms += 1000;
    assert_true(watermark_is_due(x->log));
}

static void test_watermark_idle_log_writes_nothing(void **state)
{
    struct log_owner *x = *state;

    fixture_open(x);
    fixture_append_each(x, 1, 5, 1, 100);
    pass_seconds(x, 1);
    assert_int_equal(stored_watermark(x), 5);
    for (unsigned i = 0; i < 100; i++) {
        x->now_ms += 100;
        raftlog_tick(x->log);
        assert_false(commit_busy(x->log));
    }
}

static void test_watermark_hold_delays_it_until_the_hold_ends(void **state)
{
    struct log_owner *x = *state;

    fixture_open(x);
    fixture_append_each(x, 1, 5, 1, 3000);
    raftlog_hold_watermark(x->log, raftlog_end(x->log));
    fixture_append_each(x, 6, 30, 1, 3000);
    pass_seconds(x, 3);
    assert_int_equal(stored_watermark(x), 5);
    raftlog_hold_watermark(x->log, UINT64_MAX);
    fixture_tick(x);
    expect_newest_needed(x);
}

/* As after a crash between a frame and its record, or in a log of 0.8. */
static void test_watermark_open_records_what_it_has_read(void **state)
{
    struct log_owner *x = *state;

    fixture_open(x);
    raftlog_hold_watermark(x->log, raftlog_end(x->log));
    fixture_append_each(x, 1, 15, 1, 3000);
    assert_int_equal(stored_watermark(x), 0);
    fixture_restart(x);
    expect_newest_needed(x);
}

/* The watermark of a log that is gone must not refuse the next one. */
static void test_watermark_replaced_log_survives_restart(void **state)
{
    struct log_owner *x = *state;
    struct scene scene;
    char tail[PATH];

    build(x, 3, &scene);
    assert_int_equal(raftlog_discard(x->dir.path, &x->options,
                                     log_path(x, "../damaged"), &x->info),
                     0);
    fixture_open(x);
    fixture_append_each(x, 1, 3, 1, 100);
    pass_seconds(x, 2);
    tail_path(x, tail);
    log_owner_close(x);
    assert_int_equal(file_unlink(tail), 0);
    fixture_open(x);
    fixture_restart(x);
    assert_true(x->report.data_loss);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_watermark_missing_newest_segment_is_refused),
        fixture_test(test_watermark_zeroed_tail_is_refused_after_a_second),
        fixture_test(test_watermark_of_a_slow_disk_follows_ten_writes),
        fixture_test(test_watermark_idle_log_writes_nothing),
        fixture_test(test_watermark_hold_delays_it_until_the_hold_ends),
        fixture_test(test_watermark_open_records_what_it_has_read),
        fixture_test(test_watermark_replaced_log_survives_restart)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
