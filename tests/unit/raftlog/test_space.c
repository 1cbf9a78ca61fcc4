/* Full and failing disks. */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/raftlog/log_fixture.h"

/* Make the creation of the next segment fail. Call before each step. */
static void disk_full(void)
{
    fault_file_arm(FAULT_FILL, 1, ERR_NOSPACE, FAULT_ONCE);
}

/* Append entries until there is no space; returns their number. */
static uint64_t fill_up(struct log_owner *x)
{
    uint64_t i = 1;
    disk_full();
    fixture_tick(x);
    while (raftlog_has_space(x->log, 3000)) {
        disk_full();
        fixture_append_durable(x, i, 1, 1, 3000);
        i++;
        assert_true(i < 100);
    }
    return i - 1;
}

static void test_space_on_full_disk_recovers_automatically(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_stats stats;
    uint64_t n;
    fixture_open(x);
    n = fill_up(x);
    assert_true(n >= 5 && n < 16);
    raftlog_get_stats(x->log, &stats);
    assert_true(stats.no_space);
    assert_int_equal(x->n_fatal, 0);
    /* Reads succeed. */
    fixture_check_range(x, 1, n, 1, 3000);
    /* Raft's own entries use the reserve. */
    fixture_append_durable(x, n + 1, 1, 2, 100);
    fault_file_disarm();
    for (int i = 0; i < 12; i++) {
        fixture_tick(x);
    }
    raftlog_get_stats(x->log, &stats);
    assert_false(stats.no_space);
    assert_true(raftlog_has_space(x->log, 3000));
    for (uint64_t i = n + 2; i <= n + 30; i++) {
        fixture_append_durable(x, i, 1, 2, 3000);
    }
}

static void test_space_pending_entries_are_written_when_free(void **s)
{
    struct log_owner *x = *s;
    fixture_open(x);
    disk_full();
    fixture_tick(x);
    for (uint64_t i = 1; i <= 30; i++) { /* without raftlog_has_space */
        disk_full();
        assert_int_equal(fixture_append(x, i, 1, 1, 3000), 0);
        fixture_settle(x);
    }
    assert_true(raftlog_durable_index(x->log) < 30);
    assert_false(raftlog_has_space(x->log, 1));
    fault_file_disarm();
    for (int i = 0; i < 24; i++) {
        fixture_tick(x);
    }
    assert_int_equal(raftlog_durable_index(x->log), 30);
    fixture_restart(x);
    fixture_check_range(x, 1, 30, 1, 3000);
}

static void test_space_release_on_full_disk_frees_segments(void **state)
{
    struct log_owner *x = *state;
    uint64_t n = 0;
    fixture_open(x);
    for (n = 1; n <= 20; n++) {
        fixture_append_durable(x, n, 1, 1, 3000);
    }
    n--;
    /* The active segment is full up to the reserved blocks. */
    fixture_run_jobs(x);
    while (x->log->n_pool > 0) {
        disk_full();
        fixture_append_durable(x, ++n, 1, 1, 3000);
    }
    while (space_left(x->log) > 0) {
        disk_full();
        fixture_append_durable(x, ++n, 1, 1, 3000);
    }
    disk_full();
    fixture_tick(x);
    disk_full();
    fixture_tick(x);
    assert_int_equal(fixture_append(x, n + 1, 1, 1, 3000), 0);
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), n);
    assert_true(x->log->n_segments > 1);
    raftlog_release(x->log, n);
    for (int i = 0; i < 5; i++) {
        disk_full();
        fixture_tick(x);
    }
    /* The recycled segments are used. */
    assert_int_equal(raftlog_durable_index(x->log), n + 1);
    fault_file_disarm();
    assert_int_equal(x->n_fatal, 0);
}

static void test_space_release_while_idle_on_full_disk_succeeds(void **state)
{
    struct log_owner *x = *state;
    uint64_t n = 0;
    fixture_open(x);
    while (x->log->n_segments < 3) {
        fixture_append_durable(x, ++n, 1, 1, 3000);
    }
    while (space_left(x->log) > 0) {
        disk_full();
        fixture_append_durable(x, ++n, 1, 1, 3000);
    }
    /* Repeated releases must not use up the reserved blocks. */
    for (uint64_t i = n - 30; i <= n; i++) {
        raftlog_release(x->log, i);
        disk_full();
        fixture_tick(x);
        fixture_tick(x);
    }
    assert_int_equal(x->log->n_segments, 1);
    assert_int_equal(x->n_fatal, 0);
    fault_file_disarm();
    fixture_append_durable(x, n + 1, 1, 1, 3000);
}

