/* Pulses: the time that a leader asks for, and when a follower suspects it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

enum { MIN_MS = 75, MAX_MS = 300, INTERVAL_MS = 18 };
#define GRACE_MS UINT64_C(1024) /* for 64 MiB */

static struct harness s;

static int close_harness(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

static uint64_t timeout_ms(void)
{
    return harness_status(&s).election_timeout_ms;
}

/* ---- the leader ---- */

/* Node 2 knows pulses, and node 3 does not. */
static void lead(uint64_t trip_us)
{
    struct wire_message m = harness_message(WIRE_HEALTH);

    harness_lead(&s);
    m.as.health.space_bytes = UINT64_MAX;
    harness_receive(&s, 2, &m);
    m = harness_message(WIRE_PULSE_RESULT);
    m.as.pulse.sent_us = s.now_ms * 1000 - trip_us;
    harness_receive(&s, 2, &m);
}

static uint64_t asked_ms(void)
{
    return harness_last(&s, 2, WIRE_PULSE)->as.pulse.timeout_ms;
}

static void test_pulse_asks_for_four_round_trips_more(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    lead(50000);
    harness_advance(&s, 4 * INTERVAL_MS);
    assert_int_equal(harness_count(&s, 2, WIRE_PULSE), 4);
    assert_int_equal(harness_count(&s, 3, WIRE_PULSE), 0);
    assert_int_equal(asked_ms(), MIN_MS + 200);
}

static void test_pulse_keeps_a_long_election_timeout(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    s.options.election_timeout_ms = 400;
    harness_reopen(&s);
    lead(100);
    harness_advance(&s, 100);
    assert_int_equal(asked_ms(), 400);
}

static void test_pulse_announces_an_expected_stall_at_once(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    lead(100);
    replica_expect_stall(s.r);
    assert_int_equal(asked_ms(), MAX_MS);
    for (unsigned i = 0; i < 11; i++) {
        harness_advance(&s, 100);
        harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    }
    assert_int_equal(asked_ms(), MIN_MS);
}

static void commit(void)
{
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
}

/* Run a write or read after all earlier grace periods have ended. Returns the
 * grace period that it asks for. */
static uint64_t grace_for(const char *text)
{
    const struct command *c;
    struct line l;

    while (s.now_ms < s.r->pulse.stall_until_ms || replica_grace_ms(s.r) > 0) {
        harness_advance(&s, 100);
        commit();
        harness_clear_sent(&s);
    }
    harness_advance(&s, INTERVAL_MS);
    line_parse(&l, text);
    c = command_find(l.argv[0]);
    if ((c->flags & COMMAND_WRITE) != 0) {
        assert_int_equal(propose_line(s.leader, text, 0), 0);
        commit();
        assert_int_equal(replica_applied(s.r), raftlog_last_index(s.r->log));
    } else {
        struct command_env env =
            command_env_for(machine_store(s.r->machine), LEVEL_MAX, 0);
        struct buffer reply = {0};

        command_run(c, &env, l.argc, l.argv, &reply);
        buffer_close(&reply);
    }
    line_clear(&l);
    return asked_ms() >> 32;
}

static void test_pulse_grace_follows_what_a_request_makes(void **state)
{
    enum { LARGE_MS = 64 }; /* for 4 MiB */
    static const struct {
        const char *line;
        bool is_large;
    } cases[] = {
        {"SETBIT near 9999 1", false},
        {"SETBIT a 40000000 1", true},
        {"SETBIT a 39999999 1", false}, /* in place */
        {"EVAL redis.call([[setbit]],[[a]],1,1) 0", false},
        {"GETRANGE a 0 99", false},
        {"EXPIRE a 9999", false},
        {"SETRANGE b 5000000 x", true},
        {"SETRANGE b 6000000 x", true}, /* it moves */
        {"BITFIELD c SET u8 40000000 1", true},
        {"EVAL redis.call([[setbit]],[[d]],40000000,1) 0", true},
        {"BITOP NOT e a", true},
        {"COPY a f", true},
        {"APPEND f x", true}, /* it is shared with the original */
        {"APPEND f x", false},
        {"GET a", true},
        {"GETRANGE a 0 -1", true},
        {"MGET near a", true},
        {"DUMP a", true},
        {"BITCOUNT a", true},
        {"EVAL redis.call([[rpush]],[[q]],redis.call([[get]],[[a]])) 0", true},
        {"LMOVE q r LEFT LEFT", true},
        {"RPUSH r x y", false},
        {"LPOP r", true},
        {"LPOP r", false}, /* the large element is gone */
        {"EVAL redis.call([[hset]],[[h]],1,redis.call([[get]],[[a]])) 0", true},
        {"HSET h 2 x", false},
        {"HGET h 2", false},
        {"HEXISTS h 1", false},
        {"HKEYS h", false},
        {"HGET h 1", true},
        {"HMGET h 1", true},
        {"HVALS h", true},
        {"HGETALL h", true},
        {"DUMP h", true},
        {"EVAL redis.call([[sadd]],[[s]],redis.call([[get]],[[a]])) 0", true},
        {"SISMEMBER s x", false},
        {"SMEMBERS s", true},
        {"SUNION s s", true},
        {"SUNIONSTORE t s s", true},
        {"SORT s ALPHA", true},
        {"SADD set aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", false},
        {"SRANDMEMBER set -100000", true}};

    (void)state;
    harness_open(&s, 1, 3);
    lead(100);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint64_t ms = grace_for(cases[i].line);

        if (cases[i].is_large ? ms < LARGE_MS : ms > 0) {
            fail_msg("%s asks for %u ms", cases[i].line, (unsigned)ms);
        }
    }
}

