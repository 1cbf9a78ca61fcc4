/* The rules of node/replica/LIBRAFT.md for a driver of libraft. Its bugs are in
 * test_libraft_bugs.c, durability is in test_durable.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "util/block.h"
#include "tests/lib/harness.h"

static struct harness s;

/* ---- start ---- */

static void test_driver_configures_libraft(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    assert_null(s.r->raft.tracer);
    assert_true(s.r->raft.pre_vote);
    assert_int_equal(s.r->raft.capacity_threshold, 0);
    assert_int_equal(s.r->raft.election_timeout, 300);
    assert_int_equal(s.r->raft.heartbeat_timeout, 10);
    assert_true(s.r->raft.max_inflight_entries >= 1024);
    harness_close(&s);
}

struct first_entry {
    struct raftlog_entry entry;
    uint8_t bytes[512];
};

static void keep_entry(void *ctx, int status, uint64_t index,
                       const struct raftlog_entry *entry, size_t n)
{
    struct first_entry *first = ctx;
    assert_int_equal(status, 0);
    assert_int_equal(index, 1);
    assert_int_equal(n, 1);
    assert_true(entry->size <= sizeof first->bytes);
    first->entry = *entry;
    memcpy(first->bytes, entry->data, entry->size);
}

static void read_first(struct first_entry *out)
{
    assert_int_equal(raftlog_read(s.r->log, 1, 1, 1, keep_entry, out), 0);
    harness_run_jobs(&s);
    assert_true(out->entry.size > 0);
}

static void test_driver_first_entry_is_equal_on_all_nodes(void **state)
{
    static struct first_entry one;
    static struct first_entry other;
    struct cluster_member server;
    (void)state;
    harness_open(&s, 1, 3);
    read_first(&one);
    assert_int_equal(one.entry.term, 1);
    assert_int_equal(one.entry.kind, RAFT_CHANGE);
    assert_int_equal(replica_term(s.r), 1);
    assert_int_equal(raft_voted_for(&s.r->raft), 0);
    /* Another node that was given the members in another order. */
    server = s.servers[0];
    s.servers[0] = s.servers[2];
    s.servers[2] = server;
    s.options.id = 2;
    harness_reopen_blank(&s);
    read_first(&other);
    assert_int_equal(other.entry.size, one.entry.size);
    assert_memory_equal(other.bytes, one.bytes, one.entry.size);
    harness_close(&s);
}

static void test_driver_trailing_entries_are_limited(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    s.options.snapshots.trailing_entries = (uint64_t)1 << 32;
    harness_reopen(&s);
    assert_int_equal(s.r->options.snapshots.trailing_entries, UINT32_MAX);
    harness_close(&s);
}

/* ---- events ---- */

static void test_driver_time_never_decreases(void **state)
{
    uint64_t before;
    (void)state;
    harness_follow(&s, 3);
    before = s.r->raft.now;
    s.now_ms -= 5000;
    harness_append(&s, 2, 2, 3, 2, 3, "", 2, 3);
    harness_settle(&s);
    assert_true(s.r->raft.now >= before);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_close(&s);
}

static void test_driver_refused_event_is_fatal(void **state)
{
    struct raft_event event;
    (void)state;
    harness_open(&s, 1, 3);
    memset(&event, 0, sizeof event);
    event.type = (enum raft_event_type)99;
    assert_int_not_equal(driver_step(s.r, &event), 0);
    assert_true(s.fatal);
    assert_int_equal(replica_deadline_ms(s.r), UINT64_MAX);
    harness_close(&s);
}

static void test_driver_refused_submit_is_reported(void **state)
{
    struct raft_event event;
    struct raft_entry entry;
    (void)state;
    harness_follow(&s, 3);
    memset(&event, 0, sizeof event);
    memset(&entry, 0, sizeof entry);
    entry.term = 2;
    entry.type = RAFT_BARRIER;
    entry.buf.base = block_new(8);
    entry.buf.len = 8;
    entry.batch = entry.buf.base;
    event.type = RAFT_SUBMIT;
    event.submit.entries = &entry;
    event.submit.n = 1;
    assert_int_equal(driver_step(s.r, &event), RAFT_NOTLEADER);
    assert_false(s.fatal);
    block_unref(entry.batch);
    harness_close(&s);
}

