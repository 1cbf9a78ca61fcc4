/* Large requests and replies: how their bytes are joined and confirmed. */
#include "tests/unit/gateway/logic/link_fixture.h"
#include "util/number.h"

/* A client on the link that has sent these requests. */
static struct caller *open_served(const char *requests)
{
    struct caller *c = open_client(requests);

    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    (void)take_requests("GET");
    return c;
}

/* The sum of the numbers in frames of this kind. Consumes all frames. */
static uint64_t take_reported(enum link_up_kind kind)
{
    struct buffer *frames = gateway_node_output(gateway, active());
    const struct bytes *argv;
    struct resp_parser parser;
    uint64_t sum = 0;
    uint32_t argc;
    size_t used;

    resp_parser_init(&parser, &resp_client_limits);
    while (resp_parse(&parser, buffer_data(frames), buffer_size(frames), &used,
                      &argc, &argv) == RESP_REQUEST) {
        struct link_head head = link_decode_up(argv[0].data);

        sum += head.kind == kind ? head.number : 0;
        buffer_consume(frames, used);
    }
    resp_parser_close(&parser);
    return sum;
}

/* The client gets a frame of this size, and reads it. */
static void pass(struct caller *c, enum link_down_kind kind, size_t size)
{
    static const uint8_t body[LINK_WINDOW_BYTES];

    put(active(),
        (struct link_head){.kind = (uint8_t)kind,
                           .client = c->attachment.by_id.hash},
        (struct bytes){body, size});
    buffer_clear(caller_output(c));
    caller_consumed(c);
}

static void test_gateway_frames_may_be_cut_anywhere(void **state)
{
    struct caller *c = open_served("");
    size_t from = buffer_size(&received);
    struct bytes frames;

    (void)state;
    put_to(c, LINK_PIECE_DOWN, "+one");
    put_to(c, LINK_MESSAGES, "\r\n");
    put_to(c, LINK_MESSAGES, "");
    put_to(c, LINK_MESSAGES, "+two\r\n");
    expect(c, "+one\r\n+two\r\n");
    frames = bytes_after(buffer_bytes(&received), from);
    for (size_t step = 1; step < frames.size; step++) {
        for (size_t at = 0; at < frames.size; at += step) {
            gateway_node_input(
                gateway, active(),
                (struct bytes){frames.data + at,
                               number_min(step, frames.size - at)});
        }
        expect(c, "+one\r\n+two\r\n");
        assert_int_equal(buffer_size(&gateway->choice.active->in), 0);
    }
}

static void test_gateway_garbage_after_a_cut_frame_ends_the_link(void **state)
{
    struct caller *c = open_served("");
    struct node *node = gateway->choice.active;
    uint8_t data[2 * LINK_DOWN_BYTES] = {0};

    (void)state;
    link_encode_down(&(struct link_head){.kind = LINK_MESSAGES,
                                         .client = c->attachment.by_id.hash},
                     data);
    gateway_node_input(gateway, 0, (struct bytes){data, 1});
    gateway_node_input(gateway, 0, (struct bytes){data + 1, sizeof data - 1});
    assert_int_equal(node->state, NODE_DOWN);
}

static void test_gateway_joined_reply_is_not_copied(void **state)
{
    struct caller *c = open_served("GET a\nGET b\n");
    const uint8_t *joined;

    (void)state;
    put_to(c, LINK_PIECE_DOWN, "+fir");
    joined = buffer_data(&c->pieces.download);
    put_to(c, LINK_REPLY, "st\r\n");
    assert_ptr_equal(buffer_data(caller_output(c)), joined);
    put_to(c, LINK_PIECE_DOWN, "+sec"); /* follows an unread reply */
    put_to(c, LINK_REPLY, "ond\r\n");
    assert_int_equal(output_begin(c), 0);
    expect(c, "+first\r\n+second\r\n");
}

static void test_gateway_read_reply_is_reported_with_a_request(void **state)
{
    struct caller *c = open_served("GET a\n");

    (void)state;
    pass(c, LINK_REPLY, LINK_WINDOW_BYTES - 1);
    assert_int_equal(take_reported(LINK_READ), 0);
    caller_input(c, bytes_of("GET b\n"));
    gateway_check_flush(gateway);
    assert_int_equal(take_reported(LINK_READ), LINK_WINDOW_BYTES - 1);
}

static void test_gateway_reading_is_reported_if_more_may_wait(void **state)
{
    enum { HALF = LINK_WINDOW_BYTES / 2 };
    struct caller *c = open_served("GET a\nGET b\n");

    (void)state;
    pass(c, LINK_REPLY, HALF);
    assert_int_equal(take_reported(LINK_READ), HALF);
    pass(c, LINK_REPLY, LINK_WINDOW_BYTES);
    assert_int_equal(take_reported(LINK_READ), LINK_WINDOW_BYTES);
    pass(c, LINK_MESSAGES, HALF);
    assert_int_equal(take_reported(LINK_READ), HALF);
}

static void test_gateway_last_window_of_pieces_is_not_confirmed(void **state)
{
    static const uint8_t body[LINK_PIECE_BYTES];
    enum { BEFORE = 3 * LINK_PIECE_BYTES };
    struct caller *c = open_served("GET a\n");
    struct link_head head = {.kind = LINK_PIECE_DOWN,
                             .client = c->attachment.by_id.hash,
                             .number = BEFORE + LINK_PIECES_BYTES_MAX};

    (void)state;
    for (; head.number > sizeof body; head.number -= sizeof body) {
        put(active(), head, (struct bytes){body, sizeof body});
        gateway_check_flush(gateway);
    }
    assert_int_equal(take_reported(LINK_PIECE_READ), BEFORE);
    pass(c, LINK_REPLY, sizeof body);
    assert_int_equal(c->output.n_written, BEFORE + LINK_PIECES_BYTES_MAX);
}

static void test_gateway_announced_argument_reserves_little(void **state)
{
    static const uint8_t part[64 * 1024];
    struct caller *c = open_served("*2\r\n$4\r\nECHO\r\n$1000000\r\n");

    (void)state;
    assert_in_range(c->input.buffer.capacity, 1, 1024);
    caller_input(c, (struct bytes){part, sizeof part});
    assert_in_range(c->input.buffer.capacity, sizeof part, 2 * sizeof part);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_frames_may_be_cut_anywhere),
        TEST(test_gateway_garbage_after_a_cut_frame_ends_the_link),
        TEST(test_gateway_joined_reply_is_not_copied),
        TEST(test_gateway_read_reply_is_reported_with_a_request),
        TEST(test_gateway_reading_is_reported_if_more_may_wait),
        TEST(test_gateway_last_window_of_pieces_is_not_confirmed),
        TEST(test_gateway_announced_argument_reserves_little),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
