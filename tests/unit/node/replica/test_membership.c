/* Servers that come and go: a joiner with nothing, a learner whose vote is
 * needed, a dead voter that is removed, many changes one after the other. */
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

/* Voters 2 and 3 have everything. */
static void ack_all(void)
{
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_ack(&s, 3, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
    harness_clear_sent(&s);
}

static void lead(void)
{
    harness_open(&s, 1, 3);
    harness_lead(&s);
    ack_all();
}

static void test_membership_empty_node_answers(void **state)
{
    const struct raft_append_entries_result *result;
    (void)state;
    harness_open(&s, 4, 0);
    assert_int_equal(harness_status(&s).last_index, 0);
    replica_peer(s.r, 1, true);
    /* The leader looks for where the logs agree ... */
    harness_append(&s, 1, 2, 5, 2, 5, "", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 1, WIRE_APPEND_ENTRIES_RESULT), 1);
    result = harness_append_result(&s, 1);
    assert_int_equal(result->rejected, 5);
    assert_int_equal(result->last_log_index, 0);
    /* ... and sends everything. */
    harness_append(&s, 1, 2, 0, 0, 5, "C", 1, 3);
    harness_append(&s, 1, 2, 1, 1, 5, "cccc", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).applied_index, 5);
    assert_int_equal(harness_append_result(&s, 1)->last_log_index, 5);
    assert_int_equal(harness_status(&s).role, REPLICA_LEARNER);
    harness_advance(&s, 2000);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_reopen(&s);
    assert_int_equal(harness_status(&s).last_index, 5);
    assert_int_equal(harness_status(&s).n_servers, 3);
    harness_close(&s);
}

static void test_membership_peer_connected_before_it_is_known(void **state)
{
    struct err_info info;
    (void)state;
    lead();
    replica_peer(s.r, 4, true);
    assert_int_equal(replica_member_add(s.r, 4, "node4:1", &info), 0);
    harness_settle(&s);
    assert_true(replica_find_peer(s.r, 4)->connected);
    assert_string_equal(replica_find_peer(s.r, 4)->address, "node4:1");
    harness_close(&s);
}

static void test_membership_places_of_removed_peers_are_reused(void **state)
{
    struct err_info info;
    (void)state;
    lead();
    replica_peer(s.r, 99, true); /* added by a change that this node lacks */
    for (uint64_t id = 4; id < 4 + 2 * CLUSTER_MEMBERS_MAX; id++) {
        assert_int_equal(replica_member_add(s.r, id, "elsewhere:1", &info), 0);
        ack_all();
        assert_non_null(replica_find_peer(s.r, id));
        assert_int_equal(replica_member_remove(s.r, id, &info), 0);
        ack_all();
    }
    assert_true(replica_find_peer(s.r, 2)->connected);
    assert_true(replica_find_peer(s.r, 3)->connected);
    assert_non_null(replica_find_peer(s.r, 99));
    harness_close(&s);
}

static void test_membership_removal_of_the_leader_is_rejected(void **state)
{
    struct err_info info;
    (void)state;
    lead();
    assert_int_equal(replica_member_remove(s.r, 1, &info), ERR_INVALID);
    assert_int_equal(replica_member_remove(s.r, 9, &info), ERR_NOTFOUND);
    assert_int_equal(replica_member_add(s.r, 2, "x:1", &info), ERR_EXISTS);
    harness_close(&s);
}

static void test_membership_removal_of_a_dead_voter_succeeds(void **state)
{
    struct err_info info;
    (void)state;
    lead();
    /* Node 3 dies, and a learner is added before anybody sees that. */
    assert_int_equal(replica_member_add(s.r, 4, "node4:1", &info), 0);
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
    assert_int_equal(replica_member_remove(s.r, 3, &info), 0);
    harness_settle(&s);
    assert_int_equal(replica_n_voters(s.r), 2);
    harness_close(&s);
}

/* B7: a learner that was made a voter without hearing of it. */
static void test_membership_vote_of_a_learner_is_granted(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    s.r->raft.configuration.servers[0].role = RAFT_STANDBY;
    harness_advance(&s, 301);
    harness_clear_sent(&s);
    assert_true(harness_gives_vote(&s, 3, 3, 4, 2, false));
    /* It is a learner still: it asks for no votes, and gives one in a term. */
    assert_int_equal(s.r->raft.configuration.servers[0].role, RAFT_STANDBY);
    harness_clear_sent(&s);
    assert_false(harness_gives_vote(&s, 2, 3, 4, 2, false));
    harness_advance(&s, 1000);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_close(&s);
}

