/* Publish/subscribe and keyspace notifications on one node. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/pubsub/channel.h"
#include "node/client/pubsub/publish.h"
#include "node/command/proposal.h"

#define C "$1\r\nc\r\n"
#define SUBSCRIBED(n) "*3\r\n$9\r\nsubscribe\r\n" C ":" #n "\r\n"
#define MESSAGE(text) "*3\r\n$7\r\nmessage\r\n" C "$1\r\n" text "\r\n"
#define NO_CHANNEL                                                             \
    "-NOPERM this user has no permissions to access one of the channels used " \
    "as arguments\r\n"

static void subscribe(struct client *c, const char *line)
{
    submit(c, line);
    settle(c->node);
    expect_prefix(c, "*3\r\n");
}

static void test_pubsub_message_follows_its_entry(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "SUBSCRIBE c c", SUBSCRIBED(1) SUBSCRIBED(1));
    assert_true(n->replica.listening);
    pipeline(n->b, "PUBLISH c 1", "PUBLISH other x", "MULTI", "PUBLISH c 2",
             "EXEC");
    expect(n->a, "");
    settle(n);
    expect(n->a, MESSAGE("1") MESSAGE("2"));
    expect(n->b, ":1\r\n:0\r\n" OK QUEUED "*1\r\n:1\r\n");
    hang_up(n->a);
    assert_false(n->replica.listening);
    run(n->b, "PUBLISH c 3", ":0\r\n");
    assert_int_equal(stats_of(n).transaction_bytes, 0);
}

static void test_pubsub_subscription_begins_after_the_barrier(void **state)
{
    struct node *n = open_leader(state);
    submit(n->b, "PUBLISH c 1");
    assert_false(submit(n->a, "SUBSCRIBE c"));
    apply(n, 1);
    confirm(n, 0);
    expect(n->a, SUBSCRIBED(1));
    expect(n->b, ":0\r\n");
}

static void test_pubsub_reset_ends_many_subscriptions_in_steps(void **state)
{
    struct node *n = open_leader(state);
    for (unsigned i = 0; i < 8 * CHANNEL_STEP; i++) {
        assert_true(channel_subscribe(n->a->session, CHANNEL_PLAIN,
                                      (struct bytes){(uint8_t *)&i, sizeof i},
                                      false));
    }
    assert_false(submit(n->a, "RESET"));
    assert_true(stats_of(n).n_channels > 0);
    expect(n->a, "");
    for (unsigned i = 0; i < 8; i++) {
        pass(n, 0);
    }
    assert_int_equal(stats_of(n).n_channels, 0);
    say(n->a, "PING", "+RESET\r\n" PONG);
}

static void test_pubsub_follower_counts_its_own_subscribers(void **state)
{
    struct node *n = open_follower(state);
    run(n->a, "SUBSCRIBE c", SUBSCRIBED(1));
    submit(n->b, "PUBLISH c 1");
    answer(n, frame_id(n, 0), 5, 0, ":7\r\n");
    expect(n->b, "");
    apply_forwarded(n, 0, 5);
    expect(n->b, ":1\r\n");
    expect(n->a, MESSAGE("1"));
}

static void test_pubsub_kinds_are_separate(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "SUBSCRIBE c", SUBSCRIBED(1));
    run(n->a, "PSUBSCRIBE ?", "*3\r\n$10\r\npsubscribe\r\n$1\r\n?\r\n:2\r\n");
    run(n->a, "SSUBSCRIBE c", "*3\r\n$10\r\nssubscribe\r\n" C ":1\r\n");
    run(n->b, "PUBLISH c 1", ":2\r\n");
    expect(n->a,
           MESSAGE("1") "*4\r\n$8\r\npmessage\r\n$1\r\n?\r\n" C "$1\r\n1\r\n");
    run(n->b, "SPUBLISH c 2", ":1\r\n");
    expect(n->a, "*3\r\n$8\r\nsmessage\r\n" C "$1\r\n2\r\n");
    run(n->b, "PUBSUB CHANNELS", "*1\r\n" C);
    run(n->b, "PUBSUB SHARDCHANNELS x*", "*0\r\n");
    run(n->b, "PUBSUB NUMSUB c", "*2\r\n" C ":1\r\n");
    run(n->b, "PUBSUB NUMPAT", ":1\r\n");
    run(n->a, "UNSUBSCRIBE", "*3\r\n$11\r\nunsubscribe\r\n" C ":1\r\n");
    run(n->a, "SUNSUBSCRIBE c", "*3\r\n$12\r\nsunsubscribe\r\n" C ":0\r\n");
    run(n->b, "CLIENT KILL TYPE pubsub", ":1\r\n");
}

static void test_pubsub_resp2_subscriber_can_only_ping(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "SUBSCRIBE c", SUBSCRIBED(1));
    say(n->a, "PING a", "*2\r\n$4\r\npong\r\n$1\r\na\r\n");
    say(n->a, "GET k",
        "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / "
        "PING / QUIT / RESET are allowed in this context\r\n");
    say(n->a, "RESET", "+RESET\r\n");
    say(n->a, "UNSUBSCRIBE", "*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n");
    say(n->a, "PING", PONG);
}

static void test_pubsub_resp3_subscriber_gets_pushes(void **state)
{
    struct node *n = open_leader(state);
    submit(n->a, "HELLO 3");
    expect_prefix(n->a, "%7");
    say(n->a, "UNSUBSCRIBE", ">3\r\n$11\r\nunsubscribe\r\n_\r\n:0\r\n");
    run(n->a, "SUBSCRIBE c", ">3\r\n$9\r\nsubscribe\r\n" C ":1\r\n");
    run(n->a, "PUBLISH c 1", ">3\r\n$7\r\nmessage\r\n" C "$1\r\n1\r\n:1\r\n");
}

/* ---- gaps and limits ---- */

