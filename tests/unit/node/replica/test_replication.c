/* AppendEntries on their way out: what is not sent at all, what is sent over
 * several loop iterations, and what waits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/replica/spare.h"
#include "util/block.h"
#include "tests/lib/harness.h"

static struct harness s;

enum { VALUE_BYTES = 768 * 1024, N_VALUES = 8 };

/* Leader; all three logs are equal. */
static void lead(uint64_t cache_bytes)
{
    harness_open(&s, 1, 3);
    s.options.segment_bytes = 16 << 20; /* has space for all values at once */
    s.options.cache_bytes = cache_bytes;
    s.options.compresses_links = false;
    harness_reopen(&s);
    harness_lead(&s);
    harness_ack(&s, 3, replica_term(s.r), raftlog_last_index(s.r->log));
    replication_reset(replica_find_peer(s.r, 3)); /* late, but not spare */
    harness_advance(&s, SPARE_DELAY_MS);
    harness_clear_sent(&s);
}

static void propose_large(unsigned n)
{
    static char value[VALUE_BYTES + 1];
    memset(value, 'v', VALUE_BYTES);
    for (unsigned i = 0; i < n; i++) {
        harness_propose(&s, "k", value);
    }
}

/* Entries sent to a peer, each after the one before; *bytes of payload. */
static unsigned n_entries_to(uint64_t to, uint64_t first, size_t *bytes)
{
    uint64_t next = first;
    *bytes = 0;
    for (size_t i = 0; i < s.n_sent; i++) {
        const struct raft_append_entries *ae =
            &s.sent[i].m.as.raft.append_entries;
        if (s.sent[i].to != to || s.sent[i].m.type != WIRE_APPEND_ENTRIES ||
            ae->n_entries == 0) {
            continue;
        }
        assert_int_equal(ae->prev_log_index + 1, next);
        assert_int_equal(ae->prev_log_term,
                         raftlog_term(s.r->log, ae->prev_log_index));
        for (unsigned j = 0; j < ae->n_entries; j++) {
            *bytes += ae->entries[j].buf.len;
        }
        next += ae->n_entries;
    }
    return (unsigned)(next - first);
}

static void test_replication_new_leader_waits_for_no_answer(void **state)
{
    uint64_t barrier;
    size_t bytes;
    (void)state;
    harness_open(&s, 1, 3);
    harness_elect(&s);
    barrier = raftlog_last_index(s.r->log);
    harness_propose(&s, "k", "v");
    harness_settle(&s);
    assert_int_equal(n_entries_to(2, barrier, &bytes), 2);
    harness_ack(&s, 2, replica_term(s.r), barrier - 1);
    harness_ack(&s, 2, replica_term(s.r), barrier + 1);
    harness_settle(&s);
    assert_int_equal(s.r->apply.index, barrier + 1);
    assert_int_equal(n_entries_to(2, barrier, &bytes), 2);
    harness_close(&s);
}

/* A window of entries, encoded again and again for a node that is down, would
 * hold the loop at every heartbeat. */
static void test_replication_disconnected_peer_gets_nothing(void **state)
{
    uint64_t last;
    (void)state;
    lead(0);
    last = raftlog_last_index(s.r->log);
    replica_peer(s.r, 3, false);
    propose_large(1);
    harness_settle(&s);
    for (int i = 0; i < 10; i++) {
        harness_ack(&s, 2, replica_term(s.r), last + 1);
        harness_advance(&s, 50);
    }
    assert_int_equal(harness_count(&s, 3, WIRE_APPEND_ENTRIES), 0);
    /* It comes back: heartbeats again, and by them its entries. */
    replica_peer(s.r, 3, true);
    harness_advance(&s, 60);
    assert_true(harness_count(&s, 3, WIRE_APPEND_ENTRIES) > 0);
    harness_close(&s);
}

