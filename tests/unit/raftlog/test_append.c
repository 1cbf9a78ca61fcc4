/* Appending, group commit and restart. */
#include "tests/unit/raftlog/log_fixture.h"

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <time.h>
#include <unistd.h>

static void test_append_to_new_directory_starts_empty(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    assert_true(x->report.created);
    assert_true(x->report.clean);
    assert_int_equal(x->report.first_index, 1);
    assert_int_equal(x->report.last_index, 0);
    assert_int_equal(x->report.current_term, 0);
    fixture_check_bounds(x, 1, 0);
    assert_int_equal(raftlog_durable_index(x->log), 0);
    assert_int_equal(raftlog_term(x->log, 0), 0);
}

static void test_append_is_durable_after_the_write(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    assert_int_equal(fixture_append(x, 1, 3, 1, 100), 0);
    assert_int_equal(raftlog_last_index(x->log), 3);
    assert_int_equal(raftlog_durable_index(x->log), 0);
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), 3);
    assert_true(x->n_progress > 0);
}

static void test_append_large_entry_leaves_no_memory_in_use(void **state)
{
    enum { LARGE = 10 * 1024 * 1024 };
    struct log_owner *x = *state;
    x->options.cache_bytes = 1;
    fixture_open(x);
    fixture_append_durable(x, 1, 1, 1, LARGE);
    assert_int_equal(block_bytes_in_use(), 0);
    assert_true(x->log->commit.buffer_bytes < LARGE);
    fixture_append_durable(x, 2, 1, 1, 100);
}

static void test_append_survives_a_crash(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_append_durable(x, 1, 10, 1, 100);
    fixture_append_durable(x, 11, 5, 2, 5000);
    fixture_restart(x);
    assert_false(x->report.created);
    assert_false(x->report.clean);
    fixture_check_bounds(x, 1, 15);
    assert_int_equal(raftlog_durable_index(x->log), 15);
    fixture_check_range(x, 1, 10, 1, 100);
    fixture_check_range(x, 11, 15, 2, 5000);
}

static void test_append_during_a_write_uses_one_frame(void **s)
{
    struct log_owner *x = *s;
    struct raftlog_stats stats;
    fixture_open(x);
    for (uint64_t i = 1; i <= 50; i++) {
        assert_int_equal(fixture_append(x, i, 1, 1, 10), 0);
    }
    fixture_settle(x);
    raftlog_get_stats(x->log, &stats);
    assert_int_equal(stats.n_appends, 50);
    assert_int_equal(stats.n_frames, 2);
    assert_int_equal(stats.payload_bytes, 500);
    assert_int_equal(stats.pending_bytes, 0);
    assert_int_equal(raftlog_durable_index(x->log), 50);
}

/* The first frame does not wait; entries appended during its write do. */
static void test_append_wait_for_a_frame_is_measured(void **state)
{
    struct log_owner *x = *state;
    const struct histogram *wait;
    fixture_open(x);
    fixture_settle(x);
    wait = &raftlog_latency(x->log)->wait_us;
    assert_int_equal(fixture_append(x, 1, 1, 1, 100), 0);
    assert_int_equal(wait->n, 1);
    assert_int_equal(wait->max, 0);
    assert_int_equal(fixture_append(x, 2, 1, 1, 100), 0);
    x->now_ms += 3;
    assert_int_equal(fixture_append(x, 3, 1, 1, 100), 0);
    x->now_ms += 4;
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), 3);
    assert_int_equal(wait->n, 2);
    assert_int_equal(wait->max, 7000);
    /* Truncated before it was written: the next one starts at 0. */
    assert_int_equal(fixture_append(x, 4, 1, 1, 100), 0);
    assert_int_equal(fixture_append(x, 5, 1, 1, 100), 0);
    x->now_ms += 50;
    assert_int_equal(fixture_append(x, 5, 1, 2, 100), 0);
    x->now_ms += 2;
    fixture_settle(x);
    assert_int_equal(wait->n, 4);
    assert_int_equal(wait->max, 7000);
    assert_int_equal(wait->sum, 9000);
    raftlog_reset_latency(x->log);
    assert_int_equal(raftlog_latency(x->log)->wait_us.n, 0);
}

