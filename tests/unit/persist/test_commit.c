/* From append to durable (commit.c): values of any size, sync by time, and
 * appends during a manual compaction. */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/persist/wal_fixture.h"

#include <unistd.h>

/* ---- sizes ----------------------------------------------------------------*/

/* Some sizes fit a segment once, larger ones need a file of their own. */
static void test_commit_value_of_any_size_succeeds(void **state)
{
    enum { FILE_SIZE = 64 * 1024, STEP = 2048 - 1, MAX = 2 * FILE_SIZE };
    struct fixture *x = *state;
    char *value = malloc(MAX + 1);
    size_t n = 0;
    assert_non_null(value);
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, FILE_SIZE), 0);
    fixture_open(x, 1);
    alarm(60); /* fails an append that never returns */
    for (size_t size = STEP; size < MAX; size += STEP) {
        memset(value, 'v', size);
        value[size] = '\0';
        fixture_set(x, "key", value);
        n++;
    }
    alarm(0);
    fixture_reopen(x, 1);
    fixture_recover(x);
    assert_int_equal(x->n_ops, n);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(strlen(x->ops[i].value), (i + 1) * STEP);
    }
    free(value);
}

static char *value_of(size_t size)
{
    char *value = malloc(size + 1);
    assert_non_null(value);
    memset(value, 'v', size);
    value[size] = '\0';
    return value;
}

static void test_commit_large_value_between_small_ones_succeeds(void **state)
{
    struct fixture *x = *state;
    char *large = value_of(1000 * 1000);
    fixture_open(x, 0);
    alarm(60);
    for (unsigned round = 0; round < 3; round++) {
        fixture_set(x, "before", "1");
        fixture_set(x, "large", large);
        fixture_set(x, "after", "2");
        assert_int_equal(wal_force_sync(&x->wal), 0);
    }
    alarm(0);
    fixture_reopen(x, 0);
    fixture_recover(x);
    assert_int_equal(x->n_ops, 9);
    fixture_check_op(x, 7, WAL_OP_SET, "large", large);
    fixture_check_op(x, 8, WAL_OP_SET, "after", "2");
    free(large);
}

/* ---- simulated clocks -----------------------------------------------------*/

static uint64_t monotonic_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static uint64_t fast_ns(void)
{
    return monotonic_ns() * 5000;
}

static uint64_t still_ns; /* advanced by the test only */

static uint64_t read_still_ns(void)
{
    return still_ns;
}

static struct wal_private *open_with(struct fixture *x, bool threads,
                                     uint64_t (*now_ns)(void), bool sync)
{
    struct wal_environment environment = {threads, now_ns, NULL};
    struct err_info info;
    if (wal_private_open(&x->wal, x->path, sync, &environment,
                         &x->wal.wal_private, &info) != 0) {
        fail_msg("open: %s", info.message);
    }
    return x->wal.wal_private;
}

static struct entry entry_of(const char *key, const char *value)
{
    struct entry e = {ENTRY_SET, {NULL, 0}, {NULL, 0}};
    e.key = bytes_of(key);
    e.value = bytes_of(value);
    return e;
}

static void append(struct wal_private *w, const char *key, const char *value)
{
    struct entry e = entry_of(key, value);
    struct err_info info;
    if (commit_append(w, &e, &info) != 0) {
        fail_msg("append: %s", info.message);
    }
}

/* Filling the file of a large value may take minutes, here by a clock that runs
 * 5,000 times as fast. */
static void test_commit_slow_preparation_of_a_large_file_succeeds(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w = open_with(x, true, fast_ns, true);
    char *large = value_of(24 * 1024 * 1024);
    append(w, "large", large);
    assert_int_equal(commit_durable_seq(w), 1);
    free(large);
}

/* Let this time pass, with the ticks of the service thread. */
static void pass(struct wal_private *w, uint64_t ms)
{
    pthread_mutex_lock(&w->lock);
    for (uint64_t i = 0; i < ms; i += WAL_WRITE_DELAY_MS) {
        still_ns += WAL_WRITE_DELAY_MS * UINT64_C(1000000);
        service_tick(w);
        while (raftlog_is_writing(w->log)) {
            commit_wait(w, 10);
        }
    }
    pthread_mutex_unlock(&w->lock);
}