enum { N_CHANGES = 20 };

/* A follower with many changes that it does not know to be committed. */
static void receive_changes(void)
{
    harness_open(&s, 1, 3);
    harness_connect_all(&s);
    for (uint64_t i = 0; i < N_CHANGES; i++) {
        harness_append(&s, 2, 2, 1 + i, i == 0 ? 1 : 2, 1, "C", 2,
                       i % 2 == 0 ? 2 : 3);
    }
    harness_settle(&s);
}

static void
test_membership_changes_before_they_are_applied_succeed(void **state)
{
    (void)state;
    receive_changes();
    assert_false(s.fatal);
    assert_int_equal(harness_status(&s).last_index, 1 + N_CHANGES);
    harness_append(&s, 2, 2, 1 + N_CHANGES, 2, 1 + N_CHANGES, "", 2, 3);
    harness_settle(&s);
    assert_int_equal(s.r->configurations.applied.index, 1 + N_CHANGES);
    assert_int_equal(s.r->configurations.n_later, 0);
    harness_close(&s);
}

/* A snapshot names the configuration of its own index, not an older one. */
static void test_membership_changes_survive_restart(void **state)
{
    (void)state;
    receive_changes();
    harness_reopen(&s);
    harness_connect_all(&s);
    harness_append(&s, 2, 2, 3, 2, 3, "", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).applied_index, 3);
    assert_int_equal(s.r->configurations.applied.index, 3);
    assert_int_equal(s.r->configurations.n_later, N_CHANGES - 2);
    harness_close(&s);
}

static void test_membership_removed_follower_does_not_campaign(void **state)
{
    (void)state;
    harness_open(&s, 3, 3);
    harness_connect_all(&s);
    /* Configuration of servers 1 and 2 only. */
    harness_append(&s, 2, 2, 1, 1, 2, "C", 2, 2);
    harness_settle(&s);
    assert_int_equal(harness_status(&s).applied_index, 2);
    assert_int_equal(harness_status(&s).role, REPLICA_LEARNER);
    harness_clear_sent(&s);
    harness_advance(&s, 3000);
    assert_int_equal(harness_count(&s, 0, WIRE_REQUEST_VOTE), 0);
    assert_int_equal(replica_term(s.r), 2);
    assert_true(replica_deadline_ms(s.r) > s.now_ms);
    harness_close(&s);
}

static void test_membership_only_voter_adds_and_promotes(void **state)
{
    struct err_info info;
    (void)state;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    assert_true(replica_accepts(s.r));
    assert_int_equal(replica_member_add(s.r, 2, "node2:1", &info), 0);
    replica_peer(s.r, 2, true);
    harness_settle(&s);
    assert_int_equal(replica_member_promote(s.r, 2, &info), ERR_AGAIN);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    assert_int_equal(replica_member_promote(s.r, 2, &info), 0);
    harness_settle(&s);
    assert_int_equal(replica_n_voters(s.r), 2);
    /* Two are the majority of two. */
    assert_true(s.r->apply.commit < raftlog_last_index(s.r->log));
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
    assert_int_equal(s.r->apply.commit, raftlog_last_index(s.r->log));
    harness_close(&s);
}

static void test_membership_change_is_done_when_committed(void **state)
{
    struct member_change add = {MEMBER_ADD, 4, "node4:1"};
    struct member_change remove = {MEMBER_REMOVE, 4, NULL};
    struct err_info info;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_ack(&s, 3, replica_term(s.r), raftlog_last_index(s.r->log));
    assert_int_equal(replica_change_member(s.r, &add, &info), ERR_AGAIN);
    ack_all(); /* the probe */
    assert_int_equal(replica_change_member(s.r, &add, &info), ERR_BUSY);
    harness_settle(&s);
    assert_int_equal(replica_change_member(s.r, &add, &info), ERR_BUSY);
    ack_all();
    assert_int_equal(replica_change_member(s.r, &add, &info), 0);
    add.id = 5; /* the address of node 4 */
    assert_int_equal(replica_change_member(s.r, &add, &info), ERR_EXISTS);
    assert_non_null(strstr(info.message, "member replace 4"));
    add.address = "0.0.0.0:1";
    assert_int_equal(replica_change_member(s.r, &add, &info), ERR_INVALID);
    ack_all();
    assert_int_equal(replica_member_move(s.r, member_seat(4), "node4:2", &info),
                     0);
    harness_settle(&s);
    assert_string_equal(harness_status(&s).servers[3].address, "node4:2");
    assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_BUSY);
    harness_close(&s);
}

