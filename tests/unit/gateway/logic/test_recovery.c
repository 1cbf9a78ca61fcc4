/* Stored replies after a failover, and writes that wait for an error. */
#include "tests/unit/gateway/logic/link_fixture.h"

static void test_gateway_info_in_a_recovered_exec_is_repeated(void **state)
{
    struct caller *c =
        open_client("MULTI\nINFO\nINCR n\nROLE\nEXEC\nSET k v\n");

    (void)state;
    recover("*3\r\n+PONG\r\n:1\r\n+PONG\r\n");
    expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n");
    assert_int_equal(take_requests("INFO"), 1);
    put_to(c, LINK_REPLY, "$4\r\ninfo\r\n");
    assert_int_equal(take_requests("ROLE"), 1);
    put_to(c, LINK_REPLY, "*0\r\n");
    expect(c, "$4\r\ninfo\r\n:1\r\n*0\r\n");
    assert_int_equal(take_requests("SET"), 1);
}

static void test_gateway_config_set_in_a_recovered_exec_is_unknown(void **state)
{
    struct caller *c = open_client("MULTI\nCONFIG SET a 1\nINCR n\nEXEC\n");

    (void)state;
    recover("*2\r\n+PONG\r\n:1\r\n");
    expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n-UNKNOWN the transaction was "
              "applied, but the reply of this command is lost\r\n:1\r\n");
    assert_int_equal(take_requests("CONFIG"), 0);
}

static void test_gateway_write_waits_for_a_certain_error(void **state)
{
    struct caller *invalid = open_client("SET k v EX x\nINCR n\n");
    struct caller *aborted =
        open_client("MULTI\nSET k v\nSAVE\nEXEC\nDECR n\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("INCR"), 0);
    put_to(invalid, LINK_REPLY, "-ERR not a number\r\n");
    assert_int_equal(take_requests("INCR"), 1);
    put_to(aborted, LINK_REPLY, "+OK\r\n");
    put_to(aborted, LINK_REPLY, "+QUEUED\r\n");
    put_to(aborted, LINK_REPLY, "-ERR not allowed\r\n");
    assert_int_equal(take_requests("DECR"), 0);
    put_to(aborted, LINK_REPLY, "-EXECABORT\r\n");
    assert_int_equal(take_requests("DECR"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_info_in_a_recovered_exec_is_repeated),
        TEST(test_gateway_config_set_in_a_recovered_exec_is_unknown),
        TEST(test_gateway_write_waits_for_a_certain_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
