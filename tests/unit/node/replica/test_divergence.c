/* Comparing state hashes: when a node stops, and when it must not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/harness.h"

static struct harness s;

/* Node 1 of 3 follows node 2, and has applied entries through `last`. */
static void follow(uint64_t last)
{
    harness_follow(&s, 2);
    harness_connect_all(&s);
    for (uint64_t i = 2; i < last; i += 2) {
        harness_append(&s, 2, 2, i, 2, i + 2, "cc", 2, 3);
        harness_clear_sent(&s);
    }
    harness_settle(&s);
    assert_int_equal(replica_applied(s.r), last);
}

static void write_and_pause(void *ctx)
{
    (void)ctx;
    assert_int_equal(store_set(machine_store(s.r->machine), 0,
                               bytes_of("dirty"), bytes_of("v"), 0, 0),
                     0);
    (void)machine_pause(s.r->machine);
}

static void tried(void *ctx, int error)
{
    (void)ctx;
    assert_int_equal(error, 0);
}

/* Let the node ask; returns the answer of a voter that agrees. */
static struct wire_message ask(void)
{
    struct wire_message m;
    harness_clear_sent(&s);
    s.now_ms += DIVERGENCE_ASK_MS;
    replica_compare_states(s.r);
    replica_compare_states(s.r);
    assert_int_equal(harness_count(&s, 2, WIRE_STATE_HASH), 1);
    m = *harness_last(&s, 2, WIRE_STATE_HASH);
    m.type = WIRE_STATE_HASH_RESULT;
    return m;
}

static void answer(uint64_t from, struct wire_message m, uint64_t difference)
{
    m.as.state.hashes[0].hash.high += difference;
    m.as.state.hashes[1].hash.high += difference;
    harness_receive(&s, from, &m);
}

static void expect(enum replica_divergence state, uint64_t verified_index)
{
    assert_int_equal(harness_status(&s).divergence, state);
    assert_int_equal(harness_status(&s).verified_index, verified_index);
    assert_int_equal(s.n_diverged, state == REPLICA_DIVERGED);
}

static void test_divergence_from_a_majority_is_reported_once(void **state)
{
    (void)state;
    follow(4);
    answer(2, ask(), 1);
    answer(2, ask(), 1);
    expect(REPLICA_UNDECIDED, 0);
    answer(3, ask(), 1);
    answer(3, ask(), 1);
    expect(REPLICA_DIVERGED, 0);
    harness_close(&s);
}

static void test_divergence_of_one_peer_is_ignored(void **state)
{
    (void)state;
    follow(4);
    answer(2, ask(), 1);
    answer(3, ask(), 0);
    expect(REPLICA_AGREES, 4);
    harness_close(&s);
}

static void test_divergence_without_a_majority_stops_no_node(void **state)
{
    (void)state;
    follow(4);
    answer(2, ask(), 1);
    answer(3, ask(), 2);
    replica_peer(s.r, 4, true); /* no voter */
    answer(4, ask(), 1);
    expect(REPLICA_UNDECIDED, 0);
    replica_peer(s.r, 3, false);
    replica_peer(s.r, 3, true);
    answer(2, ask(), 2); /* the answer of node 3 is from before its restart */
    expect(REPLICA_UNDECIDED, 0);
    replica_peer(s.r, 2, false);
    expect(REPLICA_AGREES, 0);
    harness_close(&s);
}

static void test_divergence_at_another_term_is_ignored(void **state)
{
    struct wire_message m;
    (void)state;
    follow(4);
    m = ask();
    m.as.state.hashes[1].term++;
    answer(2, m, 1);
    answer(3, m, 1);
    expect(REPLICA_AGREES, 0);
    harness_close(&s);
}

static void test_divergence_by_an_old_configuration_is_ignored(void **state)
{
    struct wire_message m;
    (void)state;
    follow(4);
    m = ask();
    m.as.state.configuration_index++;
    answer(2, m, 1);
    answer(3, m, 1);
    expect(REPLICA_AGREES, 0);
    harness_close(&s);
}

static void test_divergence_ahead_of_the_others_is_reported(void **state)
{
    const uint64_t step = DIVERGENCE_INTERVAL;
    struct wire_message m;
    (void)state;
    follow(2 * step + 2);
    m = ask();
    memset(m.as.state.hashes, 0, sizeof m.as.state.hashes);
    m.as.state.applied_index = 2 * step + 1;
    answer(2, m, 0);
    m.as.state.applied_index = step + 5;
    answer(3, m, 0);
    m = ask();
    assert_int_equal(m.as.state.hashes[0].index, step);
    m.as.state.hashes[1].index = 0;
    answer(2, m, 1);
    answer(3, m, 1);
    expect(REPLICA_DIVERGED, 0);
    harness_close(&s);
}