static void test_pubsub_snapshot_disconnects_subscribers(void **state)
{
    struct node *n = open_follower(state);
    subscribe(n->a, "SUBSCRIBE c");
    subscribe(n->b, "SUBSCRIBE +switch-master +sdown");
    n->events.snapshot_installed(n->events.ctx, 100, 5);
    assert_true(session_failed(n->a->session));
    assert_false(session_failed(n->b->session));
    assert_int_equal(stats_of(n).n_subscribers_closed, 1);
}

static void test_pubsub_lost_leader_disconnects_subscribers(void **state)
{
    struct node *n = open_follower(state);
    subscribe(n->a, "SUBSCRIBE c");
    changed(n, 6, 0);
    subscribe(n->b, "SUBSCRIBE +switch-master");
    for (unsigned ms = 0; ms < TIMEOUT_MS; ms += SERVICE_FOLLOW_CHECK_MS) {
        assert_false(session_failed(n->a->session));
        pass(n, SERVICE_FOLLOW_CHECK_MS);
    }
    assert_true(session_failed(n->a->session));
    assert_false(session_failed(n->b->session));
}

static void test_pubsub_slow_subscriber_is_disconnected(void **state)
{
    struct node *n = open_leader(state);
    struct buffer *out = session_output(n->a->session);
    subscribe(n->a, "SUBSCRIBE c");
    assert_non_null(buffer_reserve(out, PUBLISH_OUTPUT_MAX));
    buffer_commit(out, PUBLISH_OUTPUT_MAX);
    run(n->b, "PUBLISH c 1", ":1\r\n");
    assert_false(session_failed(n->a->session));
    run(n->b, "PUBLISH c 1", ":1\r\n");
    assert_true(session_failed(n->a->session));
}

static void test_pubsub_slow_pattern_is_disconnected(void **state)
{
    static char pattern[4000], channel[60000];
    struct node *n = open_leader(state);
    memset(pattern, 'a', sizeof pattern - 1);
    memset(channel, 'a', sizeof channel - 1);
    pattern[0] = '*';
    pattern[sizeof pattern - 2] = 'b';
    session_submit(n->a->session, 2,
                   (struct bytes[]){bytes_of("PSUBSCRIBE"), bytes_of(pattern)});
    settle(n);
    session_submit(n->b->session, 3,
                   (struct bytes[]){bytes_of("PUBLISH"), bytes_of(channel),
                                    bytes_of("1")});
    settle(n);
    expect(n->b, ":0\r\n");
    assert_true(session_failed(n->a->session));
}

static void test_pubsub_subscriptions_count_as_memory(void **state)
{
    struct node *n =
        open_node(state, 1, OPTIONS(with.total_input_bytes = 40000));
    for (int i = 0; i < 300; i++) {
        char line[32];
        (void)snprintf(line, sizeof line, "SUBSCRIBE %d", i);
        submit(n->a, line);
        settle(n);
    }
    assert_shows(n->a, "-BUSY too many subscriptions");
    assert_in_range(stats_of(n).transaction_bytes, 1, 40000);
    run(n->b, "SUBSCRIBE c", SUBSCRIBED(1));
}

enum { MANY = 16 * CHANNEL_STEP };

static void subscribe_many(struct client *c, uint32_t n)
{
    static uint32_t names[MANY];
    static struct bytes argv[1 + MANY];
    argv[0] = bytes_of("SUBSCRIBE");
    for (uint32_t i = 0; i < n; i++) {
        names[i] = i;
        argv[1 + i] = (struct bytes){(uint8_t *)&names[i], sizeof *names};
    }
    (void)session_submit(c->session, 1 + n, argv);
    settle(c->node);
}

