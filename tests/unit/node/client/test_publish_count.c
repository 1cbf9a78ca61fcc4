/* The reply to PUBLISH, when another node has subscribers. */
#include "tests/unit/node/service/service_fixture.h"

enum { PATIENCE_MS = TIMEOUT_MS / 10 };

static struct node *open_subscribed(void **state, struct node *leader)
{
    struct node *n = open_follower(state);

    meet(leader, n);
    submit(n->a, "SUBSCRIBE c");
    settle(n);
    exchange_notes(leader, n);
    return n;
}

static void test_publish_count_without_subscribers_nothing_waits(void **state)
{
    struct node *leader = open_leader(state),
                *n = open_subscribed(state, leader);

    hang_up(n->a);
    exchange_notes(leader, n);
    run(leader->a, "PUBLISH c x", ":0\r\n");
}

static void test_publish_count_pipeline_gets_the_sums_in_order(void **state)
{
    struct node *leader = open_leader(state),
                *n = open_subscribed(state, leader);

    submit(leader->b, "PSUBSCRIBE *");
    settle(leader);
    pipeline(leader->a, "PUBLISH c x", "SET k v", "PUBLISH d x",
             "SPUBLISH c x");
    settle(leader);
    expect(leader->a, "");
    for (unsigned i = 0; i < 4; i++) {
        apply_of(n, leader, i);
    }
    exchange_notes(leader, n);
    expect(leader->a, ":2\r\n" OK ":1\r\n:0\r\n");
}

static void test_publish_count_frozen_peer_delays_only_one_reply(void **state)
{
    struct node *leader = open_leader(state),
                *n = open_subscribed(state, leader);

    run(leader->a, "PUBLISH c x", "");
    pass(leader, PATIENCE_MS);
    run(leader->a, "PUBLISH c x", ":0\r\n:0\r\n");
    apply_of(n, leader, 0);
    apply_of(n, leader, 1);
    exchange_notes(leader, n);
    run(leader->a, "PUBLISH c x", "");
    leader->events.peer(leader->events.ctx, 2, false);
    expect(leader->a, ":0\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_publish_count_without_subscribers_nothing_waits),
        TEST(test_publish_count_pipeline_gets_the_sums_in_order),
        TEST(test_publish_count_frozen_peer_delays_only_one_reply),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
