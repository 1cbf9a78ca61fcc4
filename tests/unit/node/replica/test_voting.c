/* Suspended voting, rule by rule (node/replica/README.md). The simulator shows
 * that no acknowledged write is lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "raftlog/hardstate.h"
#include "tests/lib/harness.h"

static struct harness s;

enum { ELECTION_MS = 300, LEADER = 2, OTHER = 3 };

/* The log was written under another boot of the machine. */
static void change_boot(void)
{
    struct raftlog_options o = {.node_id = s.options.id};
    struct hardstate_loaded loaded;
    struct hardstate h;
    struct err_info info;
    memcpy(o.cluster_id, s.options.cluster_id, sizeof o.cluster_id);
    assert_int_equal(hardstate_load(s.dir.path, &o, &loaded, &info), 0);
    h = loaded.state;
    memset(h.unsynced_boot_id, 0, sizeof h.unsynced_boot_id);
    memcpy(h.unsynced_boot_id, "another", 7);
    for (unsigned i = 0; i < HARDSTATE_SLOTS; i++) {
        assert_int_equal(hardstate_create(s.dir.path, &h, i, 4096, &info), 0);
    }
}

static void kill_process(void)
{
    replica_abandon(s.r);
    harness_run_jobs(&s);
    harness_clear_sent(&s);
}

/* The machine stops and starts: what was synced is all there is, and the node
 * cannot know that it was everything. */
static void lose_power(void)
{
    kill_process();
    change_boot();
    harness_restart(&s);
    harness_settle(&s);
    harness_clear_sent(&s);
}

/* One of n voters that followed node 2 in term 2 through entry 3, under a
 * relaxed policy, until the power went. */
static void lose_entries(unsigned n)
{
    harness_open(&s, 1, n);
    s.options.sync.policy = RAFTLOG_SYNC_INTERVAL;
    harness_reopen(&s);
    harness_connect_all(&s);
    harness_append(&s, LEADER, 2, 1, 1, 3, "cc", 2, n);
    harness_settle(&s);
    lose_power();
    harness_connect_all(&s);
    harness_settle(&s);
    harness_clear_sent(&s);
}

/* A voter reports where its log ends. */
static void report(uint64_t from, uint64_t term, uint64_t index,
                   uint64_t last_term)
{
    struct wire_message m = harness_message(WIRE_LOG_END_RESULT);
    m.as.log_end.term = term;
    m.as.log_end.last_index = index;
    m.as.log_end.last_term = last_term;
    harness_receive(&s, from, &m);
}

/* The leader of term 2 reports which entry this node had acknowledged. */
static void report_lost(uint64_t index)
{
    struct wire_message m = harness_message(WIRE_LOG_END_LOST);
    m.as.log_end.term = 2;
    m.as.log_end.last_index = index;
    m.as.log_end.last_term = 2;
    harness_receive(&s, LEADER, &m);
    harness_settle(&s);
}

/* The data directory is an older copy: a vote of term 2 may be missing too. */
static void test_voting_with_an_older_directory_is_suspended(void **state)
{
    (void)state;
    harness_follow(&s, 5);
    harness_connect_all(&s);
    report_lost(5);
    assert_false(harness_status(&s).voting_suspended);
    report_lost(9);
    assert_true(harness_status(&s).voting_suspended);
    assert_int_equal(replica_term(s.r), 3);
    assert_false(harness_gives_vote(&s, OTHER, 3, 100, 2, false));
    kill_process();
    harness_restart(&s);
    harness_connect_all(&s);
    assert_true(harness_status(&s).voting_suspended);
    assert_int_equal(replica_term(s.r), 3);
    /* The next leader sends what is missing. */
    harness_append(&s, LEADER, 4, 5, 2, 5, "cccc", 2, 3);
    harness_settle(&s);
    assert_true(harness_status(&s).voting_suspended);
    harness_append(&s, LEADER, 4, 9, 2, 9, "b", 4, 3);
    harness_settle(&s);
    assert_false(harness_status(&s).voting_suspended);
    harness_close(&s);
}

