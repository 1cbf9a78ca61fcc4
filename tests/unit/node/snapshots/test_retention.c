/* How much log is retained below a snapshot: by age, across restarts, by size,
 * and less on a full disk. */
#include "tests/unit/node/snapshots/fake_node.h"

#include "tests/lib/fault_file.h"

static struct fake_node n;

enum { SEGMENT = 256 * 1024, VALUE = 10000, MINUTE = 60000, FILES_MAX = 64 };

static char value[VALUE + 1];

static void open_node(void)
{
    memset(value, 'v', VALUE);
    fake_open(&n, 1, SEGMENT);
    n.options.log_retention_ms = 150 * 1000;
}

static void pass(uint64_t ms)
{
    n.now_ms += ms;
    n.clock_ms += ms;
    /* A release is logged by one tick, and done when that is durable. */
    fake_advance(&n, 4 * FAKE_TICK_MS);
}

static size_t n_files(void)
{
    struct raftlog_file files[FILES_MAX];
    return raftlog_files(n.log, files, FILES_MAX);
}

/* Write until the log has this many files. */
static void write_files(size_t count)
{
    for (unsigned i = 0; n_files() < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i % 3);
        fake_set(&n, key, value);
        fake_settle(&n);
        assert_true(i < 1000);
    }
}

static void compact(void)
{
    assert_int_equal(snapshots_compact(n.s), 0);
    pass(0);
    assert_int_equal(fake_status(&n).index, n.view.applied_index);
}

/* Six files, sealed a minute apart. */
static void write_minutes(void)
{
    for (size_t count = 2; count <= 6; count++) {
        write_files(count);
        n.now_ms += MINUTE;
        n.clock_ms += MINUTE;
    }
}

static void test_retention_by_age_releases_old_files(void **state)
{
    (void)state;
    open_node();
    write_minutes();
    compact();
    /* Sealed five, four, three, two and one minute ago. */
    assert_int_equal(n_files(), 3);
    assert_int_equal(fake_stats(&n).kept_bytes, 2 * SEGMENT);
    assert_in_range(fake_stats(&n).kept_ms, 2 * MINUTE, 150 * 1000);
    pass(20000);
    assert_int_equal(n_files(), 3);
    pass(20000);
    assert_int_equal(n_files(), 2);
    assert_int_equal(fake_stats(&n).n_done, 1); /* no further snapshot */
    pass(MINUTE);
    assert_int_equal(n_files(), 1);
    assert_int_equal(fake_stats(&n).kept_bytes, 0);
    assert_int_equal(fake_stats(&n).n_early_releases, 0);
    fake_close(&n);
}

static void test_retention_without_a_snapshot_releases_nothing(void **state)
{
    (void)state;
    open_node();
    n.options.log_retention_ms = 1;
    write_minutes();
    n.is_applying = true; /* no snapshot can begin */
    pass(MINUTE);
    assert_int_equal(n_files(), 6);
    fake_close(&n);
}

static void test_retention_options_apply_at_the_next_tick(void **state)
{
    (void)state;
    open_node();
    write_minutes();
    n.options.log_retention_ms = 3600 * 1000;
    compact();
    assert_int_equal(n_files(), 6);
    n.options.log_retention_ms = 200 * 1000;
    pass(0);
    assert_int_equal(n_files(), 4);
    n.options.log_retention_ms = 0;
    pass(0);
    assert_int_equal(n_files(), 1);
    fake_close(&n);
}

/* The monotonic clock starts again; the time that the node was stopped
 * counts. */
static void test_retention_by_age_survives_restart(void **state)
{
    (void)state;
    open_node();
    n.options.log_retention_ms = 3600 * 1000;
    write_minutes();
    compact();
    assert_int_equal(n_files(), 6);
    fake_stop(&n);
    n.now_ms = 1000;
    n.clock_ms += 56 * MINUTE - MINUTE / 2;
    fake_start(&n);
    pass(0);
    assert_int_equal(n_files(), 6); /* until a backup can have reported */
    pass(MINUTE / 2);
    /* 61, 60, 59, 58 and 57 minutes. */
    assert_int_equal(n_files(), 4);
    pass(MINUTE);
    assert_int_equal(n_files(), 3);
    fake_close(&n);
}

