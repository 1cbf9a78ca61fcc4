/* Clients that follow the leader as if the nodes were Sentinels: SENTINEL while
 * there is no leader, and subscriptions to +switch-master. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/admin/sentinel.h"
#include "node/client/pubsub/pubsub.h"

#define SWITCH "$14\r\n+switch-master\r\n"
#define MESSAGE "$32\r\nmain 10.0.0.1 6379 10.0.0.2 6379\r\n"
#define DOWN(sign)                                                             \
    "*3\r\n$7\r\nmessage\r\n$6\r\n" sign                                       \
    "sdown\r\n$25\r\nmaster main 10.0.0.1 6379\r\n"

static const char *client_address(void *ctx, uint64_t id, bool external)
{
    (void)ctx;
    if (external) {
        return id == 1 ? "host:7001" : "host:7002";
    }
    return id == 1 ? "10.0.0.1:6379" : id == 2 ? "10.0.0.2:6379" : "";
}

/* Node 1 leads, and its clients know that. */
static struct node *open_known(void **state)
{
    struct node *n = open_node(state, 1,
                               OPTIONS(with.client_address = client_address,
                                       with.cluster_name = "main"));
    changed(n, 5, 1);
    return n;
}

static void test_sentinel_waits_for_a_leader(void **state)
{
    struct node *n = open_known(state);
    changed(n, 6, 0);
    say(n->a, "SENTINEL MASTERS", "");
    changed(n, 6, 2);
    expect(n->a, "-ERR none\r\n"); /* what the fixture replies */
}

static void test_sentinel_waits_for_a_bounded_time(void **state)
{
    struct node *n = open_known(state);
    changed(n, 6, 0);
    say(n->a, "SENTINEL MASTERS", "");
    pass(n, SENTINEL_WAIT_MS - 1);
    expect(n->a, "");
    pass(n, 1);
    expect(n->a, "-ERR none\r\n");
    say(n->a, "SENTINEL MASTERS", "-ERR none\r\n"); /* not for each request */
    changed(n, 7, 2);
    changed(n, 8, 0);
    say(n->a, "SENTINEL MASTERS", "");
}

static void test_sentinel_leader_without_a_majority_does_not_wait(void **state)
{
    struct node *n = open_known(state);
    changed(n, 6, n->replica.id);
    changed(n, 6, 0);
    say(n->a, "SENTINEL MASTERS", "-ERR none\r\n");
    changed(n, 7, n->replica.id);
    changed(n, 8, 0); /* an election, as in a transfer */
    say(n->a, "SENTINEL MASTERS", "");
}

static void test_sentinel_new_leader_is_published(void **state)
{
    struct node *n = open_known(state);
    say(n->a, "SUBSCRIBE +switch-master +sdown",
        "*3\r\n$9\r\nsubscribe\r\n" SWITCH ":1\r\n"
        "*3\r\n$9\r\nsubscribe\r\n$6\r\n+sdown\r\n:2\r\n");
    submit(n->b, "HELLO 3");
    expect_prefix(n->b, "%7");
    run(n->b, "PSUBSCRIBE +*r",
        ">3\r\n$10\r\npsubscribe\r\n$3\r\n+*r\r\n:1\r\n");
    changed(n, 6, 0);
    changed(n, 6, 1); /* the same leader again */
    expect(n->a, "");
    changed(n, 7, 2);
    expect(n->a, DOWN("+") "*3\r\n$7\r\nmessage\r\n" SWITCH MESSAGE);
    expect(n->b, ">4\r\n$8\r\npmessage\r\n$3\r\n+*r\r\n" SWITCH MESSAGE);
    changed(n, 8, 3); /* its address is not known yet */
    expect(n->a, "");
}

static void test_sentinel_long_loss_of_the_leader_is_published(void **state)
{
    struct node *n = open_known(state);
    struct cluster_facts facts = {0};
    submit(n->a, "SUBSCRIBE +switch-master +sdown -sdown");
    expect_prefix(n->a, "*3");
    changed(n, 6, 0);
    pass(n, SENTINEL_WAIT_MS - 1);
    service_observe(n->service, &facts);
    expect(n->a, "");
    pass(n, 1);
    service_observe(n->service, &facts);
    service_observe(n->service, &facts);
    expect(n->a, DOWN("+"));
    changed(n, 7, 1);
    facts.leader_id = 1;
    service_observe(n->service, &facts);
    expect(n->a, DOWN("-"));
}

static void test_sentinel_slots_wait_for_a_connected_leader(void **state)
{
    struct node *n = open_known(state);
    changed(n, 6, 2);
    n->events.peer(n->events.ctx, 2, false);
    say(n->a, "CLUSTER SLOTS", "");
    say(n->b, "CLUSTER NODES", "-ERR none\r\n");
    changed(n, 7, 1);
    expect(n->a, "-ERR none\r\n");
}

static void test_sentinel_external_client_gets_external_addresses(void **state)
{
    struct node *n = open_known(state);
    session_set_external(n->b->session);
    say(n->a, "SUBSCRIBE +switch-master",
        "*3\r\n$9\r\nsubscribe\r\n" SWITCH ":1\r\n");
    say(n->b, "SUBSCRIBE +switch-master",
        "*3\r\n$9\r\nsubscribe\r\n" SWITCH ":1\r\n");
    changed(n, 7, 2);
    expect(n->a, "*3\r\n$7\r\nmessage\r\n" SWITCH MESSAGE);
    expect(n->b, "*3\r\n$7\r\nmessage\r\n" SWITCH
                 "$24\r\nmain host 7001 host 7002\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_sentinel_waits_for_a_leader),
        TEST(test_sentinel_waits_for_a_bounded_time),
        TEST(test_sentinel_leader_without_a_majority_does_not_wait),
        TEST(test_sentinel_new_leader_is_published),
        TEST(test_sentinel_long_loss_of_the_leader_is_published),
        TEST(test_sentinel_slots_wait_for_a_connected_leader),
        TEST(test_sentinel_external_client_gets_external_addresses),
    };
    return cmocka_run_group_tests_name("sentinel", tests, NULL, NULL);
}