/* A term that no number of elections reaches would end all elections. */
static void test_voting_request_in_an_implausible_term_is_ignored(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_connect_all(&s);
    harness_request_vote(&s, OTHER, (uint64_t)1 << 62, 1, 1, false);
    harness_settle(&s);
    assert_int_equal(replica_term(s.r), 1);
    assert_true(harness_gives_vote(&s, OTHER, 1000, 1, 1, false));
    assert_int_equal(replica_term(s.r), 1000);
    harness_close(&s);
}

static void test_voting_request_while_suspended_is_rejected(void **state)
{
    (void)state;
    lose_entries(3);
    assert_true(harness_status(&s).voting_suspended);
    assert_int_equal(replica_term(s.r), 3);
    assert_false(harness_gives_vote(&s, OTHER, 3, 100, 2, false));
    assert_false(harness_gives_vote(&s, OTHER, 2, 100, 2, true));
    assert_int_equal(harness_vote_result(&s, OTHER)->term, 3);
    assert_false(harness_gives_vote(&s, OTHER, 9, 100, 8, false));
    assert_int_equal(harness_vote_result(&s, OTHER)->term, 9);
    harness_close(&s);
}

static void test_voting_suspended_node_does_not_campaign(void **state)
{
    struct wire_message m = harness_message(WIRE_TIMEOUT_NOW);
    (void)state;
    lose_entries(3);
    harness_advance(&s, 5 * ELECTION_MS);
    assert_int_equal(harness_count(&s, 0, WIRE_REQUEST_VOTE), 0);
    assert_true(harness_count(&s, 0, WIRE_LOG_END_REQUEST) > 0);
    /* Not when it is asked to, either. */
    harness_append(&s, LEADER, 3, 3, 2, 3, "", 3, 3);
    m.as.raft.timeout_now.term = 3;
    m.as.raft.timeout_now.last_log_index = 3;
    m.as.raft.timeout_now.last_log_term = 2;
    harness_receive(&s, LEADER, &m);
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 0, WIRE_REQUEST_VOTE), 0);
    harness_close(&s);
}

/* The old leader assumes that this node has what it acknowledged. */
static void test_voting_old_leader_gets_a_higher_term(void **state)
{
    (void)state;
    lose_entries(3);
    harness_append(&s, LEADER, 2, 3, 2, 3, "c", 2, 3);
    harness_settle(&s);
    assert_int_equal(harness_append_result(&s, LEADER)->term, 3);
    assert_true(harness_append_result(&s, LEADER)->rejected > 0);
    harness_close(&s);
}

static void test_voting_stays_suspended_with_entries_of_old_terms(void **state)
{
    (void)state;
    lose_entries(3);
    harness_append(&s, LEADER, 4, 3, 2, 4, "cc", 2, 3);
    harness_settle(&s);
    raftlog_force_sync(s.r->log);
    harness_settle(&s);
    assert_true(raftlog_durable_index(s.r->log) >= 5);
    assert_true(harness_status(&s).voting_suspended);
    assert_false(harness_gives_vote(&s, OTHER, 5, 100, 2, false));
    harness_close(&s);
}

static void test_voting_resumes_with_an_entry_of_a_later_term(void **state)
{
    (void)state;
    lose_entries(3);
    harness_append(&s, LEADER, 4, 3, 2, 3, "b", 4, 3);
    harness_settle(&s);
    harness_advance(&s, 2 * REPLICA_TICK_MS);
    assert_false(harness_status(&s).voting_suspended);
    assert_int_equal(raftlog_durable_index(s.r->log), 4);
    replica_peer(s.r, LEADER, false);
    harness_advance(&s, 3 * ELECTION_MS);
    assert_true(harness_count(&s, 0, WIRE_REQUEST_VOTE) > 0);
    harness_reopen(&s);
    assert_false(harness_status(&s).voting_suspended);
    harness_close(&s);
}

/* Persisted is not durable: the next power failure would take it again. */
static void
test_voting_stays_suspended_until_that_entry_is_durable(void **state)
{
    (void)state;
    lose_entries(3);
    harness_append(&s, LEADER, 4, 3, 2, 3, "b", 4, 3);
    for (unsigned i = 0; i < 1000 && raftlog_persisted_index(s.r->log) < 4;
         i++) {
        struct pollfd p = {replica_fd(s.r), POLLIN, 0};
        poll(&p, 1, 10);
        raftlog_poll(s.r->log); /* the sync it asks for is still in progress */
    }
    assert_int_equal(raftlog_persisted_index(s.r->log), 4);
    assert_true(raftlog_durable_index(s.r->log) < 4);
    assert_true(harness_status(&s).voting_suspended);
    harness_close(&s);
}