static void write_for_readers(void)
{
    open_node();
    n.options.log_retention_ms = 0;
    write_minutes();
}

static void test_retention_follows_the_slowest_reader(void **state)
{
    uint64_t middle;
    (void)state;
    write_for_readers();
    middle = n.view.applied_index / 2;
    snapshots_backup_stored(n.s, 7, 1, UINT64_MAX);
    snapshots_backup_stored(n.s, 8, middle, UINT64_MAX);
    compact();
    assert_int_equal(raftlog_first_index(n.log), 1);
    snapshots_backup_stored(n.s, 7, n.view.applied_index, UINT64_MAX);
    pass(9 * MINUTE);
    assert_in_range(raftlog_first_index(n.log), 2, middle);
    pass(MINUTE);
    assert_true(raftlog_first_index(n.log) > middle);
    fake_close(&n);
}

static void test_retention_bytes_limit_a_reader(void **state)
{
    (void)state;
    write_for_readers();
    n.options.log_retention_bytes = 3 * SEGMENT;
    snapshots_backup_stored(n.s, 7, 1, UINT64_MAX);
    compact();
    assert_true(raftlog_first_index(n.log) > 1);
    fake_close(&n);
}

static void test_retention_of_too_many_readers_drops_the_oldest(void **state)
{
    (void)state;
    write_for_readers();
    snapshots_backup_stored(n.s, 7, 1, 5000);
    assert_int_equal(snapshots_backup_stored_ms(n.s), n.clock_ms - 5000);
    for (uint64_t id = 1; id <= RETENTION_READERS_MAX; id++) {
        n.now_ms++;
        snapshots_backup_stored(n.s, id, n.view.applied_index, UINT64_MAX);
    }
    assert_int_equal(snapshots_backup_stored_ms(n.s), n.clock_ms - 5000);
    compact();
    assert_true(raftlog_first_index(n.log) > 1);
    fake_close(&n);
}

static void test_retention_bytes_limit_retention_by_age(void **state)
{
    (void)state;
    open_node();
    n.options.log_retention_ms = 3600 * 1000;
    n.options.log_retention_bytes = 3 * SEGMENT;
    write_minutes();
    compact();
    assert_int_equal(n_files(), 3);
    write_files(4); /* not covered: does not count */
    pass(0);
    assert_int_equal(n_files(), 4);
    fake_close(&n);
}

static void test_retention_bytes_limit_trailing_entries(void **state)
{
    (void)state;
    open_node();
    n.options.log_retention_ms = 0;
    n.options.trailing_entries = 100000;
    write_minutes();
    n.options.log_retention_bytes = 2 * SEGMENT;
    compact();
    assert_in_range(n_files(), 1, 3);
    fake_close(&n);
}

/* A segment cannot be created: at most two files are released, immediately, and
 * no snapshot is taken for it. */
static void test_retention_on_a_full_disk_releases_early(void **state)
{
    size_t before;
    (void)state;
    open_node();
    n.options.log_retention_ms = 3600 * 1000;
    write_minutes();
    compact();
    before = n_files();
    fault_file_arm(FAULT_FILL, 1, ERR_NOSPACE, FAULT_ONCE);
    write_files(before + 1);
    fake_settle(&n);
    assert_true(fault_file_disarm());
    assert_int_equal(fake_stats(&n).n_early_releases, 1);
    pass(0);
    assert_in_range(n_files(), before - 1, before); /* two released, one new */
    assert_false(n.log->no_space);
    assert_int_equal(fake_stats(&n).n_done, 1);
    before = n_files();
    pass(MINUTE);
    assert_int_equal(n_files(), before);
    assert_int_equal(fake_stats(&n).n_early_releases, 1);
    fake_close(&n);
}

static void test_retention_on_a_full_disk_drops_trailing_entries(void **state)
{
    (void)state;
    open_node();
    n.options.log_retention_ms = 0;
    n.options.trailing_entries = 1000;
    write_minutes();
    compact();
    assert_int_equal(n_files(), 6);
    fault_file_arm(FAULT_FILL, 1, ERR_NOSPACE, FAULT_ONCE);
    write_files(7);
    fake_settle(&n);
    assert_true(fault_file_disarm());
    pass(0);
    assert_true(fake_stats(&n).n_early_releases > 0);
    assert_true(n_files() < 6);
    fake_close(&n);
}

