/* Each known bug of libraft (node/replica/LIBRAFT.md, B1 to B18), with a
 * history that triggers it: without the workaround the test fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "util/block.h"
#include "tests/lib/harness.h"

static struct harness s;

/* ---- B1, B2: configurations ---- */

static void test_b1_change_starts_a_message(void **state)
{
    struct err_info info;
    uint64_t term;
    uint64_t base;
    uint64_t next;
    unsigned n_change = 0;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    base = raftlog_last_index(s.r->log);
    harness_ack(&s, 3, term, base);
    /* A command, a change, a command. */
    harness_propose(&s, "a", "1");
    assert_int_equal(replica_member_add(s.r, 4, "node4:1", &info), 0);
    harness_propose(&s, "b", "2");
    harness_advance(&s, 6);
    harness_ack(&s, 2, term, base + 3);
    harness_ack(&s, 3, term, base);
    harness_settle(&s);
    assert_int_equal(raftlog_last_index(s.r->log), base + 3);
    harness_clear_sent(&s);
    /* Node 3 lacks all of them: libraft sends them at once. */
    harness_reject(&s, 3, term, base + 3, base);
    next = base + 1;
    for (size_t i = 0; i < s.n_sent; i++) {
        const struct raft_append_entries *ae =
            &s.sent[i].m.as.raft.append_entries;
        if (s.sent[i].to != 3 || s.sent[i].m.type != WIRE_APPEND_ENTRIES) {
            continue;
        }
        assert_int_equal(ae->prev_log_index + 1, next);
        for (unsigned k = 0; k < ae->n_entries; k++) {
            if (ae->entries[k].type == RAFT_CHANGE) {
                assert_int_equal(k, 0);
                n_change++;
            }
        }
        next += ae->n_entries;
    }
    assert_int_equal(n_change, 1);
    assert_int_equal(next, base + 4);
    harness_close(&s);
}

static void test_b1_change_after_the_first_entry_is_rejected(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 2, 3, 2, 3, "cC", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).last_index, 3);
    assert_int_equal(harness_status(&s).n_dropped_frames, 1);
    harness_close(&s);
}

static void test_b1_committed_change_is_closed(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 2, 3, 2, 3, "C", 2, 3);
    harness_settle(&s);
    assert_int_equal(s.r->raft.configuration_uncommitted_index, 4);
    harness_append(&s, 2, 2, 4, 2, 4, "", 2, 3);
    harness_settle(&s);
    assert_int_equal(s.r->raft.configuration_uncommitted_index, 0);
    assert_int_equal(s.r->raft.configuration_committed_index, 4);
    harness_close(&s);
}

static void test_b2_second_change_commits_the_first(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    /* C1 at 4 (two servers), then, before this node was notified that C1 is
     * committed, C2 at 5 (three servers), which is then truncated away. */
    harness_append(&s, 2, 2, 3, 2, 3, "C", 2, 2);
    harness_settle(&s);
    harness_append(&s, 2, 2, 4, 2, 3, "C", 2, 3);
    harness_settle(&s);
    assert_int_equal(s.r->raft.configuration_committed_index, 4);
    assert_int_equal(s.r->raft.configuration_uncommitted_index, 5);
    harness_append(&s, 3, 3, 4, 2, 4, "b", 3, 3);
    harness_settle(&s);
    /* The rollback goes to C1, not to the first configuration. */
    assert_int_equal(s.r->raft.configuration.n, 2);
    assert_int_equal(s.r->raft.configuration_uncommitted_index, 0);
    harness_close(&s);
}

/* ---- B3, B4: appends below the commit index ---- */

/* The voters have lost entries that this node has in its snapshot. Accepting
 * the leader's instead would make its state differ permanently. */
