/* Deltas and merges. A restart loads the chain and checks the state hash, so it
 * proves that the chain is right. */
#include "tests/unit/node/snapshots/fake_node.h"

#include <glob.h>
#include <sys/stat.h>

#include "node/store/internal.h"
#include "tests/lib/store_check.h"
#include "tests/unit/node/store/store_model.h"

static struct fake_node n;

enum { SEGMENT = 1024 * 1024, N_KEYS = 3000, VALUE = 100 };

/* A value that does not compress. */
static void set_key(unsigned i)
{
    static uint64_t random = 1;
    char key[16];
    char value[VALUE + 1];

    snprintf(key, sizeof key, "k%05u", i);
    for (unsigned k = 0; k < VALUE; k++) {
        value[k] = (char)('!' + model_random(&random) % 90);
    }
    value[VALUE] = '\0';
    fake_set(&n, key, value);
    if (i % 64 == 0) {
        fake_settle(&n);
    }
}

static void set_keys(unsigned first, unsigned count)
{
    for (unsigned i = first; i < first + count; i++) {
        set_key(i);
    }
    fake_settle(&n);
}

static void take(void)
{
    fake_settle(&n);
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
    assert_int_equal(fake_status(&n).index, n.view.applied_index);
}

static void open_with_base(void)
{
    fake_open(&n, 1, SEGMENT);
    set_keys(0, N_KEYS);
    take();
}

static const struct snapshot_file *last_file(void)
{
    return &n.s->chain.files[n.s->chain.n_files - 1];
}

/* The state on disk is that of now. */
static void restart(void)
{
    struct checksum128 before = store_hash(n.view.store);
    struct checksum128 after;

    assert_int_equal(fake_status(&n).index, n.view.applied_index);
    fake_stop(&n);
    fake_start(&n);
    after = store_hash(n.view.store);
    assert_memory_equal(&before, &after, sizeof before);
}

static void test_delta_contains_what_has_changed(void **state)
{
    uint64_t base;
    (void)state;
    open_with_base();
    base = last_file()->size;
    set_keys(10, 30);
    fake_set(&n, "k00011", NULL);
    fake_set(&n, "new", "1");
    fake_set(&n, "new", NULL);
    take();
    assert_int_equal(n.s->chain.n_files, 2);
    assert_int_equal(last_file()->from, n.s->chain.files[0].to);
    assert_int_equal(last_file()->n_records, 31);
    assert_true(last_file()->size < base / 50);
    restart();
    assert_int_equal(store_count(n.view.store), N_KEYS - 1);
    fake_close(&n);
}

static void test_delta_after_a_restart_continues_the_chain(void **state)
{
    (void)state;
    open_with_base();
    set_keys(10, 30);
    take();
    restart();
    set_keys(20, 30);
    take();
    assert_int_equal(n.s->chain.n_files, 3);
    assert_int_equal(last_file()->n_records, 30);
    restart();
    fake_close(&n);
}

static void test_expiries_of_base_and_delta_survive_a_restart(void **state)
{
    (void)state;
    open_with_base();
    for (unsigned i = 0; i < N_KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%05u", i);
        assert_int_equal(store_set(n.view.store, 0, bytes_of(key),
                                   bytes_of("v"), 0, 5 + i * 7919 % N_KEYS),
                         0);
    }
    set_keys(0, 1);
    take();
    restart();
    store_check(n.view.store);
    assert_int_equal(store_next_expiry(n.view.store), 6);
    fake_close(&n);
}

/* What has changed since the last snapshot is also in the next one. */
static void test_delta_that_failed_is_repeated_with_later_changes(void **state)
{
    char incoming[TEMP_DIR_MAX + 32];
    char away[TEMP_DIR_MAX + 32];
    (void)state;
    open_with_base();
    fake_set(&n, "k00001", NULL);
    set_keys(100, 5);
    snprintf(incoming, sizeof incoming, "%s/snapshots/incoming", n.dir.path);
    snprintf(away, sizeof away, "%s/snapshots/away", n.dir.path);
    assert_int_equal(rename(incoming, away), 0);
    assert_int_equal(snapshots_take(n.s), 0);
    fake_set(&n, "k00002", NULL);
    fake_settle(&n);
    assert_int_equal(fake_stats(&n).n_failed, 1);
    assert_int_equal(rename(away, incoming), 0);
    while (store_reclaim(n.view.store, 100)) {
    }
    take();
    assert_int_equal(last_file()->n_records, 7);
    restart();
    fake_close(&n);
}