static void test_replication_large_window_takes_several_steps(void **state)
{
    uint64_t first;
    size_t bytes;
    (void)state;
    lead(0);
    first = raftlog_last_index(s.r->log) + 1;
    propose_large(N_VALUES);
    replica_flush(s.r);
    assert_true(n_entries_to(2, first, &bytes) > 0);
    assert_true(bytes <= REPLICATION_STEP_BYTES + VALUE_BYTES + 64);
    /* Small ones after them wait for their turn. */
    harness_propose(&s, "a", "1");
    harness_advance(&s, 10);
    assert_int_equal(n_entries_to(2, first, &bytes), N_VALUES + 1);
    assert_int_equal(n_entries_to(3, first, &bytes), N_VALUES + 1);
    harness_close(&s);
}

static unsigned n_refused;

static bool refuse_entries_to_2(void *ctx, uint64_t to,
                                const struct wire_frame *f)
{
    (void)ctx;
    if (to == 2 && f->body_size > 0) {
        n_refused++;
        return false;
    }
    return true;
}

static void test_replication_dropped_message_drops_the_next(void **state)
{
    (void)state;
    lead(0);
    n_refused = 0;
    propose_large(N_VALUES);
    s.r->io.send = refuse_entries_to_2;
    replica_flush(s.r);
    assert_int_equal(n_refused, 1);
    harness_close(&s);
}

static unsigned n_shared;

static bool count_shared(void *ctx, uint64_t to, const struct wire_frame *f)
{
    struct raftlog_entry last;
    (void)ctx;
    (void)to;
    if (f->body_size > 0 &&
        raftlog_get(s.r->log, raftlog_last_index(s.r->log), &last) == 0 &&
        f->body_at == last.data) {
        n_shared++;
    }
    return true;
}

static void test_replication_large_entry_is_not_copied(void **state)
{
    (void)state;
    lead(0);
    n_shared = 0;
    s.r->io.send = count_shared;
    propose_large(1);
    replica_flush(s.r);
    assert_int_equal(n_shared, 2);
    harness_close(&s);
}

/* Time goes by; both followers answer heartbeats. */
static void live(uint64_t ms, uint64_t match)
{
    for (uint64_t i = 0; i < ms; i += 10) {
        harness_advance(&s, 10);
        harness_ack(&s, 2, replica_term(s.r), match);
        harness_ack(&s, 3, replica_term(s.r), match);
    }
}

/* libraft repeats them at each heartbeat until there is an answer, which takes
 * longer the more a slow follower gets. */
static void test_replication_entries_in_flight_are_sent_once(void **state)
{
    uint64_t term, base;
    size_t bytes;
    (void)state;
    lead(0);
    term = replica_term(s.r);
    base = raftlog_last_index(s.r->log);
    propose_large(2);
    for (uint64_t i = 0; i < 10; i++) {
        harness_advance(&s, 20);
        harness_ack(&s, 2, term, base + 2);
    }
    assert_int_equal(n_entries_to(3, base + 1, &bytes), 2);
    /* Later ones follow them, also without an answer. */
    harness_propose(&s, "a", "1");
    harness_advance(&s, 60);
    assert_int_equal(n_entries_to(3, base + 1, &bytes), 3);
    /* It lacks the second. */
    harness_clear_sent(&s);
    harness_reject(&s, 3, term, base + 3, base + 1);
    harness_advance(&s, 60);
    assert_true(n_entries_to(3, base + 1, &bytes) == 3);
    harness_close(&s);
}

static void test_replication_votes_overtake_only_a_busy_lane(void **state)
{
    (void)state;
    for (uint64_t busy = 0; busy < 2; busy++) {
        harness_open(&s, 1, 3);
        s.queued_bytes = busy << 20;
        harness_campaign(&s);
        assert_true(harness_count(&s, 0, WIRE_REQUEST_VOTE) > 0);
        for (size_t i = 0; i < s.n_sent; i++) {
            assert_true(s.sent[i].m.type != WIRE_REQUEST_VOTE ||
                        s.sent[i].lane ==
                            (busy ? WIRE_LANE_URGENT : WIRE_LANE_MAIN));
        }
        harness_close(&s);
    }
}

