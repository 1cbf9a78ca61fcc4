/* The subscribers of a gateway, on the node's side of its link. */
#include "tests/unit/node/link/link_fixture.h"

#include "node/client/pubsub/channel.h"
#include "node/client/pubsub/publish.h"

static struct node *open_with_peer(void **state, struct node *leader)
{
    struct node *n = open_link(open_follower(state));

    meet(leader, n);
    return n;
}

static void test_link_subscription_is_counted_before_its_reply(void **state)
{
    static const char *const steps[][3] = {
        {"SUBSCRIBE c", "*3\r\n$9\r\nsubscribe", "*1\r\n:1\r\n"},
        {"UNSUBSCRIBE c", "*3\r\n$11\r\nunsubscribe", "*1\r\n:0\r\n"},
        {"PSUBSCRIBE *", "*3\r\n$10\r\npsubscribe", "*1\r\n:1\r\n"},
        {"RESET", "+RESET", "*1\r\n:0\r\n"}};
    struct node *leader = open_leader(state),
                *n = open_with_peer(state, leader);

    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        buffer_clear(session_output(n->a->session));
        put_request(n, steps[i][0]);
        confirm_all(n);
        expect(n->a, "");
        exchange_notes(leader, n);
        expect_frame(n->a, LINK_REPLY, steps[i][1]);
        expect(n->a, "");
        multi(leader->a, "PUBLISH c x");
        run(leader->a, "EXEC", steps[i][2]);
    }
}

/* With an early commit, even a leader can apply a message after its reply. */
static void test_link_acknowledged_message_precedes_unsubscribe(void **state)
{
    for (unsigned i = 0; i < 4; i++) {
        struct node *other = open_leader(state);
        struct node *n =
            open_link(i < 2 ? open_follower(state) : open_leader(state));

        put_request(n, "SUBSCRIBE c");
        settle(n);
        run(other->a, "PUBLISH c x", ":0\r\n");
        put_request(n, i % 2 == 0 ? "UNSUBSCRIBE c" : "RESET");
        apply_of(n, other, 0);
        expect_frame(n->a, LINK_MESSAGES, "*3\r\n$7\r\nmessage");
        confirm_all(n);
        expect_frame(n->a, LINK_REPLY, i % 2 == 0 ? "*3" : "+RESET");
    }
}

static void test_link_publish_with_redirect_counts_all_nodes(void **state)
{
    struct node *leader =
        open_link(open_node(state, 1, OPTIONS(with.redirect = true)));
    struct node *n = open_node(state, 2, OPTIONS(with.redirect = true));

    meet(leader, n);
    apply_of(n, leader, 0);
    submit(n->a, "SUBSCRIBE c");
    settle(n);
    exchange_notes(leader, n);
    run(leader->b, "PUBLISH c x", ":0\r\n");
    put_write(leader, 0, "PUBLISH c x");
    settle(leader);
    apply_of(n, leader, 1);
    apply_of(n, leader, 2);
    exchange_notes(leader, n);
    expect_frame(leader->a, LINK_REPLY, ":1\r\n");
}

static void
test_link_count_waits_for_the_subscribers_of_another_gateway(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_ping(n->b, LINK_UNSETTLED);
    put_kind(n, LINK_REQUEST, 0, "PUBSUB NUMPAT");
    put(n->b, (struct link_head){.kind = LINK_OPEN}, "127.0.0.1:5001");
    put(n->b, (struct link_head){.kind = LINK_REQUEST}, "PSUBSCRIBE *");
    settle(n);
    put_ping(n->b, replica_term(&n->replica) + 1);
    pass(n, 1);
    expect_frame(n->a, LINK_REPLY, ":1\r\n");
    /* This time, the other gateway has died. */
    put_ping(n->b, LINK_UNSETTLED);
    put_kind(n, LINK_REQUEST, 0, "PUBSUB NUMPAT");
    pass(n, 500);
    expect_frame(n->a, LINK_REPLY, ":1\r\n");
}

/* ---- a gateway that moves ---- */

static struct node *old, *next;

static void put_renewal(struct client *c, uint32_t epoch)
{
    put(c,
        (struct link_head){.kind = LINK_SESSION,
                           .client = SESSION,
                           .slot = STAMP_RENEW,
                           .small = epoch},
        "\"\"");
}

static void request(struct node *n, const char *command)
{
    put_request(n, command);
    confirm_all(n);
    exchange_notes(next, old);
}

/* The gateway's client sends a command to the follower `old`. The gateway then
 * moves to the leader `next`, whose entry 1 is that move. The old node notices
 * nothing. Its direct client has subscribed to d. */