/* Log 100 values of 10 KB that compress well, and take a snapshot of 3. Returns
 * the entries that are retained. */
static uint64_t retained_entries(void)
{
    n.options.log_retention_ms = 0;
    n.options.trailing_entries = 90;
    raftlog_set_compression(n.log, true);
    for (unsigned i = 0; i < 100; i++) {
        fake_set(&n, "k", value);
        fake_settle(&n);
    }
    compact();
    return n.view.applied_index + 1 - raftlog_first_index(n.log);
}

static void test_retention_by_default_costs_less_than_a_snapshot(void **state)
{
    (void)state;
    open_node();
    assert_int_equal(retained_entries(), 90);
    n.options.bounds_trailing = true;
    assert_int_equal(retained_entries(), 1);
    fake_close(&n);
}

/* A frame takes 4 KiB on disk, and 12 KiB without compression. */
static void test_retention_of_a_follower_is_one_plain_segment(void **state)
{
    (void)state;
    open_node();
    n.options.bounds_trailing = true;
    n.view.is_leader = false;
    snapshots_peer(n.s, 2, true);
    assert_int_equal(retained_entries(), SEGMENT / (12 * 1024));
    fake_close(&n);
}

static void test_retention_with_a_continuous_backup_is_not_bounded(void **state)
{
    (void)state;
    open_node();
    n.options.bounds_trailing = true;
    snapshots_backup_stored(n.s, 7, 1, UINT64_MAX);
    pass(60 * MINUTE);
    assert_int_equal(retained_entries(), 90);
    pass(24 * 60 * MINUTE);
    assert_int_equal(raftlog_first_index(n.log), 100);
    fake_close(&n);
}

static void test_retention_for_a_connected_follower_ends_with_it(void **state)
{
    (void)state;
    open_node();
    n.options.bounds_trailing = true;
    n.match_index = 20;
    snapshots_peer(n.s, 2, true);
    assert_int_equal(retained_entries(), 81);
    snapshots_peer(n.s, 2, false);
    pass(28000);
    assert_int_equal(raftlog_first_index(n.log), 20);
    pass(5000);
    assert_int_equal(raftlog_first_index(n.log), 100);
    fake_close(&n);
}

static void test_retention_for_a_follower_ends_on_a_tight_disk(void **state)
{
    (void)state;
    open_node();
    n.options.log_retention_ms = 0;
    n.match_index = 2;
    snapshots_peer(n.s, 2, true);
    write_files(16);
    compact();
    assert_int_equal(n_files(), 16);
    fault_file_limit_free(3 * SEGMENT);
    pass(0);
    assert_int_equal(n.s->disk.plan.state, DISK_TIGHT);
    pass(1000);
    assert_true(n_files() < 16);
    fault_file_limit_free(UINT64_MAX);
    fake_close(&n);
}

static void expect_log_for_30_s(void)
{
    uint64_t first = raftlog_first_index(n.log);
    (void)retained_entries();
    pass(28000);
    assert_int_equal(raftlog_first_index(n.log), first);
    pass(2000);
    assert_int_equal(raftlog_first_index(n.log), n.view.applied_index);
}

static void test_retention_for_an_unknown_reader_lasts_30_s(void **state)
{
    (void)state;
    open_node();
    n.options.bounds_trailing = true;
    assert_int_equal(retained_entries(), 1);
    n.view.term++;
    expect_log_for_30_s();
    fake_stop(&n);
    fake_start(&n);
    expect_log_for_30_s();
    fake_close(&n);
}

/* Whether the files have a state at or before index, and the log after it. */
static bool can_restore(uint64_t index)
{
    const struct snapshot_manifest *chain = &n.s->chain;
    uint64_t start = 0;
    for (unsigned i = 0; i < chain->n_files; i++) {
        start = chain->files[i].to <= index ? chain->files[i].to : start;
    }
    return raftlog_first_index(n.log) <= start + 1;
}