/* A small write is delayed for some milliseconds, not for the interval. */
static void test_commit_unsynced_append_is_written_soon(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w;
    still_ns = 1000000;
    w = open_with(x, false, read_still_ns, false);
    append(w, "key", "1");
    append(w, "key", "2");
    assert_int_equal(raftlog_persisted_index(w->log), 0);
    pass(w, 2 * WAL_WRITE_DELAY_MS);
    assert_int_equal(raftlog_persisted_index(w->log), 2);
    assert_int_equal(commit_durable_seq(w), 0);
}

/* A program that clears incremental_running decides itself when to sync. */
static void
test_commit_interval_without_incremental_running_is_ignored(void **state)
{
    enum { INTERVAL_MS = INCREMENTAL_SYNC_INTERVAL * 1000 };
    struct fixture *x = *state;
    struct wal_private *w;
    still_ns = 1000000;
    w = open_with(x, false, read_still_ns, false);
    append(w, "key", "1");
    pass(w, 2 * INTERVAL_MS);
    assert_int_equal(commit_durable_seq(w), 0);
    assert_int_equal(wal_start_incremental_sync(&x->wal, NULL), 0);
    pass(w, WAL_WRITE_DELAY_MS);
    assert_int_equal(commit_durable_seq(w), 1);
    append(w, "key", "2");
    pass(w, INTERVAL_MS - 2 * WAL_WRITE_DELAY_MS);
    assert_int_equal(commit_durable_seq(w), 1);
    pass(w, 4 * WAL_WRITE_DELAY_MS);
    assert_int_equal(commit_durable_seq(w), 2);
}

/* The service thread of an idle log wakes up for it. Some attempts, because the
 * machine may be busy. */
static void test_commit_short_interval_of_an_idle_log_is_kept(void **state)
{
    enum { INTERVAL_MS = 20, IDLE_MS = 650, MS_MAX = 300, ATTEMPTS = 30 };
    struct fixture *x = *state;
    uint64_t ms = MS_MAX;
    assert_int_equal(
        wal_set_option(NULL, WAL_OPTION_SYNC_INTERVAL_MS, INTERVAL_MS), 0);
    for (unsigned i = 0; i < ATTEMPTS && ms >= MS_MAX; i++) {
        uint64_t started;
        wal_destroy(&x->wal);
        temp_dir_remove_path(x->path);
        fixture_open(x, 0);
        usleep(IDLE_MS * 1000);
        started = monotonic_ns();
        fixture_set(x, "key", "value");
        while (wal_durable_seq(&x->wal) < wal_last_seq(&x->wal)) {
            usleep(1000);
        }
        ms = (monotonic_ns() - started) / 1000000;
    }
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_SYNC_INTERVAL_MS,
                                    INCREMENTAL_SYNC_INTERVAL * 1000),
                     0);
    assert_true(ms < MS_MAX);
}

/* Memory for entries that are not written is bounded: an append waits. */
static void test_commit_back_pressure_bounds_memory(void **state)
{
    enum { SIZE = 1024 * 1024 };
    struct fixture *x = *state;
    persist_stats_t stats;
    char *value = value_of(SIZE);
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 64 << 20), 0);
    (void)open_with(x, false, monotonic_ns, false); /* only appends poll */
    for (unsigned i = 0; i < 40; i++) {
        fixture_set(x, "key", value);
        assert_int_equal(wal_get_stats(&x->wal, &stats), 0);
        assert_true(stats.pending_bytes <= WAL_PENDING_BYTES_MAX);
    }
    assert_true(stats.stalls > 0);
    assert_true(stats.stall_ms > 0);
    assert_int_equal(stats.stall.count, stats.stalls);
    assert_true(stats.stall.p50 > 0 && stats.stall.p50 <= stats.stall.max);
    assert_true(stats.stall.max <= stats.stall_ms * 1000 + 1);
    wal_reset_stats(&x->wal);
    assert_int_equal(wal_get_stats(&x->wal, &stats), 0);
    assert_int_equal(stats.stall.count, 0);
    assert_int_equal(stats.stalls, 0);
    free(value);
}

struct appender {
    pthread_t thread;
    struct fixture *x;
    const char *key;
    const char *value;
};

static void *appender_main(void *arg)
{
    struct appender *a = arg;
    fixture_set(a->x, a->key, a->value);
    return NULL;
}