/* Whatever libraft does with the entries of a message, their block is freed
 * once: new, repeated, of a lower term, refused, cut off. */
static void test_driver_received_blocks_are_freed(void **state)
{
    size_t before;
    (void)state;
    harness_open(&s, 1, 3);
    before = block_bytes_in_use();
    for (int i = 0; i < 3; i++) {
        harness_append(&s, 2, 2, 1, 1, 1, "cccc", 2, 3);
    }
    harness_append(&s, 3, 1, 1, 1, 1, "cc", 1, 3);  /* lower term */
    harness_append(&s, 2, 2, 50, 2, 1, "cc", 2, 3); /* a gap */
    harness_append(&s, 3, 3, 1, 1, 1, "b", 3, 3);   /* cuts all off */
    harness_settle(&s);
    assert_int_equal(harness_status(&s).last_index, 2);
    harness_clear_sent(&s);
    /* The barrier in the log's cache, and what libraft and the log keep. */
    assert_true(block_bytes_in_use() < before + 4096);
    harness_close(&s);
    assert_int_equal(block_bytes_in_use(), 0);
}

/* ---- ahead of the local disk ---- */

static void test_driver_snapshot_ahead_of_the_disk_succeeds(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 2, 3, 2, 4, "c", 2, 3);
    /* Committed by the other nodes while the write here is in flight. */
    assert_int_equal(harness_status(&s).applied_index, 4);
    assert_true(s.r->raft.last_stored < 4);
    assert_int_equal(replica_snapshot(s.r), 0);
    for (int i = 0; i < 10; i++) {
        harness_run_jobs(&s);
    }
    assert_int_equal(harness_status(&s).snapshot_index, 4);
    harness_settle(&s);
    assert_int_equal(harness_append_result(&s, 2)->last_log_index, 4);
    harness_close(&s);
}

/* ---- timers ---- */

static void test_driver_heartbeats_have_a_fixed_interval(void **state)
{
    size_t n;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    for (int i = 0; i < 40; i++) {
        if (i == 10) { /* it has settled down */
            harness_clear_sent(&s);
        }
        harness_advance(&s, 10);
        harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
        harness_ack(&s, 3, replica_term(s.r), raftlog_last_index(s.r->log));
    }
    /* Election timeout 300 ms: it sends at least five heartbeats, but
     * not at each heartbeat timeout of libraft. */
    n = harness_count(&s, 2, WIRE_APPEND_ENTRIES);
    assert_true(n >= 5 && n <= 12);
    harness_close(&s);
}

/* ---- snapshots ---- */

static void
test_driver_snapshot_contains_the_applied_configuration(void **state)
{
    struct raft_configuration conf;
    (void)state;
    harness_follow(&s, 3);
    s.r->options.snapshots.trailing_entries = 1;
    /* Committed and applied at 4; another one at 5 is open. */
    harness_append(&s, 2, 2, 3, 2, 4, "C", 2, 2);
    harness_append(&s, 2, 2, 4, 2, 4, "C", 2, 3);
    harness_settle(&s);
    assert_int_equal(s.r->raft.configuration.n, 3);
    harness_snapshot(&s);
    /* libraft and the log have released the same entries. */
    assert_int_equal(raftlog_first_index(s.r->log), 4);
    assert_int_equal(s.r->raft.trail.offset, 3);
    harness_reopen(&s);
    assert_int_equal(s.r->raft.configuration_committed_index, 4);
    assert_int_equal(s.r->raft.configuration_uncommitted_index, 5);
    assert_int_equal(s.r->configurations.applied.index, 4);
    assert_int_equal(
        wire_configuration_decode(s.r->configurations.applied.block,
                                  s.r->configurations.applied.size, &conf),
        0);
    assert_int_equal(conf.n, 2);
    raft_configuration_close(&conf);
    harness_close(&s);
}