static void test_b3_conflict_at_the_commit_index_is_fatal(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    s.r->options.snapshots.trailing_entries = 1;
    harness_connect_all(&s);
    harness_append(&s, 2, 2, 1, 1, 9, "cccccccc", 2, 3);
    harness_settle(&s);
    assert_int_equal(replica_snapshot(s.r), 0);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).snapshot_index, 9);
    /* Through the entry before it there is nothing to compare. */
    harness_append(&s, 3, 4, 6, 2, 6, "cc", 2, 3);
    harness_settle(&s);
    assert_false(s.fatal);
    harness_append(&s, 3, 4, 6, 2, 6, "ccccc", 4, 3);
    harness_settle(&s);
    assert_true(s.fatal);
    assert_non_null(strstr(s.fatal_message, "entry 9"));
    assert_int_equal(raftlog_last_index(s.r->log), 9);
    harness_close(&s);
}

static void test_b3_append_below_the_snapshot_adds_nothing(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    s.r->options.snapshots.trailing_entries = 1;
    harness_connect_all(&s);
    harness_append(&s, 2, 2, 1, 1, 9, "cccccccc", 2, 3);
    harness_settle(&s);
    harness_snapshot(&s);
    assert_int_equal(harness_status(&s).snapshot_index, 9);
    harness_clear_sent(&s);
    /* The leader's retransmission from the start: acks were lost. */
    harness_append(&s, 2, 2, 1, 1, 9, "cccccccc", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).last_index, 9);
    assert_int_equal(raft_last_index(&s.r->raft), 9);
    assert_int_equal(harness_append_result(&s, 2)->last_log_index, 9);
    /* And one that reaches beyond: only what is new is appended. */
    harness_append(&s, 2, 2, 7, 2, 9, "ccc", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).last_index, 10);
    assert_int_equal(raft_last_index(&s.r->raft), 10);
    harness_close(&s);
}

static void test_b4_commit_index_never_decreases(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_append(&s, 2, 2, 3, 2, 9, "", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).commit_index, 9);
    assert_true(raft_commit_index(&s.r->raft) >= 9);
    /* libraft stores prev + n if the leader has committed more. */
    harness_append(&s, 2, 2, 3, 2, 12, "", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).commit_index, 9);
    assert_true(raft_commit_index(&s.r->raft) >= 9);
    harness_close(&s);
}

/* ---- B5, B6: the start of a leadership ---- */

static void test_b5_single_voter_raises_its_term_at_each_start(void **state)
{
    uint64_t term;
    (void)state;
    harness_open(&s, 1, 1);
    assert_true(replica_is_leader(s.r));
    term = replica_term(s.r);
    assert_int_equal(term, 2);
    harness_reopen(&s);
    assert_true(replica_is_leader(s.r));
    assert_int_equal(replica_term(s.r), term + 1);
    harness_close(&s);
}

static void test_b6_new_leader_appends_a_barrier(void **state)
{
    uint64_t last;
    (void)state;
    harness_open(&s, 1, 3);
    last = raftlog_last_index(s.r->log);
    harness_lead(&s);
    /* Everything was committed at the election, so libraft appended nothing. */
    assert_int_equal(raftlog_last_index(s.r->log), last + 1);
    assert_int_equal(raftlog_term(s.r->log, last + 1), replica_term(s.r));
    assert_true(s.r->apply.commit >= last + 1);
    harness_close(&s);
}

static void test_b6_change_before_the_barrier_is_rejected(void **state)
{
    struct err_info info;
    (void)state;
    harness_open(&s, 1, 3);
    harness_elect(&s);
    assert_int_equal(replica_member_add(s.r, 4, "node4:1", &info), ERR_BUSY);
    harness_close(&s);
}

static void test_b6_proposals_follow_the_barrier(void **state)
{
    uint64_t last;
    (void)state;
    harness_open(&s, 1, 3);
    last = raftlog_last_index(s.r->log);
    harness_elect(&s);
    harness_propose(&s, "k", "v"); /* the barrier is not committed yet */
    harness_settle(&s);
    assert_int_equal(raftlog_last_index(s.r->log), last + 2);
    assert_int_equal(s.n_applied, 0);
    harness_ack(&s, 2, replica_term(s.r), last + 2);
    harness_settle(&s);
    assert_int_equal(s.n_applied, 1);
    harness_close(&s);
}

/* ---- B7: membership ---- */