static void test_space_failure_reported_after_a_release_is_cleared(void **state)
{
    struct log_owner *x = *state;
    struct deferred_job prepare;
    uint64_t n = 0;
    fixture_open(x);
    while (x->log->n_segments < 2 || x->log->n_pool > 0) {
        disk_full();
        fixture_append_durable(x, ++n, 1, 1, 3000);
        assert_true(n < 100);
        if (x->log->n_segments < 2) {
            fault_file_disarm();
            fixture_tick(x);
        }
    }
    x->hold_jobs = true;
    for (int i = 0; i < 12 && x->jobs.n == 0; i++) {
        fixture_tick(x);
    }
    assert_non_null(x->log->preparing);
    prepare = job_list_take(&x->jobs, 0);
    disk_full();
    prepare.work(prepare.arg);
    x->hold_jobs = false;
    raftlog_release(x->log, n);
    for (int i = 0; i < 5; i++) {
        fixture_tick(x);
    }
    assert_int_equal(x->log->n_pool, 1);
    prepare.done(prepare.arg);
    assert_true(x->log->no_space);
    fixture_tick(x);
    assert_false(x->log->no_space);
}

/* The watermark and the clean mark must leave a block for the release. */
static void test_space_release_after_restart_on_full_disk_succeeds(void **state)
{
    struct log_owner *x = *state;
    uint64_t n = 0;
    fixture_open(x);
    fixture_run_jobs(x);
    while (x->log->n_pool > 0 || space_left(x->log) > 0) {
        disk_full();
        fixture_append_durable(x, ++n, 1, 1, 3000);
    }
    assert_true(x->log->n_segments > 1);
    for (unsigned i = 0; i < 3; i++) {
        disk_full();
        fixture_tick(x);
        fixture_tick(x);
        disk_full();
        log_owner_close(x);
        disk_full();
        fixture_open(x);
    }
    raftlog_release(x->log, n);
    for (unsigned i = 0; i < 3; i++) {
        disk_full();
        fixture_tick(x);
    }
    assert_int_equal(x->log->n_segments, 1);
    fault_file_disarm();
    fixture_append_durable(x, n + 1, 1, 1, 3000);
}

static void test_space_with_too_many_open_files_is_retried(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_stats stats;
    fixture_open(x);
    fault_file_arm(FAULT_OPEN, 1, ERR_IO, FAULT_ONCE);
    fixture_run_jobs(x);
    assert_true(fault_file_disarm());
    raftlog_get_stats(x->log, &stats);
    assert_true(stats.no_space);
    assert_int_equal(x->n_fatal, 0);
    for (int i = 0; i < 12; i++) {
        fixture_tick(x);
    }
    raftlog_get_stats(x->log, &stats);
    assert_false(stats.no_space);
    assert_int_equal(stats.n_pooled, 1);
}

static void test_space_failed_write_is_reported_once(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_append_durable(x, 1, 1, 1, 100);
    fault_file_arm(FAULT_COMPLETE, 1, ERR_IO, FAULT_ONCE);
    assert_int_equal(fixture_append(x, 2, 1, 1, 100), 0);
    fixture_settle(x);
    assert_true(fault_file_disarm());
    assert_int_equal(x->n_fatal, 1);
    assert_int_equal(x->fatal.code, ERR_IO);
    assert_non_null(strstr(x->fatal.message, ".seg"));
    assert_non_null(strstr(x->fatal.message, "offset 8192"));
    assert_int_equal(raftlog_durable_index(x->log), 1);
    /* Nothing more is written. */
    fault_file_arm(FAULT_SUBMIT | FAULT_WRITE | FAULT_SYNC, 1, ERR_IO,
                   FAULT_ONCE);
    assert_int_equal(fixture_append(x, 3, 1, 1, 100), ERR_STOPPED);
    assert_int_equal(raftlog_reset(x->log, 9, 1), ERR_STOPPED);
    assert_false(raftlog_has_space(x->log, 1));
    raftlog_release(x->log, 1);
    raftlog_tick(x->log);
    raftlog_poll(x->log);
    log_owner_close(x);
    assert_int_equal(fault_file_count(), 0);
    fault_file_disarm();
    assert_int_equal(x->n_fatal, 1);
}