static void test_pubsub_refused_command_subscribes_to_nothing(void **state)
{
    struct node *n =
        open_node(state, 1, OPTIONS(with.total_input_bytes = 40000));
    subscribe_many(n->a, 300);
    expect_prefix(n->a, "-BUSY too many subscriptions");
    assert_int_equal(stats_of(n).n_channels, 0);
}

/* Start a SUBSCRIBE that waits for its client to read. A second would not fit.
 */
static struct node *open_subscribing(void **state)
{
    struct node *n =
        open_node(state, 1, OPTIONS(with.total_input_bytes = 28 << 20));

    subscribe_many(n->a, MANY);
    pass(n, 1);
    assert_in_range(stats_of(n).n_channels, 1, MANY / 2);
    return n;
}

static void read_confirmations(struct client *c)
{
    for (unsigned i = 0; i < MANY / CHANNEL_STEP; i++) {
        buffer_clear(session_output(c->session));
        pass(c->node, 100);
    }
}

static void expect_hang_up_frees_all(struct node *n)
{
    hang_up(n->a);
    for (unsigned i = 0; i < MANY / CHANNEL_STEP; i++) {
        service_timer(n->service);
    }
    assert_int_equal(stats_of(n).transaction_bytes, 0);
}

static void test_pubsub_begun_command_keeps_its_memory(void **state)
{
    struct node *n = open_subscribing(state);
    uint64_t reserved = stats_of(n).transaction_bytes;

    subscribe_many(n->b, MANY / 4 * 3);
    pass(n, 100);
    expect_prefix(n->b, "-BUSY too many subscriptions");
    read_confirmations(n->a);
    assert_int_equal(stats_of(n).n_channels, MANY);
    subscribe_many(n->a, MANY / 2); /* it has these already */
    pass(n, 1);
    expect_prefix(n->a, "*3\r\n$9\r\nsubscribe");
    assert_int_equal(stats_of(n).transaction_bytes, reserved);
    read_confirmations(n->a);
    submit(n->a, "SUBSCRIBE same same");
    settle(n);
    assert_int_equal(stats_of(n).transaction_bytes, reserved + reserved / MANY);
    expect_hang_up_frees_all(n);
}

static void test_pubsub_closed_client_frees_its_reservation(void **state)
{
    expect_hang_up_frees_all(open_subscribing(state));
}

static void test_pubsub_many_subscriptions_end_in_steps(void **state)
{
    struct node *n = open_leader(state);
    subscribe_many(n->a, 3 * CHANNEL_STEP);
    for (unsigned i = 0; i < 3; i++) {
        pass(n, 1);
    }
    assert_int_equal(stats_of(n).n_channels, 3 * CHANNEL_STEP);
    hang_up(n->a);
    assert_int_equal(stats_of(n).n_channels, 2 * CHANNEL_STEP);
    assert_int_equal(service_deadline_ms(n->service), 0);
    service_timer(n->service);
    service_timer(n->service);
    assert_int_equal(stats_of(n).transaction_bytes, 0);
    assert_false(n->replica.listening);
}

static void test_pubsub_no_message_arrives_during_reset(void **state)
{
    struct node *n = open_leader(state);

    for (unsigned i = 0; i < 2; i++) {
        subscribe_many(n->a, MANY);
        read_confirmations(n->a);
        submit(n->a, "PSUBSCRIBE *");
        settle(n);
        buffer_clear(session_output(n->a->session));
        run(n->b, "PUBLISH c x", ":1\r\n");
        expect_prefix(n->a, "*4\r\n$8\r\npmessage");
        submit(n->b, "PUBLISH c y");
        submit(n->a, "RESET");
        settle(n);
        for (unsigned k = 0; k < MANY / CHANNEL_STEP; k++) {
            pass(n, 1);
        }
        expect(n->b, ":1\r\n"); /* the pattern has not ended before */
        expect(n->a, "+RESET\r\n");
    }
}

/* store_pace_cb: the pause in which all subscribers leave. */
static void leave(void *ctx)
{
    struct client *clients = ctx;
    for (unsigned i = 0; i < 300; i++) {
        if (clients[i].session != NULL) {
            hang_up(&clients[i]);
        }
    }
}

static void test_pubsub_subscribers_may_leave_during_a_delivery(void **state)
{
    static const char *const lines[] = {"SUBSCRIBE c", "PSUBSCRIBE c"};
    static struct client clients[300];
    struct node *n = open_leader(state);
    for (unsigned kind = 0; kind < 2; kind++) {
        for (unsigned i = 0; i < 300; i++) {
            connect_client(n, &clients[i]);
            subscribe(&clients[i], lines[kind]);
        }
        store_on_pace(n->replica.machine->store, leave, clients);
        run(n->b, "PUBLISH c 1", ":128\r\n");
        store_on_pace(n->replica.machine->store, NULL, NULL);
        assert_int_equal(stats_of(n).n_channels + stats_of(n).n_patterns, 0);
    }
}

