/* PUBSUB and CLIENT on two nodes: their scope, and peers that fail. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/pubsub/channel.h"

#define COUNT(n) "*2\r\n$1\r\nc\r\n:" #n "\r\n"

enum { PATIENCE_MS = TIMEOUT_MS / 10 };

struct pair {
    struct node *leader, *follower;
};

static void subscribe(struct client *c, const char *line)
{
    submit(c, line);
    settle(c->node);
    expect_prefix(c, "*3\r\n");
}

/* Client b of each node has subscribed to c. */
static struct pair open_pair(void **state, struct service_options options)
{
    struct pair p;

    options.request_timeout_ms = TIMEOUT_MS;
    p = (struct pair){open_node(state, 1, options),
                      open_node(state, 2, options)};
    hang_up(p.leader->b);
    connect_client(p.leader, p.leader->b); /* now that it leads */
    meet(p.leader, p.follower);
    subscribe(p.leader->b, "SUBSCRIBE c");
    subscribe(p.follower->b, "SUBSCRIBE c");
    return p;
}

static struct pair open_standalone(void **state)
{
    return open_pair(state, OPTIONS(with.face = FACE_STANDALONE));
}

static void ask(struct pair p, struct client *c, const char *line,
                const char *want)
{
    submit(c, line);
    exchange_notes(p.leader, p.follower);
    expect(c, want);
}

static void test_peer_query_pubsub_covers_both_nodes(void **state)
{
    struct pair p = open_standalone(state);

    subscribe(p.leader->b, "PSUBSCRIBE x*");
    subscribe(p.follower->b, "PSUBSCRIBE x* y*");
    subscribe(p.leader->b, "SSUBSCRIBE c");
    subscribe(p.leader->b, "SUBSCRIBE d");
    ask(p, p.follower->a, "PUBSUB NUMSUB c", COUNT(2));
    ask(p, p.follower->a, "PUBSUB NUMSUB", "*0\r\n");
    ask(p, p.follower->a, "PUBSUB SHARDNUMSUB c", COUNT(1));
    ask(p, p.follower->a, "PUBSUB NUMPAT", ":2\r\n");
    ask(p, p.follower->a, "PUBSUB CHANNELS", "*2\r\n$1\r\nc\r\n$1\r\nd\r\n");
    ask(p, p.follower->a, "PUBSUB CHANNELS d*", "*1\r\n$1\r\nd\r\n");
    ask(p, p.follower->a, "PUBSUB SHARDCHANNELS", "*1\r\n$1\r\nc\r\n");
}

static void test_peer_query_many_channels_are_counted_in_rounds(void **state)
{
    enum { N = 5 * CHANNEL_STEP };
    static struct bytes argv[2 + N];
    struct pair p = open_standalone(state);
    struct buffer *out = session_output(p.leader->a->session);

    for (unsigned i = 0; i < 2 + N; i++) {
        argv[i] = bytes_of(i == 0 ? "PUBSUB" : i == 1 ? "NUMSUB" : "c");
    }
    (void)session_submit(p.leader->a->session, 2 + N, argv);
    exchange_notes(p.leader, p.follower);
    assert_int_equal(buffer_size(out),
                     strlen("*40960\r\n") + N * strlen("$1\r\nc\r\n:2\r\n"));
    assert_null(memchr(buffer_data(out) + 8, '0', buffer_size(out) - 8));
    assert_true(p.leader->replica.n_frames >= 5);
}

static void test_peer_query_cluster_client_counts_each_once(void **state)
{
    struct pair p = open_pair(state, defaults_service());

    ask(p, p.leader->a, "PUBSUB NUMSUB c", COUNT(1));
    ask(p, p.follower->a, "PUBSUB NUMSUB c", COUNT(1));
    elect(p.leader, 2);
    elect(p.follower, 2);
    ask(p, p.follower->a, "PUBSUB NUMSUB c", COUNT(2));
    say(p.leader->a, "READONLY", OK);
    ask(p, p.leader->a, "PUBSUB NUMSUB c", COUNT(0));
}

static void test_peer_query_with_redirect_each_node_counts_its_own(void **state)
{
    struct pair p = open_pair(state, OPTIONS(with.redirect = true));

    elect(p.follower, 2);
    say(p.follower->a, "PUBSUB NUMSUB c", COUNT(1));
}

static void test_peer_query_frozen_peer_delays_only_one_answer(void **state)
{
    struct pair p = open_standalone(state);

    say(p.leader->a, "PUBSUB NUMSUB c", "");
    pass(p.leader, PATIENCE_MS);
    say(p.leader->a, "PUBSUB NUMSUB c", COUNT(1) COUNT(1));
    exchange_notes(p.leader, p.follower);
    ask(p, p.leader->a, "PUBSUB NUMSUB c", COUNT(2));
}

static void test_peer_query_ends_with_its_peer_or_client(void **state)
{
    struct pair p = open_standalone(state);

    say(p.follower->a, "PUBSUB CHANNELS", "");
    hang_up(p.follower->a);
    exchange_notes(p.leader, p.follower);
    say(p.leader->a, "PUBSUB NUMSUB c", "");
    p.leader->events.peer(p.leader->events.ctx, 2, false);
    pass(p.leader, 0);
    expect(p.leader->a, COUNT(1));
}

static void test_peer_query_congested_link_delays_the_answer(void **state)
{
    struct pair p = open_standalone(state);

    p.follower->queued_bytes = UINT32_MAX;
    ask(p, p.leader->a, "PUBSUB NUMSUB c", "");
    p.follower->queued_bytes = 0;
    pass(p.follower, SERVICE_RETRY_MS);
    exchange_notes(p.leader, p.follower);
    expect(p.leader->a, COUNT(2));
}

static void test_peer_query_client_commands_reach_the_other_node(void **state)
{
    struct pair p = open_standalone(state);

    say(p.follower->a, "CLIENT ID", ":1000000000001\r\n");
    submit(p.leader->a, "CLIENT LIST TYPE pubsub");
    exchange_notes(p.leader, p.follower);
    assert_shows(p.leader->a, "\nid=1000000000002 ");
    expect_prefix(p.leader->a, "$");
    run(p.follower->a, "BLPOP l 0", "");
    ask(p, p.leader->a, "CLIENT UNBLOCK 1000000000001", ":1\r\n");
    expect(p.follower->a, "*-1\r\n");
    ask(p, p.leader->a, "CLIENT KILL h:1", "-ERR No such client\r\n");
    ask(p, p.leader->a, "CLIENT KILL TYPE pubsub", ":2\r\n");
    assert_true(session_failed(p.follower->b->session));
    assert_false(session_failed(p.follower->a->session));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_peer_query_pubsub_covers_both_nodes),
        TEST(test_peer_query_many_channels_are_counted_in_rounds),
        TEST(test_peer_query_cluster_client_counts_each_once),
        TEST(test_peer_query_with_redirect_each_node_counts_its_own),
        TEST(test_peer_query_frozen_peer_delays_only_one_answer),
        TEST(test_peer_query_ends_with_its_peer_or_client),
        TEST(test_peer_query_congested_link_delays_the_answer),
        TEST(test_peer_query_client_commands_reach_the_other_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
