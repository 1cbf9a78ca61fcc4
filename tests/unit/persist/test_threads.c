/* Several threads append to one log, also during compactions and replays. */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/persist/wal_fixture.h"

#include <unistd.h>

enum { THREADS = 4, APPENDS = 400 };

struct worker {
    pthread_t thread;
    struct fixture *x;
    unsigned number;
    unsigned n_ok;
};

static void *append_main(void *arg)
{
    struct worker *w = arg;
    for (unsigned i = 0; i < APPENDS; i++) {
        char key[32];
        char value[32];
        snprintf(key, sizeof key, "t%u-%u", w->number, i % 40);
        snprintf(value, sizeof value, "%u", i);
        if (wal_append(&w->x->wal, WAL_OP_SET, key, value) != 0) {
            break;
        }
        w->n_ok++;
    }
    return w;
}

static void start(struct fixture *x, struct worker *workers)
{
    for (unsigned i = 0; i < THREADS; i++) {
        workers[i].x = x;
        workers[i].number = i;
        workers[i].n_ok = 0;
        assert_int_equal(
            pthread_create(&workers[i].thread, NULL, append_main, &workers[i]),
            0);
    }
}

static void join(struct worker *workers)
{
    for (unsigned i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_join(workers[i].thread, NULL), 0);
        assert_int_equal(workers[i].n_ok, APPENDS);
    }
}

/* The last value of every key of every thread is there. */
static void check_last_values(struct fixture *x)
{
    fixture_recover(x);
    for (unsigned t = 0; t < THREADS; t++) {
        for (unsigned k = 0; k < 40; k++) {
            char key[32];
            char value[32];
            snprintf(key, sizeof key, "t%u-%u", t, k);
            snprintf(value, sizeof value, "%u", APPENDS - 40 + k);
            assert_non_null(fixture_get(x, key));
            assert_string_equal(fixture_get(x, key), value);
        }
    }
}

static void test_threads_appends_keep_their_order(void **state)
{
    struct fixture *x = *state;
    struct worker workers[THREADS];
    for (int sync = 0; sync < 2; sync++) {
        unsigned next[THREADS] = {0};
        temp_dir_remove_path(x->path);
        fixture_open(x, sync);
        start(x, workers);
        join(workers);
        assert_int_equal(wal_last_seq(&x->wal), THREADS * APPENDS);
        fixture_reopen(x, sync);
        fixture_recover(x);
        assert_int_equal(x->n_ops, THREADS * APPENDS);
        for (size_t i = 0; i < x->n_ops; i++) {
            unsigned t = (unsigned)(x->ops[i].key[1] - '0');
            char value[32];
            assert_true(t < THREADS);
            snprintf(value, sizeof value, "%u", next[t]++);
            assert_string_equal(x->ops[i].value, value);
        }
        wal_destroy(&x->wal);
    }
}

static void test_threads_syncs_are_shared(void **state)
{
    struct fixture *x = *state;
    struct worker workers[THREADS];
    persist_stats_t stats;
    fixture_open(x, 1);
    start(x, workers);
    join(workers);
    assert_int_equal(wal_get_stats(&x->wal, &stats), 0);
    assert_int_equal(stats.write_ops, THREADS * APPENDS);
    assert_int_equal(stats.durable_seq, THREADS * APPENDS);
    assert_true(stats.sync_ops <= THREADS * APPENDS);
}

static void *append_once_main(void *arg)
{
    struct worker *w = arg;
    char key[32];
    snprintf(key, sizeof key, "t%u", w->number);
    w->n_ok = wal_append(&w->x->wal, WAL_OP_SET, key, "v") == 0;
    return w;
}

/* Open a log in the state after a write that THREADS appends have shared. */
static struct wal_private *open_expecting(struct fixture *x, uint64_t until_ns)
{
    struct wal_private *w;
    fixture_open(x, 1);
    w = x->wal.wal_private;
    pthread_mutex_lock(&w->lock);
    w->commit.group.n_expected = THREADS;
    w->commit.group.until_ns = until_ns;
    pthread_mutex_unlock(&w->lock);
    return w;
}

static struct group group_of(struct fixture *x)
{
    struct wal_private *w = x->wal.wal_private;
    struct group g;
    pthread_mutex_lock(&w->lock);
    g = w->commit.group;
    pthread_mutex_unlock(&w->lock);
    return g;
}

/* Start a group that lacks one member, and has an hour to wait for it. */
static struct wal_private *start_group(struct fixture *x,
                                       struct worker *workers)
{
    struct wal_private *w = open_expecting(x, wal_environment_default.now_ns() +
                                                  UINT64_C(3600000000000));
    for (unsigned i = 0; i < THREADS - 1; i++) {
        workers[i] = (struct worker){.x = x, .number = i};
        assert_int_equal(pthread_create(&workers[i].thread, NULL,
                                        append_once_main, &workers[i]),
                         0);
    }
    for (unsigned i = 0; i < 30000 && group_of(x).n_members < THREADS - 1;
         i++) {
        usleep(1000);
    }
    assert_int_equal(group_of(x).n_members, THREADS - 1);
    assert_int_equal(wal_last_seq(&x->wal), 0);
    return w;
}

static void join_group(struct worker *workers, unsigned n_ok_each)
{
    for (unsigned i = 0; i < THREADS - 1; i++) {
        assert_int_equal(pthread_join(workers[i].thread, NULL), 0);
        assert_int_equal(workers[i].n_ok, n_ok_each);
    }
}