static void test_b7_promotion_of_a_lagging_learner_is_rejected(void **state)
{
    struct err_info info;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_ack(&s, 3, replica_term(s.r), raftlog_last_index(s.r->log));
    assert_int_equal(replica_member_add(s.r, 4, "node4:1", &info), 0);
    harness_settle(&s);
    assert_int_equal(replica_member_add(s.r, 5, "node5:1", &info), ERR_BUSY);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
    replica_peer(s.r, 4, true);
    assert_int_equal(replica_member_promote(s.r, 4, &info), ERR_AGAIN);
    harness_ack(&s, 4, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
    assert_int_equal(replica_member_promote(s.r, 4, &info), 0);
    harness_settle(&s);
    assert_int_equal(replica_n_voters(s.r), 4);
    assert_int_equal(replica_member_remove(s.r, 1, &info), ERR_BUSY);
    harness_close(&s);
}

/* ---- B8: transfer ---- */

static void test_b8_transfer_waits_for_equal_logs(void **state)
{
    uint64_t term;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_propose(&s, "a", "1");
    harness_propose(&s, "b", "2");
    harness_settle(&s);
    harness_clear_sent(&s);
    term = replica_term(s.r);
    replica_drain(s.r, 0);
    harness_advance(&s, 20);
    /* No node has the last entry: nothing is sent yet, not even when a
     * follower advances. */
    harness_ack(&s, 2, term, raftlog_last_index(s.r->log) - 1);
    harness_advance(&s, 20);
    assert_int_equal(harness_count(&s, 0, WIRE_TIMEOUT_NOW), 0);
    harness_ack(&s, 2, term, raftlog_last_index(s.r->log));
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 2, WIRE_TIMEOUT_NOW), 1);
    assert_int_equal(harness_last(&s, 2, WIRE_TIMEOUT_NOW)
                         ->as.raft.timeout_now.last_log_index,
                     raftlog_last_index(s.r->log));
    assert_int_equal(s.n_drained, 0);
    /* The new leader sends an entry. */
    harness_append(&s, 2, term + 1, raftlog_last_index(s.r->log), term, 1, "b",
                   term + 1, 3);
    harness_settle(&s);
    assert_int_equal(s.n_drained, 1);
    harness_close(&s);
}

/* ---- B9: timers ---- */

static void test_b9_deadline_is_in_the_future(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    for (int i = 0; i < 50; i++) {
        uint64_t deadline;
        s.now_ms += 1000;
        harness_settle(&s);
        deadline = replica_deadline_ms(s.r);
        assert_true(deadline > s.now_ms);
    }
    harness_close(&s);
}

/* ---- B10, B11, B12: elections ---- */

static void test_b10_refused_pre_vote_returns_current_term(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    /* This node is in term 2 and has the longer log. */
    harness_advance(&s, 400);
    harness_clear_sent(&s);
    assert_false(harness_gives_vote(&s, 3, 1, 1, 1, true));
    assert_int_equal(harness_vote_result(&s, 3)->term, 2);
    harness_close(&s);
}

/* Returns the term in which node 1 then asks for votes. */
static uint64_t open_and_win_pre_vote(void)
{
    harness_open(&s, 1, 3);
    harness_campaign(&s);
    harness_vote(&s, 2, replica_term(s.r) + 1, true);
    harness_settle(&s);
    return replica_term(s.r);
}

static void test_b11_isolated_candidate_keeps_its_term(void **state)
{
    uint64_t term = open_and_win_pre_vote();
    (void)state;
    replica_peer(s.r, 2, false);
    replica_peer(s.r, 3, false);
    harness_advance(&s, 5000);
    assert_int_equal(replica_term(s.r), term);
    replica_peer(s.r, 2, true);
    harness_clear_sent(&s);
    harness_advance(&s, 80); /* a quarter of the election timeout has passed */
    assert_int_equal(harness_count(&s, 2, WIRE_REQUEST_VOTE), 1);
    harness_vote(&s, 2, term + 1, true);
    assert_int_equal(replica_term(s.r), term + 1);
    harness_close(&s);
}

/* The others are connected, but have a leader that this node does not hear. */
static void test_b11_ignored_candidate_keeps_its_term(void **state)
{
    uint64_t term = open_and_win_pre_vote();
    (void)state;
    harness_advance(&s, 5000);
    assert_int_equal(replica_term(s.r), term);
    harness_elect(&s);
    assert_int_equal(replica_term(s.r), term + 1);
    harness_close(&s);
}

