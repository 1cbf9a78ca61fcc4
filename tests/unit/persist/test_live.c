/* The directory follows the live data: after deletions, and in short lives. */
#include "tests/unit/persist/program_fixture.h"

#include "tests/lib/golden.h"

enum { KIB = 1024, MIB = 1024 * KIB, VALUE_MAX = 100 * KIB };

/* Set the keys first..end-1 to values that do not compress; 0 bytes: delete. */
static void fill(wal_t *wal, unsigned first, unsigned end, size_t bytes)
{
    static char value[VALUE_MAX + 1];
    static uint64_t seed;
    for (unsigned i = first; i < end; i++) {
        char key[16];
        for (size_t k = 0; k < bytes; k++) {
            seed = seed * 6364136223846793005u + 1;
            value[k] = (char)('0' + (seed >> 58));
        }
        value[bytes] = '\0';
        snprintf(key, sizeof key, "%u", i);
        program_ok(
            wal_append(wal, bytes > 0 ? WAL_OP_SET : WAL_OP_DEL, key, value));
    }
}

static persist_stats_t stats_of(wal_t *wal)
{
    persist_stats_t stats;
    program_ok(wal_get_stats(wal, &stats));
    return stats;
}

/* Returns the size of the chain. */
static uint64_t compact(struct fixture *x)
{
    struct err_info info;
    assert_int_equal(compact_now(x->wal.wal_private, false, &info), 0);
    return stats_of(&x->wal).compressed_log_size;
}

static void test_live_estimate_follows_sets_and_deletions(void **state)
{
    struct live l;
    (void)state;
    live_clear(&l);
    for (unsigned i = 0; i < 200000; i++) {
        unsigned key = i % 100000;
        live_update(&l, checksum(&key, sizeof key, 0), true, 984);
    }
    assert_in_range(live_bytes(&l), 80000000, 120000000);
    for (unsigned key = 0; key < 100000; key++) {
        live_update(&l, checksum(&key, sizeof key, 0), false, 0);
    }
    assert_int_equal(l.n_keys, 0);
}

static void test_live_sample_of_another_chain_is_ignored(void **state)
{
    uint8_t data[LIVE_ENCODED_MAX];
    struct snapshot_manifest m = {.n_files = 1, .configuration = data};
    struct live l;
    (void)state;
    live_clear(&l);
    live_update(&l, 7, true, 5000);
    m.configuration_size = live_encode(&l, m.files, data);
    golden_check(__FILE__, "persist-v1-sample", data, m.configuration_size);
    live_decode(&m, &l);
    assert_int_equal(live_bytes(&l), 4 * 4096 + 5016);
    m.files[0].id[0] = 1; /* an older release has added a file */
    live_decode(&m, &l);
    assert_int_equal(l.unit, 0);
}

/* Few entries, none superseded, and most keys stay. */
static void test_live_few_large_values_are_freed(void **state)
{
    struct fixture *x = *state;
    fixture_open(x, 0);
    for (size_t bytes = 0; bytes < 2; bytes++) {
        fill(&x->wal, 100, 2000, 10);
        fill(&x->wal, 0, 20, VALUE_MAX);
        assert_true(compact(x) > MIB);
        fill(&x->wal, 0, 5, bytes);
        fixture_reopen(x, 0);
        assert_false(compact_is_due(x->wal.wal_private));
        assert_true(compact(x) > MIB);
        assert_true(stats_of(&x->wal).compact_written_bytes < KIB);
        fill(&x->wal, 5, 20, bytes);
        assert_true(compact_is_due(x->wal.wal_private));
        assert_true(compact(x) < 100 * KIB);
    }
}

static void test_live_chain_without_a_sample_is_freed(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w;
    struct snapshot_manifest *chain;
    fixture_open(x, 0);
    fill(&x->wal, 0, 20, VALUE_MAX);
    assert_true(compact(x) > MIB);
    w = x->wal.wal_private;
    chain = &w->compaction.chain;
    compact_enter(w);
    chain->configuration_size = 0;
    assert_int_equal(snapshot_chain_adopt(w->snapshot_dir, chain, chain, NULL),
                     0);
    compact_leave(w);
    fixture_reopen(x, 0);
    fill(&x->wal, 0, 1, 0);
    assert_false(compact_is_due(x->wal.wal_private));
    fill(&x->wal, 1, 20, 0);
    assert_true(compact_is_due(x->wal.wal_private));
    assert_true(compact(x) < KIB);
}

