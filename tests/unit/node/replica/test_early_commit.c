/* Early commits: what the leader offers, what a follower commits, and the reads
 * that must cover it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/harness.h"

enum { FAR_US = 10000, NEAR_US = 100, PENDING = 1 };

static struct harness s;
static int read_status;

static int close_harness(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

static uint64_t last_index(void)
{
    return raftlog_last_index(s.r->log);
}

static uint64_t commit_index(void)
{
    return harness_status(&s).commit_index;
}

static void on_read(void *ctx, int status, uint64_t clock_ms)
{
    (void)ctx;
    (void)clock_ms;
    read_status = status;
}

static void begin_read(void)
{
    read_status = PENDING;
    assert_int_equal(replica_read(s.r, false, on_read, NULL), 0);
    harness_settle(&s);
}

/* ---- the leader ---- */

static void report_health(uint64_t from, uint64_t space_bytes)
{
    struct wire_message m = harness_message(WIRE_HEALTH);

    m.as.health.space_bytes = space_bytes;
    harness_receive(&s, from, &m);
}

static void measure(uint64_t from, uint64_t trip_us)
{
    struct wire_message m = harness_message(WIRE_PULSE_RESULT);

    m.as.pulse.sent_us = s.now_ms * 1000 - trip_us;
    harness_receive(&s, from, &m);
}

static void lead_far(unsigned n_voters)
{
    harness_open(&s, 1, n_voters);
    harness_lead(&s);
    for (uint64_t id = 2; id <= n_voters; id++) {
        harness_ack(&s, id, replica_term(s.r), last_index());
        report_health(id, UINT64_MAX);
        measure(id, FAR_US);
    }
}

/* Returns the index that node 2 is offered after a write of its own; 0: none.
 */
static uint64_t forward_write(void)
{
    struct wire_message m = harness_message(WIRE_FORWARD);
    const struct wire_message *offer;

    harness_clear_sent(&s);
    harness_receive(&s, 2, &m);
    harness_propose(&s, "k", "v");
    harness_settle(&s);
    offer = harness_last(&s, 2, WIRE_PERSISTED);
    return offer != NULL ? offer->as.read_index.index : 0;
}

static void answer_round(void)
{
    struct wire_message m = harness_message(WIRE_BARRIER_PONG);

    m.as.barrier = harness_last(&s, 3, WIRE_BARRIER_PING)->as.barrier;
    harness_receive(&s, 3, &m);
}

static void ask_index(uint64_t from)
{
    struct wire_message m = harness_message(WIRE_READ_INDEX);

    m.as.read_index.id = 77;
    m.as.read_index.term = replica_term(s.r);
    harness_receive(&s, from, &m);
    harness_settle(&s);
}

static void test_early_commit_is_offered_to_the_writer_once(void **state)
{
    uint64_t offered;

    (void)state;
    lead_far(3);
    offered = forward_write();
    assert_int_equal(offered, last_index());
    assert_int_equal(harness_count(&s, 0, WIRE_PERSISTED), 1);
}

static void test_early_commit_is_offered_among_two_voters(void **state)
{
    (void)state;
    lead_far(2);
    assert_int_not_equal(forward_write(), 0);
}

static void test_early_commit_is_not_offered_with_a_near_voter(void **state)
{
    (void)state;
    lead_far(3);
    measure(3, NEAR_US);
    measure(3, FAR_US);
    assert_int_equal(forward_write(), 0);
}

static void test_early_commit_is_not_offered_with_a_full_voter(void **state)
{
    (void)state;
    lead_far(3);
    report_health(3, 0);
    assert_int_equal(forward_write(), 0);
}

static void test_early_commit_needs_a_committed_voter(void **state)
{
    struct err_info info;

    (void)state;
    lead_far(3);
    assert_int_equal(replica_member_demote(s.r, 2, &info), 0);
    assert_false(early_commit_allows(s.r, 3));
    harness_settle(&s);
    harness_ack(&s, 3, replica_term(s.r), last_index());
    assert_true(early_commit_allows(s.r, 3));
    assert_int_equal(forward_write(), 0);
}

static void test_early_commit_is_covered_by_reads_and_wait(void **state)
{
    uint64_t match[CLUSTER_MEMBERS_MAX], target;
    unsigned n;

    (void)state;
    lead_far(3);
    (void)forward_write();
    assert_int_equal(replica_match(s.r, &target, match, &n), 0);
    assert_int_equal(target, last_index());
    ask_index(3);
    assert_int_equal(harness_last(&s, 3, WIRE_PERSISTED)->as.read_index.index,
                     last_index());
    begin_read();
    answer_round();
    assert_int_equal(read_status, PENDING);
    harness_ack(&s, 2, replica_term(s.r), last_index());
    assert_int_equal(read_status, 0);
}