static void test_space_failed_hard_state_is_fatal(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fault_file_arm(FAULT_COMPLETE, 1, ERR_IO, FAULT_ONCE);
    assert_int_equal(raftlog_set_hard_state(x->log, 2, 1), 0);
    assert_int_equal(fixture_append(x, 1, 1, 2, 10), 0);
    fixture_settle(x);
    assert_true(fault_file_disarm());
    assert_int_equal(x->n_fatal, 1);
    assert_non_null(strstr(x->fatal.message, "hardstate."));
    assert_false(raftlog_hard_state_durable(x->log));
    assert_int_equal(raftlog_durable_index(x->log), 0);
}

/* A failed sync is not retried, even if its errno suggests a temporary problem.
 */
static void test_space_failed_sync_with_any_errno_is_fatal(void **state)
{
    static const unsigned syncs[] = {FAULT_SYNC_DIR, FAULT_SYNC};
    struct log_owner *x = *state;
    for (unsigned i = 0; i < 2; i++) {
        uint64_t n = 0;
        fixture_fresh_dir(x);
        x->n_fatal = 0;
        fixture_open(x);
        if (syncs[i] == FAULT_SYNC) { /* the header of the next segment */
            fixture_run_jobs(x);
        }
        fault_file_arm(syncs[i], 1, ERR_NOSPACE, FAULT_ONCE);
        while (x->n_fatal == 0 && n < 40) {
            (void)fixture_append(x, ++n, 1, 1, 3000);
            fixture_settle(x);
            fixture_tick(x);
        }
        assert_true(fault_file_disarm());
        assert_int_equal(x->n_fatal, 1);
        assert_int_equal(x->fatal.code, ERR_IO);
        log_owner_kill(x);
    }
}

/* Each file operation of a script fails once. Entries that were reported as
 * durable survive. */
static void run_script(struct log_owner *x, uint64_t *durable, uint64_t *term)
{
    *durable = 0;
    *term = 0;
    if (log_owner_open(x) != 0) {
        return;
    }
    (void)raftlog_set_hard_state(x->log, 4, 1);
    for (uint64_t i = 1; i <= 30 && x->n_fatal == 0; i++) {
        (void)fixture_append(x, i, 1, 4, 3000);
        fixture_settle(x);
        *durable = raftlog_durable_index(x->log);
        *term = raftlog_hard_state_durable(x->log) ? 4 : 0;
        if (i == 25 && x->n_fatal == 0) {
            raftlog_release(x->log, 20);
            fixture_tick(x);
            fixture_tick(x);
        }
    }
}

static void nth_fault(struct log_owner *x, enum fault_mode mode)
{
    for (unsigned long n = 1;; n++) {
        uint64_t durable;
        uint64_t term;
        bool struck;
        fixture_fresh_dir(x);
        x->n_fatal = 0;
        fault_file_arm(FAULT_CHANGES, n, ERR_IO, mode);
        run_script(x, &durable, &term);
        struck = fault_file_disarm();
        if (x->log != NULL) {
            log_owner_kill(x);
        }
        fixture_open(x);
        assert_true(raftlog_last_index(x->log) >= durable);
        assert_true(x->report.current_term >= term);
        if (raftlog_last_index(x->log) > 0) {
            fixture_check_range(x, raftlog_first_index(x->log),
                                raftlog_last_index(x->log), 4, 3000);
        }
        fixture_append_durable(x, raftlog_last_index(x->log) + 1, 1, 5, 10);
        log_owner_kill(x);
        if (!struck) {
            assert_int_equal(durable, 30);
            return;
        }
    }
}

static void test_space_any_failed_operation_loses_nothing(void **state)
{
    nth_fault(*state, FAULT_ONCE);
}

static void test_space_crash_at_any_operation_loses_nothing(void **state)
{
    nth_fault(*state, FAULT_CRASH);
}

static void test_space_any_torn_write_loses_nothing(void **state)
{
    nth_fault(*state, FAULT_TORN);
}

