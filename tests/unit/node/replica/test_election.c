/* How long node 1 waits for an election. The scenarios slow-* of the simulator
 * test whole clusters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raftlog/internal.h"
#include "tests/lib/harness.h"
#include "util/number.h"

enum {
    TIMEOUT_MS = 300,
    BOUND_MS = (ELECTION_DELAY_TIMEOUTS + 2) * TIMEOUT_MS
};

static struct harness s;

/* Returns the time until the next request for votes. */
static uint64_t await_request_within(uint64_t bound_ms)
{
    uint64_t begin_ms = s.now_ms;

    harness_settle(&s);
    harness_clear_sent(&s);
    while (harness_count(&s, 2, WIRE_REQUEST_VOTE) == 0) {
        assert_true(s.now_ms - begin_ms < bound_ms);
        s.now_ms++;
        harness_iterate(&s);
    }
    return s.now_ms - begin_ms;
}

static uint64_t await_request(void)
{
    return await_request_within(BOUND_MS);
}

static void win_pre_vote(void)
{
    uint64_t term = replica_term(s.r) + 1;

    harness_vote(&s, 2, term, true);
    assert_int_equal(replica_term(s.r), term);
}

/* Returns the time that the last of these terms has lasted. */
static uint64_t fail_terms(unsigned n)
{
    uint64_t ms = 0;

    for (unsigned i = 0; i < n; i++) {
        win_pre_vote();
        ms = await_request();
    }
    return ms;
}

static int setup(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_campaign(&s);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

static void test_election_failed_terms_grow_up_to_a_bound(void **state)
{
    (void)state;
    assert_in_range(fail_terms(1), TIMEOUT_MS, 2 * TIMEOUT_MS);
    assert_in_range(fail_terms(2), 3 * TIMEOUT_MS, 6 * TIMEOUT_MS);
    assert_in_range(fail_terms(10), BOUND_MS / 2, BOUND_MS);
}

static void test_election_pre_votes_keep_the_timeout(void **state)
{
    (void)state;
    fail_terms(5);
    for (int i = 0; i < 10; i++) {
        assert_in_range(await_request(), TIMEOUT_MS, 2 * TIMEOUT_MS);
    }
}

static void test_election_leader_restores_the_timeout(void **state)
{
    (void)state;
    fail_terms(5);
    win_pre_vote();
    harness_settle(&s);
    harness_append(&s, 2, replica_term(s.r), 1, 1, 2, "b", replica_term(s.r),
                   3);
    assert_int_equal(replica_leader(s.r), 2);
    assert_in_range(await_request(), TIMEOUT_MS, 2 * TIMEOUT_MS);
    assert_in_range(fail_terms(1), TIMEOUT_MS, 2 * TIMEOUT_MS);
}

static void test_election_slow_write_extends_the_term(void **state)
{
    (void)state;
    win_pre_vote();
    assert_int_equal(election_deadline_ms(s.r), UINT64_MAX);
    s.now_ms += 1000;
    assert_in_range(await_request(), 2000 + TIMEOUT_MS, 2000 + 2 * TIMEOUT_MS);
}

/* Otherwise two candidates with equal disks would split every vote. */
static void test_election_longest_delay_stays_random(void **state)
{
    uint64_t min = UINT64_MAX, max = 0;

    (void)state;
    fail_terms(6);
    for (int i = 0; i < 8; i++) {
        uint64_t ms;

        win_pre_vote();
        s.now_ms += BOUND_MS;
        ms = await_request_within(2 * BOUND_MS);
        min = number_min(min, ms);
        max = number_max(max, ms);
    }
    assert_in_range(min, BOUND_MS, max);
    assert_in_range(max - min, 4 * TIMEOUT_MS, BOUND_MS / 2);
}

static void test_election_pre_vote_during_the_delay_is_ignored(void **state)
{
    (void)state;
    win_pre_vote();
    s.now_ms += 1000;
    harness_settle(&s);
    harness_request_vote(&s, 3, replica_term(s.r) + 1, 1, 1, true);
    assert_int_equal(harness_count(&s, 3, WIRE_REQUEST_VOTE_RESULT), 0);
    harness_advance(&s, 2000);
    assert_true(harness_gives_vote(&s, 3, replica_term(s.r) + 1, 1, 1, true));
}

static void
test_election_leader_without_a_commit_keeps_the_backoff(void **state)
{
    (void)state;
    fail_terms(2);
    win_pre_vote();
    harness_settle(&s);
    harness_append(&s, 2, replica_term(s.r), 1, 1, 1, "", 0, 3);
    assert_int_equal(replica_leader(s.r), 2);
    assert_in_range(await_request(), TIMEOUT_MS, 2 * TIMEOUT_MS);
    assert_in_range(fail_terms(1), 5 * TIMEOUT_MS, 10 * TIMEOUT_MS);
}

static void test_election_pre_vote_of_a_rival_is_ignored(void **state)
{
    (void)state;
    win_pre_vote();
    s.now_ms += 1000;
    harness_request_vote(&s, 3, replica_term(s.r), 1, 1, true);
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 3, WIRE_REQUEST_VOTE_RESULT), 0);
}

static void
test_election_pre_vote_after_a_shorter_backoff_succeeds(void **state)
{
    (void)state;
    fail_terms(4);
    win_pre_vote();
    harness_settle(&s);
    harness_advance(&s, 8 * TIMEOUT_MS - 1); /* no backoff is shorter */
    assert_true(harness_gives_vote(&s, 3, replica_term(s.r) + 1, 1, 1, true));
}

static void test_election_restarted_peer_waits_for_the_backoff(void **state)
{
    uint64_t term;

    (void)state;
    fail_terms(4);
    win_pre_vote();
    harness_settle(&s);
    term = replica_term(s.r) + 1;
    replica_peer(s.r, 3, false);
    replica_peer(s.r, 3, true);
    harness_advance(&s, 8 * TIMEOUT_MS - 1);
    harness_clear_sent(&s);
    harness_request_vote(&s, 3, term, 1, 1, true);
    assert_int_equal(harness_count(&s, 3, WIRE_REQUEST_VOTE_RESULT), 0);
    assert_true(harness_gives_vote(&s, 2, term, 1, 1, true));
    (void)await_request();
    assert_true(harness_gives_vote(&s, 3, term, 1, 1, true));
}

static void test_election_granted_pre_votes_delay_one_attempt(void **state)
{
    (void)state;
    (void)await_request();
    for (int i = 0; i < 3; i++) {
        s.r->log->stats.recent_write_us = 1000 * 1000;
        assert_true(
            harness_gives_vote(&s, 3, replica_term(s.r) + 1, 1, 1, true));
    }
    assert_in_range(await_request(), 2000 + TIMEOUT_MS, 2000 + 2 * TIMEOUT_MS);
    assert_in_range(await_request(), TIMEOUT_MS, 2 * TIMEOUT_MS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_election_granted_pre_votes_delay_one_attempt),
        TEST(test_election_restarted_peer_waits_for_the_backoff),
        TEST(test_election_failed_terms_grow_up_to_a_bound),
        TEST(test_election_pre_votes_keep_the_timeout),
        TEST(test_election_leader_restores_the_timeout),
        TEST(test_election_slow_write_extends_the_term),
        TEST(test_election_longest_delay_stays_random),
        TEST(test_election_pre_vote_during_the_delay_is_ignored),
        TEST(test_election_leader_without_a_commit_keeps_the_backoff),
        TEST(test_election_pre_vote_of_a_rival_is_ignored),
        TEST(test_election_pre_vote_after_a_shorter_backoff_succeeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