static struct node_io last_io;
static struct replica_events last_events;

/* Opens what the test has left; gives what replica_open said. */
static int open_again(void)
{
    struct replica_options options = s.options;
    struct replica *r = NULL;
    struct err_info info;
    int rv = replica_open(&options, &last_io, &last_events, &r, &info);
    assert_true(rv != 0 || r != NULL);
    if (r != NULL) {
        replica_close(r);
    }
    job_list_run_all(&s.jobs);
    return rv;
}

static void close_for_open_again(void)
{
    last_io = s.r->io;
    last_events = s.r->events;
    replica_close(s.r);
    job_list_run_all(&s.jobs);
    harness_clear_sent(&s);
}

static void test_driver_snapshot_without_its_log_is_rejected(void **state)
{
    static const char *const names[] = {"log", "hardstate.0", "hardstate.1"};
    char path[512];
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    close_for_open_again();
    assert_int_equal(open_again(), 0);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        snprintf(path, sizeof path, "%s/%s", s.dir.path, names[i]);
        if (unlink(path) != 0) {
            temp_dir_remove_path(path);
        }
    }
    assert_int_equal(open_again(), ERR_CORRUPT);
    leader_free(s.leader);
    temp_dir_remove(&s.dir);
}

/* An install may be on disk before the term in which it came. */
static void test_driver_term_is_at_least_that_of_the_snapshot(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    assert_int_equal(raftlog_set_hard_state(s.r->log, 1, 3), 0);
    close_for_open_again();
    harness_restart(&s);
    assert_int_equal(replica_term(s.r), 2);
    assert_int_equal(raft_voted_for(&s.r->raft), 0);
    harness_reopen(&s);
    assert_int_equal(replica_term(s.r), 2);
    harness_close(&s);
}

/* ---- configuration changes ---- */

static void test_driver_change_is_submitted_alone(void **state)
{
    struct err_info info;
    struct raftlog_entry entry;
    uint64_t last;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    harness_ack(&s, 3, replica_term(s.r), raftlog_last_index(s.r->log));
    last = raftlog_last_index(s.r->log);
    harness_propose(&s, "a", "1");
    assert_int_equal(replica_member_add(s.r, 4, "node4:1", &info), 0);
    assert_int_equal(raftlog_last_index(s.r->log), last + 2);
    assert_int_equal(raftlog_get(s.r->log, last + 1, &entry), 0);
    assert_int_equal(entry.kind, RAFT_COMMAND);
    assert_int_equal(raftlog_get(s.r->log, last + 2, &entry), 0);
    assert_int_equal(entry.kind, RAFT_CHANGE);
    assert_int_equal(s.r->raft.configuration_uncommitted_index, last + 2);
    harness_close(&s);
}

/* ---- section 2: what may go in ---- */

static void test_driver_offer_to_a_leader_is_ignored(void **state)
{
    struct wire_message m = harness_message(WIRE_INSTALL_SNAPSHOT);
    uint64_t term;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    m.as.raft.install_snapshot.term = term;
    m.as.raft.install_snapshot.last_index = 100;
    m.as.raft.install_snapshot.last_term = term;
    m.as.raft.install_snapshot.conf_index = 1;
    harness_receive(&s, 2, &m);
    harness_settle(&s);
    assert_true(replica_is_leader(s.r));
    assert_false(harness_status(&s).installing);
    assert_int_equal(harness_status(&s).n_dropped_frames,
                     0); /* never looked at */
    harness_close(&s);
}

static void test_driver_offer_without_a_manifest_is_rejected(void **state)
{
    struct wire_message m = harness_message(WIRE_INSTALL_SNAPSHOT);
    (void)state;
    harness_follow(&s, 3);
    m.as.raft.install_snapshot.term = 2;
    m.as.raft.install_snapshot.last_index = 100;
    m.as.raft.install_snapshot.last_term = 2;
    m.as.raft.install_snapshot.conf_index = 1;
    harness_receive(&s, 2, &m); /* without any manifest */
    harness_settle(&s);
    assert_false(harness_status(&s).installing);
    assert_int_equal(harness_status(&s).n_dropped_frames, 1);
    harness_close(&s);
}