static void test_space_full_disk_at_any_operation_loses_nothing(void **state)
{
    struct log_owner *x = *state;
    /* There is space again afterwards, but the clock does not advance, so
     * appends may wait for the next tick. */
    for (unsigned long n = 1; n <= 60; n++) {
        uint64_t durable;
        uint64_t term;
        fixture_fresh_dir(x);
        x->n_fatal = 0;
        fault_file_arm(FAULT_FILL | FAULT_RENAME, n, ERR_NOSPACE, FAULT_ONCE);
        run_script(x, &durable, &term);
        (void)fault_file_disarm();
        assert_int_equal(x->n_fatal, 0);
        if (x->log != NULL) {
            for (int i = 0; i < 24; i++) {
                fixture_tick(x);
            }
            assert_int_equal(raftlog_durable_index(x->log), 30);
            log_owner_kill(x);
        }
    }
}

/* No later append needs the file that is being prepared. */
static void test_space_close_does_not_fill_a_segment(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    assert_non_null(x->log->preparing);
    assert_int_equal(fixture_append(x, 1, 3, 1, 3000), 0);
    fault_file_arm(FAULT_FILL, 0, 0, FAULT_ONCE);
    log_owner_close(x);
    assert_int_equal(fault_file_count(), 0);
    fixture_open(x);
    assert_true(x->report.clean);
    fixture_check_range(x, 1, 3, 1, 3000);
}

static void test_space_close_writes_entries_that_need_a_segment(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    assert_int_equal(fixture_append(x, 1, 60, 1, 3000), 0);
    log_owner_close(x);
    fixture_open(x);
    assert_true(x->report.clean);
    fixture_check_range(x, 1, 60, 1, 3000);
}

/* The owner's next base needs this much of the disk. */
static void set_reserve(struct log_owner *x, uint64_t bytes)
{
    uint64_t left =
        bytes < BUDGET_UNKNOWN_BYTES ? BUDGET_UNKNOWN_BYTES - bytes : 0;
    raftlog_set_limit(x->log, &(struct budget_limit){left, left, false});
}

static void test_space_segments_grow_with_the_log(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_stats stats;
    uint64_t largest = 0;
    x->options.segment_bytes_min = FIXTURE_SEGMENT;
    x->options.segment_bytes = 8 * FIXTURE_SEGMENT;
    fixture_open(x);
    fixture_settle(x);
    raftlog_get_stats(x->log, &stats);
    assert_int_equal(stats.bytes_on_disk, 9 * FIXTURE_SEGMENT);
    fixture_append_each(x, 1, 1000, 1, 3000);
    fixture_append_durable(x, 1001, 1, 1, 3 * FIXTURE_SEGMENT);
    for (const struct segment *s = x->log->segments; s != NULL; s = s->next) {
        largest = s->bytes > largest ? s->bytes : largest;
    }
    assert_int_equal(largest, 8 * FIXTURE_SEGMENT);
    fixture_restart(x);
    fixture_check_range(x, 1, 1000, 1, 3000);
    raftlog_release(x->log, 1000);
    fixture_tick(x);
    fixture_tick(x);
    fixture_append_each(x, 1002, 1100, 1, 3000);
}

static void test_space_reserve_of_owner_remains_free(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_stats stats;
    uint64_t next = 1;
    fixture_open(x);
    fixture_settle(x);
    set_reserve(x, UINT64_C(1) << 60);
    do {
        assert_int_equal(fixture_append(x, next++, 1, 1, 3000), 0);
        fixture_settle(x);
        raftlog_get_stats(x->log, &stats);
        assert_true(next < 100);
    } while (!stats.no_space);
    assert_true(stats.n_segments + stats.n_pooled <= 2);
    set_reserve(x, 0);
    for (unsigned i = 0; i < 11; i++) {
        fixture_tick(x);
    }
    raftlog_get_stats(x->log, &stats);
    assert_false(stats.no_space);
    fixture_append_durable(x, next, 20, 1, 3000);
}

/* Write about eight segments, and release all but the active one. Returns the
 * number of files that remain. */
static uint64_t release_with_reserve(struct log_owner *x, uint64_t reserve)
{
    struct raftlog_stats stats;
    fixture_open(x);
    fixture_append_each(x, 1, 100, 1, 3000);
    fixture_settle(x);
    set_reserve(x, reserve);
    raftlog_release(x->log, 100);
    for (unsigned i = 0; i < 4; i++) {
        fixture_tick(x);
    }
    raftlog_get_stats(x->log, &stats);
    assert_int_equal(stats.n_segments, 1);
    return stats.n_segments + stats.n_pooled;
}