static void test_voting_suspension_survives_restart(void **state)
{
    (void)state;
    lose_entries(3);
    for (unsigned i = 0; i < 3; i++) {
        kill_process();
        harness_restart(&s);
        harness_settle(&s);
        assert_true(harness_status(&s).voting_suspended);
        assert_int_equal(replica_term(s.r), 3); /* raised once */
    }
    lose_power();
    assert_true(harness_status(&s).voting_suspended);
    assert_int_equal(replica_term(s.r), 4); /* what term 3 took is new */
    harness_close(&s);
}

static void test_voting_for_the_best_of_all_logs_succeeds(void **state)
{
    (void)state;
    lose_entries(3);
    report(LEADER, 3, 7, 2);
    assert_false(
        harness_gives_vote(&s, LEADER, 4, 7, 2, false)); /* one is missing */
    report(OTHER, 3, 9, 2);
    assert_false(harness_gives_vote(&s, LEADER, 5, 8, 2,
                                    false)); /* there is a better one */
    assert_true(harness_gives_vote(&s, OTHER, 6, 9, 2, false));
    assert_true(harness_status(&s).voting_suspended);
    harness_close(&s);
}

static void test_voting_log_end_of_the_old_term_is_ignored(void **state)
{
    (void)state;
    lose_entries(3);
    report(LEADER, 3, 3, 2);
    report(OTHER, 2, 3, 2); /* it may still acknowledge entries of term 2 */
    assert_false(harness_gives_vote(&s, OTHER, 4, 9, 2, false));
    report(OTHER, 3, 3, 2);
    replica_peer(s.r, LEADER,
                 false); /* it may have lost entries when it returns */
    replica_peer(s.r, LEADER, true);
    assert_false(harness_gives_vote(&s, OTHER, 5, 9, 2, false));
    report(LEADER, 3, 2, 2);
    assert_true(harness_gives_vote(&s, OTHER, 6, 9, 2, false));
    harness_close(&s);
}

static void test_voting_node_with_the_best_log_campaigns(void **state)
{
    (void)state;
    lose_entries(3);
    report(LEADER, 3, 4, 2);
    report(OTHER, 3, 2, 2);
    harness_advance(&s, 3 * ELECTION_MS);
    assert_int_equal(harness_count(&s, 0, WIRE_REQUEST_VOTE), 0);
    report(LEADER, 3, 3, 2);
    harness_advance(&s, 3 * ELECTION_MS);
    assert_true(harness_count(&s, 0, WIRE_REQUEST_VOTE) > 0);
    harness_close(&s);
}

static void test_voting_of_the_only_voter_resumes(void **state)
{
    (void)state;
    harness_open(&s, 1, 1);
    s.options.sync.policy = RAFTLOG_SYNC_BATCH;
    harness_reopen(&s);
    harness_settle(&s);
    lose_power();
    assert_false(harness_status(&s).voting_suspended);
    harness_advance(&s, ELECTION_MS);
    assert_true(replica_is_leader(s.r));
    harness_close(&s);
}

static void test_voting_log_end_is_reported_in_the_requested_term(void **state)
{
    const struct wire_message *reported;
    struct wire_message m = harness_message(WIRE_LOG_END_REQUEST);
    (void)state;
    harness_follow(&s, 3);
    m.as.log_end.term = 7;
    harness_receive(&s, OTHER, &m);
    harness_settle(&s);
    /* There is a leader: it will come to terms with the other one. */
    reported = harness_last(&s, OTHER, WIRE_LOG_END_RESULT);
    assert_non_null(reported);
    assert_int_equal(reported->as.log_end.term, 2);
    assert_int_equal(reported->as.log_end.last_index, 3);
    assert_int_equal(reported->as.log_end.last_term, 2);
    harness_reopen(&s);
    harness_connect_all(&s);
    harness_receive(&s, OTHER, &m);
    harness_settle(&s);
    reported = harness_last(&s, OTHER, WIRE_LOG_END_RESULT);
    assert_non_null(reported);
    assert_int_equal(reported->as.log_end.term, 7);
    assert_false(harness_vote_result(&s, OTHER)->vote_granted);
    harness_close(&s);
}

