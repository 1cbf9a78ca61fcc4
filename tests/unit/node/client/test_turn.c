/* The order of waiters on several nodes, and what happens if one of them fails.
 */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/blocking/turn.h"
#include "node/session/core.h"

#define POPPED(element) "*2\r\n$1\r\nl\r\n$1\r\n" element "\r\n"

enum { TURN_MS = TIMEOUT_MS / 20 + 1 };

struct pair {
    struct node *leader, *follower;
};

/* Each node has a waiter, and that of the follower is older. */
static struct pair open_waiting(void **state, const char *line)
{
    struct pair p = {open_leader(state), open_follower(state)};

    meet(p.leader, p.follower);
    run(p.follower->a, "BLPOP l 0", "");
    exchange_notes(p.leader, p.follower);
    run(p.leader->a, line, "");
    exchange_notes(p.leader, p.follower);
    return p;
}

static void assert_pops_nothing(struct node *leader)
{
    assert_int_equal(leader->replica.n_entries, leader->replica.n_applied);
}

static void test_turn_oldest_waiter_of_any_node_is_served(void **state)
{
    struct pair p = open_waiting(state, "BLPOP l 0");

    run(p.leader->b, "RPUSH l x", ":1\r\n");
    assert_int_equal(p.leader->replica.n_entries, 1);
    apply_of(p.follower, p.leader, 0);
    deliver(p.follower, p.follower->replica.n_frames - 1, p.leader);
    apply(p.leader, 1);
    apply_of(p.follower, p.leader, 1);
    expect(p.follower->a, POPPED("x"));

    run(p.follower->a, "BLPOP l 0", "");
    exchange_notes(p.leader, p.follower);
    run(p.leader->b, "RPUSH l y", ":1\r\n");
    expect(p.leader->a, POPPED("y"));
    apply_of(p.follower, p.leader, 2);
    assert_int_equal(stats_of(p.follower).n_forwarded, 1);
}

static void test_turn_enough_elements_delay_nobody(void **state)
{
    struct pair p = open_waiting(state, "BLPOP l 0");

    run(p.leader->b, "RPUSH l x y", ":2\r\n");
    expect(p.leader->a, POPPED("x"));
}

static void test_turn_pop_that_is_not_applied_here_still_counts(void **state)
{
    struct pair p = {open_leader(state), open_follower(state)};

    meet(p.leader, p.follower);
    run(p.leader->a, "BLPOP l 0", "");
    exchange_notes(p.leader, p.follower);
    run(p.follower->a, "BLPOP l 0", "");
    run(p.leader->b, "RPUSH l x", ":1\r\n");
    exchange_notes(p.leader, p.follower);
    apply_of(p.follower, p.leader, 0);
    apply_of(p.follower, p.leader, 1);
    assert_int_equal(stats_of(p.follower).n_forwarded, 0);
    assert_false(turn_is_awaited(service_core(p.follower->service)));
}

static void test_turn_early_result_causes_no_futile_pop(void **state)
{
    struct pair p = {open_leader(state), open_follower(state)};

    run(p.follower->a, "BLPOP l 0", "");
    run(p.follower->b, "BLPOP l 0", "");
    run(p.leader->b, "RPUSH l x", ":1\r\n");
    apply_of(p.follower, p.leader, 0);
    deliver(p.follower, 0, p.leader);
    apply(p.leader, 1);
    deliver(p.leader, 0, p.follower);
    expect(p.follower->a, POPPED("x"));
    apply_of(p.follower, p.leader, 1);
    assert_int_equal(stats_of(p.follower).n_forwarded, 1);
}

static void test_turn_waiter_without_memory_delays_nobody(void **state)
{
    struct pair p = open_waiting(state, "BLPOP l 0");

    run(p.leader->b, "RPUSH l x", ":1\r\n");
    apply_of(p.follower, p.leader, 0);
    p.leader->replica.n_accepted_max = 0;
    p.leader->replica.propose_rv = ERR_MEMORY;
    deliver(p.follower, p.follower->replica.n_frames - 1, p.leader);
    p.leader->replica.n_accepted_max = FAKE_MAX;
    deliver(p.leader, p.leader->replica.n_frames - 1, p.follower);
    exchange_notes(p.leader, p.follower);
    settle(p.leader);
    expect(p.leader->a, POPPED("x"));
    expect(p.follower->a, "");
}