static bool full_after_first;

static uint64_t queued_bytes(void *ctx, uint64_t to, enum wire_lane lane)
{
    (void)ctx;
    (void)lane;
    return full_after_first && harness_count(&s, to, WIRE_APPEND_ENTRIES) > 0
               ? REPLICATION_WINDOW_BYTES
               : 0;
}

static void test_replication_queue_waits_for_a_full_transport(void **state)
{
    uint64_t first;
    uint64_t match;
    unsigned n;
    size_t bytes;
    (void)state;
    lead(0);
    match = raftlog_last_index(s.r->log);
    first = match + 1;
    s.r->io.queued_bytes = queued_bytes;
    full_after_first = true;
    propose_large(N_VALUES);
    replica_flush(s.r);
    n = n_entries_to(2, first, &bytes);
    assert_true(n > 0 && n < N_VALUES);
    live(60, match);
    assert_int_equal(n_entries_to(2, first, &bytes), n);
    /* Heartbeats pass by, where the follower agrees. */
    assert_int_equal(harness_last(&s, 2, WIRE_APPEND_ENTRIES)
                         ->as.raft.append_entries.n_entries,
                     0);
    assert_int_equal(harness_last(&s, 2, WIRE_APPEND_ENTRIES)
                         ->as.raft.append_entries.prev_log_index,
                     match);
    full_after_first = false;
    live(60, match);
    assert_int_equal(n_entries_to(2, first, &bytes), N_VALUES);
    harness_close(&s);
}

static void test_replication_entries_on_disk_are_sent(void **state)
{
    uint64_t base;
    uint64_t term;
    size_t bytes;
    (void)state;
    lead(1);
    term = replica_term(s.r);
    base = raftlog_last_index(s.r->log);
    for (int i = 0; i < 50; i++) {
        harness_propose(&s, "key", "value");
        harness_settle(&s);
        harness_ack(&s, 2, term, base + 1 + (uint64_t)i);
    }
    harness_settle(&s);
    assert_int_equal(s.r->apply.index, base + 50);
    harness_clear_sent(&s);
    /* Node 3 has lost everything behind base. */
    s.jobs_deferred = true;
    harness_reject(&s, 3, term, base + 50, base);
    assert_int_equal(n_entries_to(3, base + 1, &bytes), 0);
    s.jobs_deferred = false;
    harness_settle(&s);
    assert_int_equal(n_entries_to(3, base + 1, &bytes), 50);
    harness_close(&s);
}

/* Commit n entries of 1 KiB with node 2 alone. */
static void commit_without_3(unsigned n)
{
    static char value[1024];
    memset(value, 'v', sizeof value - 1);
    for (unsigned i = 0; i < n; i++) {
        harness_propose(&s, "k", value);
    }
    harness_iterate(&s);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
}

static void test_replication_catching_up_takes_small_steps(void **state)
{
    enum { N_MISSED = 3000, N_NEW = 300 };
    uint64_t first;
    size_t before, bytes;
    (void)state;
    lead(0);
    first = raftlog_last_index(s.r->log) + 1;
    replica_peer(s.r, 3, false);
    commit_without_3(N_MISSED);
    harness_settle(&s);
    assert_int_equal(s.r->raft.commit_index, first + N_MISSED - 1);
    s.jobs_deferred = true;
    replica_peer(s.r, 3, true);
    harness_reject(&s, 3, replica_term(s.r), first + N_MISSED - 1, first - 1);
    harness_iterate(&s);
    assert_true(n_entries_to(3, first, &before) > 0);
    assert_true(before < 2 * REPLICATION_CATCH_UP_BYTES);

    /* Under load, the next step is larger than what the log has gained. */
    commit_without_3(N_NEW);
    harness_run_jobs(&s);
    harness_iterate(&s);
    assert_true(n_entries_to(3, first, &bytes) < N_MISSED);
    assert_true(bytes > before + N_NEW * (size_t)1024);
    s.jobs_deferred = false;
    harness_settle(&s);
    assert_true(n_entries_to(3, first, &bytes) >= N_MISSED);
    harness_close(&s);
}