static void test_membership_seat_is_bound_to_one_disk(void **state)
{
    const uint64_t first = member_id_new(4, 1), second = member_id_new(4, 2);
    struct err_info info;
    (void)state;
    lead();
    assert_int_equal(replica_member_add(s.r, member_seat(4), "a:1", &info), 0);
    ack_all();
    assert_int_equal(replica_member_promote(s.r, member_seat(4), &info),
                     ERR_AGAIN);
    assert_int_equal(replica_member_bind(s.r, first, &info), 0);
    ack_all();
    assert_int_equal(harness_status(&s).n_servers, 4);
    assert_int_equal(harness_status(&s).servers[3].id, first);
    assert_string_equal(harness_status(&s).servers[3].address, "a:1");
    assert_int_equal(replica_member_bind(s.r, second, &info), ERR_NOTFOUND);
    assert_int_equal(replica_member_add(s.r, second, "b:1", &info), ERR_EXISTS);
    harness_close(&s);
}

static void test_membership_swap_of_addresses_succeeds(void **state)
{
    struct replica_status before;
    struct err_info info;
    (void)state;
    lead();
    before = harness_status(&s);
    assert_int_equal(
        replica_member_move(s.r, 2, before.servers[2].address, &info), 0);
    assert_string_equal(harness_status(&s).servers[1].address,
                        before.servers[2].address);
    assert_string_equal(harness_status(&s).servers[2].address,
                        before.servers[1].address);
    harness_close(&s);
}

/* libraft keeps its progress by position if the number of members stays. */
static void test_membership_binding_keeps_the_progress_of_others(void **state)
{
    const uint64_t id = member_id_new(4, 1);
    struct err_info info;
    raft_index match;
    (void)state;
    lead();
    assert_int_equal(replica_member_add(s.r, member_seat(4), "a:1", &info), 0);
    ack_all();
    assert_int_equal(replica_member_add(s.r, 5, "b:1", &info), 0);
    ack_all();
    harness_ack(&s, 5, replica_term(s.r), raftlog_last_index(s.r->log));
    assert_int_equal(replica_member_bind(s.r, id, &info), 0);
    raft_match_index(&s.r->raft, id, &match);
    assert_int_equal(match, 0);
    raft_match_index(&s.r->raft, 5, &match);
    assert_int_equal(match, raftlog_last_index(s.r->log) - 1);
    harness_close(&s);
}

/* Node 3 is connected and has all earlier entries, but hangs now. */
static void test_membership_removal_with_a_hung_voter_is_rejected(void **state)
{
    struct member_change remove = {MEMBER_REMOVE, 2, NULL};
    struct err_info info;
    (void)state;
    lead();
    for (int i = 0; i < 3; i++) {
        assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_AGAIN);
        harness_settle(&s);
        harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    }
    for (int i = 0; i < 7; i++) {
        harness_advance(&s, 100);
        harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    }
    assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_INVALID);
    assert_non_null(strstr(info.message, "node 3 is down, hangs"));
    assert_int_equal(replica_n_voters(s.r), 3);
    remove.id = 3;
    assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_BUSY);
    assert_int_equal(replica_n_voters(s.r), 2);
    harness_close(&s);
}

static void test_membership_old_probe_is_repeated(void **state)
{
    struct member_change remove = {MEMBER_REMOVE, 2, NULL};
    struct err_info info;
    (void)state;
    lead();
    assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_AGAIN);
    for (int i = 0; i < 20; i++) {
        ack_all();
        harness_advance(&s, 100);
    }
    assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_AGAIN);
    ack_all();
    assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_BUSY);
    harness_close(&s);
}

/* Without this, the change could never be committed, and nothing after it. */
static void test_membership_change_needs_a_connected_majority(void **state)
{
    struct err_info info;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_ack(&s, 3, replica_term(s.r), raftlog_last_index(s.r->log));
    replica_peer(s.r, 3, false);
    assert_int_equal(replica_member_remove(s.r, 2, &info), ERR_AGAIN);
    assert_int_equal(replica_member_demote(s.r, 2, &info), ERR_AGAIN);
    assert_int_equal(replica_member_remove(s.r, 3, &info), 0);
    harness_close(&s);
}

