/* Leadership transfer: before the process ends, and on request. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/harness.h"

static struct harness s;

/* ---- draining ---- */

static void test_leader_transfer_drain_of_the_only_voter_fails(void **state)
{
    (void)state;
    harness_open(&s, 1, 1);
    assert_true(replica_is_leader(s.r));
    harness_settle(&s);
    replica_drain(s.r, 0);
    harness_settle(&s);
    assert_int_equal(s.n_drained, 1);
    harness_close(&s);
}

static void test_leader_transfer_drain_of_a_follower_succeeds(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_drain(s.r, 0);
    harness_settle(&s);
    assert_int_equal(s.n_drained, 1);
    harness_close(&s);
}

static void test_leader_transfer_drain_without_a_target_fails(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_propose(&s, "a", "1");
    harness_settle(&s);
    replica_drain(s.r, 0);
    for (int i = 0; i < 40; i++) {
        harness_advance(&s, 50);
        harness_ack(&s, 2, replica_term(s.r), 2); /* alive, but behind */
    }
    assert_int_equal(s.n_drained, 1);
    harness_close(&s);
}

static void test_leader_transfer_that_expires_is_retried(void **state)
{
    uint64_t last;
    uint64_t term;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    last = raftlog_last_index(s.r->log);
    harness_clear_sent(&s);
    replica_drain(s.r, 2);
    /* TimeoutNow is lost; the follower lives on. */
    for (int i = 0; i < 10; i++) {
        harness_advance(&s, 50);
        harness_ack(&s, 2, term, last);
    }
    assert_true(harness_count(&s, 2, WIRE_TIMEOUT_NOW) >= 2);
    harness_close(&s);
}

static void
test_leader_transfer_after_a_failed_drain_proposals_succeed(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    replica_peer(s.r, 2, false);
    replica_peer(s.r, 3, false);
    replica_drain(s.r, 0);
    for (int i = 0; i < 40 && s.n_drained == 0; i++) {
        harness_ack(&s, 2, replica_term(s.r), 1);
        harness_advance(&s, 50);
    }
    assert_int_equal(s.n_drained, 1);
    /* What waits can still be answered before the process ends. */
    assert_true(replica_accepts(s.r));
    harness_close(&s);
}

/* ---- transfer on request ---- */

static void assert_refused(uint64_t target, int code, const char *words)
{
    struct err_info info;
    assert_int_equal(replica_transfer(s.r, target, &info), code);
    assert_string_equal(info.message, words);
}

static void test_leader_transfer_to_a_loading_node_is_rejected(void **state)
{
    struct wire_message m = harness_message(WIRE_FITNESS);
    uint8_t flags = 8;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    m.from = 2;
    m.as.fitness.links = (struct bytes){&flags, 1};
    diagnosis_received(s.r, &m);
    assert_refused(2, ERR_AGAIN,
                   "node 2 is loading its data; retry when it is ready");
    flags = 0;
    diagnosis_received(s.r, &m);
    assert_int_equal(replica_transfer(s.r, 2, NULL), 0);
    harness_close(&s);
}

static void test_leader_transfer_to_an_invalid_target_is_rejected(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    assert_refused(3, ERR_NOTLEADER, "node 1 is not the leader");
    harness_close(&s);
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    assert_refused(1, ERR_EXISTS, "node 1 is already the leader");
    assert_refused(9, ERR_NOTFOUND, "node 9 is not a member of this cluster");
    replica_peer(s.r, 2, false);
    assert_refused(2, ERR_AGAIN, "node 2 is not connected");
    replica_peer(s.r, 3, false);
    assert_refused(0, ERR_AGAIN,
                   "no other voter is connected and has caught "
                   "up; see INFO replication");
    assert_true(replica_accepts(s.r));
    harness_close(&s);
    harness_open(&s, 1, 1);
    harness_settle(&s);
    assert_refused(0, ERR_INVALID,
                   "node 1 is the only voter: no other node can lead");
    harness_close(&s);
}