static void test_live_large_overwrites_reach_the_default_threshold(void **state)
{
    struct fixture *x = *state;
    fixture_open(x, 1);
    for (int i = 0; i < 170; i++) {
        assert_true(i > 150 || !compact_is_due(x->wal.wal_private));
        fill(&x->wal, 0, 1, VALUE_MAX);
    }
    assert_true(compact_is_due(x->wal.wal_private));
    program_ok(wal_set_option(&x->wal, WAL_OPTION_COMPACT_THRESHOLD, 171));
    assert_false(compact_is_due(x->wal.wal_private));
}

static void test_live_queue_that_is_drained_in_the_log_is_due(void **state)
{
    struct fixture *x = *state;
    fixture_open(x, 0);
    fill(&x->wal, 100, 2000, 10);
    fill(&x->wal, 0, 20, VALUE_MAX);
    assert_false(compact_is_due(x->wal.wal_private));
    fill(&x->wal, 0, 20, 0);
    assert_true(compact_is_due(x->wal.wal_private));
    program_ok(wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATIO, 100));
    assert_false(compact_is_due(x->wal.wal_private));
}

static void test_live_queue_before_the_first_sample_is_freed(void **state)
{
    struct fixture *x = *state;
    struct throttle throttle;
    struct err_info info;
    fixture_open(x, 0);
    struct wal_private *w = x->wal.wal_private;
    program_ok(wal_set_option(&x->wal, WAL_OPTION_COMPACT_THRESHOLD, 10));
    w->estimate.live.unit = 0;
    fill(&x->wal, 100, 200, 10);
    fill(&x->wal, 0, 20, VALUE_MAX);
    assert_true(compact_is_due(w));
    /* The queue is drained during that compaction. */
    estimate_cut(&w->estimate);
    fill(&x->wal, 0, 20, 0);
    program_ok(wal_force_sync(&x->wal));
    compact_enter(w);
    throttle_start(&throttle, w, false);
    compact_end(w, compact_range(w, 120, &throttle, &info), 0);
    compact_leave(w);
    assert_true(stats_of(&x->wal).compressed_log_size > MIB);
    assert_true(compact_is_due(w));
    assert_true(compact(x) < 100 * KIB);
    fill(&x->wal, 0, 20, VALUE_MAX);
    assert_false(compact_is_due(w));
}

/* Each synced deletion takes a block of the log, however small the data are. */
static void test_live_deletions_of_small_values_are_due(void **state)
{
    struct fixture *x = *state;
    fixture_open(x, 0);
    fill(&x->wal, 0, WAL_COMPACT_THRESHOLD, 10);
    assert_true(compact(x) < MIB);
    fill(&x->wal, 0, WAL_COMPACT_THRESHOLD, 0);
    assert_true(compact_is_due(x->wal.wal_private));
}

static int no_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    *keys = NULL;
    *count = 0;
    return 0;
}

/* Close a log whose compaction is due. Returns its last sequence. */
static uint64_t leave_due(struct fixture *x)
{
    uint64_t last;
    fixture_open(x, 0);
    for (int i = 0; i < 10; i++) {
        fill(&x->wal, 0, 100, 10);
    }
    last = wal_last_seq(&x->wal);
    wal_destroy(&x->wal);
    return last;
}

/* Each reading takes 10 us, so that a slow machine meets no time limit. */
static uint64_t counted_now_ns(void)
{
    static uint64_t ns;
    return ns += 10000;
}

/* Open and start the compaction without a thread, like a short process. */
static struct wal_private *open_briefly(struct fixture *x)
{
    struct wal_environment environment = wal_environment_default;
    struct err_info info;
    environment.threads = false;
    environment.now_ns = counted_now_ns;
    wal_destroy(&x->wal);
    assert_int_equal(wal_private_open(&x->wal, x->path, false, &environment,
                                      &x->wal.wal_private, &info),
                     0);
    x->wal.wal_private->compaction.limits.memory_bytes = 256 * KIB;
    program_ok(wal_start_compaction(&x->wal, NULL, no_keys));
    return x->wal.wal_private;
}

static void test_live_append_leaves_the_compaction_to_the_thread(void **state)
{
    struct fixture *x = *state;
    uint64_t last = leave_due(x);
    open_briefly(x);
    fixture_recover(x);
    assert_int_equal(x->n_ops, last);
    fixture_set(x, "a", "b");
    assert_int_equal(stats_of(&x->wal).compact_seq, 0);
}

static void test_live_close_runs_the_due_compaction(void **state)
{
    struct fixture *x = *state;
    uint64_t last = leave_due(x);
    open_briefly(x);
    x->wal.compact_running = 0;
    open_briefly(x);
    assert_int_equal(stats_of(&x->wal).compact_seq, 0);
    open_briefly(x);
    assert_int_equal(stats_of(&x->wal).compact_seq, last);
}