static void
test_membership_demotion_reaches_its_node_once_committed(void **state)
{
    struct err_info info;
    uint64_t change;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    for (uint64_t id = 2; id <= 3; id++) {
        harness_ack(&s, id, replica_term(s.r), raftlog_last_index(s.r->log));
    }
    assert_int_equal(replica_member_demote(s.r, 3, &info), 0);
    change = raftlog_last_index(s.r->log);
    harness_propose(&s, "k", "v");
    harness_advance(&s, 50);
    assert_int_equal(replica_find_peer(s.r, 2)->replication.range.sent,
                     change + 1);
    assert_int_equal(replica_find_peer(s.r, 3)->replication.range.sent,
                     change - 1);
    harness_ack(&s, 2, replica_term(s.r), change);
    harness_advance(&s, 50);
    assert_int_equal(replica_find_peer(s.r, 3)->replication.range.sent,
                     change + 1);
    harness_close(&s);
}

static void test_membership_learner_is_promoted_under_writes(void **state)
{
    struct err_info info;
    uint64_t before;
    (void)state;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    assert_int_equal(replica_member_add(s.r, 2, "node2:1", &info), 0);
    harness_settle(&s);
    assert_int_equal(replica_member_promote(s.r, 2, &info), ERR_AGAIN);
    assert_non_null(strstr(info.message, "is down"));
    replica_peer(s.r, 2, true);
    harness_settle(&s);
    assert_int_equal(replica_member_promote(s.r, 2, &info), ERR_AGAIN);
    assert_null(strstr(info.message, "is down"));
    before = s.r->apply.commit;
    harness_propose(&s, "k", "v"); /* it lacks this one */
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), before);
    harness_advance(&s, s.r->options.election_timeout_ms + 1);
    assert_int_equal(replica_member_promote(s.r, 2, &info), ERR_AGAIN);
    before = s.r->apply.commit;
    harness_propose(&s, "k", "w");
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), before);
    assert_int_equal(replica_member_promote(s.r, 2, &info), 0);
    harness_close(&s);
}

static void test_membership_two_lost_voters_of_five_are_removed(void **state)
{
    struct err_info info;
    (void)state;
    harness_open(&s, 1, 5);
    harness_campaign(&s);
    for (int pre_vote = 1; pre_vote >= 0; pre_vote--) {
        harness_vote(&s, 2, 2, pre_vote);
        harness_vote(&s, 3, 2, pre_vote);
        harness_settle(&s);
    }
    replica_peer(s.r, 4, false);
    replica_peer(s.r, 5, false);
    for (uint64_t id = 4; id <= 5; id++) {
        ack_all();
        assert_int_equal(replica_member_remove(s.r, id, &info), 0);
    }
    harness_close(&s);
}

/* Raft thesis, 4.1: with a change of the last leader, there could be two
 * majorities. */
static void test_membership_change_of_a_new_leader_is_rejected(void **state)
{
    struct err_info info;
    (void)state;
    harness_open(&s, 1, 3);
    harness_elect(&s);
    harness_ack(&s, 2, replica_term(s.r), 1);
    harness_ack(&s, 3, replica_term(s.r), 1);
    assert_int_equal(replica_member_remove(s.r, 3, &info), ERR_BUSY);
    ack_all();
    assert_int_equal(replica_member_remove(s.r, 3, &info), 0);
    assert_int_equal(replica_member_remove(s.r, 2, &info), ERR_BUSY);
    harness_close(&s);
}

static void test_membership_truncated_change_is_in_no_snapshot(void **state)
{
    (void)state;
    for (int truncated = 0; truncated < 2; truncated++) {
        harness_follow(&s, 3);
        harness_append(&s, 2, 2, 3, 2, 3, "C", 2, 4);
        harness_settle(&s);
        if (truncated) {
            harness_append(&s, 3, 3, 3, 2, 5, "bc", 3, 3);
            harness_settle(&s);
            assert_int_equal(harness_status(&s).n_servers, 3);
        }
        harness_snapshot(&s);
        harness_reopen(&s);
        assert_int_equal(s.r->configurations.applied.index, 1);
        harness_close(&s);
    }
}