/* A leader that it followed for a moment and whose entries never came: when too
 * many are suspended, the others wait for its answer in their term. */
static void test_voting_silent_leader_is_cleared(void **state)
{
    const struct wire_message *reported;
    struct wire_message m = harness_message(WIRE_LOG_END_REQUEST);
    (void)state;
    lose_entries(3);
    harness_append(&s, LEADER, 4, 9, 4, 3, "", 0, 3);
    harness_settle(&s);
    assert_true(harness_status(&s).voting_suspended);
    assert_int_equal(replica_leader(s.r), LEADER);
    replica_peer(s.r, LEADER, false);
    harness_clear_sent(&s);
    harness_advance(&s, 3 * ELECTION_MS);
    assert_int_equal(replica_leader(s.r), 0);
    assert_true(harness_count(&s, OTHER, WIRE_LOG_END_REQUEST) > 0);
    assert_int_equal(harness_count(&s, 0, WIRE_REQUEST_VOTE), 0);
    m.as.log_end.term = 7;
    harness_receive(&s, OTHER, &m);
    harness_settle(&s);
    reported = harness_last(&s, OTHER, WIRE_LOG_END_RESULT);
    assert_non_null(reported);
    assert_int_equal(reported->as.log_end.term, 7);
    harness_close(&s);
}

/* Others must not wait for a node that will not campaign. */
static void test_voting_suspended_node_ignores_leader_loss(void **state)
{
    const struct wire_message *m;
    (void)state;
    lose_entries(3);
    harness_append(&s, LEADER, 3, 3, 2, 3, "", 3, 3);
    harness_settle(&s);
    assert_int_equal(replica_leader(s.r), LEADER);
    replica_peer(s.r, LEADER, false);
    harness_settle(&s);
    m = harness_last(&s, OTHER, WIRE_LEADER_LOST);
    assert_non_null(m);
    assert_int_equal(m->as.leader_lost.last_index, 0);
    assert_int_equal(m->as.leader_lost.last_term, 0);
    harness_close(&s);
}

static void test_voting_configuration_is_synced_at_once(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    s.options.sync.policy = RAFTLOG_SYNC_INTERVAL;
    harness_reopen(&s);
    harness_connect_all(&s);
    harness_append(&s, LEADER, 2, 1, 1, 1, "cc", 2, 3);
    harness_settle(&s);
    assert_int_equal(raftlog_persisted_index(s.r->log), 3);
    assert_int_equal(raftlog_durable_index(s.r->log), 1);
    harness_append(&s, LEADER, 2, 3, 2, 3, "C", 2, 4);
    harness_settle(&s);
    assert_int_equal(raftlog_durable_index(s.r->log), 4);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_voting_with_an_older_directory_is_suspended),
        cmocka_unit_test(test_voting_request_in_an_implausible_term_is_ignored),
        cmocka_unit_test(test_voting_request_while_suspended_is_rejected),
        cmocka_unit_test(test_voting_suspended_node_does_not_campaign),
        cmocka_unit_test(test_voting_old_leader_gets_a_higher_term),
        cmocka_unit_test(test_voting_stays_suspended_with_entries_of_old_terms),
        cmocka_unit_test(test_voting_resumes_with_an_entry_of_a_later_term),
        cmocka_unit_test(
            test_voting_stays_suspended_until_that_entry_is_durable),
        cmocka_unit_test(test_voting_suspension_survives_restart),
        cmocka_unit_test(test_voting_for_the_best_of_all_logs_succeeds),
        cmocka_unit_test(test_voting_log_end_of_the_old_term_is_ignored),
        cmocka_unit_test(test_voting_node_with_the_best_log_campaigns),
        cmocka_unit_test(test_voting_of_the_only_voter_resumes),
        cmocka_unit_test(test_voting_log_end_is_reported_in_the_requested_term),
        cmocka_unit_test(test_voting_silent_leader_is_cleared),
        cmocka_unit_test(test_voting_suspended_node_ignores_leader_loss),
        cmocka_unit_test(test_voting_configuration_is_synced_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