static void
test_early_commit_delays_the_answer_to_a_node_without_health(void **state)
{
    const struct wire_message *m;

    (void)state;
    lead_far(3);
    replica_peer(s.r, 3, false);
    (void)forward_write();
    replica_peer(s.r, 3, true);
    ask_index(3);
    answer_round();
    assert_null(harness_last(&s, 3, WIRE_PERSISTED));
    assert_null(harness_last(&s, 3, WIRE_READ_INDEX_RESULT));
    harness_ack(&s, 2, replica_term(s.r), last_index());
    m = harness_last(&s, 3, WIRE_READ_INDEX_RESULT);
    assert_int_equal(m->as.read_index.index, last_index());
}

static void test_early_commit_read_of_a_replaced_entry_succeeds(void **state)
{
    uint64_t commit, term;

    (void)state;
    lead_far(3);
    commit = commit_index();
    term = replica_term(s.r);
    (void)forward_write();
    (void)forward_write();
    begin_read();
    answer_round();
    harness_append(&s, 3, term + 1, commit, term, commit, "b", term + 1, 0);
    harness_settle(&s);
    assert_int_equal(read_status, PENDING);
    harness_append(&s, 3, term + 1, commit + 1, term + 1, commit + 1, "", 0, 0);
    assert_int_equal(read_status, 0);
}

/* ---- a follower ---- */

static void receive_offer(uint64_t id, uint64_t term, uint64_t index)
{
    struct wire_message m = harness_message(WIRE_PERSISTED);

    m.as.read_index.id = id;
    m.as.read_index.term = term;
    m.as.read_index.index = index;
    harness_receive(&s, 2, &m);
}

static void test_early_commit_needs_both_disks(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 2, 3, 2, 3, "ccc", 2, 0);
    receive_offer(WIRE_NOTICE_ID, 2, 5);
    assert_int_equal(commit_index(), 3);
    harness_settle(&s);
    assert_int_equal(commit_index(), 5);
    receive_offer(WIRE_NOTICE_ID, 2, 9);
    assert_int_equal(commit_index(), 6);
    assert_int_equal(harness_status(&s).n_early_commits, 3);
}

/* Raft paper, figure 8. */
static void test_early_commit_of_an_older_entry_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 4, 3, 2, 3, "c", 2, 0);
    harness_settle(&s);
    receive_offer(WIRE_NOTICE_ID, 4, 5);
    assert_int_equal(commit_index(), 3);
    harness_append(&s, 2, 4, 4, 2, 3, "b", 4, 0);
    harness_settle(&s);
    assert_int_equal(commit_index(), 5);
}

static void test_early_commit_of_an_older_term_is_ignored(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    receive_offer(WIRE_NOTICE_ID, 2, 5);
    harness_append(&s, 3, 4, 3, 2, 3, "c", 2, 0);
    harness_settle(&s);
    receive_offer(WIRE_NOTICE_ID, 2, 6);
    assert_int_equal(commit_index(), 3);
    harness_append(&s, 3, 4, 4, 2, 3, "b", 4, 0);
    harness_settle(&s);
    assert_int_equal(commit_index(), 3);
    assert_int_equal(harness_status(&s).n_early_commits, 0);
}

static void test_early_commit_completes_the_read_of_a_follower(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    begin_read();
    harness_append(&s, 2, 2, 3, 2, 3, "c", 2, 0);
    receive_offer(harness_last(&s, 2, WIRE_READ_INDEX)->as.read_index.id, 2, 4);
    assert_int_equal(read_status, PENDING);
    harness_settle(&s);
    assert_int_equal(read_status, 0);
}

#define TEST(name)                                                             \
    cmocka_unit_test_teardown(test_early_commit_##name, close_harness)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(is_offered_to_the_writer_once),
        TEST(is_offered_among_two_voters),
        TEST(is_not_offered_with_a_near_voter),
        TEST(is_not_offered_with_a_full_voter),
        TEST(needs_a_committed_voter),
        TEST(is_covered_by_reads_and_wait),
        TEST(delays_the_answer_to_a_node_without_health),
        TEST(read_of_a_replaced_entry_succeeds),
        TEST(needs_both_disks),
        TEST(of_an_older_entry_is_ignored),
        TEST(of_an_older_term_is_ignored),
        TEST(completes_the_read_of_a_follower),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