static void test_delta_after_a_small_clear_and_swap_is_small(void **state)
{
    (void)state;
    open_with_base();
    for (unsigned db = 1; db <= 2; db++) {
        assert_int_equal(
            store_set(n.view.store, db, bytes_of("k"), bytes_of("v"), 0, 0), 0);
    }
    set_key(0);
    take();
    store_clear(n.view.store, 1);
    store_swap(n.view.store, 2, 3);
    set_key(0);
    take();
    assert_int_equal(n.s->chain.n_files, 3);
    assert_int_equal(last_file()->n_records, 1 + 2 + 1);
    restart();
    fake_close(&n);
}

/* Nothing else calls for a snapshot here. */
static void test_delta_is_taken_before_deletions_force_a_base(void **state)
{
    unsigned n_deleted = 0;

    (void)state;
    open_with_base();
    n.view.store->deleted_bytes_max = 16 * 1024;
    while (!store_has_many_deleted(n.view.store)) {
        char key[16];

        if (n_deleted % 32 == 0) {
            fake_advance(&n, FAKE_TICK_MS);
        }
        snprintf(key, sizeof key, "k%05u", n_deleted++);
        fake_set(&n, key, NULL);
    }
    assert_int_equal(fake_stats(&n).n_done, 1);
    fake_advance(&n, FAKE_TICK_MS);
    assert_int_equal(n.s->chain.n_files, 2);
    assert_int_equal(last_file()->n_records, n_deleted);
    fake_close(&n);
}

static void test_delta_after_clear_is_a_base(void **state)
{
    (void)state;
    open_with_base();
    store_clear(n.view.store, 0);
    set_keys(0, 10);
    take();
    assert_int_equal(n.s->chain.n_files, 1);
    assert_int_equal(last_file()->n_records, 10);
    restart();
    fake_close(&n);
}

/* ---- merges ---- */

static void test_merge_of_many_deltas_bounds_the_chain(void **state)
{
    unsigned n_files_max = 0;
    (void)state;
    open_with_base();
    for (unsigned i = 0; i < 60; i++) {
        set_keys(i * 40, 20);
        fake_set(&n, "k00007", i % 2 == 0 ? NULL : "1");
        take();
        fake_advance(&n, FAKE_TICK_MS);
        if (n.s->chain.n_files > n_files_max) {
            n_files_max = n.s->chain.n_files;
        }
    }
    assert_in_range(n_files_max, 5, 9);
    /* The base was not written again for so little. */
    assert_int_equal(n.s->chain.files[0].n_records, N_KEYS);
    restart();
    fake_close(&n);
}

/* The size of a file of the chain, and that of its records. */
static uint64_t measure_file(unsigned i, uint64_t *raw_bytes)
{
    char path[TEMP_DIR_MAX + 128];
    struct snapshot_reader *reader;
    struct snapshot_record record;
    struct err_info info;
    struct stat st;

    snprintf(path, sizeof path, "%s/snapshots/%s", n.dir.path,
             n.s->chain.files[i].name);
    assert_int_equal(snapshot_reader_open(path, &reader, &info), 0);
    *raw_bytes = 0;
    while (snapshot_reader_next(reader, &record, &info) == 1) {
        *raw_bytes +=
            strlen("K 0 0 6 100\n\n\n") + record.key.size + record.value.size;
    }
    snapshot_reader_close(reader);
    assert_int_equal(stat(path, &st), 0);
    return (uint64_t)st.st_size;
}

static void check_counted(enum compaction_output output, unsigned file)
{
    uint64_t raw, stored = measure_file(file, &raw);

    assert_int_equal(fake_stats(&n).stored_bytes[output], stored);
    assert_int_equal(fake_stats(&n).raw_bytes[output], raw);
}