static void move_after(void **state, const char *command)
{
    next = open_node(state, 1, OPTIONS(with.face = FACE_STANDALONE));
    put_change(next->a, SESSION, STAMP_OPEN, "\"\"");
    settle(next);
    old = open_with_peer(state, next);
    submit(old->b, "SUBSCRIBE d");
    request(old, command);
    put_renewal(next->a, 2);
    put(next->a, (struct link_head){.kind = LINK_OPEN, .client = CLIENT},
        "127.0.0.1:5000");
    request(next, command);
}

static void in_transaction(const char *command, const char *want)
{
    multi(next->b, command);
    run(next->b, "EXEC", want);
}

static void test_link_moved_subscriber_counts_once_in_transaction(void **state)
{
    for (unsigned i = 0; i < 2; i++) {
        move_after(state, i == 0 ? "SUBSCRIBE c" : "PSUBSCRIBE c");
        in_transaction("PUBLISH c x", "*1\r\n:1\r\n");
        apply_of(old, next, 1);
        exchange_notes(next, old);
        in_transaction("PUBLISH c x", "*1\r\n:1\r\n");
        in_transaction("PUBLISH d x", "*1\r\n:1\r\n");
    }
}

static void test_link_moved_subscriber_counts_once_in_pubsub(void **state)
{
    move_after(state, "SUBSCRIBE c");
    in_transaction("PUBSUB NUMSUB c", "*1\r\n*2\r\n$1\r\nc\r\n:1\r\n");
    run(next->b, "PUBSUB NUMSUB c", "");
    exchange_notes(next, old);
    expect(next->b, "*2\r\n$1\r\nc\r\n:1\r\n");
}

/* The old node applies the message before it has closed the connection. */
static void test_link_moved_subscriber_counts_once_in_publish(void **state)
{
    move_after(state, "SUBSCRIBE c");
    run(next->b, "PUBLISH c x", "");
    apply_of(old, next, 1);
    apply_of(old, next, 2);
    exchange_notes(next, old);
    expect(next->b, ":1\r\n");
}

static void test_link_moved_subscriber_counts_once_after_reconnect(void **state)
{
    move_after(state, "SUBSCRIBE c");
    meet(next, old);
    in_transaction("PUBLISH c x", "*1\r\n:1\r\n");
    hang_up(old->a);
    exchange_notes(next, old);
    in_transaction("PUBLISH d x", "*1\r\n:1\r\n");
}

static void test_link_move_without_subscribers_changes_no_count(void **state)
{
    move_after(state, "PING");
    in_transaction("PUBLISH d x", "*1\r\n:1\r\n");
}

static void test_link_late_renewal_of_a_left_link_ends_it(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_renewal(n->a, 3);
    settle(n);
    put_renewal(n->b, 2);
    put(n->b, (struct link_head){.kind = LINK_OPEN}, "127.0.0.1:5001");
    put(n->b, (struct link_head){.kind = LINK_REQUEST}, "SUBSCRIBE c");
    confirm_all(n);
    put_write(n, 0, "PUBLISH c x");
    settle(n);
    expect_frame(n->a, LINK_REPLY, ":0\r\n");
}

/* ---- messages ---- */

/* Otherwise a failover closes it, because the history has passed its index. */
static void test_link_idle_subscriber_gets_index_without_a_ping(void **state)
{
    static const uint8_t text[MIB];
    const struct bytes publish[] = {
        bytes_of("PUBLISH"), bytes_of("other"), {text, sizeof text}};
    struct node *n = open_link(open_leader(state));
    struct buffer *output = session_output(n->a->session);

    put_kind(n, LINK_REQUEST, 0, "SUBSCRIBE quiet");
    settle(n);
    expect_frame(n->a, LINK_REPLY, "*3\r\n");
    for (unsigned i = 0; i < 3; i++) {
        (void)session_submit(n->b->session, 3, publish);
        settle(n);
    }
    assert_int_equal(buffer_size(output), 0);
    pass(n, LINK_PING_AGAIN_MS);
    assert_int_equal(buffer_size(output), LINK_DOWN_BYTES);
    assert_int_equal(link_decode_down(buffer_data(output)).number,
                     replica_applied(&n->replica));
}

/* Consume and confirm the pieces that precede the next frame. Returns their
 * bytes. */