/* ---- notifications ---- */

static void test_pubsub_notifications_follow_the_setting(void **state)
{
    struct node *n = open_leader(state);
    subscribe(n->a, "SUBSCRIBE __keyspace@3__:k __keyevent@3__:del");
    run(n->b, "SELECT 3", OK);
    run(n->b, "SET k 1", OK);
    run(n->b, "CONFIG SET notify-keyspace-events \"\"", OK);
    submit(n->b, "CONFIG SET notify-keyspace-events KQ");
    expect_prefix(n->b, "-ERR CONFIG SET failed");
    run(n->b, "CONFIG SET notify-keyspace-events KEg", OK);
    assert_int_equal(*(uint8_t *)n->replica.entries[2].block,
                     version_of_level(LEVEL_SERVED)->number);
    run(n->b, "SET k 2", OK);
    expect(n->a, "");
    run(n->b, "DEL k", ":1\r\n");
    expect(n->a,
           "*3\r\n$7\r\nmessage\r\n$16\r\n__keyspace@3__:k\r\n$3\r\ndel\r\n"
           "*3\r\n$7\r\nmessage\r\n$18\r\n__keyevent@3__:del\r\n$1\r\nk\r\n");
}

/* ---- rights ---- */

static struct node *open_with_user(void **state, const char *set_user)
{
    struct node *n = open_leader(state);
    run(n->a, set_user, OK);
    run(n->b, "AUTH u x", OK);
    return n;
}

static void test_pubsub_rules_limit_channels(void **state)
{
    struct node *n =
        open_with_user(state, "ACL SETUSER u on nopass +@all &c &news:*");
    assert_int_equal(*(uint8_t *)n->replica.entries[0].block,
                     version_of_level(LEVEL_SERVED)->number);
    run(n->b, "PUBLISH news:1 x", ":0\r\n");
    run(n->b, "SPUBLISH other x", NO_CHANNEL);
    run(n->b, "SUBSCRIBE c other", NO_CHANNEL);
    run(n->b, "PSUBSCRIBE news:1*", NO_CHANNEL);
    run(n->b, "PSUBSCRIBE *", NO_CHANNEL);
    subscribe(n->b, "PSUBSCRIBE news:*");
    run(n->a, "ACL SETUSER u resetchannels &news:*", OK);
    assert_false(session_failed(n->b->session));
    run(n->a, "ACL SETUSER u resetchannels &c", OK);
    assert_true(session_failed(n->b->session));
}

static void test_pubsub_user_without_rules_gets_only_sentinel(void **state)
{
    struct node *n = open_with_user(state, "ACL SETUSER u on nopass +@all");
    run(n->b, "SUBSCRIBE c", NO_CHANNEL);
    subscribe(n->b, "PSUBSCRIBE *");
    subscribe(n->b, "SUBSCRIBE +sdown");
    run(n->a, "PUBLISH +sdown x", ":0\r\n");
    expect(n->b, "");
    publish_event(service_core(n->service),
                  (struct audience){.face = FACE_DEFAULT}, "+switch-master",
                  "m");
    assert_shows(n->b, "+switch-master");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_pubsub_message_follows_its_entry),
        TEST(test_pubsub_reset_ends_many_subscriptions_in_steps),
        TEST(test_pubsub_subscription_begins_after_the_barrier),
        TEST(test_pubsub_follower_counts_its_own_subscribers),
        TEST(test_pubsub_kinds_are_separate),
        TEST(test_pubsub_resp2_subscriber_can_only_ping),
        TEST(test_pubsub_resp3_subscriber_gets_pushes),
        TEST(test_pubsub_snapshot_disconnects_subscribers),
        TEST(test_pubsub_lost_leader_disconnects_subscribers),
        TEST(test_pubsub_slow_subscriber_is_disconnected),
        TEST(test_pubsub_slow_pattern_is_disconnected),
        TEST(test_pubsub_subscriptions_count_as_memory),
        TEST(test_pubsub_refused_command_subscribes_to_nothing),
        TEST(test_pubsub_no_message_arrives_during_reset),
        TEST(test_pubsub_begun_command_keeps_its_memory),
        TEST(test_pubsub_closed_client_frees_its_reservation),
        TEST(test_pubsub_many_subscriptions_end_in_steps),
        TEST(test_pubsub_subscribers_may_leave_during_a_delivery),
        TEST(test_pubsub_notifications_follow_the_setting),
        TEST(test_pubsub_rules_limit_channels),
        TEST(test_pubsub_user_without_rules_gets_only_sentinel),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
