/* The time of a majority, and the rewind of the replicated clock to it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

enum { HOUR_MS = 3600000 };

static struct harness s;
static uint64_t true_base_ms;

static uint64_t true_ms(void)
{
    return true_base_ms + s.now_ms;
}

/* Open node 1 of n, with a clock that is ahead by error_ms. */
static void open_node(unsigned n, int64_t error_ms)
{
    harness_open(&s, 1, n);
    true_base_ms = s.clock_ms - s.now_ms;
    s.clock_ms += (uint64_t)error_ms;
    s.plays_clocks = true;
    harness_connect_all(&s);
    harness_settle(&s);
}

static int close_node(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

/* A voter answers without delay. */
static void answer(uint64_t id, int64_t error_ms, uint64_t agreed_ms)
{
    struct wire_message m = harness_message(WIRE_CLOCK_RESULT);

    harness_advance(&s, 1);
    m.as.clock.asked_ms = s.now_ms;
    m.as.clock.wall_ms = true_ms() + (uint64_t)error_ms;
    m.as.clock.agreed_ms = agreed_ms;
    harness_receive(&s, id, &m);
}

static void assert_error(int64_t error_ms)
{
    assert_int_equal(cluster_time_now(s.r), true_ms() + (uint64_t)error_ms);
}

static void test_cluster_time_moves_only_with_a_majority(void **state)
{
    (void)state;
    open_node(5, 0);
    answer(2, 0, 0);
    answer(3, 0, 0);
    s.clock_ms += HOUR_MS;
    answer(2, HOUR_MS, 0);
    assert_error(0);
    assert_int_equal(harness_status(&s).clock_offset_ms, HOUR_MS);
    answer(4, HOUR_MS, 0);
    assert_error(HOUR_MS);
}

static void test_cluster_time_old_sample_is_ignored(void **state)
{
    (void)state;
    open_node(3, 0);
    answer(2, 0, 0);
    answer(3, -HOUR_MS, 0);
    harness_advance(&s, 1000 + s.r->options.election_timeout_ms);
    answer(2, -HOUR_MS, 0);
    assert_error(0);
}

static void test_cluster_time_fast_monotonic_clock_is_corrected(void **state)
{
    (void)state;
    open_node(3, 0);
    for (unsigned i = 0; i < 10; i++) {
        harness_advance(&s, 200);
        true_base_ms -= 100;
        answer(2, 0, 0);
        answer(3, 0, 0);
        assert_error(0);
    }
}

static void test_cluster_time_dispute_takes_the_earlier_clock(void **state)
{
    (void)state;
    open_node(3, HOUR_MS);
    answer(2, 0, 0);
    assert_error(0);
    assert_false(cluster_time_is_far_before(s.r, s.clock_ms + HOUR_MS));
}

static void test_cluster_time_agreed_by_a_voter_is_adopted(void **state)
{
    (void)state;
    open_node(3, -HOUR_MS);
    answer(2, 0, true_ms() + 1);
    assert_error(0);
}

static void test_cluster_time_unknown_delays_writes(void **state)
{
    (void)state;
    open_node(3, 0);
    harness_lead(&s);
    assert_int_equal(propose_line(s.leader, "SET k v", 0), ERR_BUSY);
    answer(2, 0, 0);
    assert_int_equal(propose_line(s.leader, "SET k v", true_ms()), 0);
}

static void test_cluster_time_rewind_needs_samples_of_its_term(void **state)
{
    (void)state;
    open_node(3, 0);
    answer(2, 0, 0);
    harness_lead(&s);
    assert_false(cluster_time_is_far_before(s.r, true_ms() + HOUR_MS));
    answer(2, 0, 0);
    assert_true(cluster_time_is_far_before(s.r, true_ms() + HOUR_MS));
}

/* All clocks step ahead, and the leader's falls back before it has a new sample
 * of node 3. */
static void test_cluster_time_rewind_ignores_sample_before_step(void **state)
{
    (void)state;
    open_node(3, 0);
    harness_lead(&s);
    assert_false(cluster_time_is_far_before(s.r, true_ms()));
    answer(3, 0, 0);
    answer(2, HOUR_MS, 0);
    assert_false(cluster_time_is_far_before(s.r, true_ms() + HOUR_MS));
    answer(2, HOUR_MS, 0);
    answer(3, HOUR_MS, 0);
    assert_false(cluster_time_is_far_before(s.r, true_ms() + HOUR_MS));
}

static void propose(const char *line)
{
    assert_int_equal(propose_line(s.leader, line, leader_clock(s.leader)), 0);
}

static void test_cluster_time_rewind_keeps_the_order_of_writes(void **state)
{
    struct store *store;

    (void)state;
    open_node(1, 0);
    store = machine_store(s.r->machine);
    assert_int_equal(level_raise(store, LEVEL_5), 0);
    propose("SET expired v PX 1000");
    harness_settle(&s);
    s.clock_ms += HOUR_MS;
    propose("SET before v PX 1000");
    harness_settle(&s);
    s.clock_ms -= HOUR_MS;
    expiry_tick(s.leader);
    propose("EVAL \"redis.call('set','after',1,'px',1000)\" 0");
    harness_advance(&s, 10);
    harness_settle(&s);
    assert_null(store_get(store, 0, bytes_of("expired")));
    assert_int_equal(store_count(store), 2);
    assert_in_range(store_next_expiry(store), true_ms(), true_ms() + 1000);
    /* A read from before the rewind does not wait for its time. */
    assert_true(expiry_advance_clock(s.leader, true_ms() + HOUR_MS));
    harness_reopen(&s);
    assert_int_equal(leader_clock(s.leader), true_ms());
}

static void test_cluster_time_rewind_waits_for_level_5(void **state)
{
    (void)state;
    open_node(1, 0);
    s.clock_ms += HOUR_MS;
    propose("SET k v");
    s.clock_ms -= HOUR_MS;
    harness_advance(&s, 300);
    assert_true(machine_clock(s.r->machine) > true_ms());
    assert_int_equal(level_raise(machine_store(s.r->machine), LEVEL_5), 0);
    harness_advance(&s, 300);
    assert_true(machine_clock(s.r->machine) <= true_ms());
}

static void test_cluster_time_step_of_own_clock_delays_writes(void **state)
{
    uint64_t index;

    (void)state;
    open_node(3, 0);
    harness_lead(&s);
    answer(2, 0, 0);
    harness_advance(&s, 1);
    index = replica_last_index(s.r);
    s.clock_ms += HOUR_MS;
    propose("SET k v PX 1000");
    harness_advance(&s, 10);
    assert_int_equal(replica_last_index(s.r), index);
    answer(2, HOUR_MS, 0);
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), index + 1);
    assert_int_equal(machine_next_expiry(s.r->machine), s.clock_ms + 1000);
}

#define TEST(name) cmocka_unit_test_teardown(name, close_node)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_cluster_time_moves_only_with_a_majority),
        TEST(test_cluster_time_old_sample_is_ignored),
        TEST(test_cluster_time_fast_monotonic_clock_is_corrected),
        TEST(test_cluster_time_dispute_takes_the_earlier_clock),
        TEST(test_cluster_time_agreed_by_a_voter_is_adopted),
        TEST(test_cluster_time_unknown_delays_writes),
        TEST(test_cluster_time_rewind_needs_samples_of_its_term),
        TEST(test_cluster_time_rewind_ignores_sample_before_step),
        TEST(test_cluster_time_rewind_keeps_the_order_of_writes),
        TEST(test_cluster_time_rewind_waits_for_level_5),
        TEST(test_cluster_time_step_of_own_clock_delays_writes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