static void test_b11_second_attempt_does_not_disrupt_a_leader(void **state)
{
    const struct raft_request_vote *request;
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 3);
    harness_advance(&s, 14);
    request = &harness_last(&s, 3, WIRE_REQUEST_VOTE)->as.raft.request_vote;
    assert_true(request->disrupt_leader);
    harness_advance(&s, 2000);
    request = &harness_last(&s, 3, WIRE_REQUEST_VOTE)->as.raft.request_vote;
    assert_true(request->pre_vote);
    assert_false(request->disrupt_leader);
    harness_close(&s);
}

static void test_b12_silent_leader_does_not_block_votes(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    s.now_ms += 301; /* the minimum election timeout, not the random one */
    assert_true(harness_gives_vote(&s, 3, 3, 3, 2, false));
    harness_close(&s);
}

static void test_b12_confirmed_leader_loss_starts_election(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_advance(&s, 10);
    assert_int_equal(harness_count(&s, 3, WIRE_LEADER_LOST), 1);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_leader_lost(&s, 3, 3);
    harness_advance(&s, 4);
    /* Equal logs: the lowest id campaigns, without a pre-vote. */
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    assert_int_equal(replica_term(s.r), 3);
    assert_false(
        harness_last(&s, 3, WIRE_REQUEST_VOTE)->as.raft.request_vote.pre_vote);
    harness_close(&s);
}

static void test_b12_shorter_log_does_not_campaign(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_leader_lost(&s, 3, 4);
    harness_advance(&s, 20);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_close(&s);
}

static void test_b12_one_lost_connection_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_peer(s.r, 2, false);
    harness_advance(&s, 100);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    assert_int_equal(replica_term(s.r), 2);
    harness_close(&s);
}

/* ---- B13, B15: messages ---- */

/* What libraft does not initialize must not be zero by accident. */
static __attribute__((noinline)) void dirty_stack(void)
{
    volatile uint8_t bytes[64 * 1024];
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = 0x5a;
    }
}

static void test_b13_reply_to_lower_term_is_initialized(void **state)
{
    const struct raft_append_entries_result *result;
    (void)state;
    harness_follow(&s, 3);
    dirty_stack();
    harness_append(&s, 3, 1, 1, 1, 1, "", 1, 3);
    harness_settle(&s);
    result = harness_append_result(&s, 3);
    assert_int_equal(result->term, 2);
    assert_int_equal(result->last_log_index, 0);
    harness_close(&s);
}

static void test_b15_late_rejection_is_ignored(void **state)
{
    uint64_t term;
    uint64_t last;
    bool got = false;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    last = raftlog_last_index(s.r->log);
    harness_ack(&s, 3, term, last);
    /* After some silence, node 3 is in the probe state. */
    for (int i = 0; i < 4; i++) {
        harness_advance(&s, 100);
        harness_ack(&s, 2, term, last);
    }
    harness_reject(&s, 3, term, last, last - 1);
    harness_clear_sent(&s);
    harness_propose(&s, "a", "1");
    harness_advance(&s, 60);
    for (size_t i = 0; i < s.n_sent; i++) {
        got = got ||
              (s.sent[i].to == 3 && s.sent[i].m.type == WIRE_APPEND_ENTRIES &&
               s.sent[i].m.as.raft.append_entries.n_entries > 0);
    }
    assert_true(got);
    harness_close(&s);
}

/* A follower returns with an older copy of its data directory. What it does
 * then is tested in test_voting.c. */
