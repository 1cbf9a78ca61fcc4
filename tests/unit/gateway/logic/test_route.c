/* The route "nearest" and the idle timer, with a far leader and a near follower
 * that answer only pings. */
#include "tests/lib/golden.h"

#include "tests/unit/gateway/logic/gateway_fixture.h"

enum { FAR, NEAR, FROZEN = 1000000 };

static struct played {
    uint64_t trip_ms, delay_us;
    uint8_t flags;
    unsigned n_pings;
} nodes[2];
static unsigned n_ticks;

static int set_up(void **state)
{
    (void)state;
    nodes[FAR] = (struct played){5, 1000, LINK_READY | LINK_LEADS, 0};
    nodes[NEAR] = (struct played){1, 1000, LINK_READY, 0};
    open_gateway_with(true);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    return close_gateway() ? 0 : -1;
}

static void put(unsigned node, struct link_head head, const char *body)
{
    uint8_t encoded[LINK_DOWN_BYTES];

    head.small = (uint32_t)strlen(body);
    link_encode_down(&head, encoded);
    gateway_node_input(gateway, node, (struct bytes){encoded, sizeof encoded});
    gateway_node_input(gateway, node, bytes_of(body));
    gateway_flush(gateway);
}

static void answer_if_due(unsigned i)
{
    const struct node *n = &gateway->nodes[i];

    if (!n->is_asked || now_ms < n->ping_ms + nodes[i].trip_ms) {
        return;
    }
    nodes[i].n_pings++;

    put(i, (struct link_head){.kind = LINK_OPTIONS}, "");
    put(i,
        (struct link_head){.kind = LINK_DELAY,
                           .client = n->ping_ms * 1000 + 1,
                           .number = nodes[i].delay_us},
        "");
    put(i,
        (struct link_head){.kind = LINK_STATUS,
                           .flags = nodes[i].flags | LINK_TRUSTED | LINK_MARK,
                           .client = 1,
                           .number = 1 << 20},
        "cluster1its name");
}

static void run(uint64_t ms)
{
    for (; ms > 0; ms--) {
        if (++now_ms >= gateway_deadline_ms(gateway)) {
            n_ticks++;
            gateway_timer(gateway);
            gateway_flush(gateway);
        }
        answer_if_due(FAR);
        answer_if_due(NEAR);
    }
}

static void expect(unsigned active, uint64_t n_moves)
{
    assert_ptr_equal(gateway->choice.active, &gateway->nodes[active]);
    assert_int_equal(gateway->stats.n_failovers, n_moves);
}

/* Let a client wait on the follower, until just after an idle ping. */
static struct caller *settle(const char *requests)
{
    struct caller *c;

    run(1000);
    expect(NEAR, 1);
    c = open_client(requests);
    run(1100);
    return c;
}

static void test_route_alike_distances_use_the_leader(void **state)
{
    (void)state;
    nodes[NEAR].trip_ms = nodes[FAR].trip_ms - 1;
    run(60000);
    expect(FAR, 0);
}

static void test_route_follower_that_declines_is_not_used(void **state)
{
    (void)state;
    nodes[NEAR].delay_us = 0;
    run(60000);
    expect(FAR, 0);
}

static void test_route_loss_of_the_node_in_use_retries_the_others(void **state)
{
    (void)state;
    settle("");
    for (unsigned i = 0; i < 2; i++) {
        gateway_node_failed(gateway, FAR, "connection refused");
        nodes[FAR].trip_ms = FROZEN;
        run(100);
    }
    assert_int_equal(gateway->nodes[FAR].state, NODE_DOWN);
    gateway_node_failed(gateway, NEAR, "end of file");
    gateway_flush(gateway);
    assert_int_equal(gateway->nodes[FAR].state, NODE_CONNECTING);
}

static void test_route_distance_at_the_threshold_causes_one_move(void **state)
{
    (void)state;
    nodes[FAR].trip_ms = 15;
    for (unsigned i = 0; i < 6; i++) {
        nodes[NEAR].trip_ms = 9 + i % 2;
        run(3 * TRIP_PERIOD_MS);
        expect(NEAR, 1);
    }
    nodes[NEAR].trip_ms = 15;
    run(3 * TRIP_PERIOD_MS);
    expect(FAR, 2);
}

static void test_route_slow_follower_is_left_until_it_recovers(void **state)
{
    (void)state;
    settle("GET k\n");
    nodes[NEAR].delay_us = 50000;
    run(UNFIT_MS / 2);
    expect(NEAR, 1);
    run(UNFIT_MS);
    expect(FAR, 2);
    run(60000);
    expect(FAR, 2);
    nodes[NEAR].delay_us = 1000;
    run(3000);
    expect(NEAR, 3);
}

static void test_route_slow_cluster_causes_no_move(void **state)
{
    (void)state;
    settle("GET k\n");
    nodes[NEAR].delay_us = nodes[FAR].delay_us = 50000;
    run(60000);
    expect(NEAR, 1);
}

static void test_route_unsteady_follower_causes_few_moves(void **state)
{
    (void)state;
    settle("GET k\n");
    for (unsigned i = 0; i < 100; i++) {
        nodes[NEAR].delay_us = i % 2 == 0 ? 50000 : 1000;
        run(3000);
    }
    assert_in_range(gateway->stats.n_failovers, 4, 8);
}

