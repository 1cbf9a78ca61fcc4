/* The state of a client: transactions, blocking commands and batches. */
#include "tests/unit/gateway/logic/link_fixture.h"

static void test_gateway_refused_multi_opens_no_transaction(void **state)
{
    struct caller *c = open_client("MULTI\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_to(c, LINK_REPLY, "-NOPERM\r\n");
    caller_input(c, bytes_of("PING\n"));
    assert_int_equal(caller_first(c)->role, CALL_PLAIN);
}

static void test_gateway_blocked_client_is_read_until_it_closes(void **state)
{
    struct caller *blocked = open_client("BLPOP q 0\n");
    struct caller *busy = open_client("LPOP q\n");

    (void)state;
    while (caller_wants_input(busy)) {
        caller_input(busy, bytes_of("INCR n\n"));
        caller_input(blocked, bytes_of("INCR n\n"));
    }
    assert_true(caller_wants_input(blocked));
}

static void test_gateway_blocked_clients_keep_their_order(void **state)
{
    struct caller *second = open_client(""),
                  *first = open_client("BLPOP q 0\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    caller_input(second, bytes_of("BLPOP q 0\n"));
    gateway_check_flush(gateway);
    put_status(1, LEADS, 2);
    put_changed("+OK\r\n");
    assert_in_range(caller_first(first)->stamp.sequence, 3,
                    caller_first(second)->stamp.sequence - 1);
}

/* Two writes wait for node 1, which has yet to answer the SELECT that restores
 * the client of the first write. */
static void fail_over_with_writes(struct caller **first, struct caller **second)
{
    *second = open_client("");
    *first = open_client("SELECT 1\n");
    put_status(0, LEADS, 1);
    put_to(*first, LINK_REPLY, "+OK\r\n");
    caller_input(*first, bytes_of("INCR n\n"));
    caller_input(*second, bytes_of("INCR n\n"));
    gateway_check_flush(gateway);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("INCR"), 2);
    put_status(1, LEADS, 2);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("INCR"), 0);
}

static void test_gateway_writes_after_a_failover_keep_their_order(void **state)
{
    struct caller *first, *second;

    (void)state;
    fail_over_with_writes(&first, &second);
    put_to(first, LINK_REPLY, "+OK\r\n");
    assert_int_equal(take_requests("INCR"), 2);
    assert_in_range(caller_first(first)->stamp.sequence, 3,
                    caller_first(second)->stamp.sequence - 1);
}

static void test_gateway_slowly_restored_client_is_overtaken(void **state)
{
    struct caller *first, *second;

    (void)state;
    fail_over_with_writes(&first, &second);
    wait_until(now_ms + RESUME_MS);
    assert_int_equal(take_requests("INCR"), 1);
    assert_int_equal(second->queue.n_sent, 1);
}

static void test_gateway_stop_ends_a_stream_after_its_transaction(void **state)
{
    struct caller *c = open_client("MULTI\nINCR n\n");

    (void)state;
    gateway_stop(gateway);
    assert_true(caller_wants_input(c));
    caller_input(c, bytes_of("EXEC\nMULTI\nINCR"));
    caller_input(c, bytes_of(" n\nEXEC\n"));
    assert_int_equal(gateway_get_stats(gateway).n_requests, 3);
}

static void test_gateway_declined_batches_are_tried_less_often(void **state)
{
    struct caller *c = open_client("");

    (void)state;
    for (unsigned i = 0; i < 300; i++) {
        caller_input(c, bytes_of("GET k\nINCR n\n"));
    }
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    for (unsigned i = 0; i < 610 && caller_first(c) != NULL; i++) {
        put_to(c, LINK_REPLY, "*0\r\n");
    }
    assert_null(caller_first(c));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_refused_multi_opens_no_transaction),
        TEST(test_gateway_blocked_client_is_read_until_it_closes),
        TEST(test_gateway_blocked_clients_keep_their_order),
        TEST(test_gateway_writes_after_a_failover_keep_their_order),
        TEST(test_gateway_slowly_restored_client_is_overtaken),
        TEST(test_gateway_stop_ends_a_stream_after_its_transaction),
        TEST(test_gateway_declined_batches_are_tried_less_often),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