static void test_driver_pre_vote_of_a_later_term_is_ignored(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_campaign(&s);
    /* Not a grant of the term that was asked for: libraft would take it for
     * a refusal and adopt the term. */
    harness_vote(&s, 2, 50, true);
    harness_settle(&s);
    assert_int_equal(replica_term(s.r), 1);
    harness_vote(&s, 2, 2, true);
    harness_settle(&s);
    assert_int_equal(replica_term(s.r), 2);
    harness_close(&s);
}

static void test_driver_second_leader_of_a_term_is_ignored(void **state)
{
    uint64_t term;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    term = replica_term(s.r);
    harness_clear_sent(&s);
    harness_append(&s, 2, term, 1, 1, 1, "c", term, 3);
    harness_settle(&s);
    assert_true(replica_is_leader(s.r));
    assert_int_equal(replica_term(s.r), term);
    /* libraft would write over the state of the leader. */
    assert_int_equal(harness_count(&s, 2, WIRE_APPEND_ENTRIES_RESULT), 0);
    harness_propose(&s, "a", "1");
    harness_settle(&s);
    harness_ack(&s, 2, term, raftlog_last_index(s.r->log));
    harness_settle(&s);
    assert_int_equal(s.r->apply.commit, raftlog_last_index(s.r->log));
    harness_close(&s);
}

static void test_driver_vote_result_as_follower_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_vote(&s, 3, 2, false);
    harness_vote(&s, 3, 3, true);
    harness_settle(&s);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    assert_int_equal(replica_term(s.r), 2);
    harness_close(&s);
    /* Without a leader, libraft reads a zero there. */
    harness_open(&s, 1, 3);
    harness_vote(&s, 3, 5, false);
    assert_int_equal(replica_term(s.r), 1);
    harness_close(&s);
}

static void test_driver_frame_from_own_id_is_rejected(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 1, 2, 3, 2, 3, "c", 2, 3);
    assert_int_equal(harness_status(&s).n_dropped_frames, 1);
    assert_int_equal(harness_status(&s).last_index, 3);
    harness_close(&s);
}

static void test_driver_timeout_now_of_a_follower_is_ignored(void **state)
{
    struct wire_message m = harness_message(WIRE_TIMEOUT_NOW);
    (void)state;
    harness_follow(&s, 3);
    m.as.raft.timeout_now.term = 2;
    m.as.raft.timeout_now.last_log_index = 3;
    m.as.raft.timeout_now.last_log_term = 2;
    harness_receive(&s, 3, &m);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    m.as.raft.timeout_now.last_log_index = 4;
    harness_receive(&s, 2, &m);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    m.as.raft.timeout_now.last_log_index = 3;
    harness_receive(&s, 2, &m);
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    harness_close(&s);
}

/* libraft answers a leader that it no longer knows. */
static void test_driver_message_to_id_0_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 2, 3, 2, 3, "c", 2, 3); /* in flight */
    s.now_ms += 301;
    harness_request_vote(&s, 3, 2, 1, 2, false); /* clears the leader */
    harness_settle(&s);
    assert_int_equal(replica_leader(s.r), 0);
    assert_int_equal(harness_status(&s).durable_index, 4);
    for (size_t i = 0; i < s.n_sent; i++) {
        assert_int_not_equal(s.sent[i].to, 0);
        assert_int_not_equal(s.sent[i].to, 1);
    }
    harness_close(&s);
}

/* A node whose disk lags does not campaign. */
static void test_driver_campaign_waits_for_the_log(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 2, 3, 2, 3, "c", 2, 3);
    s.now_ms += 5000;
    replica_timer(s.r);
    assert_int_equal(raft_state(&s.r->raft), RAFT_FOLLOWER);
    harness_settle(&s);
    s.now_ms += 5000;
    harness_settle(&s);
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    assert_int_equal(s.r->raft.last_stored, 4);
    assert_false(s.fatal);
    harness_close(&s);
}

