/* A node whose entries take long to apply: it fetches the leader's snapshot,
 * and other nodes are preferred as leader. Each entry takes ENTRY_US. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/snapshots/private.h"
#include "tests/lib/harness.h"
#include "util/block.h"

static struct harness a; /* node 1 */
static struct harness b; /* node 3; the test plays node 2 */

enum { ENTRY_US = 100000, N_ENTRIES = 200, TURN_MS = 20 };

static uint64_t work_clock_us(void *ctx)
{
    return ((const struct harness *)ctx)->n_applied * ENTRY_US;
}

/* The node applies nothing until release. */
static void hold(struct harness *s)
{
    s->r->apply.reading = true;
}

/* From now on, it applies one entry in each iteration. */
static void release(struct harness *s)
{
    s->r->io.coarse_us = work_clock_us;
    s->r->apply.reading = false;
    apply_committed(s->r);
}

/* ---- fetching instead of applying ---- */

static void deliver(struct harness *from, struct harness *to)
{
    for (size_t i = 0; i < from->n_sent; i++) {
        struct harness_sent *sent = &from->sent[i];
        if (sent->to == to->options.id) {
            replica_receive(to->r, from->options.id, sent->block,
                            block_size(sent->block));
        }
    }
    harness_clear_sent(from);
}

static void turn(void (*run_follower)(struct harness *s))
{
    a.now_ms += TURN_MS;
    b.now_ms += TURN_MS;
    harness_settle(&a);
    harness_ack(&a, 2, replica_term(a.r), raftlog_last_index(a.r->log));
    deliver(&a, &b);
    run_follower(&b);
    deliver(&b, &a);
}

static void write_keys(unsigned first, unsigned n)
{
    for (unsigned i = first; i < first + n; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "key%u", i);
        harness_propose(&a, key, "value");
    }
    for (unsigned i = 0; i < 20; i++) {
        turn(harness_settle);
    }
}

/* The follower has n entries to apply that the leader's snapshot covers, and
 * three after them. Both nodes have a base of 1,000 keys. */
static void fall_behind(unsigned n)
{
    harness_open(&a, 1, 3);
    harness_lead(&a);
    harness_open(&b, 3, 3);
    b.now_ms = a.now_ms;
    harness_connect_all(&b);
    write_keys(0, 1000);
    harness_snapshot(&a);
    harness_snapshot(&b);
    hold(&b);
    write_keys(1000, n);
    harness_snapshot(&a);
    write_keys(0, 3);
    assert_int_equal(b.r->apply.commit, a.r->apply.index);
    b.n_applied = 0;
    release(&b);
}

static void catch_up(void)
{
    for (unsigned i = 0; i < 1000 && b.r->apply.index < a.r->apply.index; i++) {
        turn(harness_iterate);
    }
    harness_settle(&b);
    assert_int_equal(b.r->apply.index, a.r->apply.index);
}

static void expect_equal_states(void)
{
    struct checksum128 x = store_hash(machine_store(a.r->machine));
    struct checksum128 y = store_hash(machine_store(b.r->machine));
    assert_true(x.low == y.low && x.high == y.high);
    assert_false(a.fatal || b.fatal);
}

/* Its chain and its log give the leader's state. */
static void restart_and_close(void)
{
    expect_equal_states();
    write_keys(5000, 5);
    harness_snapshot(&b);
    harness_reopen(&b);
    expect_equal_states();
    harness_close(&a);
    harness_close(&b);
}

static void test_backlog_long_one_is_skipped_and_the_log_stays(void **state)
{
    (void)state;
    fall_behind(N_ENTRIES);
    catch_up();
    assert_int_equal(b.installed_index, harness_status(&a).snapshot_index);
    assert_in_range(b.n_applied, 3, N_ENTRIES / 4);
    assert_int_equal(raftlog_first_index(b.r->log), 1);
    assert_int_equal(raftlog_last_index(b.r->log), a.r->apply.index);
    restart_and_close();
}

static bool is_awaited(void *ctx, uint64_t index)
{
    (void)ctx;
    return index > 0;
}

static void test_backlog_that_a_client_awaits_is_applied(void **state)
{
    (void)state;
    fall_behind(N_ENTRIES);
    b.r->events.is_awaited = is_awaited;
    catch_up();
    assert_int_equal(b.installed_index, 0);
    assert_int_equal(b.n_applied, N_ENTRIES + 3);
    restart_and_close();
}

static void test_backlog_short_one_is_applied(void **state)
{
    (void)state;
    fall_behind(18);
    catch_up();
    assert_int_equal(b.installed_index, 0);
    assert_int_equal(b.n_applied, 18 + 3);
    restart_and_close();
}

static void iterate_with_one_round_of_jobs(struct harness *s)
{
    harness_run_jobs(s);
    harness_iterate(s);
}

