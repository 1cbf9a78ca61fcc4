/* Fast elections when the best candidate does not win, and how they end. Those
 * that succeed at once are in test_libraft_bugs.c (B12). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/harness.h"

static struct harness s;

enum { ELECTION_MS = 300 };

static void
test_leader_loss_after_a_silent_candidate_others_campaign(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 4); /* it has the longer log */
    harness_advance(&s, 20);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    /* It never requests votes. */
    harness_advance(&s, 2 * ELECTION_MS / 3);
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    harness_close(&s);
}

static void test_leader_loss_after_a_lost_election_others_campaign(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 4);
    /* It requests votes, but its log is shorter than reported. */
    assert_false(harness_gives_vote(&s, 3, 3, 2, 2, false));
    assert_int_equal(replica_term(s.r), 3);
    harness_advance(&s, 2 * ELECTION_MS / 3);
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    harness_close(&s);
}

static void test_leader_loss_confirmed_does_not_block_votes(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    assert_false(harness_gives_vote(
        &s, 3, 3, 4, 2, true)); /* only this node has lost the leader */
    harness_leader_lost(&s, 3, 4);
    assert_true(harness_gives_vote(&s, 3, 3, 4, 2, true));
    harness_close(&s);
}

static void test_leader_loss_new_leader_ends_fast_election(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 4);
    assert_true(s.r->raft.election_timeout < ELECTION_MS);
    harness_append(&s, 3, 3, 3, 2, 3, "b", 3, 3);
    harness_settle(&s);
    assert_int_equal(s.r->raft.election_timeout, ELECTION_MS);
    harness_advance(&s, ELECTION_MS - 10);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_close(&s);
}

static void test_leader_loss_reconnected_leader_ends_fast_election(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 4);
    replica_peer(s.r, 2, true);
    assert_int_equal(s.r->raft.election_timeout, ELECTION_MS);
    harness_close(&s);
}

static void test_leader_loss_fast_election_expires(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 4);
    harness_advance(&s, ELECTION_MS + 1);
    assert_int_equal(s.r->raft.election_timeout, ELECTION_MS);
    assert_true(replica_deadline_ms(s.r) > s.now_ms);
    harness_close(&s);
}

static void test_leader_loss_own_election_ends_fast_election(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 3); /* equal logs, lower id */
    harness_advance(&s, 4);
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    harness_vote(&s, 3, 3, false);
    assert_true(replica_is_leader(s.r));
    assert_int_equal(s.r->raft.election_timeout, ELECTION_MS);
    harness_close(&s);
}

static void test_leader_loss_old_report_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    /* The connection between 2 and 3 was interrupted for a moment. */
    harness_leader_lost(&s, 3, 3);
    for (int i = 0; i < 14; i++) {
        harness_advance(&s, 50);
        harness_append(&s, 2, 2, 3, 2, 3, "", 2, 3);
    }
    harness_clear_sent(&s);
    /* Much later this node loses it: no other node has lost the leader now. */
    replica_peer(s.r, 2, false);
    harness_advance(&s, 20);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    assert_int_equal(replica_term(s.r), 2);
    harness_close(&s);
}

static void test_leader_loss_late_peer_gets_the_report(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 3, false);
    replica_peer(s.r, 2, false);
    harness_clear_sent(&s);
    replica_peer(s.r, 3, true);
    assert_int_equal(
        harness_last(&s, 3, WIRE_LEADER_LOST)->as.leader_lost.leader_id, 2);
    harness_close(&s);
}

static void test_leader_loss_reconnected_leader_is_reported(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    replica_peer(s.r, 2, true);
    assert_int_equal(
        harness_last(&s, 3, WIRE_LEADER_LOST)->as.leader_lost.leader_id, 0);
    harness_close(&s);
}

static void test_leader_loss_report_of_old_connection_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_leader_lost(&s, 3, 3);
    replica_peer(s.r, 3, false);
    replica_peer(s.r, 3, true);
    replica_peer(s.r, 2, false);
    harness_advance(&s, 20);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_close(&s);
}

/* libraft ignores a TimeoutNow until then. */
static void test_leader_loss_persisted_log_starts_election(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 2, 3, 2, 3, "c", 2, 3); /* being written */
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 3);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_settle(&s); /* no time passes */
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    harness_close(&s);
}

/* ---- silence ---- */

static void test_leader_loss_silence_of_a_majority_starts_pre_vote(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_leader_lost(&s, 3, 3);
    harness_advance(&s, ELECTION_MS - 20);
    assert_int_equal(harness_count(&s, 3, WIRE_LEADER_LOST), 0);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_advance(&s, 21);
    assert_int_equal(harness_count(&s, 3, WIRE_LEADER_LOST), 1);
    /* The leader may live, so the term stays. */
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    assert_int_equal(replica_term(s.r), 2);
    assert_true(
        harness_last(&s, 3, WIRE_REQUEST_VOTE)->as.raft.request_vote.pre_vote);
    harness_close(&s);
}

static void test_leader_loss_silence_shorter_log_does_not_campaign(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_leader_lost(&s, 3, 4);
    harness_advance(&s, ELECTION_MS + 1);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    assert_true(harness_gives_vote(&s, 3, 3, 4, 2, true));
    harness_close(&s);
}

static void test_leader_loss_silence_that_has_ended_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_advance(&s, ELECTION_MS + 1);
    assert_int_equal(harness_count(&s, 3, WIRE_LEADER_LOST), 1);
    harness_append(&s, 2, 2, 3, 2, 3, "", 2, 3);
    harness_leader_lost(&s, 3, 3);
    harness_advance(&s, 20);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    assert_false(harness_gives_vote(&s, 3, 3, 3, 2, true));
    harness_close(&s);
}

/* The leader's heartbeats may wait in a socket. */
static void test_leader_loss_silence_during_a_stall_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_advance(&s, 10);
    harness_leader_lost(&s, 3, 3);
    s.now_ms += 5 * ELECTION_MS;
    harness_advance(&s, 20);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    assert_int_equal(harness_count(&s, 3, WIRE_LEADER_LOST), 0);
    /* Only once: it is silent. */
    harness_advance(&s, 40);
    assert_int_equal(harness_count(&s, 3, WIRE_LEADER_LOST), 1);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(
            test_leader_loss_after_a_silent_candidate_others_campaign),
        cmocka_unit_test(
            test_leader_loss_after_a_lost_election_others_campaign),
        cmocka_unit_test(test_leader_loss_confirmed_does_not_block_votes),
        cmocka_unit_test(test_leader_loss_new_leader_ends_fast_election),
        cmocka_unit_test(
            test_leader_loss_reconnected_leader_ends_fast_election),
        cmocka_unit_test(test_leader_loss_fast_election_expires),
        cmocka_unit_test(test_leader_loss_own_election_ends_fast_election),
        cmocka_unit_test(test_leader_loss_old_report_is_ignored),
        cmocka_unit_test(test_leader_loss_persisted_log_starts_election),
        cmocka_unit_test(
            test_leader_loss_silence_of_a_majority_starts_pre_vote),
        cmocka_unit_test(
            test_leader_loss_silence_shorter_log_does_not_campaign),
        cmocka_unit_test(test_leader_loss_silence_that_has_ended_is_ignored),
        cmocka_unit_test(test_leader_loss_silence_during_a_stall_is_ignored),
        cmocka_unit_test(test_leader_loss_late_peer_gets_the_report),
        cmocka_unit_test(test_leader_loss_reconnected_leader_is_reported),
        cmocka_unit_test(test_leader_loss_report_of_old_connection_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