/* Otherwise steady reads would prolong each failover. */
static void test_pulse_grace_for_a_step_ends_with_the_step(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    lead(100);
    assert_true(grace_for("SETBIT a 40000000 1") > 0);
    harness_advance(&s, INTERVAL_MS);
    assert_int_equal(asked_ms(), MIN_MS);
    assert_true(replica_grace_ms(s.r) > 0); /* the followers apply it too */

    assert_true(grace_for("GET a") > 0);
    assert_int_equal((uint32_t)asked_ms(), MAX_MS);
    harness_advance(&s, INTERVAL_MS);
    assert_int_equal(asked_ms(), MIN_MS);
    assert_int_equal(replica_grace_ms(s.r), 0);
}

static void test_pulse_of_a_large_entry_postpones_stepping_down(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    lead(100);
    replica_expect_bytes(s.r, 64 << 20);
    assert_int_equal(asked_ms(), GRACE_MS << 32 | MAX_MS);
    harness_advance(&s, GRACE_MS);
    assert_true(replica_is_leader(s.r));
    for (unsigned i = 0; i < 30; i++) {
        replica_expect_bytes(s.r, 64 << 20);
        harness_advance(&s, 100);
    }
    assert_false(replica_is_leader(s.r));
}

/* Else a leader that hands over because its disk stalls would seem to have been
 * silent, and the followers would wait longer for ten minutes. */
static void test_pulse_of_a_replaced_leader_does_not_wait_for_disk(void **state)
{
    size_t n;
    (void)state;
    harness_open(&s, 1, 3);
    lead(100);
    n = harness_count(&s, 2, WIRE_PULSE);
    harness_append(&s, 3, 9, 1, 1, 1, "", 9, 3);
    assert_false(replica_is_leader(s.r));
    assert_false(raftlog_hard_state_durable(s.r->log));
    assert_int_equal(harness_count(&s, 2, WIRE_PULSE), n + 1);
}

/* ---- a follower ---- */

/* A pulse of leader 2 arrives after this time. */
static void pulse_after(uint64_t ms, uint64_t asked)
{
    struct wire_message m = harness_message(WIRE_PULSE);

    s.now_ms += ms;
    m.as.pulse.term = 2;
    m.as.pulse.timeout_ms = asked;
    harness_receive(&s, 2, &m);
}

