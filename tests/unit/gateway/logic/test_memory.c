/* The memory limit: which client is refused or closed. */
#include "tests/unit/gateway/logic/link_fixture.h"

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_worker_is_closed_only_after_a_long_stall),
        TEST(test_gateway_small_producers_are_refused_before_a_worker),
        TEST(test_gateway_unsent_call_above_the_limit_is_rejected),
        TEST(test_gateway_memory_limit_spares_writes_in_progress),
        TEST(test_gateway_large_transactions_are_restored_in_turn),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