/* Node 3 returns and lacks 3 MiB. Returns the bytes of its first step. */
static size_t first_step_bytes(void (*lose_node_2)(void))
{
    uint64_t first, last;
    size_t bytes;
    lead(0);
    first = raftlog_last_index(s.r->log) + 1;
    replica_peer(s.r, 3, false);
    commit_without_3(3000);
    harness_settle(&s);
    lose_node_2();
    last = raftlog_last_index(s.r->log);
    s.jobs_deferred = true;
    replica_peer(s.r, 3, true);
    harness_reject(&s, 3, replica_term(s.r), last, first - 1);
    harness_advance(&s, 60);
    assert_true(replica_is_leader(s.r));
    assert_true(n_entries_to(3, first, &bytes) > 0);
    s.jobs_deferred = false;
    harness_settle(&s);
    harness_close(&s);
    return bytes;
}

static void disconnect_node_2(void)
{
    replica_peer(s.r, 2, false);
}

/* It answers, but stores nothing. */
static void stall_node_2(void)
{
    uint64_t last = raftlog_last_index(s.r->log);
    harness_propose(&s, "k", "v");
    for (int i = 0; i < 3; i++) {
        harness_ack(&s, 2, replica_term(s.r), last);
        harness_advance(&s, REPLICA_TICK_MS);
    }
}

static void test_replication_needed_follower_takes_large_steps(void **state)
{
    (void)state;
    assert_true(first_step_bytes(disconnect_node_2) >
                8 * REPLICATION_CATCH_UP_BYTES);
    assert_true(first_step_bytes(stall_node_2) >
                8 * REPLICATION_CATCH_UP_BYTES);
}

/* A former leader returns: its log differs earlier than its length suggests. */
static void test_replication_rejection_replaces_queued_entries(void **state)
{
    size_t bytes;
    (void)state;
    harness_follow(&s, 40);
    s.options.cache_bytes = 1;
    harness_reopen(&s);
    harness_lead(&s);
    harness_clear_sent(&s);
    s.jobs_deferred = true;
    harness_reject(&s, 3, replica_term(s.r), 40, 30);
    harness_reject(&s, 3, replica_term(s.r), 30, 10);
    s.jobs_deferred = false;
    harness_settle(&s);
    assert_int_equal(n_entries_to(3, 11, &bytes),
                     raftlog_last_index(s.r->log) - 10);
    harness_close(&s);
}

/* Entries that a later leader has truncated must not be sent. */
static void test_replication_read_of_a_truncated_log_is_ignored(void **state)
{
    uint64_t base;
    uint64_t term;
    (void)state;
    lead(1);
    term = replica_term(s.r);
    base = raftlog_last_index(s.r->log);
    for (int i = 0; i < 20; i++) {
        harness_propose(&s, "key", "value");
        harness_advance(&s, 6); /* past the delay of a batch */
        harness_ack(&s, 2, term, base);
        harness_ack(&s, 3, term, base);
    }
    assert_int_equal(raftlog_last_index(s.r->log), base + 20);
    harness_clear_sent(&s);
    s.jobs_deferred = true;
    harness_reject(&s, 3, term, base + 20, base);
    assert_true(replica_find_peer(s.r, 3)->replication.reading);
    harness_append(&s, 2, term + 1, base, term, base, "b", term + 1, 3);
    s.jobs_deferred = false;
    harness_settle(&s);
    for (size_t i = 0; i < s.n_sent; i++) {
        assert_false(s.sent[i].m.type == WIRE_APPEND_ENTRIES &&
                     s.sent[i].m.as.raft.append_entries.n_entries > 0);
    }
    assert_false(replica_find_peer(s.r, 3)->replication.reading);
    harness_close(&s);
}