/* Another leader may have added the node in the meantime. */
static void test_membership_done_change_needs_a_majority(void **state)
{
    const struct member_change remove = {MEMBER_REMOVE, 4, NULL};
    struct err_info info;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_BUSY);
    harness_settle(&s);
    assert_int_equal(replica_change_member(s.r, &remove, &info), ERR_BUSY);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    assert_int_equal(replica_change_member(s.r, &remove, &info), 0);
    harness_close(&s);
}

/* The node returns, has all entries, and has sent no report yet. */
static void reconnect(uint64_t id)
{
    s.plays_loads = true;
    replica_peer(s.r, id, false);
    replica_peer(s.r, id, true);
    harness_ack(&s, id, replica_term(s.r), raftlog_last_index(s.r->log));
}

static void report_load(uint64_t id, bool is_loading)
{
    struct wire_message m = harness_message(WIRE_FITNESS);
    uint8_t flags = is_loading ? 8 : 0;

    m.from = id;
    m.as.fitness.links = (struct bytes){&flags, 1};
    diagnosis_received(s.r, &m);
}

static void test_membership_loading_voter_does_not_count(void **state)
{
    struct err_info info;
    (void)state;
    lead();
    report_load(3, false); /* of its previous process */
    reconnect(3);
    assert_int_equal(replica_member_remove(s.r, 2, &info), ERR_AGAIN);
    report_load(3, true);
    assert_int_equal(replica_member_demote(s.r, 2, &info), ERR_AGAIN);
    assert_int_equal(replica_member_remove(s.r, 2, &info), ERR_AGAIN);
    assert_non_null(strstr(info.message, "node 3 is loading its data"));
    report_load(3, false);
    assert_int_equal(replica_member_remove(s.r, 2, &info), 0);
    harness_close(&s);
}

/* A learner sends no report while it loads at a start. */
static void test_membership_loading_learner_is_not_promoted(void **state)
{
    struct wire_message m = harness_message(WIRE_HEALTH);
    struct err_info info;
    (void)state;
    lead();
    assert_int_equal(replica_member_add(s.r, 4, "node4:1", &info), 0);
    ack_all();
    reconnect(4);
    m.as.health.space_bytes = UINT64_MAX;
    harness_receive(&s, 4, &m);
    assert_int_equal(replica_member_promote(s.r, 4, &info), ERR_AGAIN);
    assert_non_null(strstr(info.message, "node 4 is loading its data"));
    m.as.health.ready = true;
    harness_receive(&s, 4, &m);
    assert_int_equal(replica_member_promote(s.r, 4, &info), 0);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_membership_empty_node_answers),
        cmocka_unit_test(test_membership_peer_connected_before_it_is_known),
        cmocka_unit_test(test_membership_places_of_removed_peers_are_reused),
        cmocka_unit_test(test_membership_removal_of_the_leader_is_rejected),
        cmocka_unit_test(test_membership_removal_of_a_dead_voter_succeeds),
        cmocka_unit_test(test_membership_vote_of_a_learner_is_granted),
        cmocka_unit_test(
            test_membership_changes_before_they_are_applied_succeed),
        cmocka_unit_test(test_membership_changes_survive_restart),
        cmocka_unit_test(test_membership_removed_follower_does_not_campaign),
        cmocka_unit_test(test_membership_only_voter_adds_and_promotes),
        cmocka_unit_test(test_membership_change_is_done_when_committed),
        cmocka_unit_test(test_membership_seat_is_bound_to_one_disk),
        cmocka_unit_test(test_membership_removal_with_a_hung_voter_is_rejected),
        cmocka_unit_test(test_membership_binding_keeps_the_progress_of_others),
        cmocka_unit_test(test_membership_swap_of_addresses_succeeds),
        cmocka_unit_test(test_membership_old_probe_is_repeated),
        cmocka_unit_test(test_membership_change_needs_a_connected_majority),
        cmocka_unit_test(
            test_membership_demotion_reaches_its_node_once_committed),
        cmocka_unit_test(test_membership_learner_is_promoted_under_writes),
        cmocka_unit_test(test_membership_two_lost_voters_of_five_are_removed),
        cmocka_unit_test(test_membership_change_of_a_new_leader_is_rejected),
        cmocka_unit_test(test_membership_truncated_change_is_in_no_snapshot),
        cmocka_unit_test(test_membership_done_change_needs_a_majority),
        cmocka_unit_test(test_membership_loading_voter_does_not_count),
        cmocka_unit_test(test_membership_loading_learner_is_not_promoted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