static uint64_t take_pieces(struct node *n)
{
    struct buffer *output = session_output(n->a->session);
    uint64_t bytes = 0;

    while (buffer_size(output) > 0 &&
           buffer_data(output)[0] == LINK_PIECE_DOWN) {
        uint32_t size = link_decode_down(buffer_data(output)).small;

        expect_frame(n->a, LINK_PIECE_DOWN,
                     bytes == 0 ? "*3\r\n$9\r\nsubscribe" : "");
        bytes += size;
        put_kind(n, LINK_PIECE_READ, size, "");
    }
    return bytes;
}

static void
test_link_message_between_confirmations_joins_the_reply(void **state)
{
    /* The confirmations alone exceed the limit of a slow subscriber. */
    enum { N = PUBLISH_OUTPUT_MAX / 25 };
    static struct bytes argv[2 + N];
    struct node *other = open_leader(state);
    struct node *n = open_link(open_follower(state));
    struct buffer *output = session_output(n->a->session);
    struct link_head head = {.kind = LINK_REQUEST, .client = CLIENT};
    uint8_t encoded[LINK_UP_BYTES];
    unsigned n_messages = 1;
    uint64_t bytes;

    link_encode_up(&head, encoded);
    argv[0] = (struct bytes){encoded, sizeof encoded};
    for (unsigned i = 0; i <= N; i++) {
        argv[1 + i] = bytes_of(i == 0 ? "SUBSCRIBE" : "c");
    }
    (void)session_submit(n->a->session, 2 + N, argv);
    settle(n);
    assert_int_equal(stats_of(n).n_channels, 1);
    run(other->a, "PUBLISH c x", ":0\r\n");
    apply_of(n, other, 0);
    assert_int_equal(buffer_size(output), 0);

    /* After a failover, an index would make the next node skip the message. */
    put(n->a, (struct link_head){.kind = LINK_PING}, "");
    expect_frame(n->a, LINK_STATUS, "");
    assert_int_equal(buffer_size(output), LINK_DOWN_BYTES);
    assert_int_equal(link_decode_down(buffer_data(output)).number, 0);
    expect_frame(n->a, LINK_MESSAGES, "");

    for (; buffer_size(output) == 0; n_messages++) {
        assert_true(n_messages <= N / CHANNEL_STEP);
        apply_of(n, other, 0);
        confirm_all(n);
    }
    bytes = take_pieces(n);
    head = link_decode_down(buffer_data(output));
    assert_int_equal(head.number, replica_applied(&n->replica));
    assert_int_equal(
        bytes + head.small,
        N * strlen("*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n") +
            n_messages *
                strlen("*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nx\r\n"));
    expect_frame(n->a, LINK_REPLY, "");
}

static void test_link_long_channel_names_end_the_loop_iteration(void **state)
{
    enum { N = 1024, NAME_BYTES = 8192 };
    static uint32_t names[N + NAME_BYTES / 4];
    static struct bytes argv[2 + N];
    struct node *n = open_link(open_follower(state));
    uint8_t encoded[LINK_UP_BYTES];

    link_encode_up(&(struct link_head){.kind = LINK_REQUEST, .client = CLIENT},
                   encoded);
    argv[0] = (struct bytes){encoded, sizeof encoded};
    argv[1] = bytes_of("SUBSCRIBE");
    for (uint32_t i = 0; i < N; i++) {
        names[i] = i;
        argv[2 + i] = (struct bytes){(uint8_t *)&names[i], NAME_BYTES};
    }
    (void)session_submit(n->a->session, 2 + N, argv);
    settle(n);
    assert_in_range(stats_of(n).n_channels, 1, N / 2);
    for (unsigned i = 0; i < 16; i++) {
        confirm_all(n);
    }
    assert_int_equal(stats_of(n).n_channels, N);
    assert_true(take_pieces(n) > 0);
    expect_frame(n->a, LINK_REPLY, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_link_subscription_is_counted_before_its_reply),
        TEST(test_link_acknowledged_message_precedes_unsubscribe),
        TEST(test_link_publish_with_redirect_counts_all_nodes),
        TEST(test_link_count_waits_for_the_subscribers_of_another_gateway),
        TEST(test_link_moved_subscriber_counts_once_in_transaction),
        TEST(test_link_moved_subscriber_counts_once_in_pubsub),
        TEST(test_link_moved_subscriber_counts_once_in_publish),
        TEST(test_link_moved_subscriber_counts_once_after_reconnect),
        TEST(test_link_move_without_subscribers_changes_no_count),
        TEST(test_link_late_renewal_of_a_left_link_ends_it),
        TEST(test_link_idle_subscriber_gets_index_without_a_ping),
        TEST(test_link_message_between_confirmations_joins_the_reply),
        TEST(test_link_long_channel_names_end_the_loop_iteration),
    };
    int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

    buffer_close(&sent);
    return n_failed;
}