static void test_turn_frozen_peer_delays_only_one_element(void **state)
{
    struct pair p = open_waiting(state, "BLPOP l 0");

    run(p.leader->b, "RPUSH l x", ":1\r\n");
    pass(p.leader, TURN_MS - 1);
    assert_pops_nothing(p.leader);
    pass(p.leader, 1);
    run(p.leader->a, "BLPOP l 0", POPPED("x"));
    exchange_notes(p.leader, p.follower); /* it has not caught up */
    run(p.leader->b, "RPUSH l y", ":1\r\n");
    run(p.leader->a, "BLPOP l 0", POPPED("y"));

    for (unsigned i = 0; i < 4; i++) {
        apply_barrier(p.follower, 5);
    }
    pass(p.follower, SERVICE_RETRY_MS);
    exchange_notes(p.leader, p.follower);
    run(p.leader->b, "RPUSH l z", ":1\r\n");
    expect(p.leader->a, "");
}

static void test_turn_disconnected_peer_delays_nothing(void **state)
{
    struct pair p = open_waiting(state, "BLPOP l 0");

    run(p.leader->b, "RPUSH l x", ":1\r\n");
    p.leader->events.peer(p.leader->events.ctx, 2, false);
    settle(p.leader);
    expect(p.leader->a, POPPED("x"));
}

static void test_turn_waiter_that_leaves_passes_it_on(void **state)
{
    struct pair p = open_waiting(state, "BLPOP l 0");

    run(p.leader->b, "RPUSH l x", ":1\r\n");
    hang_up(p.follower->a);
    exchange_notes(p.leader, p.follower);
    settle(p.leader);
    expect(p.leader->a, POPPED("x"));
}

static void test_turn_timeout_takes_the_element(void **state)
{
    struct pair p = open_waiting(state, "BLPOP l 0.01");

    run(p.leader->b, "RPUSH l x", ":1\r\n");
    pass(p.leader, 11);
    settle(p.leader);
    expect(p.leader->a, POPPED("x"));
}

static void test_turn_lost_note_is_repaired(void **state)
{
    struct pair p = {open_leader(state), open_follower(state)};

    meet(p.leader, p.follower);
    p.follower->replica.cut = 1 << 1;
    run(p.follower->a, "BLPOP l 0", "");
    pass(p.follower, 0);
    p.follower->replica.cut = 0;
    pass(p.follower, SERVICE_RETRY_MS);
    exchange_notes(p.leader, p.follower);
    run(p.leader->a, "BLPOP l 0", "");
    run(p.leader->b, "RPUSH l x", ":1\r\n");
    expect(p.leader->a, "");
}

/* The link from the older waiter's node to that of the younger is slow. */
static void test_turn_round_relays_that_a_waiter_was_served(void **state)
{
    struct node *leader = open_leader(state), *older = open_follower(state);
    struct node *younger = open_node(state, 3, defaults_service());

    meet(leader, older);
    meet(leader, younger);
    meet(older, younger);
    run(older->a, "BLPOP l 0", "");
    exchange_notes(older, younger);
    run(younger->a, "BLPOP l 0", "");

    run(leader->b, "RPUSH l x", ":1\r\n");
    apply_of(older, leader, 0);
    deliver(older, older->replica.n_frames - 1, leader);
    apply(leader, 1);
    apply_of(older, leader, 1);
    expect(older->a, POPPED("x"));
    exchange_notes(older, leader);

    run(leader->b, "RPUSH l y", ":1\r\n");
    for (unsigned i = 0; i < 3; i++) {
        apply_of(younger, leader, i);
    }
    assert_int_equal(stats_of(younger).n_forwarded, 0);
    wake_await_round(leader->b->session,
                     peers_all(service_core(leader->service)));
    exchange_notes(leader, younger);
    assert_int_equal(stats_of(younger).n_forwarded, 1);
    exchange_notes(leader, older);
    assert_int_equal(service_core(leader->service)->wakes.n_ended, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_turn_oldest_waiter_of_any_node_is_served),
        TEST(test_turn_enough_elements_delay_nobody),
        TEST(test_turn_pop_that_is_not_applied_here_still_counts),
        TEST(test_turn_early_result_causes_no_futile_pop),
        TEST(test_turn_waiter_without_memory_delays_nobody),
        TEST(test_turn_frozen_peer_delays_only_one_element),
        TEST(test_turn_disconnected_peer_delays_nothing),
        TEST(test_turn_waiter_that_leaves_passes_it_on),
        TEST(test_turn_timeout_takes_the_element),
        TEST(test_turn_lost_note_is_repaired),
        TEST(test_turn_round_relays_that_a_waiter_was_served),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