static void test_space_release_above_the_reserve_fills_the_pool(void **state)
{
    struct log_owner *x = *state;
    uint64_t n_files = release_with_reserve(x, 1);
    assert_true(n_files > 2);
    assert_int_equal(n_files, 1 + x->log->options.n_pooled_max);
}

/* Write and release about six segments in each of four cycles. Returns the
 * bytes that the last two have zeroed. */
static uint64_t zeroed_in_cycles(struct log_owner *x, uint64_t cycle_bytes)
{
    enum { N_ENTRIES = 84 };
    struct raftlog_stats stats;
    uint64_t before = 0;
    fixture_open(x);
    raftlog_set_snapshots(
        x->log, &(struct budget_snapshots){.live_bytes = cycle_bytes,
                                           .cycle_bytes_max = cycle_bytes});
    for (uint64_t i = 0; i < 4; i++) {
        fixture_append_each(x, i * N_ENTRIES + 1, (i + 1) * N_ENTRIES, 1, 3000);
        raftlog_release(x->log, (i + 1) * N_ENTRIES);
        for (unsigned k = 0; k < 4; k++) {
            fixture_tick(x);
        }
        raftlog_get_stats(x->log, &stats);
        assert_int_equal(stats.n_segments, 1);
        before = i == 1 ? stats.zeroed_bytes : before;
    }
    return stats.zeroed_bytes - before;
}

static void test_space_cycle_reuses_all_its_segments(void **state)
{
    struct log_owner *x = *state;
    assert_int_equal(zeroed_in_cycles(x, 7 * FIXTURE_SEGMENT), 0);
    assert_true(x->log->n_pool > x->log->options.n_pooled_max);
    fixture_restart(x);
    fixture_append_each(x, 4 * 84 + 1, 400, 1, 3000);
}

static void test_space_without_a_cycle_zeroes_new_segments(void **state)
{
    assert_true(zeroed_in_cycles(*state, 0) >= 6 * FIXTURE_SEGMENT);
}

/* Reused files would never return the space that the next snapshot needs. */
static void test_space_release_below_the_reserve_deletes_files(void **state)
{
    assert_int_equal(release_with_reserve(*state, UINT64_C(1) << 60), 2);
}

/* The owner must be able to log the deletions that reduce its reserve. */
static void test_space_log_below_the_reserve_reuses_two_files(void **state)
{
    struct log_owner *x = *state;
    (void)release_with_reserve(x, UINT64_C(1) << 60);
    for (uint64_t i = 101; i <= 200; i++) {
        assert_true(raftlog_has_space(x->log, 3000));
        fixture_append_durable(x, i, 1, 1, 3000);
        raftlog_release(x->log, i);
        fixture_tick(x);
        fixture_tick(x);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_space_close_does_not_fill_a_segment),
        fixture_test(test_space_close_writes_entries_that_need_a_segment),
        fixture_test(test_space_segments_grow_with_the_log),
        fixture_test(test_space_reserve_of_owner_remains_free),
        fixture_test(test_space_release_above_the_reserve_fills_the_pool),
        fixture_test(test_space_cycle_reuses_all_its_segments),
        fixture_test(test_space_without_a_cycle_zeroes_new_segments),
        fixture_test(test_space_release_below_the_reserve_deletes_files),
        fixture_test(test_space_log_below_the_reserve_reuses_two_files),
        fixture_test(test_space_on_full_disk_recovers_automatically),
        fixture_test(test_space_pending_entries_are_written_when_free),
        fixture_test(test_space_release_on_full_disk_frees_segments),
        fixture_test(test_space_release_while_idle_on_full_disk_succeeds),
        fixture_test(test_space_failure_reported_after_a_release_is_cleared),
        fixture_test(test_space_release_after_restart_on_full_disk_succeeds),
        fixture_test(test_space_with_too_many_open_files_is_retried),
        fixture_test(test_space_failed_write_is_reported_once),
        fixture_test(test_space_failed_hard_state_is_fatal),
        fixture_test(test_space_failed_sync_with_any_errno_is_fatal),
        fixture_test(test_space_any_failed_operation_loses_nothing),
        fixture_test(test_space_crash_at_any_operation_loses_nothing),
        fixture_test(test_space_any_torn_write_loses_nothing),
        fixture_test(test_space_full_disk_at_any_operation_loses_nothing),
    };
    return cmocka_run_group_tests_name("space", tests, NULL, NULL);
}
