/* The memory limit: which client is refused or closed. */
#include "tests/unit/gateway/logic/link_fixture.h"
#include "util/memory.h"
#include "util/number.h"

/* A client that has sent the request, and has not read its reply of 2 MiB. */
static struct caller *open_stalled(const char *request)
{
    static char reply[2 << 20];
    struct caller *c = open_client(request);

    memset(reply, '+', sizeof reply - 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, reply);
    return c;
}

static void test_gateway_worker_is_closed_only_after_a_long_stall(void **state)
{
    struct caller *worker, *c;

    (void)state;
    gateway->options.memory_max = 3 << 19;
    put_status(0, LEADS, 1);
    worker = open_stalled("LPOP q\n");
    assert_true(caller_is_evicted(open_stalled("GET k\n")));
    assert_false(caller_is_evicted(worker));
    wait_until(now_ms + 60000);
    c = open_client("");
    for (unsigned i = 0; i < 5000; i++) {
        caller_input(c, bytes_of("GET k\n"));
    }
    assert_true(caller_is_evicted(worker));
    assert_false(caller_is_finished(c));
}

static void
test_gateway_small_producers_are_refused_before_a_worker(void **state)
{
    static const uint8_t part[20000];
    struct caller *worker;

    (void)state;
    gateway->options.memory_max = 5 << 20;
    put_status(0, LEADS, 1);
    worker = open_stalled("LPOP q\n");
    for (unsigned i = 0; i < 400; i++) {
        caller_input(open_client("*2\r\n$4\r\nECHO\r\n$30000\r\n"),
                     (struct bytes){part, sizeof part});
    }
    assert_false(caller_is_finished(worker));
    assert_int_equal(gateway->stats.n_closed, 0);
    assert_in_range(gateway->stats.n_memory_refusals, 100, 200);
}

static void test_gateway_large_reply_takes_what_it_counts(void **state)
{
    struct caller *c;

    (void)state;
    gateway->options.memory_max = 64 << 20;
    put_status(0, LEADS, 1);
    c = open_stalled("LPOP q\n");
    assert_in_range(caller_output(c)->capacity, MEMORY_LARGE_BYTES,
                    gateway->memory.bytes + 4096);
}

static void test_gateway_unfinished_request_counts_large_pages(void **state)
{
    static const uint8_t part[64 * 1024];
    struct caller *c = open_client("*2\r\n$4\r\nECHO\r\n$8000000\r\n");

    (void)state;
    gateway->options.memory_max = 128 << 20;
    while (c->input.buffer.capacity < MEMORY_LARGE_BYTES) {
        caller_input(c, (struct bytes){part, sizeof part});
    }
    assert_in_range(buffer_size(&c->input.buffer), 1 << 20, 3 << 19);
    assert_in_range(gateway->memory.bytes, 2 << 20, 5 << 19);
}

static void test_gateway_unsent_call_above_the_limit_is_rejected(void **state)
{
    static const uint8_t value[2 << 20];
    struct caller *c =
        open_client("CLIENT REPLY SKIP\n*2\r\n$4\r\nECHO\r\n$2097152\r\n");

    (void)state;
    caller_input(c, (struct bytes){value, sizeof value});
    caller_input(c, bytes_of("\r\nGET"));
    gateway->options.memory_max = 1 << 20;
    gateway_check_flush(gateway);
    assert_int_equal(caller_first(c)->role, CALL_REFUSED);
    assert_true(caller_first(c)->drops_reply);
    caller_input(c, bytes_of(" k\n"));
    put_status(0, LEADS, 1);
    assert_int_equal(take_requests("GET"), 1);
}

static void test_gateway_memory_limit_spares_writes_in_progress(void **state)
{
    struct caller *writer = open_client("INCR n\n"),
                  *c = open_client("MULTI\n");

    (void)state;
    gateway->options.memory_max = 5 << 20;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    while (writer->memory.bytes < 3 << 20) {
        caller_input(writer, bytes_of("INCR n\n"));
    }
    for (unsigned i = 0; i < 100000 && !caller_is_finished(c); i++) {
        caller_input(c, bytes_of("INCR n\n"));
    }
    assert_false(caller_is_finished(writer) || caller_is_evicted(c));
    expect(c, "-ERR the clients of the gateway take too much memory; retry "
              "(limit gateway: --memory-max)\r\n");
}

