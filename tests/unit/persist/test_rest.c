/* A program that stops appending gets its dead space back. */
#include "tests/unit/persist/wal_fixture.h"

#include "persist/compact.h"

enum { MIB = 1024 * 1024, VALUE_BYTES = 100 * 1024, N_KEYS = 120 };

/* The values do not compress. */
static void fill(struct fixture *x, unsigned n_keys)
{
    static char value[VALUE_BYTES + 1];
    static uint64_t seed;

    for (unsigned i = 0; i < n_keys; i++) {
        char key[16];

        for (size_t k = 0; k < VALUE_BYTES; k++) {
            seed = seed * 6364136223846793005u + 1;
            value[k] = (char)('0' + (seed >> 58));
        }
        snprintf(key, sizeof key, "%u", i);
        fixture_set(x, key, value);
    }
}

static struct raftlog_usage usage_of(struct wal_private *w)
{
    struct raftlog_usage usage;

    pthread_mutex_lock(&w->lock);
    usage = raftlog_usage(w->log);
    pthread_mutex_unlock(&w->lock);
    return usage;
}

static void open_log(struct fixture *x)
{
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 16 * MIB), 0);
    fixture_open(x, 0);
}

/* Leave a base, a delta of a sixth of its size, and one entry in the log. By
 * the rules for a busy program, nothing is due. */
static struct wal_private *leave_dead_space(struct fixture *x)
{
    struct wal_private *w = x->wal.wal_private;
    struct throttle throttle;
    struct err_info info;

    for (unsigned i = 0; usage_of(w).segment_bytes < 16 * MIB; i++) {
        assert_true(i < 10); /* the segments grow with the load */
        fill(x, N_KEYS);
    }
    fill(x, N_KEYS);
    assert_int_equal(compact_now(w, false, &info), 0);
    compact_enter(w);
    throttle_start(&throttle, w, false);
    assert_int_equal(compact_merge(w, 0, &throttle, &info), 0);
    compact_leave(w);
    fill(x, N_KEYS / 6);
    assert_int_equal(compact_now(w, false, &info), 0);
    fill(x, 1);
    compact_enter(w);
    assert_false(compact_is_due(w) || compact_merge_is_due(w));
    assert_int_equal(w->compaction.chain.n_files, 2);
    compact_leave(w);
    assert_true(usage_of(w).file_bytes > 10 * MIB);
    return w;
}

/* Start the thread, skip its wait for the rest, and await the end of that pass.
 * Returns the number of entries that the chain does not cover. */
static uint64_t rest(struct fixture *x)
{
    struct wal_private *w = x->wal.wal_private;
    uint64_t last = wal_last_seq(&x->wal), covered = 0;
    struct err_info info;

    w->compaction.rest_seq = last;
    assert_int_equal(wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATE, 0), 0);
    assert_int_equal(compact_auto_start(&x->wal, &info), 0);
    for (unsigned ms = 0; covered == 0; ms++) {
        assert_true(ms < 60000);
        usleep(1000);
        pthread_mutex_lock(&w->compaction.lock);
        covered = w->compaction.rest_ns == UINT64_MAX ? compact_chain_to(w) : 0;
        pthread_mutex_unlock(&w->compaction.lock);
    }
    return last - covered;
}

static void test_rest_frees_segments_and_deltas(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w;

    open_log(x);
    w = leave_dead_space(x);
    assert_int_equal(rest(x), 0);
    for (unsigned ms = 0; usage_of(w).file_bytes > 6 * MIB; ms++) {
        assert_true(ms < 60000);
        usleep(1000);
    }
    fixture_reopen(x, 0);
    assert_int_equal(x->wal.wal_private->compaction.chain.n_files, 1);
    assert_int_equal(x->wal.wal_private->compaction.chain.files[0].n_records,
                     N_KEYS);
}

static void test_rest_keeps_retained_entries(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w;

    open_log(x);
    assert_int_equal(wal_set_option(&x->wal, WAL_OPTION_RETAIN_SECONDS, 3600),
                     0);
    w = leave_dead_space(x);
    (void)rest(x);
    pthread_mutex_lock(&w->lock);
    uint64_t first = raftlog_first_index(w->log);
    pthread_mutex_unlock(&w->lock);
    assert_int_equal(first, 1);
    assert_true(usage_of(w).file_bytes > N_KEYS * VALUE_BYTES);
}

static void test_rest_obeys_a_chosen_threshold(void **state)
{
    struct fixture *x = *state;

    open_log(x);
    assert_int_equal(
        wal_set_option(&x->wal, WAL_OPTION_COMPACT_THRESHOLD, 5000), 0);
    (void)leave_dead_space(x);
    assert_int_equal(rest(x), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_rest_frees_segments_and_deltas),
        fixture_test(test_rest_keeps_retained_entries),
        fixture_test(test_rest_obeys_a_chosen_threshold),
    };
    return cmocka_run_group_tests_name("rest", tests, NULL, NULL);
}