static void test_bases_deltas_and_merges_are_counted_apart(void **state)
{
    struct compaction_stats stats;
    (void)state;
    open_with_base();
    check_counted(COMPACTION_BASE, 0);
    set_keys(0, 4 * N_KEYS);
    take();
    check_counted(COMPACTION_DELTA, 1);
    fake_advance(&n, 2 * FAKE_TICK_MS);
    assert_int_equal(n.s->chain.n_files, 1);
    check_counted(COMPACTION_MERGE, 0);
    stats = fake_stats(&n);
    assert_int_equal(stats.written_bytes,
                     stats.stored_bytes[COMPACTION_BASE] +
                         stats.stored_bytes[COMPACTION_DELTA] +
                         stats.stored_bytes[COMPACTION_MERGE]);
    fake_close(&n);
}

static void test_merge_makes_a_base_when_deltas_are_as_large(void **state)
{
    uint64_t deltas, base;
    unsigned n_bases = 0;
    (void)state;
    fake_open(&n, 1, SEGMENT);
    set_keys(0, 20000);
    take();
    for (unsigned i = 0; i < 20; i++) {
        uint64_t to = n.s->chain.files[0].to;
        set_keys(i % 5 * 4000, 4000);
        take();
        fake_advance(&n, FAKE_TICK_MS);
        n_bases += n.s->chain.files[0].to != to;
        base = n.s->chain.files[0].size;
        deltas = snapshot_chain_bytes(&n.s->chain, 1);
        assert_true(deltas < base + base / 4);
        /* For followers that lag a little. */
        assert_true(n.s->chain.n_files > 1);
    }
    assert_in_range(n_bases, 3, 10);
    restart();
    fake_close(&n);
}

/* Snapshots are taken between all steps of a merge. */
static void test_merge_alongside_snapshots_keeps_both(void **state)
{
    uint64_t to;
    unsigned n_taken = 0;
    (void)state;
    open_with_base();
    for (unsigned i = 0; i < 8; i++) {
        set_keys(i * 40, 20);
        take();
    }
    to = last_file()->to;
    n.jobs_deferred = true;
    fake_advance(&n, FAKE_TICK_MS);
    assert_non_null(n.s->merger);
    for (unsigned i = 0; i < 100 && n.s->merger != NULL; i++) {
        fake_set(&n, "more", i % 2 == 0 ? "1" : "2");
        fake_settle(&n);
        n_taken += snapshots_take(n.s) == 0;
        job_list_run(&n.jobs, 0);
        fake_advance(&n, FAKE_TICK_MS);
    }
    assert_null(n.s->merger);
    assert_true(n_taken > 0);
    n.jobs_deferred = false;
    fake_settle(&n);
    assert_true(n.s->chain.n_files < 9 + n_taken);
    assert_true(last_file()->to > to);
    fake_set(&n, "more", "3");
    take();
    restart();
    fake_close(&n);
}

/* A damaged file never gets into a new base, which is written from memory. */
static void test_merge_of_a_damaged_file_takes_a_new_base(void **state)
{
    (void)state;
    open_with_base();
    for (unsigned i = 0; i < 8; i++) {
        set_keys(i * 40, 20);
        take();
    }
    fake_damage(&n, last_file());
    fake_advance(&n, 10 * FAKE_TICK_MS);
    assert_int_equal(n.s->chain.n_files, 1);
    restart();
    fake_close(&n);
}

/* The change of a key is missing in a delta: what is merged from it is not the
 * state that was there. */
static void test_merge_with_a_wrong_state_takes_a_new_base(void **state)
{
    struct bytes key = {(const uint8_t *)"k00001", 6};
    (void)state;
    fake_open(&n, 1, SEGMENT);
    set_keys(0, 20);
    take();
    set_key(1);
    store_get(n.view.store, 0, key)->epoch = 0;
    for (unsigned i = 0; i < 8; i++) {
        set_keys(20, 20);
        take();
    }
    fake_advance(&n, 10 * FAKE_TICK_MS);
    assert_int_equal(n.s->chain.n_files, 1);
    restart();
    fake_close(&n);
}

/* ---- random ---- */

