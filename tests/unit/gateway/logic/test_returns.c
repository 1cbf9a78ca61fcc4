/* Popped elements that do not reach their client. */
#include "tests/unit/gateway/logic/link_fixture.h"

static void
test_gateway_unsent_elements_are_pushed_back_or_counted(void **state)
{
    struct caller *c = open_client("LPOP q\nLPOP q\nRPOP q 2\n"),
                  *push_back_client;

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, "$1\r\na\r\n");
    put_to(c, LINK_REPLY, "$1\r\nb\r\n");
    put_to(c, LINK_REPLY, "*2\r\n$1\r\nc\r\n$1\r\nd\r\n");
    buffer_consume(caller_output(c), strlen("$1\r\na\r\n$1"));
    caller_close(c);
    gateway_check_flush(gateway);
    assert_int_equal(gateway->stats.n_elements_lost, 1);
    assert_int_equal(take_requests("RPUSH"), 1);
    push_back_client =
        LIST_ITEM(gateway->callers.all.first, struct caller, entry.link);
    put_to(push_back_client, LINK_REPLY, "-NOSPACE \r\n");
    put_status(0, LEADS, 1);
    assert_int_equal(take_requests("RPUSH"), 0);
    wait_until(now_ms + 200);
    assert_int_equal(take_requests("RPUSH"), 1);
    put_to(push_back_client, LINK_REPLY, ":2\r\n");
    assert_int_equal(gateway->stats.n_elements_returned, 2);
    assert_int_equal(gateway->stats.n_returning, 0);
}

static void test_gateway_element_that_awaits_the_socket_is_counted(void **state)
{
    struct caller *c = open_client("LPOP q\nLPOP q\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, "$1\r\na\r\n");
    put_to(c, LINK_REPLY, "$1\r\nb\r\n");
    buffer_clear(caller_output(c));
    caller_set_unsent(c, 1);
    caller_consumed(c);
    caller_close(c);
    gateway_check_flush(gateway);
    assert_int_equal(gateway->stats.n_elements_lost, 1);
    assert_int_equal(take_requests("LPUSH"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_unsent_elements_are_pushed_back_or_counted),
        TEST(test_gateway_element_that_awaits_the_socket_is_counted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