static void pulse_for(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i += INTERVAL_MS) {
        pulse_after(INTERVAL_MS, MIN_MS);
    }
}

static void follow(void)
{
    harness_follow(&s, 3);
    pulse_for(3000);
    harness_settle(&s);
}

static bool has_reported(void)
{
    const struct wire_message *m = harness_last(&s, 3, WIRE_LEADER_LOST);

    return m != NULL && m->as.leader_lost.leader_id == 2;
}

/* The follower then stalls, as it copies the entry. */
static void test_pulse_answer_early_in_the_grace_period_counts(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    lead(100);
    for (unsigned ms = 0; ms < GRACE_MS + 2 * MAX_MS; ms += 50) {
        replica_expect_bytes(s.r, 64 << 20);
        harness_advance(&s, 50);
        if (ms == 500) {
            harness_ack(&s, 2, replica_term(s.r),
                        harness_status(&s).last_index);
        }
    }
    assert_true(replica_is_leader(s.r));
}

static void test_pulse_silence_begins_after_the_grace_period(void **state)
{
    (void)state;
    follow();
    pulse_after(INTERVAL_MS, GRACE_MS << 32 | MAX_MS);
    harness_advance(&s, GRACE_MS);
    assert_false(has_reported());
    assert_int_equal(replica_leader(s.r), 2);
    harness_advance(&s, MAX_MS);
    assert_true(has_reported());
}

static void test_pulse_silence_is_reported_and_withdrawn(void **state)
{
    (void)state;
    follow();
    harness_advance(&s, MIN_MS - 1);
    assert_false(has_reported());
    harness_advance(&s, 1);
    assert_true(has_reported());
    harness_append(&s, 2, 2, 3, 2, 3, "", 2, 0);
    assert_false(has_reported());
}

static void test_pulse_of_an_earlier_leader_is_ignored(void **state)
{
    (void)state;
    follow();
    harness_append(&s, 2, 3, 3, 2, 3, "", 2, 0);
    pulse_after(0, MIN_MS);
    harness_advance(&s, MAX_MS - 1);
    assert_false(has_reported());
}

static void test_pulse_own_pause_is_no_silence(void **state)
{
    (void)state;
    follow();
    s.now_ms += 2 * MIN_MS;
    harness_advance(&s, 2 * INTERVAL_MS);
    assert_false(has_reported());
    harness_advance(&s, INTERVAL_MS);
    assert_true(has_reported());
}

static void test_pulse_gap_is_remembered_for_ten_minutes(void **state)
{
    (void)state;
    follow();
    pulse_after(60, MIN_MS);
    pulse_for(10 * 60000 - 1000);
    assert_int_equal(timeout_ms(), 120);
    pulse_for(62000);
    assert_int_equal(timeout_ms(), MIN_MS);
}

static void test_pulse_outage_and_expected_stall_are_ignored(void **state)
{
    (void)state;
    follow();
    pulse_after(1, MAX_MS);
    assert_int_equal(timeout_ms(), MAX_MS);
    pulse_after(200, MIN_MS);
    pulse_after(MAX_MS, MIN_MS);
    pulse_after(200, MIN_MS); /* TCP resumes another lane */
    assert_int_equal(timeout_ms(), MIN_MS);
}

#define TEST(name) cmocka_unit_test_teardown(test_pulse_##name, close_harness)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(asks_for_four_round_trips_more),
        TEST(keeps_a_long_election_timeout),
        TEST(announces_an_expected_stall_at_once),
        TEST(of_a_replaced_leader_does_not_wait_for_disk),
        TEST(grace_follows_what_a_request_makes),
        TEST(grace_for_a_step_ends_with_the_step),
        TEST(of_a_large_entry_postpones_stepping_down),
        TEST(answer_early_in_the_grace_period_counts),
        TEST(silence_begins_after_the_grace_period),
        TEST(silence_is_reported_and_withdrawn),
        TEST(of_an_earlier_leader_is_ignored),
        TEST(own_pause_is_no_silence),
        TEST(gap_is_remembered_for_ten_minutes),
        TEST(outage_and_expected_stall_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