/* Node 2 commits n entries, `each` at a time, and no time passes. */
static uint64_t commit_small(unsigned n, unsigned each)
{
    for (unsigned i = 1; i <= n; i++) {
        harness_propose(&s, "k", "v");
        if (i % each == 0) {
            harness_settle(&s);
            harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
            replica_timer(s.r); /* applies the rest */
        }
    }
    return raftlog_last_index(s.r->log);
}

/* Node 3 is spare. Returns the first of three entries that it lacks. */
static uint64_t delay_three(void)
{
    uint64_t last;
    lead(0);
    last = commit_small(1, 1);
    harness_ack(&s, 3, replica_term(s.r), last);
    harness_clear_sent(&s);
    commit_small(3, 1);
    assert_int_equal(harness_count(&s, 2, WIRE_APPEND_ENTRIES), 3);
    assert_int_equal(harness_count(&s, 3, WIRE_APPEND_ENTRIES), 0);
    return last + 1;
}

static void test_replication_spare_follower_gets_one_message(void **state)
{
    uint64_t first = delay_three();
    size_t bytes;
    (void)state;
    assert_true(replica_deadline_ms(s.r) <= s.now_ms + SPARE_DELAY_MS);
    harness_advance(&s, SPARE_DELAY_MS);
    assert_int_equal(harness_count(&s, 3, WIRE_APPEND_ENTRIES), 1);
    assert_int_equal(n_entries_to(3, first, &bytes), 3);
    assert_true(replica_deadline_ms(s.r) > s.now_ms);
    harness_close(&s);
}

static void test_replication_spare_follower_replaces_a_slow_one(void **state)
{
    uint64_t first = delay_three();
    size_t bytes;
    (void)state;
    harness_propose(&s, "k", "v");
    harness_advance(&s, SPARE_DELAY_MS);
    harness_ack(&s, 3, replica_term(s.r), first + 3);
    harness_propose(&s, "k", "v");
    harness_settle(&s);
    assert_int_equal(n_entries_to(3, first, &bytes), 5);
    harness_close(&s);
}

static void test_replication_follower_with_clients_is_not_delayed(void **state)
{
    struct wire_message m = harness_message(WIRE_READ_INDEX);
    uint64_t first = delay_three();
    size_t bytes;
    (void)state;
    m.as.read_index.term = replica_term(s.r);
    harness_receive(&s, 3, &m);
    assert_int_equal(n_entries_to(3, first, &bytes), 3);
    commit_small(1, 1);
    assert_int_equal(n_entries_to(3, first, &bytes), 4);
    harness_close(&s);
}

static uint64_t cached_bytes(void)
{
    struct raftlog_stats stats;
    for (int i = 0; i < 10; i++) {
        replica_flush(s.r);
    }
    replica_log_stats(s.r, &stats);
    return stats.cache_bytes;
}

/* A round trip of 100 ms at 400,000 writes per second. */
static void test_replication_far_follower_gets_all_from_memory(void **state)
{
    enum { N = 40000 };
    uint64_t last;
    size_t bytes;
    (void)state;
    lead(0);
    last = commit_small(N, 2000);
    harness_advance(&s, SPARE_DELAY_MS);
    assert_int_equal(n_entries_to(3, last - N + 1, &bytes), N);
    assert_true(cached_bytes() > 2 << 20);
    harness_ack(&s, 3, replica_term(s.r), last);
    assert_true(cached_bytes() <= 1 << 20);
    harness_close(&s);
}

static void test_replication_full_window_waits_for_answers(void **state)
{
    enum { N = REPLICATION_WINDOW_BYTES / VALUE_BYTES + 4 };
    uint64_t base, term;
    unsigned n;
    size_t bytes;
    (void)state;
    lead(0);
    term = replica_term(s.r);
    base = raftlog_last_index(s.r->log);
    for (unsigned i = 0; i < N; i++) {
        propose_large(1);
        harness_advance(&s, 1);
    }
    n = n_entries_to(3, base + 1, &bytes);
    assert_in_range(bytes, REPLICATION_WINDOW_BYTES - VALUE_BYTES,
                    REPLICATION_WINDOW_BYTES + 2 * VALUE_BYTES);
    /* A follower that has dropped some can reject this. */
    assert_int_equal(harness_last(&s, 3, WIRE_APPEND_ENTRIES)
                         ->as.raft.append_entries.prev_log_index,
                     base + n);
    harness_ack(&s, 3, term, base + 6);
    harness_settle(&s);
    assert_int_equal(n_entries_to(3, base + 1, &bytes), N);
    harness_close(&s);
}