static void test_leader_transfer_to_a_lagging_node_is_rejected(void **state)
{
    (void)state;
    memset(&s, 0, sizeof s);
    harness_open(&s, 1, 3);
    harness_lead(&s);
    for (int i = 0; i < 4; i++) {
        harness_propose(&s, "k", "v");
    }
    harness_settle(&s);
    harness_ack(&s, 3, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
    s.r->options.uncommitted_entries_max = 1;
    assert_int_equal(replica_transfer(s.r, 2, NULL), ERR_AGAIN);
    assert_int_equal(replica_transfer(s.r, 3, NULL), 0);
    assert_refused(3, ERR_BUSY, "a leadership transfer is already in progress");
    harness_close(&s);
}

static void test_leader_transfer_end_is_reported(void **state)
{
    uint64_t term;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    harness_propose(&s, "k", "v");
    harness_settle(&s);
    assert_int_equal(replica_transfer(s.r, 3, NULL), 0);
    harness_settle(&s);
    /* What was proposed before went out; the target gets it first. */
    assert_int_equal(harness_count(&s, 3, WIRE_TIMEOUT_NOW), 0);
    harness_ack(&s, 3, term, raftlog_last_index(s.r->log));
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 3, WIRE_TIMEOUT_NOW), 1);
    assert_int_equal(harness_count(&s, 2, WIRE_TIMEOUT_NOW), 0);
    assert_int_equal(s.n_transferred, 0);
    harness_append(&s, 3, term + 1, raftlog_last_index(s.r->log), term, 1, "b",
                   term + 1, 3);
    harness_settle(&s);
    assert_int_equal(s.n_transferred, 1);
    assert_true(s.transferred);
    harness_close(&s);
}

static void test_leader_transfer_after_a_failure_proposals_succeed(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_propose(&s, "k", "v"); /* which nobody acknowledges */
    harness_settle(&s);
    assert_int_equal(replica_transfer(s.r, 2, NULL), 0);
    for (int i = 0; i < 60 && s.n_transferred == 0; i++) {
        /* Both are alive, but too slow. */
        harness_ack(&s, 2, replica_term(s.r), 1);
        harness_ack(&s, 3, replica_term(s.r), 1);
        harness_advance(&s, 50);
    }
    assert_int_equal(s.n_transferred, 1);
    assert_false(s.transferred);
    assert_true(replica_accepts(s.r));
    harness_close(&s);
}

/* As if it received large values over a slow connection. */
static void
test_leader_transfer_to_a_slow_target_proposals_succeed(void **state)
{
    uint64_t term;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    harness_propose(&s, "k", "1");
    harness_settle(&s);
    assert_int_equal(replica_transfer(s.r, 2, NULL), 0);
    for (int i = 0; i < 10; i++) {
        harness_advance(&s, 50);
        harness_propose(&s, "k", "2");
        harness_settle(&s);
        harness_ack(&s, 3, term, raftlog_last_index(s.r->log));
        /* Always 100 ms behind. */
        harness_ack(&s, 2, term, raftlog_last_index(s.r->log) - 2);
    }
    assert_true(replica_accepts(s.r));
    harness_ack(&s, 2, term, raftlog_last_index(s.r->log));
    harness_settle(&s);
    assert_false(replica_accepts(s.r));
    assert_int_equal(harness_count(&s, 2, WIRE_TIMEOUT_NOW), 1);
    harness_close(&s);
}

/* Each entry takes 50 ms to the followers and back, and writes never pause. */
static void test_leader_transfer_to_a_far_target_succeeds(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_propose(&s, "k", "1");
    harness_settle(&s);
    replica_drain(s.r, 0);
    while (harness_count(&s, 2, WIRE_TIMEOUT_NOW) == 0) {
        uint64_t sent = raftlog_last_index(s.r->log);
        assert_int_equal(s.n_drained, 0);
        if (replica_accepts(s.r)) {
            harness_propose(&s, "k", "2");
        }
        harness_advance(&s, 50);
        harness_ack(&s, 2, replica_term(s.r), sent);
        harness_settle(&s);
    }
    harness_close(&s);
}

/* Node 2 hangs: it is connected, and has the complete log of an idle cluster.
 */