/* Write values that do not compress to 32 keys, or to new ones. */
static void write_for_a_second(bool adds_keys)
{
    static uint64_t seed = 1;
    for (unsigned i = 0; i < 8; i++) {
        unsigned number = (unsigned)n.view.applied_index;
        char key[16];
        snprintf(key, sizeof key, "k%u", adds_keys ? number : number % 32);
        for (size_t at = 0; at < VALUE; at++) {
            seed = seed * 6364136223846793005u + 1;
            value[at] = (char)(seed >> 56 | 1);
        }
        fake_set(&n, key, value);
        fake_settle(&n);
    }
    fake_advance(&n, 1000);
}

static void test_retention_by_age_keeps_each_moment_restorable(void **state)
{
    enum { KEPT_S = 30, SLACK_S = 12, RUN_S = 4 * KEPT_S };
    (void)state;
    for (unsigned kind = 0; kind < 3; kind++) {
        uint64_t index_at[RUN_S];
        open_node();
        n.options.log_retention_ms = KEPT_S * 1000;
        n.options.has_threshold = kind == 0;
        n.options.compact_threshold = 1;
        n.options.compact_ratio_percent = 0;
        if (kind > 0) {
            n.options.snapshot_log_bytes = 10 * VALUE;
        }
        for (unsigned s = 0; s < RUN_S; s++) {
            write_for_a_second(kind == 2 && s < 2 * KEPT_S);
            index_at[s] = n.view.applied_index;
            assert_true(can_restore(index_at[s < KEPT_S ? 0 : s - KEPT_S + 1]));
            assert_in_range(n.s->chain.n_files, 0, 2 * 9 + 1);
            if (s >= 2 * KEPT_S + SLACK_S) {
                assert_true(raftlog_first_index(n.log) >
                            index_at[s - 2 * KEPT_S - SLACK_S]);
            }
        }
        assert_true(fake_stats(&n).n_done > RUN_S / 3);
        fake_advance(&n, (KEPT_S + SLACK_S) * 1000);
        assert_true(n_files() <= 2);
        assert_in_range(n.s->chain.n_files, 1, 8);
        fake_close(&n);
    }
}

/* After a SWAPDB of all data, the next snapshot is a base. */
static void test_retention_by_age_lets_a_threshold_take_no_base(void **state)
{
    (void)state;
    open_node();
    n.options.has_threshold = true;
    n.options.compact_threshold = 1;
    n.options.compact_ratio_percent = 0;
    write_for_a_second(false);
    assert_int_equal(fake_stats(&n).n_done, 1);
    store_swap(n.view.store, 0, 1);
    fake_set(&n, "k", "v");
    fake_advance(&n, 5000);
    assert_int_equal(fake_stats(&n).n_done, 1);
    n.options.log_retention_ms = 0;
    fake_advance(&n, FAKE_TICK_MS);
    assert_int_equal(fake_stats(&n).n_done, 2);
    assert_int_equal(n.s->chain.n_files, 1);
    fake_close(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_retention_for_an_unknown_reader_lasts_30_s),
        cmocka_unit_test(test_retention_by_age_releases_old_files),
        cmocka_unit_test(test_retention_by_age_keeps_each_moment_restorable),
        cmocka_unit_test(test_retention_by_age_lets_a_threshold_take_no_base),
        cmocka_unit_test(test_retention_by_default_costs_less_than_a_snapshot),
        cmocka_unit_test(test_retention_of_a_follower_is_one_plain_segment),
        cmocka_unit_test(
            test_retention_with_a_continuous_backup_is_not_bounded),
        cmocka_unit_test(test_retention_for_a_connected_follower_ends_with_it),
        cmocka_unit_test(test_retention_for_a_follower_ends_on_a_tight_disk),
        cmocka_unit_test(test_retention_without_a_snapshot_releases_nothing),
        cmocka_unit_test(test_retention_options_apply_at_the_next_tick),
        cmocka_unit_test(test_retention_by_age_survives_restart),
        cmocka_unit_test(test_retention_follows_the_slowest_reader),
        cmocka_unit_test(test_retention_bytes_limit_a_reader),
        cmocka_unit_test(test_retention_of_too_many_readers_drops_the_oldest),
        cmocka_unit_test(test_retention_bytes_limit_retention_by_age),
        cmocka_unit_test(test_retention_bytes_limit_trailing_entries),
        cmocka_unit_test(test_retention_on_a_full_disk_releases_early),
        cmocka_unit_test(test_retention_on_a_full_disk_drops_trailing_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