static void test_append_busy_owner_does_not_lengthen_a_write(void **state)
{
    enum { BUSY_MS = 3600 * 1000 };
    struct log_owner *x = *state;
    struct raftlog_stats stats;
    fixture_open(x);
    fixture_settle(x);
    assert_int_equal(fixture_append(x, 1, 1, 1, 100), 0);
    assert_int_equal(
        poll(&(struct pollfd){raftlog_fd(x->log), POLLIN, 0}, 1, 60000), 1);
    x->now_ms += BUSY_MS;
    raftlog_get_stats(x->log, &stats);
    assert_int_equal(stats.oldest_write_ms, 1);
    fixture_settle(x);
    raftlog_get_stats(x->log, &stats);
    assert_int_equal(stats.n_frames, 1);
    assert_in_range(stats.write_us_total, 1, BUSY_MS * UINT64_C(1000) - 1);
}

static void test_append_over_the_batch_limit_is_split(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_stats stats;
    x->options.batch_bytes_max = 1000;
    fixture_open(x);
    assert_int_equal(fixture_append(x, 1, 10, 1, 400), 0);
    fixture_settle(x);
    raftlog_get_stats(x->log, &stats);
    assert_int_equal(stats.n_frames, 5);
    assert_int_equal(raftlog_durable_index(x->log), 10);
}

static void test_append_across_segments_rotates(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_stats stats;
    fixture_open(x);
    for (uint64_t i = 1; i <= 60; i++) {
        fixture_append_durable(x, i, 1, 1 + i / 20, 3000);
    }
    raftlog_get_stats(x->log, &stats);
    assert_int_equal(stats.n_segments, 5);
    fixture_restart(x);
    assert_int_equal(x->report.n_segments, 5);
    fixture_check_bounds(x, 1, 60);
    fixture_check_range(x, 1, 19, 1, 3000);
    fixture_check_range(x, 20, 39, 2, 3000);
    fixture_check_range(x, 40, 59, 3, 3000);
    fixture_check_range(x, 60, 60, 4, 3000);
}

static void test_append_larger_than_a_segment_succeeds(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_append_durable(x, 1, 1, 1, 10);
    fixture_append_durable(x, 2, 1, 1, 3 * FIXTURE_SEGMENT);
    fixture_append_durable(x, 3, 1, 1, 10);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 3);
    fixture_check_range(x, 1, 1, 1, 10);
    fixture_check_range(x, 2, 2, 1, 3 * FIXTURE_SEGMENT);
    fixture_check_range(x, 3, 3, 1, 10);
}

static void test_append_without_payload_survives_restart(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_entry e = {.term = 7, .kind = 2};
    fixture_open(x);
    assert_int_equal(raftlog_append(x->log, 1, &e, 1), 0);
    fixture_settle(x);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 1);
    assert_int_equal(raftlog_term(x->log, 1), 7);
}

static void test_append_with_a_gap_is_rejected(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    assert_int_equal(fixture_append(x, 2, 1, 1, 10), ERR_GAP);
    assert_int_equal(fixture_append(x, 0, 1, 1, 10), ERR_GAP);
    assert_int_equal(raftlog_last_index(x->log), 0);
}

static void test_append_over_entry_limit_is_rejected(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_entry e = {.term = 1, .size = RAFTLOG_ENTRY_BYTES_MAX + 1};
    fixture_open(x);
    assert_int_equal(raftlog_append(x->log, 1, &e, 1), ERR_TOOBIG);
    assert_int_equal(raftlog_last_index(x->log), 0);
}

static void test_append_hard_state_is_durable_before_later_entries(void **s)
{
    struct log_owner *x = *s;
    fixture_open(x);
    assert_int_equal(raftlog_set_hard_state(x->log, 5, 2), 0);
    assert_int_equal(fixture_append(x, 1, 1, 5, 10), 0);
    assert_false(raftlog_hard_state_durable(x->log));
    /* The write of the frame has not started. */
    assert_false(x->log->commit.frame.active);
    fixture_settle(x);
    assert_true(raftlog_hard_state_durable(x->log));
    assert_int_equal(raftlog_durable_index(x->log), 1);
    fixture_restart(x);
    assert_int_equal(x->report.current_term, 5);
    assert_int_equal(x->report.voted_for, 2);
}

static void test_append_hard_states_are_coalesced(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    for (uint64_t term = 1; term <= 20; term++) {
        assert_int_equal(raftlog_set_hard_state(x->log, term, 1), 0);
    }
    fixture_turn(x);
    fixture_turn(x);
    assert_true(raftlog_hard_state_durable(x->log));
    fixture_restart(x);
    assert_int_equal(x->report.current_term, 20);
}

static sem_t slow_job_began;

static void slow_job_run(struct job *job)
{
    (void)job;
    sem_post(&slow_job_began);
    usleep(500 * 1000);
}

static void slow_job_ignore(struct job *job)
{
    (void)job;
}