static void test_backlog_applied_during_the_adoption_is_not_loaded(void **state)
{
    (void)state;
    fall_behind(N_ENTRIES);
    b.jobs_deferred = true;
    for (unsigned i = 0; i < 100 && b.r->snapshots->installer == NULL; i++) {
        turn(iterate_with_one_round_of_jobs);
    }
    assert_non_null(b.r->snapshots->installer);
    while (b.r->apply.index < b.r->apply.commit) {
        apply_continue(b.r);
    }
    b.jobs_deferred = false;
    harness_settle(&b);
    assert_int_equal(b.installed_index, 0);
    assert_true(harness_status(&b).snapshot_index >=
                harness_status(&a).snapshot_index);
    restart_and_close();
}

/* ---- elections ---- */

/* Node 1 follows node 2, and knows that its log of 103 entries is long. */
static void follow_with_backlog(void)
{
    char kinds[101] = {0};
    memset(kinds, 'c', 100);
    harness_follow(&a, 3);
    hold(&a);
    harness_append(&a, 2, 2, 3, 2, 103, kinds, 2, 0);
    harness_settle(&a);
    release(&a);
    for (unsigned i = 0; i < 10; i++) {
        apply_continue(a.r);
    }
    assert_true(apply_is_far_from(a.r, 103));
    hold(&a);
    replica_peer(a.r, 2, false);
}

static void test_backlog_equal_log_that_is_applied_is_preferred(void **state)
{
    (void)state;
    follow_with_backlog();
    harness_leader_lost(&a, 3, 103);
    assert_int_equal(raft_state(&a.r->raft), RAFT_FOLLOWER);
    assert_int_equal(
        harness_last(&a, 3, WIRE_LEADER_LOST)->as.leader_lost.last_index, 102);
    assert_true(harness_gives_vote(&a, 3, 3, 103, 2, false));
    harness_close(&a);
}

static void test_backlog_longest_log_campaigns_at_once(void **state)
{
    (void)state;
    follow_with_backlog();
    harness_leader_lost(&a, 3, 102);
    assert_int_equal(raft_state(&a.r->raft), RAFT_CANDIDATE);
    harness_close(&a);
}

static void lead_while_node_3_has_applied(uint64_t index)
{
    struct wire_message m = harness_message(WIRE_STATE_HASH_RESULT);
    m.as.state.applied_index = index;
    harness_receive(&a, 3, &m);
    for (unsigned i = 0; i < 4; i++) {
        harness_ack(&a, 3, 3, raftlog_last_index(a.r->log));
        harness_advance(&a, 50);
    }
}

static void test_backlog_leader_transfers_to_a_voter_far_ahead(void **state)
{
    (void)state;
    follow_with_backlog();
    harness_leader_lost(&a, 3, 102);
    harness_settle(&a);
    harness_vote(&a, 3, 3, false);
    harness_settle(&a);
    assert_true(replica_is_leader(a.r));
    lead_while_node_3_has_applied(a.r->apply.index + 2);
    assert_int_equal(harness_count(&a, 3, WIRE_TIMEOUT_NOW), 0);
    lead_while_node_3_has_applied(102);
    assert_int_equal(harness_count(&a, 3, WIRE_TIMEOUT_NOW), 1);
    assert_string_equal(harness_status(&a).transfer_reason, "backlog");
    harness_close(&a);
}

static void report_health(uint64_t from, bool ready)
{
    struct wire_message m = harness_message(WIRE_HEALTH);
    m.as.health.ready = ready;
    m.as.health.space_bytes = UINT64_MAX;
    harness_receive(&a, from, &m);
}

static void test_backlog_drain_prefers_a_ready_voter_at_first(void **state)
{
    (void)state;
    harness_open(&a, 1, 3);
    harness_lead(&a);
    report_health(2, false);
    report_health(3, true);
    replica_drain(a.r, 0);
    for (unsigned ms = 0; ms < 1000; ms += 50) {
        /* Node 3 ignores its TimeoutNow. */
        assert_true(ms >= 600 || harness_count(&a, 2, WIRE_TIMEOUT_NOW) == 0);
        harness_ack(&a, 2, replica_term(a.r), raftlog_last_index(a.r->log));
        harness_ack(&a, 3, replica_term(a.r), raftlog_last_index(a.r->log));
        harness_advance(&a, 50);
    }
    assert_true(harness_count(&a, 3, WIRE_TIMEOUT_NOW) > 0);
    assert_true(harness_count(&a, 2, WIRE_TIMEOUT_NOW) > 0);
    harness_close(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_backlog_long_one_is_skipped_and_the_log_stays),
        cmocka_unit_test(test_backlog_short_one_is_applied),
        cmocka_unit_test(test_backlog_that_a_client_awaits_is_applied),
        cmocka_unit_test(
            test_backlog_applied_during_the_adoption_is_not_loaded),
        cmocka_unit_test(test_backlog_equal_log_that_is_applied_is_preferred),
        cmocka_unit_test(test_backlog_longest_log_campaigns_at_once),
        cmocka_unit_test(test_backlog_leader_transfers_to_a_voter_far_ahead),
        cmocka_unit_test(test_backlog_drain_prefers_a_ready_voter_at_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
