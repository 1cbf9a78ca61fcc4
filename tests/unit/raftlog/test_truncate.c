/* Truncation and reset, also during writes (raftlog_durable_index). */
#include "tests/unit/raftlog/log_fixture.h"

static void test_truncate_of_durable_entries_survives_restart(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_append_durable(x, 1, 10, 1, 100);
    fixture_append_durable(x, 5, 2, 2, 100);
    fixture_check_bounds(x, 1, 6);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 6);
    fixture_check_range(x, 1, 4, 1, 100);
    fixture_check_range(x, 5, 6, 2, 100);
}

static void test_truncate_before_its_write_is_lost_in_a_crash(void **s)
{
    struct log_owner *x = *s;
    fixture_open(x);
    fixture_append_durable(x, 1, 10, 1, 100);
    /* The write of the hard state delays the frame until after the crash. */
    assert_int_equal(raftlog_set_hard_state(x->log, 2, 1), 0);
    assert_int_equal(fixture_append(x, 5, 2, 2, 100), 0);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 10);
    fixture_check_range(x, 1, 10, 1, 100);
}

static void test_truncate_lowers_durable_index_immediately(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_append_durable(x, 1, 10, 1, 100);
    assert_int_equal(fixture_append(x, 5, 1, 2, 100), 0);
    assert_int_equal(raftlog_durable_index(x->log), 4);
    assert_int_equal(raftlog_last_index(x->log), 5);
    assert_int_equal(raftlog_term(x->log, 5), 2);
    assert_int_equal(raftlog_term(x->log, 6), 0);
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), 5);
}

static void test_truncate_during_a_write_limits_durable_index(void **state)
{
    struct log_owner *x = *state;
    fixture_open_with_term(x);
    assert_int_equal(fixture_append(x, 1, 10, 1, 100), 0);
    assert_true(x->log->commit.frame.active);
    assert_int_equal(fixture_append(x, 5, 6, 1, 100), 0); /* the same term */
    /* Only the first write completes: 1..4 are durable. 5..10 are new entries
     * with the same index and term, which need their own write. */
    (void)file_queue_wait(x->log->queue, 10000);
    commit_reap(x->log);
    assert_int_equal(raftlog_durable_index(x->log), 4);
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), 10);
    fixture_restart(x);
    fixture_check_range(x, 1, 10, 1, 100);
}

static void test_truncate_below_the_write_in_flight_ignores_it(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_append_durable(x, 1, 10, 1, 100);
    assert_int_equal(fixture_append(x, 11, 5, 1, 100), 0);
    assert_true(x->log->commit.frame.active);
    assert_int_equal(fixture_append(x, 3, 2, 2, 50), 0);
    (void)file_queue_wait(x->log->queue, 10000);
    commit_reap(x->log);
    assert_int_equal(raftlog_durable_index(x->log), 2);
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), 4);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 4);
    fixture_check_range(x, 1, 2, 1, 100);
    fixture_check_range(x, 3, 4, 2, 50);
}

static void test_truncate_of_unwritten_entries_is_not_recorded(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    assert_int_equal(fixture_append(x, 1, 4, 1, 100), 0);
    assert_int_equal(fixture_append(x, 5, 4, 1, 100), 0);
    assert_int_equal(fixture_append(x, 7, 1, 2, 100), 0);
    assert_false(x->log->commit.truncate_pending);
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), 7);
    fixture_restart(x);
    fixture_check_range(x, 1, 6, 1, 100);
    fixture_check_range(x, 7, 7, 2, 100);
}

static void test_truncate_twice_before_a_write_uses_lower_index(void **s)
{
    struct log_owner *x = *s;
    fixture_open(x);
    fixture_append_durable(x, 1, 20, 1, 10);
    assert_int_equal(raftlog_set_hard_state(x->log, 2, 1), 0);
    assert_int_equal(fixture_append(x, 15, 3, 2, 10), 0);
    assert_int_equal(fixture_append(x, 10, 3, 3, 10), 0);
    assert_int_equal(fixture_append(x, 12, 3, 4, 10), 0);
    fixture_settle(x);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 14);
    fixture_check_range(x, 1, 9, 1, 10);
    fixture_check_range(x, 10, 11, 3, 10);
    fixture_check_range(x, 12, 14, 4, 10);
}

