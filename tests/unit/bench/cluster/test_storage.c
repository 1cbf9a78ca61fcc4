/* Snapshots and returns, from replies to INFO with known times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "bench/cluster/storage.h"

static struct storage storage;
static uint64_t now, connected_at;
static unsigned commit;

/* The first line of a name counts, so `lines` replace the defaults. */
static void reply(unsigned node, unsigned applied, const char *lines)
{
    char info[512];
    snprintf(info, sizeof info,
             "%s\nnode_id:%u\nrun_id:a\nraft_leader_id:1\nraft_term:1\n"
             "raft_last_index:%u\nraft_commit_index:%u\nraft_applied_index:%u\n"
             "snapshot_base_stored_bytes:0\n",
             lines, node, applied, applied, applied);
    storage_take(&storage, node - 1, info, connected_at, now);
}

/* Nodes 1 and 2 commit entries. */
static void pass(unsigned n_intervals)
{
    while (n_intervals-- > 0) {
        now += STORAGE_INTERVAL_NS;
        commit += 10;
        reply(1, commit, "");
        reply(2, commit, "");
    }
}

static int begin_case(void **state)
{
    (void)state;
    memset(&storage, 0, sizeof storage);
    commit = 0;
    pass(1);
    reply(3, commit, "log_payload_bytes:100");
    return 0;
}

static void test_storage_slow_or_ignored_node_is_not_away(void **state)
{
    (void)state;
    for (int i = 0; i < 20; i++) {
        pass(1);
        reply(3, commit - 5, "");
    }
    storage_ignore(&storage, 2);
    pass(20);
    reply(3, commit, "");
    assert_int_equal(storage.n_returns, 0);
}

static void test_storage_return_after_partition_is_reported(void **state)
{
    (void)state;
    pass(10);
    reply(3, 10, "raft_leader_id:0");
    pass(10);
    reply(3, 50, "");
    pass(1);
    reply(3, commit, "log_payload_bytes:700");
    assert_int_equal(storage.n_returns, 1);
    assert_string_equal(storage.returns[0].by, "entries");
    assert_int_equal(storage.returns[0].entry_bytes, 600);
    assert_int_equal(storage.returns[0].to - storage.returns[0].from,
                     STORAGE_INTERVAL_NS + STORAGE_AWAY_INTERVAL_NS);
}

static void test_storage_fetch_after_restart_is_reported(void **state)
{
    static const struct {
        const char *lines, *by;
        uint64_t bytes;
    } cases[] = {{"run_id:b\nsnapshot_fetched_base_bytes:90\nsnapshot_fetched_"
                  "delta_bytes:7",
                  "base", 97},
                 {"run_id:c\nsnapshot_fetched_base_bytes:0\nsnapshot_fetched_"
                  "delta_bytes:7",
                  "deltas", 7}};
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        connected_at = now;
        pass(1);
        reply(3, commit, cases[i].lines);
        assert_int_equal(storage.n_returns, i + 1);
        assert_string_equal(storage.returns[i].by, cases[i].by);
        assert_int_equal(storage.returns[i].snapshot_bytes, cases[i].bytes);
        assert_int_equal(storage.returns[i].from, connected_at);
    }
}

static void test_storage_long_snapshot_is_reported_once(void **state)
{
    uint64_t begin = now;
    (void)state;
    for (int i = 0; i < 4; i++) {
        pass(1);
        reply(3, commit,
              i < 2 ? "snapshot_in_progress:1"
                    : "snapshot_delta_stored_bytes:42");
    }
    assert_int_equal(storage.n_snapshots, 1);
    assert_int_equal(storage.snapshots[0].kind, STORAGE_DELTA);
    assert_int_equal(storage.snapshots[0].bytes, 42);
    assert_int_equal(storage.snapshots[0].from, begin);
    assert_int_equal(storage.snapshots[0].to, now - STORAGE_INTERVAL_NS);
    pass(10); /* node 3 is frozen */
    reply(3, commit, "snapshot_delta_stored_bytes:50");
    assert_int_equal(storage.snapshots[1].from, now - STORAGE_AWAY_INTERVAL_NS);
}

static void test_storage_peak_survives_long_run(void **state)
{
    (void)state;
    now += STORAGE_INTERVAL_NS;
    reply(1, commit, "log_used_bytes:999");
    pass(3 * STORAGE_SIZES_MAX);
    assert_true(storage.nodes[0].n_halvings > 0);
    assert_int_equal(storage_log_peak(&storage), 999);
}

/* Node 4 reports its log. Returns the part that its snapshot covers. */
static uint64_t covered(char run, unsigned first, unsigned snapshot,
                        unsigned last, unsigned used, unsigned written)
{
    const struct storage_node *n = &storage.nodes[3];
    char lines[200];
    snprintf(lines, sizeof lines,
             "run_id:%c\nlog_first_index:%u\nsnapshot_index:%u\n"
             "log_used_bytes:%u\nlog_written_bytes:%u",
             run, first, snapshot, used, written);
    now += STORAGE_INTERVAL_NS;
    reply(4, last, lines);
    return n->sizes[n->n_sizes - 1].covered_bytes;
}

static void test_storage_covered_log_follows_the_sizes_of_entries(void **state)
{
    (void)state;
    assert_int_equal(covered('a', 1, 0, 10, 1000, 7000), 0);
    assert_int_equal(covered('a', 1, 5, 20, 1100, 7100), 500);
    assert_int_equal(covered('a', 1, 15, 30, 1200, 7200), 1050);
    assert_int_equal(covered('b', 1, 15, 40, 1300, 100), 1050); /* restarted */
    assert_int_equal(covered('b', 11, 15, 40, 300, 100), 50);   /* released */
    assert_int_equal(covered('b', 11, 40, 40, 300, 100), 300);
    assert_int_equal(covered('b', 91, 90, 95, 50, 150), 0); /* installed */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_storage_slow_or_ignored_node_is_not_away,
                               begin_case),
        cmocka_unit_test_setup(test_storage_return_after_partition_is_reported,
                               begin_case),
        cmocka_unit_test_setup(test_storage_fetch_after_restart_is_reported,
                               begin_case),
        cmocka_unit_test_setup(test_storage_long_snapshot_is_reported_once,
                               begin_case),
        cmocka_unit_test_setup(test_storage_peak_survives_long_run, begin_case),
        cmocka_unit_test_setup(
            test_storage_covered_log_follows_the_sizes_of_entries, begin_case),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
