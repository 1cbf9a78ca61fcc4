/* Counts of the subscribers on other nodes, in transactions and trials. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/pubsub/remote_subscribers.h"
#include "node/client/pubsub/publish.h"
#include "node/client/pubsub/publish_count.h"

static struct node *leader, *follower;

static void open_pair(void **state)
{
    struct service_options options =
        OPTIONS(with.face = FACE_STANDALONE, with.total_input_bytes = 1 << 20);

    leader = open_node(state, 1, options);
    follower = open_node(state, 2, options);
}

static void subscribe(struct client *c, const char *line)
{
    submit(c, line);
    settle(c->node);
    expect_prefix(c, "*3\r\n");
    exchange_notes(leader, follower);
}

/* The reply that a script gets to PUBLISH or SPUBLISH. */
static uint64_t count_in_trial(const char *channel, bool is_sharded)
{
    const struct command_events *events =
        publish_events(service_core(leader->service), true);

    return events == NULL ? 0
                          : events->publish(events->ctx, bytes_of(channel),
                                            bytes_of("text"), is_sharded);
}

static void in_transaction(const char *line, const char *want)
{
    multi(leader->a, line);
    run(leader->a, "EXEC", want);
}

static void test_remote_subscribers_script_counts_all_receivers(void **state)
{
    open_pair(state);
    meet(leader, follower);
    subscribe(follower->a, "SUBSCRIBE news");
    subscribe(follower->b, "PSUBSCRIBE n* x*");
    subscribe(follower->b, "SSUBSCRIBE new");
    assert_int_equal(count_in_trial("news", false), 2);
    subscribe(leader->b, "SUBSCRIBE news");
    assert_int_equal(count_in_trial("news", false), 3);
    assert_int_equal(count_in_trial("news", true), 0);
    assert_int_equal(count_in_trial("new", true), 1);
    subscribe(follower->a, "UNSUBSCRIBE news");
    assert_int_equal(count_in_trial("news", false), 2);
    hang_up(follower->b);
    exchange_notes(leader, follower);
    assert_int_equal(count_in_trial("news", false), 1);
}

static void test_remote_subscribers_transaction_counts_all_nodes(void **state)
{
    open_pair(state);
    meet(leader, follower);
    subscribe(follower->a, "SUBSCRIBE c d");
    subscribe(follower->b, "PSUBSCRIBE c* d*");
    in_transaction("PUBLISH c x", "*1\r\n:2\r\n");
    subscribe(leader->b, "SUBSCRIBE c");
    subscribe(leader->b, "PSUBSCRIBE c*");
    in_transaction("PUBSUB NUMSUB c", "*1\r\n*2\r\n$1\r\nc\r\n:2\r\n");
    in_transaction("PUBSUB CHANNELS", "*1\r\n*2\r\n$1\r\nc\r\n$1\r\nd\r\n");
    in_transaction("PUBSUB NUMPAT", "*1\r\n:2\r\n");
}

static void
test_remote_subscribers_single_publish_counts_each_once(void **state)
{
    open_pair(state);
    meet(leader, follower);
    subscribe(follower->a, "SUBSCRIBE c");
    run(leader->a, "PUBLISH c x", "");
    apply_of(follower, leader, 0);
    exchange_notes(leader, follower);
    expect(leader->a, ":1\r\n");
}

static void test_remote_subscribers_new_connection_gets_all_counts(void **state)
{
    open_pair(state);
    subscribe(follower->a, "SUBSCRIBE c");
    meet(leader, follower);
    assert_int_equal(count_in_trial("c", false), 1);
    leader->events.peer(leader->events.ctx, 2, false);
    assert_int_equal(count_in_trial("c", false), 0);
    leader->events.peer(leader->events.ctx, 2, true);
    pass(follower, PUBLISH_COUNT_RENEW_MS);
    exchange_notes(leader, follower);
    assert_int_equal(count_in_trial("c", false), 1);
}

static void test_remote_subscribers_dropped_note_is_repaired(void **state)
{
    open_pair(state);
    meet(leader, follower);
    follower->replica.cut = UINT64_MAX;
    subscribe(follower->a, "SUBSCRIBE c");
    follower->replica.cut = 0;
    pass(follower, PUBLISH_COUNT_RENEW_MS);
    exchange_notes(leader, follower);
    assert_int_equal(count_in_trial("c", false), 1);
}

static void test_remote_subscribers_frozen_peer_is_ignored(void **state)
{
    open_pair(state);
    meet(leader, follower);
    subscribe(follower->a, "SUBSCRIBE c");
    subscribe(follower->a, "PSUBSCRIBE c");
    pass(leader, PUBLISH_COUNT_LEASE_MS);
    assert_int_equal(count_in_trial("c", false), 0);
}

static void test_remote_channels_above_the_limit_are_ignored(void **state)
{
    char line[2048];
    unsigned n = 0;

    open_pair(state);
    meet(leader, follower);
    do {
        assert_true(++n < 256);
        (void)snprintf(line, sizeof line, "SUBSCRIBE %01024u", n);
        subscribe(follower->a, line);
    } while (count_in_trial(line + strlen("SUBSCRIBE "), false) == 1);
    assert_true(n > 200);
    subscribe(follower->a, "UNSUBSCRIBE");
    subscribe(follower->a, line);
    assert_int_equal(count_in_trial(line + strlen("SUBSCRIBE "), false), 1);
}

static void
test_remote_subscribers_subscriber_of_a_deleted_user_is_ignored(void **state)
{
    open_pair(state);
    run(leader->a, "ACL SETUSER app on >abc &* +@all", OK);
    run(leader->b, "AUTH app abc", OK);
    subscribe(leader->b, "SUBSCRIBE c");
    run(leader->a, "ACL DELUSER app", ":1\r\n");
    run(leader->a, "PUBLISH c x", ":0\r\n");
}

static void test_remote_subscribers_killed_subscriber_is_ignored(void **state)
{
    open_pair(state);
    meet(leader, follower);
    subscribe(follower->b, "SUBSCRIBE c");
    assert_int_equal(count_in_trial("c", false), 1);
    submit(leader->a, "CLIENT KILL TYPE pubsub");
    settle(leader);
    exchange_notes(leader, follower);
    expect(leader->a, ":1\r\n");
    assert_int_equal(count_in_trial("c", false), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_remote_subscribers_script_counts_all_receivers),
        TEST(test_remote_subscribers_transaction_counts_all_nodes),
        TEST(test_remote_subscribers_single_publish_counts_each_once),
        TEST(test_remote_subscribers_new_connection_gets_all_counts),
        TEST(test_remote_subscribers_dropped_note_is_repaired),
        TEST(test_remote_subscribers_frozen_peer_is_ignored),
        TEST(test_remote_channels_above_the_limit_are_ignored),
        TEST(test_remote_subscribers_subscriber_of_a_deleted_user_is_ignored),
        TEST(test_remote_subscribers_killed_subscriber_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