static void test_truncate_into_an_older_segment_survives_restart(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_append_each(x, 1, 60, 1, 3000);
    fixture_append_durable(x, 7, 1, 2, 3000);
    fixture_append_each(x, 8, 70, 2, 3000);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 70);
    fixture_check_range(x, 1, 6, 1, 3000);
    fixture_check_range(x, 7, 70, 2, 3000);
}

static void test_truncate_during_a_rotation_succeeds(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    /* The new segment was created for a truncated entry. */
    assert_true(fixture_append_until_rotating(x) > 3);
    assert_int_equal(fixture_append(x, 3, 2, 2, 100), 0);
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), 4);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 4);
    fixture_check_range(x, 1, 2, 1, 3000);
    fixture_check_range(x, 3, 4, 2, 100);
    raftlog_release(x->log, 4);
    fixture_tick(x);
    fixture_tick(x);
    fixture_restart(x);
    fixture_check_bounds(x, 3, 4); /* only complete segments */
    fixture_check_range(x, 3, 4, 2, 100);
}

static void test_reset_deletes_all_entries_and_survives_restart(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_append_durable(x, 1, 10, 1, 100);
    assert_int_equal(raftlog_reset(x->log, 100, 7), 0);
    fixture_check_bounds(x, 101, 100);
    assert_int_equal(raftlog_durable_index(x->log), 100);
    assert_int_equal(raftlog_term(x->log, 100), 7);
    assert_int_equal(raftlog_term(x->log, 10), 0);
    fixture_settle(x);
    fixture_restart(x);
    fixture_check_bounds(x, 101, 100);
    assert_int_equal(raftlog_term(x->log, 100), 7);
    fixture_append_durable(x, 101, 5, 7, 100);
    fixture_restart(x);
    fixture_check_range(x, 101, 105, 7, 100);
}

static void test_reset_with_entries_uses_one_frame(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_stats before;
    struct raftlog_stats after;
    fixture_open(x);
    fixture_append_durable(x, 1, 10, 1, 100);
    raftlog_get_stats(x->log, &before);
    assert_int_equal(raftlog_set_hard_state(x->log, 9, 1), 0);
    assert_int_equal(raftlog_reset(x->log, 5, 8), 0);
    assert_int_equal(fixture_append(x, 6, 3, 9, 100), 0);
    fixture_settle(x);
    raftlog_get_stats(x->log, &after);
    assert_int_equal(after.n_frames, before.n_frames + 1);
    fixture_restart(x);
    fixture_check_bounds(x, 6, 8);
    fixture_check_range(x, 6, 8, 9, 100);
    assert_int_equal(raftlog_term(x->log, 5), 8);
}

static void test_reset_during_a_write_ignores_it(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    assert_int_equal(fixture_append(x, 1, 10, 1, 100), 0);
    assert_true(x->log->commit.frame.active);
    assert_int_equal(raftlog_reset(x->log, 3, 5), 0);
    assert_int_equal(raftlog_durable_index(x->log), 3);
    (void)file_queue_wait(x->log->queue, 10000);
    commit_reap(x->log);
    assert_int_equal(raftlog_durable_index(x->log), 3);
    fixture_settle(x);
    fixture_check_bounds(x, 4, 3);
    assert_int_equal(fixture_append(x, 3, 1, 5, 10), ERR_GAP);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_truncate_of_durable_entries_survives_restart),
        fixture_test(test_truncate_before_its_write_is_lost_in_a_crash),
        fixture_test(test_truncate_lowers_durable_index_immediately),
        fixture_test(test_truncate_during_a_write_limits_durable_index),
        fixture_test(test_truncate_below_the_write_in_flight_ignores_it),
        fixture_test(test_truncate_of_unwritten_entries_is_not_recorded),
        fixture_test(test_truncate_twice_before_a_write_uses_lower_index),
        fixture_test(test_truncate_into_an_older_segment_survives_restart),
        fixture_test(test_truncate_during_a_rotation_succeeds),
        fixture_test(test_reset_deletes_all_entries_and_survives_restart),
        fixture_test(test_reset_with_entries_uses_one_frame),
        fixture_test(test_reset_during_a_write_ignores_it),
    };
    return cmocka_run_group_tests_name("truncate", tests, NULL, NULL);
}