/* Otherwise it would forward writes to the last leader. */
static void test_driver_vote_in_a_later_term_clears_the_leader(void **state)
{
    struct wire_message m = harness_message(WIRE_REQUEST_VOTE);
    struct raft_request_vote *request = &m.as.raft.request_vote;
    (void)state;
    harness_follow(&s, 3);
    assert_int_equal(replica_leader(s.r), 2);
    m.as.raft.type = RAFT_REQUEST_VOTE;
    request->term = 3;
    request->candidate_id = 3;
    request->last_log_index = 3;
    request->last_log_term = 2;
    request->disrupt_leader = true; /* leadership is transferred to it */
    harness_receive(&s, 3, &m);
    assert_int_equal(replica_term(s.r), 3);
    assert_int_equal(replica_leader(s.r), 0);
    harness_append(&s, 3, 3, 3, 2, 3, "b", 3, 3);
    assert_int_equal(replica_leader(s.r), 3);
    harness_close(&s);
}

/* The clients of other nodes wait for it (forward.c). */
static void test_driver_committed_term_is_announced_at_once(void **state)
{
    uint64_t last;
    (void)state;
    harness_open(&s, 1, 3);
    harness_elect(&s);
    last = raftlog_last_index(s.r->log);
    harness_clear_sent(&s);
    harness_ack(&s, 2, replica_term(s.r), last);
    harness_settle(&s);
    assert_int_equal(harness_last(&s, 2, WIRE_APPEND_ENTRIES)
                         ->as.raft.append_entries.leader_commit,
                     last);
    assert_int_equal(harness_count(&s, 3, WIRE_APPEND_ENTRIES), 0);
    harness_ack(&s, 3, replica_term(s.r), last);
    harness_ack(&s, 3, replica_term(s.r), last);
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 3, WIRE_APPEND_ENTRIES), 1);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_driver_vote_in_a_later_term_clears_the_leader),
        cmocka_unit_test(test_driver_committed_term_is_announced_at_once),
        cmocka_unit_test(test_driver_configures_libraft),
        cmocka_unit_test(test_driver_first_entry_is_equal_on_all_nodes),
        cmocka_unit_test(test_driver_trailing_entries_are_limited),
        cmocka_unit_test(test_driver_time_never_decreases),
        cmocka_unit_test(test_driver_refused_event_is_fatal),
        cmocka_unit_test(test_driver_refused_submit_is_reported),
        cmocka_unit_test(test_driver_received_blocks_are_freed),
        cmocka_unit_test(test_driver_snapshot_ahead_of_the_disk_succeeds),
        cmocka_unit_test(test_driver_heartbeats_have_a_fixed_interval),
        cmocka_unit_test(
            test_driver_snapshot_contains_the_applied_configuration),
        cmocka_unit_test(test_driver_snapshot_without_its_log_is_rejected),
        cmocka_unit_test(test_driver_term_is_at_least_that_of_the_snapshot),
        cmocka_unit_test(test_driver_change_is_submitted_alone),
        cmocka_unit_test(test_driver_offer_to_a_leader_is_ignored),
        cmocka_unit_test(test_driver_offer_without_a_manifest_is_rejected),
        cmocka_unit_test(test_driver_pre_vote_of_a_later_term_is_ignored),
        cmocka_unit_test(test_driver_second_leader_of_a_term_is_ignored),
        cmocka_unit_test(test_driver_vote_result_as_follower_is_ignored),
        cmocka_unit_test(test_driver_frame_from_own_id_is_rejected),
        cmocka_unit_test(test_driver_timeout_now_of_a_follower_is_ignored),
        cmocka_unit_test(test_driver_message_to_id_0_is_ignored),
        cmocka_unit_test(test_driver_campaign_waits_for_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