static void
test_leader_transfer_after_a_silent_target_tries_another(void **state)
{
    uint64_t last;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    last = raftlog_last_index(s.r->log);
    harness_ack(&s, 2, replica_term(s.r), last);
    replica_drain(s.r, 0);
    while (harness_count(&s, 3, WIRE_TIMEOUT_NOW) == 0) {
        assert_int_equal(s.n_drained, 0);
        harness_ack(&s, 3, replica_term(s.r), last);
        harness_advance(&s, 50);
    }
    harness_close(&s);
}

static void test_leader_transfer_without_effect_ends_early(void **state)
{
    uint64_t term;
    uint64_t last;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    last = raftlog_last_index(s.r->log);
    harness_ack(&s, 2, term, last);
    assert_int_equal(replica_transfer(s.r, 2, NULL), 0);
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 2, WIRE_TIMEOUT_NOW), 1);
    assert_false(replica_accepts(s.r));
    for (int i = 0; i < 4; i++) {
        harness_advance(&s, 40);
        harness_ack(&s, 2, term, last);
    }
    /* More than half an election timeout. */
    assert_true(replica_accepts(s.r));
    harness_propose(&s, "k", "v");
    harness_close(&s);
}

/* libraft ends its own transfer after one election timeout. */
static void test_leader_transfer_long_election_submits_nothing(void **state)
{
    uint64_t term, last;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    last = raftlog_last_index(s.r->log);
    harness_ack(&s, 2, term, last);
    replica_find_peer(s.r, 2)->probe.trip_us = 900 * 1000;
    assert_int_equal(replica_transfer(s.r, 2, NULL), 0);
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 2, WIRE_TIMEOUT_NOW), 1);
    for (int i = 0; i < 20; i++) {
        harness_advance(&s, 40);
        harness_ack(&s, 2, term, last);
    }
    assert_int_equal(raft_transferee(&s.r->raft), 0);
    assert_false(replica_may_submit(s.r));
    harness_close(&s);
}

/* The target needs 140 ms for the last entry, and has a round trip of 100 ms.
 */
static void
test_leader_transfer_to_a_far_target_awaits_its_request(void **state)
{
    uint64_t term, first;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    first = raftlog_last_index(s.r->log);
    assert_int_equal(replica_transfer(s.r, 2, NULL), 0);
    harness_propose(&s, "k", "v");
    harness_ack(&s, 2, term, first);
    harness_advance(&s, 140);
    assert_false(replica_accepts(s.r));
    assert_int_equal(harness_count(&s, 2, WIRE_TIMEOUT_NOW), 0);
    replica_find_peer(s.r, 2)->probe.trip_us = 100 * 1000;
    for (int i = 0; i < 6; i++) {
        harness_ack(&s, 2, term, raftlog_last_index(s.r->log));
        harness_advance(&s, 40);
        assert_false(replica_accepts(s.r));
    }
    assert_int_equal(harness_count(&s, 2, WIRE_TIMEOUT_NOW), 1);
    harness_advance(&s, 40);
    assert_true(replica_accepts(s.r));
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_leader_transfer_drain_of_the_only_voter_fails),
        cmocka_unit_test(test_leader_transfer_drain_of_a_follower_succeeds),
        cmocka_unit_test(test_leader_transfer_drain_without_a_target_fails),
        cmocka_unit_test(test_leader_transfer_that_expires_is_retried),
        cmocka_unit_test(
            test_leader_transfer_after_a_failed_drain_proposals_succeed),
        cmocka_unit_test(test_leader_transfer_to_a_loading_node_is_rejected),
        cmocka_unit_test(test_leader_transfer_to_an_invalid_target_is_rejected),
        cmocka_unit_test(test_leader_transfer_to_a_lagging_node_is_rejected),
        cmocka_unit_test(test_leader_transfer_end_is_reported),
        cmocka_unit_test(
            test_leader_transfer_to_a_slow_target_proposals_succeed),
        cmocka_unit_test(test_leader_transfer_without_effect_ends_early),
        cmocka_unit_test(test_leader_transfer_long_election_submits_nothing),
        cmocka_unit_test(
            test_leader_transfer_after_a_failure_proposals_succeed),
        cmocka_unit_test(test_leader_transfer_to_a_far_target_succeeds),
        cmocka_unit_test(
            test_leader_transfer_to_a_far_target_awaits_its_request),
        cmocka_unit_test(
            test_leader_transfer_after_a_silent_target_tries_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