static void test_divergence_question_gets_only_known_hashes(void **state)
{
    struct wire_message m = harness_message(WIRE_STATE_HASH);
    const struct wire_message *result;
    struct checksum128 committed;
    (void)state;
    follow(DIVERGENCE_INTERVAL + 2);
    m.as.state.hashes[0].index = DIVERGENCE_INTERVAL;
    m.as.state.hashes[1].index = DIVERGENCE_INTERVAL + 1;
    harness_receive(&s, 3, &m);
    result = harness_last(&s, 3, WIRE_STATE_HASH_RESULT);
    assert_int_equal(result->as.state.hashes[0].index, DIVERGENCE_INTERVAL);
    assert_int_equal(result->as.state.hashes[1].index, 0);
    /* The same place in the ring; the state in the middle of a trial. */
    m.as.state.hashes[0].index *= DIVERGENCE_CHECKPOINTS + 1;
    m.as.state.hashes[1].index = DIVERGENCE_INTERVAL + 2;
    committed = store_hash(machine_store(s.r->machine));
    machine_try(s.r->machine,
                &(struct machine_task){NULL, write_and_pause, tried});
    divergence_asked(s.r, &(struct wire_message){.from = 3, .as = m.as});
    result = harness_last(&s, 3, WIRE_STATE_HASH_RESULT);
    assert_int_equal(result->as.state.hashes[0].index, 0);
    assert_int_equal(result->as.state.hashes[1].index, DIVERGENCE_INTERVAL + 2);
    assert_true(checksum128_equal(result->as.state.hashes[1].hash, committed));
    harness_close(&s);
}

static void test_divergence_that_is_undecided_sends_no_snapshot(void **state)
{
    (void)state;
    follow(4);
    harness_snapshot(&s);
    answer(2, ask(), 1);
    snapshots_offer(s.r->snapshots, 3, 2);
    assert_null(harness_last(&s, 3, WIRE_INSTALL_SNAPSHOT));
    replica_peer(s.r, 2, false);
    snapshots_offer(s.r->snapshots, 3, 2);
    assert_non_null(harness_last(&s, 3, WIRE_INSTALL_SNAPSHOT));
    harness_close(&s);
}

static void test_divergence_of_a_frozen_peer_stops_counting(void **state)
{
    struct wire_message m = harness_message(WIRE_HEALTH);
    (void)state;
    follow(4);
    m.as.health.ready = true;
    m.as.health.space_bytes = UINT64_MAX;
    harness_receive(&s, 2, &m);
    answer(2, ask(), 1);
    s.now_ms += 10 * HEALTH_SILENT_MS; /* a pause of this node */
    harness_advance(&s, HEALTH_SILENT_MS / 2);
    assert_int_equal(divergence_state(s.r), REPLICA_UNDECIDED);
    harness_advance(&s, HEALTH_SILENT_MS);
    assert_int_equal(divergence_state(s.r), REPLICA_AGREES);
    harness_receive(&s, 2, &m);
    assert_int_equal(divergence_state(s.r), REPLICA_UNDECIDED);
    harness_close(&s);
}

static void test_divergence_checkpoint_ignores_a_loading_voter(void **state)
{
    struct wire_message m = harness_message(WIRE_FITNESS);
    uint8_t flags = 8;
    (void)state;
    follow(DIVERGENCE_INTERVAL + 2);
    answer(2, ask(), 0);
    assert_int_equal(ask().as.state.hashes[0].index, 0);
    m.from = 3;
    m.as.fitness.links = (struct bytes){&flags, 1};
    diagnosis_received(s.r, &m);
    assert_int_equal(ask().as.state.hashes[0].index, DIVERGENCE_INTERVAL);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_divergence_of_a_frozen_peer_stops_counting),
        cmocka_unit_test(test_divergence_from_a_majority_is_reported_once),
        cmocka_unit_test(test_divergence_of_one_peer_is_ignored),
        cmocka_unit_test(test_divergence_without_a_majority_stops_no_node),
        cmocka_unit_test(test_divergence_at_another_term_is_ignored),
        cmocka_unit_test(test_divergence_by_an_old_configuration_is_ignored),
        cmocka_unit_test(test_divergence_ahead_of_the_others_is_reported),
        cmocka_unit_test(test_divergence_question_gets_only_known_hashes),
        cmocka_unit_test(test_divergence_that_is_undecided_sends_no_snapshot),
        cmocka_unit_test(test_divergence_checkpoint_ignores_a_loading_voter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