/* Node 3 has rejected entries, and got the first step of them again. Returns
 * the end of its log. */
static uint64_t reject_twice(unsigned *n_resent)
{
    uint64_t base;
    size_t bytes;
    lead(0);
    base = raftlog_last_index(s.r->log);
    propose_large(N_VALUES);
    harness_settle(&s);
    harness_clear_sent(&s);
    s.jobs_deferred = true;
    harness_reject(&s, 3, replica_term(s.r), base + 1, base);
    harness_reject(&s, 3, replica_term(s.r), base + 2, base);
    s.jobs_deferred = false;
    live(100, base);
    *n_resent = n_entries_to(3, base + 1, &bytes);
    assert_in_range(*n_resent, 1, N_VALUES - 1);
    return base;
}

static void test_replication_late_rejection_repeats_nothing(void **state)
{
    unsigned n;
    uint64_t base = reject_twice(&n);
    size_t bytes;
    (void)state;
    live(s.r->options.election_timeout_ms, base);
    harness_reject(&s, 3, replica_term(s.r), base + N_VALUES, base);
    harness_ack(&s, 3, replica_term(s.r), base + 1);
    harness_settle(&s);
    assert_int_equal(n_entries_to(3, base + 1, &bytes), N_VALUES);
    /* After progress, a rejection counts at once. */
    harness_clear_sent(&s);
    harness_reject(&s, 3, replica_term(s.r), base + 2, base + 1);
    assert_true(n_entries_to(3, base + 2, &bytes) > 0);
    harness_close(&s);
}

static void test_replication_full_follower_is_tried_again(void **state)
{
    unsigned n;
    uint64_t base = reject_twice(&n);
    size_t bytes;
    (void)state;
    harness_clear_sent(&s);
    live(s.r->options.election_timeout_ms, base);
    harness_reject(&s, 3, replica_term(s.r), base + n, base);
    live(100, base);
    assert_int_equal(n_entries_to(3, base + 1, &bytes), N_VALUES);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_replication_disconnected_peer_gets_nothing),
        cmocka_unit_test(test_replication_large_window_takes_several_steps),
        cmocka_unit_test(test_replication_dropped_message_drops_the_next),
        cmocka_unit_test(test_replication_large_entry_is_not_copied),
        cmocka_unit_test(test_replication_entries_in_flight_are_sent_once),
        cmocka_unit_test(test_replication_votes_overtake_only_a_busy_lane),
        cmocka_unit_test(test_replication_queue_waits_for_a_full_transport),
        cmocka_unit_test(test_replication_entries_on_disk_are_sent),
        cmocka_unit_test(test_replication_catching_up_takes_small_steps),
        cmocka_unit_test(test_replication_needed_follower_takes_large_steps),
        cmocka_unit_test(test_replication_new_leader_waits_for_no_answer),
        cmocka_unit_test(test_replication_rejection_replaces_queued_entries),
        cmocka_unit_test(test_replication_read_of_a_truncated_log_is_ignored),
        cmocka_unit_test(test_replication_spare_follower_gets_one_message),
        cmocka_unit_test(test_replication_spare_follower_replaces_a_slow_one),
        cmocka_unit_test(test_replication_follower_with_clients_is_not_delayed),
        cmocka_unit_test(test_replication_far_follower_gets_all_from_memory),
        cmocka_unit_test(test_replication_full_window_waits_for_answers),
        cmocka_unit_test(test_replication_late_rejection_repeats_nothing),
        cmocka_unit_test(test_replication_full_follower_is_tried_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