static void test_route_frozen_leader_does_not_attract(void **state)
{
    (void)state;
    settle("GET k\n");
    nodes[FAR].trip_ms = FROZEN;
    nodes[NEAR].flags = 0;
    run(2000);
    expect(NEAR, 1);
}

static void test_route_follower_without_a_leader_is_left(void **state)
{
    (void)state;
    settle("GET k\n");
    nodes[NEAR].flags = 0;
    run(400);
    expect(FAR, 2);
}

static void
test_route_request_after_a_sleep_leaves_a_frozen_follower(void **state)
{
    (void)state;
    settle("");
    assert_true(gateway->ticker.is_asleep);
    nodes[NEAR].trip_ms = FROZEN;
    (void)open_client("GET k\n");
    run(350);
    expect(FAR, 2);
}

static void test_route_cache_leaves_a_frozen_follower_at_once(void **state)
{
    struct caller *c = settle("CLIENT TRACKING ON\n");

    (void)state;
    put(NEAR,
        (struct link_head){.kind = LINK_REPLY,
                           .client = c->attachment.by_id.hash},
        "+OK\r\n");
    buffer_clear(caller_output(c));
    caller_consumed(c);
    run(2000);
    nodes[NEAR].trip_ms = FROZEN;
    run(350);
    expect(FAR, 2);
}

static void test_route_blocked_client_costs_one_tick_each_second(void **state)
{
    const struct caller *c = settle("XREAD BLOCK 0 STREAMS s $\n");

    (void)state;
    n_ticks = nodes[NEAR].n_pings = nodes[FAR].n_pings = 0;
    run(60000);
    assert_int_equal(n_ticks, 60);
    assert_int_equal(nodes[NEAR].n_pings, 60);
    assert_int_equal(nodes[FAR].n_pings, 30);
    assert_in_range(caller_quiet_ms(c), 61000, 61200);
    nodes[NEAR].trip_ms = FROZEN;
    run(IDLE_TICK_MS + 350);
    expect(FAR, 2);
}

static void test_route_client_in_an_outage_costs_few_ticks(void **state)
{
    const struct caller *c = settle("GET k\n");

    (void)state;
    nodes[NEAR].trip_ms = nodes[FAR].trip_ms = FROZEN;
    n_ticks = 0;
    run(10000);
    assert_in_range(n_ticks, 100, 130);
    assert_in_range(caller_quiet_ms(c), 11000, 11200);
}

static void test_route_pause_during_skipped_ticks_is_no_silence(void **state)
{
    (void)state;
    settle("GET k\n");
    nodes[NEAR].trip_ms = nodes[FAR].trip_ms = FROZEN;
    for (unsigned i = 0; i < 10; i++) {
        uint64_t before_ms = gateway_now_ms(gateway);

        now_ms += 5000;
        run(1);
        assert_true(gateway_now_ms(gateway) - before_ms < SILENCE_MIN_MS);
    }
}

static void test_route_input_after_a_pause_keeps_the_clock(void **state)
{
    uint64_t stopped_ms;

    (void)state;
    settle("GET k\n");
    nodes[NEAR].trip_ms = nodes[FAR].trip_ms = FROZEN;
    for (unsigned i = 0; i < 1000 && gateway->ticker.skipped_ms == 0; i++) {
        run(1);
    }
    assert_true(gateway->ticker.skipped_ms > 0);
    now_ms += 5000;
    stopped_ms = gateway_now_ms(gateway);
    gateway_flush(gateway);
    gateway_timer(gateway);
    assert_int_equal(gateway_now_ms(gateway), stopped_ms);
}

static void test_route_failover_connects_to_the_old_leader_later(void **state)
{
    (void)state;
    nodes[NEAR].delay_us = 0;
    run(1000);
    gateway_node_failed(gateway, FAR, "end of file");
    nodes[FAR].flags = LINK_READY;
    nodes[NEAR].flags |= LINK_LEADS;
    nodes_ping(gateway, &gateway->nodes[NEAR]);
    run(CONNECT_MAX_MS);
    expect(NEAR, 1);
    assert_int_equal(gateway->nodes[FAR].state, NODE_DOWN);
    run(IDLE_TICK_MS + 100);
    assert_int_equal(gateway->nodes[FAR].state, NODE_UP);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_route_alike_distances_use_the_leader),
        TEST(test_route_follower_that_declines_is_not_used),
        TEST(test_route_loss_of_the_node_in_use_retries_the_others),
        TEST(test_route_pause_during_skipped_ticks_is_no_silence),
        TEST(test_route_input_after_a_pause_keeps_the_clock),
        TEST(test_route_failover_connects_to_the_old_leader_later),
        TEST(test_route_client_in_an_outage_costs_few_ticks),
        TEST(test_route_distance_at_the_threshold_causes_one_move),
        TEST(test_route_slow_follower_is_left_until_it_recovers),
        TEST(test_route_slow_cluster_causes_no_move),
        TEST(test_route_unsteady_follower_causes_few_moves),
        TEST(test_route_frozen_leader_does_not_attract),
        TEST(test_route_follower_without_a_leader_is_left),
        TEST(test_route_request_after_a_sleep_leaves_a_frozen_follower),
        TEST(test_route_cache_leaves_a_frozen_follower_at_once),
        TEST(test_route_blocked_client_costs_one_tick_each_second),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