static void test_deltas_random_steps_survive_restarts(void **state)
{
    uint64_t random = 7;
    unsigned n_merged = 0;
    (void)state;
    fake_open(&n, 1, SEGMENT);
    n.options.snapshot_entries = 60;
    for (unsigned i = 0; i < 10000; i++) {
        uint64_t what = model_random(&random) % 5000;
        unsigned n_files = n.s->chain.n_files;
        char key[16];
        snprintf(key, sizeof key, "%u", (unsigned)(what * 31 % 500));
        fake_set(&n, key, what % 3 == 0 ? NULL : "value");
        if (what == 0) {
            store_clear(n.view.store, 0);
        }
        n.jobs_deferred = what % 2 == 0;
        if (i % 8 == 0) {
            fake_advance(&n, FAKE_TICK_MS);
            (void)store_reclaim(n.view.store, 100);
        }
        n_merged += n.s->chain.n_files < n_files;
        if (what < 10) {
            /* In the middle of whatever is going on: an older state. */
            fake_settle(&n);
            fake_stop(&n);
            fake_start(&n);
            assert_int_equal(
                raftlog_reset(n.log, n.view.applied_index, n.view.term), 0);
            n.jobs_deferred = false;
            fake_settle(&n);
        }
    }
    assert_true(n_merged > 10);
    n.jobs_deferred = false;
    fake_settle(&n);
    fake_set(&n, "last", "1");
    take();
    restart();
    fake_close(&n);
}

static void test_background_check_replaces_only_damaged_files(void **state)
{
    (void)state;
    open_with_base();
    set_keys(0, 20);
    take();
    n.now_ms += SNAPSHOTS_CHECK_MS;
    fake_advance(&n, 10 * FAKE_TICK_MS);
    fake_damage(&n, last_file());
    fake_advance(&n, 10 * FAKE_TICK_MS);
    assert_int_equal(n.s->chain.n_files, 2);
    n.now_ms += SNAPSHOTS_CHECK_MS;
    fake_advance(&n, 10 * FAKE_TICK_MS);
    assert_int_equal(n.s->chain.n_files, 1);
    restart();
    fake_close(&n);
}

static void test_delta_within_a_transaction_is_rejected(void **state)
{
    (void)state;
    fake_open(&n, 1, SEGMENT);
    set_keys(0, 1);
    n.is_applying = true;
    assert_int_equal(snapshots_take(n.s), ERR_AGAIN);
    n.is_applying = false;
    take();
    fake_close(&n);
}

static void test_merge_that_is_aborted_deletes_its_file_in_a_job(void **state)
{
    char pattern[TEMP_DIR_MAX + 32];
    glob_t files;
    (void)state;
    open_with_base();
    for (unsigned i = 0; i < 8; i++) {
        set_keys(i * 40, 20);
        take();
    }
    n.jobs_deferred = true;
    merger_tick(n.s);
    merger_abort(n.s);
    job_list_run(&n.jobs, 0);
    snprintf(pattern, sizeof pattern, "%s/snapshots/incoming/*", n.dir.path);
    assert_int_equal(glob(pattern, 0, NULL, &files), 0);
    globfree(&files);
    job_list_run_all(&n.jobs);
    assert_int_equal(glob(pattern, 0, NULL, &files), GLOB_NOMATCH);
    fake_close(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_delta_contains_what_has_changed),
        cmocka_unit_test(test_expiries_of_base_and_delta_survive_a_restart),
        cmocka_unit_test(test_delta_after_a_restart_continues_the_chain),
        cmocka_unit_test(test_delta_that_failed_is_repeated_with_later_changes),
        cmocka_unit_test(test_delta_after_a_small_clear_and_swap_is_small),
        cmocka_unit_test(test_delta_is_taken_before_deletions_force_a_base),
        cmocka_unit_test(test_delta_after_clear_is_a_base),
        cmocka_unit_test(test_merge_of_many_deltas_bounds_the_chain),
        cmocka_unit_test(test_bases_deltas_and_merges_are_counted_apart),
        cmocka_unit_test(test_merge_makes_a_base_when_deltas_are_as_large),
        cmocka_unit_test(test_merge_alongside_snapshots_keeps_both),
        cmocka_unit_test(test_merge_of_a_damaged_file_takes_a_new_base),
        cmocka_unit_test(test_merge_with_a_wrong_state_takes_a_new_base),
        cmocka_unit_test(test_deltas_random_steps_survive_restarts),
        cmocka_unit_test(test_background_check_replaces_only_damaged_files),
        cmocka_unit_test(test_delta_within_a_transaction_is_rejected),
        cmocka_unit_test(test_merge_that_is_aborted_deletes_its_file_in_a_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
