/* A damaged log is discarded: what stays, what is reported. */
#include "tests/unit/raftlog/recover_fixture.h"

static int discard(struct log_owner *x)
{
    return raftlog_discard(x->dir.path, &x->options,
                           temp_dir_path(&x->dir, "damaged"), &x->info);
}

/* Entries 1..3 of term 5, in which the node voted for 2; entry 1 is damaged. */
static void make_damaged(struct log_owner *x, struct scene *s)
{
    fixture_open(x);
    assert_int_equal(raftlog_set_hard_state(x->log, 5, 2), 0);
    fixture_settle(x);
    log_owner_kill(x);
    build(x, 3, s);
    flip(log_path(x, s->tail), BLOCK + 30);
}

static void test_discard_keeps_term_and_vote(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    make_damaged(x, &s);
    assert_int_equal(log_owner_open(x), ERR_CORRUPT);
    assert_int_equal(discard(x), 0);
    fixture_open(x);
    assert_true(fixture_recovered_as(x, RECOVER_DISCARDED));
    fixture_check_bounds(x, 1, 0);
    assert_int_equal(x->report.current_term, 5);
    assert_int_equal(x->report.voted_for, 2);
    assert_true(x->report.data_loss && x->report.discarded);
    assert_int_equal(x->report.data_loss_term, 5);
    fixture_append_durable(x, 1, 2, 6, 10);
    fixture_restart(x);
    assert_true(x->report.data_loss && x->report.discarded);
    assert_int_equal(raftlog_clear_data_loss(x->log), 0);
    fixture_settle(x);
    fixture_restart(x);
    assert_false(x->report.data_loss || x->report.discarded);
    fixture_check_range(x, 1, 2, 6, 10);
}

/* Crash at each change of a file. */
static void test_discard_survives_crashes(void **state)
{
    struct log_owner *x = *state;
    bool struck = true;
    for (unsigned long n = 1; struck; n++) {
        struct scene s;
        fixture_fresh_dir(x);
        make_damaged(x, &s);
        fault_file_arm(FAULT_CHANGES, n, ERR_IO, FAULT_CRASH);
        (void)discard(x);
        struck = fault_file_disarm();
        if (log_owner_open(x) != 0) {
            assert_int_equal(discard(x), 0);
            fixture_open(x);
        }
        assert_true(x->report.data_loss);
        assert_int_equal(x->report.data_loss_term, 5);
        assert_int_equal(x->report.voted_for, 2);
        log_owner_kill(x);
    }
}

/* The new log disappears as well: it may have been used in a later term. */
static void test_discard_of_nothing_reports_the_latest_term(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    make_damaged(x, &s);
    assert_int_equal(discard(x), 0);
    fixture_open(x);
    assert_int_equal(raftlog_set_hard_state(x->log, 8, 0), 0);
    fixture_append_durable(x, 1, 1, 8, 10);
    log_owner_kill(x);
    temp_dir_remove_path(temp_dir_path(&x->dir, "log"));
    fixture_open(x);
    assert_true(x->report.data_loss);
    assert_int_equal(x->report.data_loss_term, 8);
}

/* A frame after the damage names a hard state that is gone: a vote is lost. */
static void test_discard_with_an_older_hard_state_is_refused(void **state)
{
    struct log_owner *x = *state;
    uint8_t *old[2];
    size_t size[2];
    char name[SEGMENT_NAME_MAX];
    uint64_t before;
    fixture_open(x);
    assert_int_equal(raftlog_set_hard_state(x->log, 5, 2), 0);
    fixture_append_durable(x, 1, 1, 5, 10);
    log_owner_kill(x);
    old[0] = read_whole(temp_dir_path(&x->dir, "hardstate.0"), &size[0]);
    old[1] = read_whole(temp_dir_path(&x->dir, "hardstate.1"), &size[1]);
    fixture_open(x);
    assert_int_equal(raftlog_set_hard_state(x->log, 6, 3), 0);
    fixture_append_durable(x, 2, 1, 6, 10);
    memcpy(name, x->log->active->name, sizeof name);
    log_owner_kill(x);
    for (unsigned i = 0; i < 2; i++) {
        change(temp_dir_path(&x->dir, i == 0 ? "hardstate.0" : "hardstate.1"),
               0, old[i], size[i]);
        free(old[i]);
    }
    flip(log_path(x, name), BLOCK + 30);
    before = state_of(x);
    assert_int_equal(discard(x), ERR_CORRUPT);
    assert_non_null(strstr(x->info.message, "older than the log"));
    assert_true(state_of(x) == before);
}

static void move(struct log_owner *x, const char *from, const char *to)
{
    char path[PATH];
    snprintf(path, sizeof path, "%s", temp_dir_path(&x->dir, from));
    assert_int_equal(file_rename(path, temp_dir_path(&x->dir, to)), 0);
}

/* Each log goes missing and is replaced by a shorter one. The second needs no
 * discard. One slot of the hard state suffices to refuse them. */
static void test_discard_replaced_logs_are_rejected(void **state)
{
    static const char *const names[] = {"first", "second"};
    struct log_owner *x = *state;
    struct scene s;
    for (unsigned slot = 0; slot < 2; slot++) {
        fixture_fresh_dir(x);
        build(x, 9, &s);
        move(x, "log", names[0]);
        assert_int_equal(discard(x), 0);
        fixture_open(x);
        fixture_append_each(x, 1, 5, 1, 10);
        log_owner_close(x);
        move(x, "log", names[1]);
        fixture_open(x);
        assert_true(fixture_recovered_as(x, RECOVER_DISCARDED));
        log_owner_kill(x);
        flip(temp_dir_path(&x->dir, hardstate_name(slot)), 50);
        move(x, "log", "newest");
        for (unsigned i = 0; i < 2; i++) {
            move(x, names[i], "log");
            assert_int_equal(log_owner_open(x), ERR_CORRUPT);
            assert_non_null(strstr(x->info.message, "[REPLACED]"));
            move(x, "log", names[i]);
        }
        move(x, "newest", "log");
        fixture_open(x);
        log_owner_kill(x);
    }
}

/* The new log has no frame that could name the newer hard state. */
static void test_discard_earlier_hard_state_is_rejected(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    make_damaged(x, &s);
    assert_int_equal(discard(x), 0);
    fixture_open(x);
    log_owner_kill(x);
    move(x, "damaged/hardstate.0", "hardstate.0");
    assert_int_equal(file_unlink(temp_dir_path(&x->dir, "hardstate.1")), 0);
    assert_int_equal(log_owner_open(x), ERR_CORRUPT);
    assert_non_null(strstr(x->info.message, "[HARD_BEHIND]"));
    assert_int_equal(discard(x), ERR_CORRUPT);
    assert_non_null(strstr(x->info.message, "older than the log"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_discard_keeps_term_and_vote),
        fixture_test(test_discard_survives_crashes),
        fixture_test(test_discard_of_nothing_reports_the_latest_term),
        fixture_test(test_discard_with_an_older_hard_state_is_refused),
        fixture_test(test_discard_replaced_logs_are_rejected),
        fixture_test(test_discard_earlier_hard_state_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