static void test_b20_follower_that_lost_entries_is_notified(void **state)
{
    const struct wire_message *m;
    uint64_t term;
    uint64_t last;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    for (int i = 0; i < 5; i++) {
        harness_propose(&s, "a", "1");
    }
    harness_advance(&s, 10);
    term = replica_term(s.r);
    last = raftlog_last_index(s.r->log);
    harness_ack(&s, 2, term, last);
    harness_ack(&s, 3, term, last);
    replica_peer(s.r, 3, false);
    replica_peer(s.r, 3, true);
    harness_clear_sent(&s);
    harness_reject(&s, 3, term, last, last);
    assert_int_equal(harness_count(&s, 3, WIRE_LOG_END_LOST), 0);
    harness_reject(&s, 3, term, last, last - 3);
    harness_advance(&s, 1);
    m = harness_last(&s, 3, WIRE_LOG_END_LOST);
    assert_non_null(m);
    assert_int_equal(m->as.log_end.term, term);
    assert_int_equal(m->as.log_end.last_index, last);
    assert_int_equal(m->as.log_end.last_term, term);
    /* In a later term it may have lost them and reported that already. */
    harness_reject(&s, 3, term + 1, last, last - 3);
    harness_elect(&s);
    harness_clear_sent(&s);
    harness_reject(&s, 3, replica_term(s.r), last, last - 3);
    assert_int_equal(harness_count(&s, 3, WIRE_LOG_END_LOST), 0);
    harness_close(&s);
}

/* The node does not campaign, so libraft would name the leader forever. */
static void expect_leader_only_while_heard(void)
{
    harness_advance(&s, 290);
    assert_int_equal(replica_leader(s.r), 2);
    harness_advance(&s, 320);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    assert_int_equal(replica_leader(s.r), 0);
    harness_append(&s, 2, 2, 3, 2, 3, "", 2, 0);
    assert_int_equal(replica_leader(s.r), 2);
    harness_close(&s);
}

static void test_b23_learner_clears_a_silent_leader(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    s.r->raft.configuration.servers[0].role = RAFT_STANDBY;
    expect_leader_only_while_heard();
}

static void test_b23_removed_node_clears_a_silent_leader(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    s.r->raft.configuration.servers[0].id = 9;
    expect_leader_only_while_heard();
}

static void test_b23_installing_voter_clears_a_silent_leader(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    s.r->raft.snapshot.installing = true;
    expect_leader_only_while_heard();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_b1_change_starts_a_message),
        cmocka_unit_test(test_b1_change_after_the_first_entry_is_rejected),
        cmocka_unit_test(test_b1_committed_change_is_closed),
        cmocka_unit_test(test_b2_second_change_commits_the_first),
        cmocka_unit_test(test_b3_append_below_the_snapshot_adds_nothing),
        cmocka_unit_test(test_b3_conflict_at_the_commit_index_is_fatal),
        cmocka_unit_test(test_b4_commit_index_never_decreases),
        cmocka_unit_test(test_b5_single_voter_raises_its_term_at_each_start),
        cmocka_unit_test(test_b6_new_leader_appends_a_barrier),
        cmocka_unit_test(test_b6_change_before_the_barrier_is_rejected),
        cmocka_unit_test(test_b6_proposals_follow_the_barrier),
        cmocka_unit_test(test_b7_promotion_of_a_lagging_learner_is_rejected),
        cmocka_unit_test(test_b8_transfer_waits_for_equal_logs),
        cmocka_unit_test(test_b9_deadline_is_in_the_future),
        cmocka_unit_test(test_b10_refused_pre_vote_returns_current_term),
        cmocka_unit_test(test_b11_isolated_candidate_keeps_its_term),
        cmocka_unit_test(test_b11_ignored_candidate_keeps_its_term),
        cmocka_unit_test(test_b11_second_attempt_does_not_disrupt_a_leader),
        cmocka_unit_test(test_b12_silent_leader_does_not_block_votes),
        cmocka_unit_test(test_b12_confirmed_leader_loss_starts_election),
        cmocka_unit_test(test_b12_shorter_log_does_not_campaign),
        cmocka_unit_test(test_b12_one_lost_connection_is_ignored),
        cmocka_unit_test(test_b13_reply_to_lower_term_is_initialized),
        cmocka_unit_test(test_b15_late_rejection_is_ignored),
        cmocka_unit_test(test_b20_follower_that_lost_entries_is_notified),
        cmocka_unit_test(test_b23_learner_clears_a_silent_leader),
        cmocka_unit_test(test_b23_removed_node_clears_a_silent_leader),
        cmocka_unit_test(test_b23_installing_voter_clears_a_silent_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