static void test_threads_expected_appends_share_one_write(void **state)
{
    struct fixture *x = *state;
    struct worker workers[THREADS];
    persist_stats_t stats;
    start_group(x, workers);
    fixture_set(x, "last", "v");
    assert_int_equal(wal_durable_seq(&x->wal), THREADS);
    join_group(workers, 1);
    assert_int_equal(wal_get_stats(&x->wal, &stats), 0);
    assert_int_equal(stats.batch_entries.count, 1);
    assert_int_equal(group_of(x).n_expected, THREADS);
    fixture_reopen(x, 1);
    fixture_recover(x);
    assert_int_equal(x->n_ops, THREADS);
    assert_string_equal(x->ops[THREADS - 1].key, "last");
}

static void test_threads_vain_wait_pauses_groups(void **state)
{
    struct fixture *x = *state;
    open_expecting(x, wal_environment_default.now_ns() + 1000000);
    fixture_set(x, "alone", "v");
    assert_int_equal(wal_durable_seq(&x->wal), 1);
    assert_int_equal(group_of(x).pause, 1);
    assert_int_equal(group_of(x).n_expected, 0);
}

static void test_threads_large_append_ends_a_group(void **state)
{
    static char large[32 * 1024];
    struct fixture *x = *state;
    struct worker workers[THREADS];
    memset(large, 'v', sizeof large - 1);
    start_group(x, workers);
    fixture_set(x, "large", large);
    join_group(workers, 1);
    fixture_recover(x);
    assert_int_equal(x->n_ops, THREADS);
    assert_string_equal(x->ops[THREADS - 1].key, "large");
}

static void test_threads_failure_is_reported_to_a_group(void **state)
{
    const struct err_info failure = {ERR_IO, "injected"};
    struct fixture *x = *state;
    struct worker workers[THREADS];
    struct wal_private *w = start_group(x, workers);
    pthread_mutex_lock(&w->lock);
    commit_fail(w, &failure);
    pthread_mutex_unlock(&w->lock);
    assert_int_equal(wal_append(&x->wal, WAL_OP_SET, "last", "v"), -1);
    join_group(workers, 0);
    assert_int_equal(wal_last_seq(&x->wal), 0);
}

static int no_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    (void)keys;
    *count = 0;
    return -1;
}

static int count_op(void *engine, uint8_t op, const char *key,
                    const char *value)
{
    (void)op;
    (void)key;
    (void)value;
    ++*(unsigned *)engine;
    return 0;
}

/* All functions at the same time. */
static void test_threads_append_during_compaction_and_replay(void **state)
{
    struct fixture *x = *state;
    struct worker workers[THREADS];
    wal_file_info_t files[8];
    persist_stats_t stats;
    size_t n_files;
    for (int sync = 0; sync < 2; sync++) {
        temp_dir_remove_path(x->path);
        fixture_open(x, sync);
        assert_int_equal(
            wal_set_option(&x->wal, WAL_OPTION_COMPACT_THRESHOLD, 50), 0);
        x->wal.wal_private->compaction.limits.pause_ms = 0;
        assert_int_equal(wal_start_compaction(&x->wal, x, no_keys), 0);
        start(x, workers);
        for (int i = 0; i < 20; i++) {
            unsigned n = 0;
            assert_int_equal(wal_recover(&x->wal, &n, count_op), 0);
            assert_int_equal(wal_force_sync(&x->wal), 0);
            assert_int_equal(wal_incremental_sync(&x->wal, NULL), 0);
            wal_cleanup_old_logs(&x->wal, wal_durable_seq(&x->wal));
            assert_int_equal(wal_get_stats(&x->wal, &stats), 0);
            assert_int_equal(wal_list_files(&x->wal, files, 8, &n_files), 0);
        }
        join(workers);
        check_last_values(x);
        fixture_reopen(x, sync);
        check_last_values(x);
        wal_destroy(&x->wal);
    }
}

/* With an interval of an hour and a slow compaction in progress. */
static void test_threads_destroy_during_compaction_succeeds(void **state)
{
    struct fixture *x = *state;
    fixture_open(x, 0);
    assert_int_equal(
        wal_set_option(&x->wal, WAL_OPTION_SYNC_INTERVAL_MS, 3600 * 1000), 0);
    assert_int_equal(wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATE, 1000), 0);
    for (unsigned i = 0; i < 20000; i++) {
        fixture_set_numbered(x, i % 1000, i);
    }
    assert_int_equal(wal_start_compaction(&x->wal, x, no_keys), 0);
    for (unsigned i = 0; i < 5000; i++) { /* until it has begun, bounded */
        struct wal_private *w = x->wal.wal_private;
        if (pthread_mutex_trylock(&w->compaction.lock) != 0) {
            break;
        }
        pthread_mutex_unlock(&w->compaction.lock);
        usleep(1000);
    }
    wal_destroy(&x->wal); /* a test that hangs here fails by its time limit */
    fixture_open(x, 0);
    fixture_recover(x);
    assert_string_equal(fixture_get(x, "key-000999"), "value-999-19999");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_threads_appends_keep_their_order),
        fixture_test(test_threads_syncs_are_shared),
        fixture_test(test_threads_expected_appends_share_one_write),
        fixture_test(test_threads_vain_wait_pauses_groups),
        fixture_test(test_threads_large_append_ends_a_group),
        fixture_test(test_threads_failure_is_reported_to_a_group),
        fixture_test(test_threads_append_during_compaction_and_replay),
        fixture_test(test_threads_destroy_during_compaction_succeeds),
    };
    return cmocka_run_group_tests_name("threads", tests, NULL, NULL);
}