static void test_gateway_large_transactions_are_restored_in_turn(void **state)
{
    struct caller *first = open_client("MULTI\n"),
                  *second = open_client("MULTI\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_to(first, LINK_REPLY, "+OK\r\n");
    put_to(second, LINK_REPLY, "+OK\r\n");
    first->settings.memory += 128 << 20;
    second->settings.memory += 1 << 20;
    put_status(1, LEADS, 2);
    assert_int_equal(take_requests("MULTI"), 1);
    put_to(first, LINK_REPLY, "+OK\r\n");
    assert_int_equal(take_requests("MULTI"), 1);
    first->settings.memory -= 128 << 20;
    second->settings.memory -= 1 << 20;
}

/* ---- subscriptions ---- */

enum { LIMIT = 1 << 20, NAME_BYTES = 2000, FULL = 440 /* names that fit */ };

static const char *const verbs[][2] = {{"SUBSCRIBE", "UNSUBSCRIBE"},
                                       {"PSUBSCRIBE", "PUNSUBSCRIBE"},
                                       {"SSUBSCRIBE", "SUNSUBSCRIBE"}};

static void serve_with_limit(void)
{
    gateway->options.memory_max = LIMIT;
    put_status(0, LEADS, 1);
    (void)open_client("INCR n\n");
    put_changed("+OK\r\n");
}

/* Send a command with n names of this size, in parts as a socket does. */
static void send_names(struct caller *c, const char *verb, unsigned first,
                       unsigned n, int size)
{
    struct buffer request = {0};

    resp_array(&request, n + 1);
    resp_text(&request, verb);
    for (unsigned i = first; i < first + n; i++) {
        buffer_printf(&request, "$%d\r\n%0*u\r\n", size, size, i);
    }
    while (buffer_size(&request) > 0) {
        size_t part = number_min(buffer_size(&request), 50000);

        caller_input(c, (struct bytes){buffer_data(&request), part});
        buffer_consume(&request, part);
        gateway_check_flush(gateway);
    }
    buffer_close(&request);
}

/* The node has got this verb, and confirms n long names in pieces. */
static void confirm(struct caller *c, const char *verb, unsigned n)
{
    static char piece[NAME_BYTES + 40];

    assert_int_equal(take_requests(verb), 1);
    memset(piece, '*', sizeof piece - 1);
    for (; n > 0; n--) {
        put_to(c, n > 1 ? LINK_PIECE_DOWN : LINK_REPLY, piece);
    }
}

static void read_all(struct caller *c)
{
    buffer_clear(caller_output(c));
    caller_consumed(c);
}

/* A client whose subscriptions nearly fill the limit. */
static struct caller *open_subscriber(const char *verb)
{
    struct caller *c = open_client("");

    send_names(c, verb, 0, FULL, NAME_BYTES);
    confirm(c, verb, FULL);
    read_all(c);
    assert_int_equal(c->settings.subscriptions.n, FULL);
    assert_true(gateway->memory.bytes > LIMIT / 16 * 15);
    return c;
}

/* The first call is a refusal for the node, which answers it. */
static void expect_refusal(struct caller *c, const char *verb)
{
    assert_non_null(caller_first(c));
    assert_int_equal(caller_first(c)->role, CALL_REFUSED);
    assert_int_equal(take_requests(verb), 0);
    put_to(c, LINK_REPLY, "-ERR\r\n");
    expect(c, "-ERR\r\n");
    assert_int_equal(gateway->stats.n_closed, 0);
}

static void test_gateway_subscribe_above_the_limit_is_rejected(void **state)
{
    (void)state;
    serve_with_limit();
    for (unsigned kind = 0; kind < 3; kind++) {
        const char *verb = verbs[kind][0];
        struct caller *old = open_subscriber(verb), *c = open_client("");

        send_names(c, verb, 0, 1000, 4); /* only its subscriptions are large */
        send_names(c, verb, 0, FULL / 2, NAME_BYTES);
        send_names(c, verb, 0, 1000, 4);
        assert_int_equal(c->queue.n_sent, 3);
        expect_refusal(c, verb);
        expect_refusal(c, verb);
        expect_refusal(c, verb);
        assert_int_equal(c->settings.subscriptions.n, 0);
        send_names(old, verb, 0, FULL, NAME_BYTES); /* these add nothing */
        confirm(old, verb, FULL);
        assert_false(caller_is_finished(old));
        caller_close(old);
    }
}

static void test_gateway_reservation_survives_a_failover(void **state)
{
    struct caller *first = open_client(""), *second = open_client("");

    (void)state;
    serve_with_limit();
    send_names(first, "SUBSCRIBE", 0, 3000, 4);
    put_status(1, LEADS, 2);
    send_names(second, "PSUBSCRIBE", 0, 3000, 4);
    put_changed("+OK\r\n");
    confirm(first, "SUBSCRIBE", 1);
    expect_refusal(second, "PSUBSCRIBE");
    assert_int_equal(first->settings.subscriptions.n, 3000);
}

static void test_gateway_failover_at_the_limit_keeps_subscribers(void **state)
{
    static char piece[LIMIT / 4];
    struct caller *c;

    (void)state;
    serve_with_limit();
    c = open_subscriber("SUBSCRIBE");
    put_status(1, LEADS, 2);
    memset(piece, '*', sizeof piece - 1);
    put_to(c, LINK_PIECE_DOWN, piece);
    assert_true(c->attachment.n_restoring > 0);
    assert_int_equal(gateway->stats.n_memory_refusals, 0);
}

static void test_gateway_unsubscribe_at_the_limit_succeeds(void **state)
{
    (void)state;
    serve_with_limit();
    for (unsigned kind = 0; kind < 3; kind++) {
        struct caller *c = open_subscriber(verbs[kind][0]);

        send_names(c, verbs[kind][1], 0, FULL, NAME_BYTES);
        confirm(c, verbs[kind][1], FULL);
        assert_true(c->memory.bytes >= FULL * NAME_BYTES);
        read_all(c);
        assert_int_equal(c->memory.subscription_bytes, 0);
    }
    assert_int_equal(gateway->stats.n_memory_refusals, 0);
}

static void test_gateway_only_the_subscribe_of_a_pipeline_is_shed(void **state)
{
    struct caller *c;

    (void)state;
    serve_with_limit();
    c = open_subscriber("SUBSCRIBE");
    gateway_node_failed(gateway, 0, "closed");
    send_names(c, "SUBSCRIBE", FULL, FULL / 2, NAME_BYTES);
    send_names(c, "UNSUBSCRIBE", 0, FULL / 4, NAME_BYTES);
    send_names(c, "UNSUBSCRIBE", FULL / 4, FULL / 4 * 3, NAME_BYTES);
    assert_int_equal(caller_first(c)->role, CALL_REFUSED);
    assert_int_equal(gateway->stats.n_memory_refusals, 1);
}

static void test_gateway_subscribe_after_an_unsubscribe_succeeds(void **state)
{
    struct caller *c;

    (void)state;
    serve_with_limit();
    c = open_subscriber("SUBSCRIBE");
    caller_input(c, bytes_of("UNSUBSCRIBE\n"));
    send_names(c, "SUBSCRIBE", 0, 1000, 4);
    confirm(c, "UNSUBSCRIBE", 1);
    confirm(c, "SUBSCRIBE", 1);
    assert_int_equal(c->settings.subscriptions.n, 1000);
}

static void test_gateway_needless_large_unsubscribe_is_rejected(void **state)
{
    struct caller *c = open_client("");

    (void)state;
    serve_with_limit();
    send_names(c, "UNSUBSCRIBE", 0, 2 * FULL, NAME_BYTES);
    expect_refusal(c, "UNSUBSCRIBE");
}

static void test_gateway_subscriptions_leave_space_for_requests(void **state)
{
    struct caller *c = open_client("");

    (void)state;
    serve_with_limit();
    (void)open_subscriber("SUBSCRIBE");
    send_names(c, "ECHO", 0, 1, LIMIT / 10);
    confirm(c, "ECHO", 1);
    read_all(c);
    send_names(c, "ECHO", 0, 1, LIMIT / 4);
    expect_refusal(c, "ECHO");
}

static void test_gateway_subscribe_closes_a_stalled_client(void **state)
{
    struct caller *stalled, *c = open_client("");

    (void)state;
    serve_with_limit();
    stalled = open_subscriber("SUBSCRIBE");
    put_to(stalled, LINK_MESSAGES, "+m\r\n");
    for (uint64_t end_ms = now_ms + 61000; now_ms < end_ms; tick()) {
        put_status(0, LEADS, 1);
    }
    send_names(c, "SUBSCRIBE", 0, 1000, 4);
    assert_int_equal(take_requests("SUBSCRIBE"), 1);
    assert_true(caller_is_finished(stalled));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_worker_is_closed_only_after_a_long_stall),
        TEST(test_gateway_small_producers_are_refused_before_a_worker),
        TEST(test_gateway_large_reply_takes_what_it_counts),
        TEST(test_gateway_unfinished_request_counts_large_pages),
        TEST(test_gateway_unsent_call_above_the_limit_is_rejected),
        TEST(test_gateway_memory_limit_spares_writes_in_progress),
        TEST(test_gateway_large_transactions_are_restored_in_turn),
        TEST(test_gateway_subscribe_above_the_limit_is_rejected),
        TEST(test_gateway_reservation_survives_a_failover),
        TEST(test_gateway_failover_at_the_limit_keeps_subscribers),
        TEST(test_gateway_unsubscribe_at_the_limit_succeeds),
        TEST(test_gateway_only_the_subscribe_of_a_pipeline_is_shed),
        TEST(test_gateway_subscribe_after_an_unsubscribe_succeeds),
        TEST(test_gateway_needless_large_unsubscribe_is_rejected),
        TEST(test_gateway_subscriptions_leave_space_for_requests),
        TEST(test_gateway_subscribe_closes_a_stalled_client),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