static void test_live_start_obeys_a_later_threshold(void **state)
{
    struct fixture *x = *state;
    (void)leave_due(x);
    open_briefly(x);
    program_ok(wal_set_option(&x->wal, WAL_OPTION_COMPACT_THRESHOLD, 2000));
    open_briefly(x);
    assert_int_equal(stats_of(&x->wal).compact_seq, 0);
}

/* Overwrite n_keys values of 1 KiB, n times in all. */
static void overwrite(struct fixture *x, unsigned n_keys, unsigned n)
{
    static unsigned next;
    for (unsigned i = 0; i < n; i++, next++) {
        fill(&x->wal, next % n_keys, next % n_keys + 1, KIB);
    }
}

static void test_live_short_processes_leave_a_bounded_log(void **state)
{
    struct fixture *x = *state;
    for (int life = 0; life < 6; life++) {
        open_briefly(x);
        overwrite(x, 50, 1500);
        assert_true(stats_of(&x->wal).total_log_size < 4 * MIB);
    }
}

static void test_live_close_compacts_more_than_one_run(void **state)
{
    struct fixture *x = *state;
    open_briefly(x);
    overwrite(x, 50, 6000);
    open_briefly(x);
    program_ok(wal_set_option(&x->wal, WAL_OPTION_COMPACT_THRESHOLD, 1));
    program_ok(wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATE, 1000));
    fixture_set(x, "a", "b");
    open_briefly(x);
    assert_true(stats_of(&x->wal).compact_seq >= 6000);
}

/* Each reading takes 10 s. */
static uint64_t fast_now_ns(void)
{
    static uint64_t ahead_ns;
    ahead_ns += 10 * UINT64_C(1000000000);
    return wal_environment_default.now_ns() + ahead_ns;
}

static void test_live_close_out_of_time_ends_the_compaction(void **state)
{
    struct fixture *x = *state;
    open_briefly(x);
    overwrite(x, 50, 6000);
    open_briefly(x)->environment.now_ns = fast_now_ns;
    open_briefly(x);
    assert_int_equal(stats_of(&x->wal).compact_seq, 0);
}

/* At a thousand bytes a second, the thread does not get through one run. */
static struct wal_private *begin_slow_compaction(struct fixture *x)
{
    fixture_open(x, 0);
    overwrite(x, 50, 2000);
    fixture_reopen(x, 0);
    struct wal_private *w = x->wal.wal_private;
    program_ok(wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATE, 1000));
    program_ok(wal_start_compaction(&x->wal, NULL, no_keys));
    for (uint64_t i = 0, cut_bytes = 0; cut_bytes == 0; i++) {
        assert_true(i < 30000);
        usleep(1000);
        pthread_mutex_lock(&w->lock);
        cut_bytes = w->estimate.older_bytes;
        pthread_mutex_unlock(&w->lock);
    }
    return w;
}

static void test_live_replay_does_not_wait_for_the_old_log(void **state)
{
    struct fixture *x = *state;
    (void)begin_slow_compaction(x);
    fixture_recover(x);
    assert_int_equal(x->n_ops, 2000);
}

static void test_live_cleanup_lets_the_compaction_continue(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w = begin_slow_compaction(x);
    wal_cleanup_old_logs(&x->wal, UINT64_MAX);
    assert_int_equal(pthread_mutex_trylock(&w->compaction.lock), EBUSY);
    assert_false(w->compaction.has_caller);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_live_estimate_follows_sets_and_deletions),
        fixture_test(test_live_sample_of_another_chain_is_ignored),
        fixture_test(test_live_queue_before_the_first_sample_is_freed),
        fixture_test(test_live_deletions_of_small_values_are_due),
        fixture_test(test_live_few_large_values_are_freed),
        fixture_test(test_live_chain_without_a_sample_is_freed),
        fixture_test(test_live_large_overwrites_reach_the_default_threshold),
        fixture_test(test_live_queue_that_is_drained_in_the_log_is_due),
        fixture_test(test_live_append_leaves_the_compaction_to_the_thread),
        fixture_test(test_live_close_runs_the_due_compaction),
        fixture_test(test_live_start_obeys_a_later_threshold),
        fixture_test(test_live_short_processes_leave_a_bounded_log),
        fixture_test(test_live_close_compacts_more_than_one_run),
        fixture_test(test_live_close_out_of_time_ends_the_compaction),
        fixture_test(test_live_replay_does_not_wait_for_the_old_log),
        fixture_test(test_live_cleanup_lets_the_compaction_continue),
    };
    return cmocka_run_group_tests_name("live", tests, NULL, NULL);
}