/* Start to append; return when the append waits or has returned. */
static void appender_start(struct appender *a, unsigned n_waiting)
{
    struct wal_private *w = a->x->wal.wal_private;
    uint64_t last = wal_last_seq(&a->x->wal);
    bool is_ready = false;
    assert_int_equal(pthread_create(&a->thread, NULL, appender_main, a), 0);
    while (!is_ready) {
        usleep(1000);
        pthread_mutex_lock(&w->lock);
        is_ready = w->commit.n_waiting == n_waiting ||
                   raftlog_last_index(w->log) > last;
        pthread_mutex_unlock(&w->lock);
    }
}

/* A value above the limit for pending entries waits until all are written.
 * Later appends do not overtake it: else it would wait as long as they come. */
static void test_commit_large_value_is_not_overtaken(void **state)
{
    struct fixture *x = *state;
    char *value = value_of(WAL_PENDING_BYTES_MAX + 1);
    struct appender large = {.x = x, .key = "large", .value = value};
    struct appender later = {.x = x, .key = "later", .value = "2"};
    struct wal_private *w;
    fixture_open(x, 0);
    w = x->wal.wal_private;
    /* As if a thread waited for a slow disk. */
    pthread_mutex_lock(&w->lock);
    w->commit.polling = true;
    pthread_mutex_unlock(&w->lock);
    fixture_set(x, "first", "1");
    appender_start(&large, 1);
    appender_start(&later, 2);
    pthread_mutex_lock(&w->lock);
    w->commit.polling = false;
    pthread_mutex_unlock(&w->lock);
    pthread_join(large.thread, NULL);
    pthread_join(later.thread, NULL);
    fixture_recover(x);
    assert_int_equal(x->n_ops, 3);
    fixture_check_op(x, 1, WAL_OP_SET, "large", value);
    fixture_check_op(x, 2, WAL_OP_SET, "later", "2");
    free(value);
}

/* ---- manual compaction alongside appends ----------------------------------*/

/* A program with threads holds its lock around an append and the change of its
 * store; the callbacks take it. */
struct race {
    wal_t *wal;
    pthread_barrier_t start;
    pthread_mutex_t lock;
    bool has_key;
};

static void *append_one(void *arg)
{
    struct race *r = arg;
    pthread_barrier_wait(&r->start);
    pthread_mutex_lock(&r->lock);
    r->has_key = wal_append(r->wal, WAL_OP_SET, "key", "1") == 0;
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

static int list_key(void *engine, char ***keys, int *count)
{
    struct race *r = engine;
    pthread_mutex_lock(&r->lock);
    *count = r->has_key;
    pthread_mutex_unlock(&r->lock);
    *keys = calloc(1, sizeof **keys);
    (*keys)[0] = *count == 0 ? NULL : strdup("key");
    return 0;
}

static int get_one(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)key;
    *value = strdup("1");
    return 0;
}

static void
test_commit_append_during_the_first_base_survives_restart(void **state)
{
    struct fixture *x = *state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 64 * 1024), 0);
    for (unsigned i = 0; i < 30; i++) {
        struct race r = {.wal = &x->wal};
        pthread_t thread;
        fixture_open(x, 1);
        assert_int_equal(pthread_barrier_init(&r.start, NULL, 2), 0);
        pthread_mutex_init(&r.lock, NULL);
        assert_int_equal(pthread_create(&thread, NULL, append_one, &r), 0);
        pthread_barrier_wait(&r.start);
        assert_int_equal(wal_compact_logs(&x->wal, &r, list_key, get_one), 0);
        pthread_join(thread, NULL);
        pthread_barrier_destroy(&r.start);
        pthread_mutex_destroy(&r.lock);
        assert_true(r.has_key);
        fixture_reopen(x, 1);
        fixture_recover(x);
        assert_non_null(fixture_get(x, "key"));
        wal_destroy(&x->wal);
        temp_dir_remove_path(x->path);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_commit_value_of_any_size_succeeds),
        fixture_test(test_commit_large_value_between_small_ones_succeeds),
        fixture_test(test_commit_slow_preparation_of_a_large_file_succeeds),
        fixture_test(test_commit_unsynced_append_is_written_soon),
        fixture_test(
            test_commit_interval_without_incremental_running_is_ignored),
        fixture_test(test_commit_short_interval_of_an_idle_log_is_kept),
        fixture_test(test_commit_back_pressure_bounds_memory),
        fixture_test(test_commit_large_value_is_not_overtaken),
        fixture_test(test_commit_append_during_the_first_base_survives_restart),
    };
    return cmocka_run_group_tests_name("commit", tests, NULL, NULL);
}
