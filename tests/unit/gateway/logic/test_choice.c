/* The choice of the active node. */
#include "tests/unit/gateway/logic/link_fixture.h"

/* Node 0 leads and stays silent. Node 1 answers each ping. Returns the time
 * until the gateway moves to node 1. stall_ms: for this time, node 1 does not
 * hear from the leader either. */
static uint64_t measure_patience_ms(uint64_t stall_ms)
{
    uint64_t begin_ms = now_ms;

    (void)open_client("GET k\n");
    put_status(0, LEADS, 1);
    put_status(0, LEADS, 1);
    while (gateway->choice.active != &gateway->nodes[1] &&
           now_ms < begin_ms + 60000) {
        tick();
        if (gateway->nodes[1].is_asked) {
            put_status(
                1,
                FOLLOWS |
                    (now_ms < begin_ms + stall_ms ? LINK_LEADER_SILENT : 0),
                1);
        }
    }
    assert_int_equal(active(), 1);
    return now_ms - begin_ms;
}

static void test_gateway_unreachable_leader_is_left(void **state)
{
    (void)state;
    assert_in_range(measure_patience_ms(0), 200, 350);
}

static void test_gateway_stall_of_the_leader_is_ignored(void **state)
{
    (void)state;
    assert_in_range(measure_patience_ms(2000), 2100, 2300);
}

static void test_gateway_leader_with_an_endless_stall_is_left(void **state)
{
    (void)state;
    assert_in_range(measure_patience_ms(60000), 3000, 3300);
}

/* Node 0 has got a request, and node 1 reports that it leads now. */
static struct caller *replace_leader_during(const char *request)
{
    struct caller *c = open_client(request);

    put_status(0, LEADS, 1);
    put_status(0, LEADS, 1);
    put_status(1, LEADS, 2);
    return c;
}

/* The time until the gateway moves to node 1. */
static uint64_t measure_stay_ms(void)
{
    uint64_t begin_ms = now_ms;

    while (active() == 0 && now_ms < begin_ms + WAIT_MS) {
        if (gateway->nodes[0].is_asked) {
            put_status(0, FOLLOWS, 2);
        }
        tick();
    }
    return now_ms - begin_ms;
}

static void test_gateway_transfer_of_leadership_gets_its_reply(void **state)
{
    struct caller *c = replace_leader_during("CONCORDKV LEADER TRANSFER\n");

    (void)state;
    assert_int_equal(active(), 0);
    put_to(c, LINK_REPLY, ":2\r\n");
    expect(c, ":2\r\n");
    assert_int_equal(active(), 1);
}

static void test_gateway_repeatable_request_delays_no_move(void **state)
{
    (void)state;
    (void)replace_leader_during("GET k\n");
    assert_int_equal(active(), 1);
}

static void test_gateway_long_admin_command_delays_a_move_briefly(void **state)
{
    (void)state;
    (void)replace_leader_during("CONCORDKV COMPACT\n");
    assert_in_range(measure_stay_ms(), STAY_MS, STAY_MS + TICK_MS);
}

static void test_gateway_node_without_options_is_too_old(void **state)
{
    (void)state;
    put(0,
        (struct link_head){
            .kind = LINK_STATUS, .flags = LEADS | LINK_MARK, .client = 1},
        bytes_of(""));
    assert_null(gateway->choice.active);
    assert_int_equal(gateway->nodes[0].state, NODE_DOWN);
    assert_non_null(strstr(last_event, "the node is too old; upgrade it"));
}

static void test_gateway_node_without_the_mark_is_too_old(void **state)
{
    (void)state;
    put(0, (struct link_head){.kind = LINK_OPTIONS}, bytes_of(""));
    put(0,
        (struct link_head){
            .kind = LINK_STATUS, .flags = LEADS | 64, .client = 1},
        bytes_of(""));
    assert_null(gateway->choice.active);
    assert_non_null(strstr(last_event, "the node is too old; upgrade it"));
}

static void test_gateway_silent_old_leader_is_left_at_once(void **state)
{
    (void)state;
    (void)open_client("CONCORDKV LEADER TRANSFER\n");
    put_status(0, LEADS, 1);
    wait_until(now_ms + PING_BUSY_MS + PROBE_MS);
    assert_int_equal(gateway->window.n_unrepeatable, 1);
    put_status(1, LEADS, 2);
    assert_int_equal(active(), 1);
}

static void test_gateway_newer_term_connects_to_a_restarted_node(void **state)
{
    (void)state;
    assert_true(gateway_add_endpoint(gateway, "third:6379"));
    put_status(0, LEADS, 1);
    tick();
    gateway_node_failed(gateway, 2, "refused");
    put_status(1, FOLLOWS, 1);
    tick();
    assert_int_equal(gateway->nodes[2].state, NODE_DOWN);

    put_status(1, FOLLOWS, 2);
    tick();
    assert_int_equal(gateway->nodes[2].state, NODE_CONNECTING);
    /* Once for each term, because the node may still be down. */
    gateway_node_failed(gateway, 2, "refused");
    put_status(1, FOLLOWS, 2);
    tick();
    assert_int_equal(gateway->nodes[2].state, NODE_DOWN);
    assert_int_equal(active(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_unreachable_leader_is_left),
        TEST(test_gateway_newer_term_connects_to_a_restarted_node),
        TEST(test_gateway_stall_of_the_leader_is_ignored),
        TEST(test_gateway_leader_with_an_endless_stall_is_left),
        TEST(test_gateway_transfer_of_leadership_gets_its_reply),
        TEST(test_gateway_repeatable_request_delays_no_move),
        TEST(test_gateway_long_admin_command_delays_a_move_briefly),
        TEST(test_gateway_node_without_options_is_too_old),
        TEST(test_gateway_node_without_the_mark_is_too_old),
        TEST(test_gateway_silent_old_leader_is_left_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