static void *slow_job_main(void *arg)
{
    const struct deferred_job *job = arg;
    job->work(job->arg);
    return NULL;
}

static uint64_t thread_cpu_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* A finished write must not turn the wait for a job into a busy loop. */
static void test_append_close_during_a_slow_job_sleeps(void **state)
{
    struct log_owner *x = *state;
    struct job job = {.run = slow_job_run,
                      .finish = slow_job_ignore,
                      .destroy = slow_job_ignore};
    struct deferred_job deferred;
    pthread_t thread;
    uint64_t cpu_ms;
    fixture_open(x);
    fixture_settle(x);
    sem_init(&slow_job_began, 0, 0);
    job_start(x->log, &job);
    deferred = job_list_take(&x->jobs, x->jobs.n - 1);
    assert_int_equal(pthread_create(&thread, NULL, slow_job_main, &deferred),
                     0);
    sem_wait(&slow_job_began);
    assert_int_equal(fixture_append(x, 1, 1, 1, 100), 0);
    assert_int_equal(raftlog_wait(x->log, 10000), 0);
    cpu_ms = thread_cpu_ms();
    log_owner_close(x);
    cpu_ms = thread_cpu_ms() - cpu_ms;
    pthread_join(thread, NULL);
    deferred.done(deferred.arg);
    sem_destroy(&slow_job_began);
    assert_true(cpu_ms < 50);
    fixture_open(x);
    fixture_check_bounds(x, 1, 1);
}

static void test_append_before_close_survives_restart(void **s)
{
    struct log_owner *x = *s;
    fixture_open(x);
    for (uint64_t i = 1; i <= 40; i++) {
        assert_int_equal(fixture_append(x, i, 1, 1, 3000), 0);
    }
    assert_int_equal(raftlog_set_hard_state(x->log, 3, 1), 0);
    log_owner_close(x);
    fixture_open(x);
    assert_true(x->report.clean);
    fixture_check_bounds(x, 1, 40);
    fixture_check_range(x, 1, 40, 1, 3000);
    assert_int_equal(x->report.current_term, 3);
    fixture_restart(x);
    assert_true(x->report.clean); /* nothing was written since */
    fixture_append_durable(x, 41, 1, 1, 10);
    fixture_restart(x);
    assert_false(x->report.clean);
}

static void test_append_cache_over_limit_retains_pending_entries(void **s)
{
    struct log_owner *x = *s;
    struct raftlog_entry e;
    struct raftlog_stats stats;
    x->options.cache_bytes = 10000;
    fixture_open(x);
    for (uint64_t i = 1; i <= 100; i++) {
        assert_int_equal(fixture_append(x, i, 1, 1, 1000), 0);
    }
    assert_int_equal(raftlog_get(x->log, 1, &e), 0);
    fixture_settle(x);
    raftlog_get_stats(x->log, &stats);
    assert_true(stats.cache_bytes <= 10000);
    assert_int_equal(raftlog_get(x->log, 1, &e), ERR_AGAIN);
    assert_int_equal(raftlog_get(x->log, 100, &e), 0);
    fixture_check_entry(&e, 100, 1, 1000);
    assert_int_equal(raftlog_get(x->log, 101, &e), ERR_NOTFOUND);
    fixture_check_range(x, 1, 100, 1, 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_append_to_new_directory_starts_empty),
        fixture_test(test_append_is_durable_after_the_write),
        fixture_test(test_append_large_entry_leaves_no_memory_in_use),
        fixture_test(test_append_survives_a_crash),
        fixture_test(test_append_during_a_write_uses_one_frame),
        fixture_test(test_append_busy_owner_does_not_lengthen_a_write),
        fixture_test(test_append_wait_for_a_frame_is_measured),
        fixture_test(test_append_over_the_batch_limit_is_split),
        fixture_test(test_append_across_segments_rotates),
        fixture_test(test_append_larger_than_a_segment_succeeds),
        fixture_test(test_append_without_payload_survives_restart),
        fixture_test(test_append_with_a_gap_is_rejected),
        fixture_test(test_append_over_entry_limit_is_rejected),
        fixture_test(test_append_hard_state_is_durable_before_later_entries),
        fixture_test(test_append_hard_states_are_coalesced),
        fixture_test(test_append_close_during_a_slow_job_sleeps),
        fixture_test(test_append_before_close_survives_restart),
        fixture_test(test_append_cache_over_limit_retains_pending_entries),
    };
    return cmocka_run_group_tests_name("append", tests, NULL, NULL);
}
