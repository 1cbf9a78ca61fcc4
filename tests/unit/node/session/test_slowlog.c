/* SLOWLOG: which requests are recorded, and how much of them. */
#include "tests/unit/node/service/service_fixture.h"

#include <string.h>

static struct node *open_logging(void **state, uint64_t us, uint64_t max)
{
    struct service_options options =
        OPTIONS(with.slowlog_us = us, with.slowlog_max = max);
    return open_node(state, 1, options);
}

static void take_ms(struct node *n, const char *line, uint64_t ms)
{
    submit(n->a, line);
    pass(n, ms);
    settle(n);
    expect_prefix(n->a, "");
}

static void test_slowlog_commands_are_reported_without_waits(void **state)
{
    struct node *n = open_logging(state, 0, 2);
    session_set_address(n->a->session, "h:1", "h:2");
    say(n->a, "CLIENT SETNAME me", OK);
    take_ms(n, "SET k v", 10);
    take_ms(n, "get k", 11);
    submit(n->b, "SLOWLOG GET");
    assert_shows(
        n->b, ":1700000000\r\n:0\r\n"
              "*2\r\n$3\r\nget\r\n$1\r\nk\r\n$3\r\nh:1\r\n$2\r\nme\r\n*6\r\n");
    assert_shows(
        n->b,
        ":1700000000\r\n:0\r\n"
        "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n$3\r\nh:1\r\n$2\r\nme\r\n");
    say(n->a, "SLOWLOG GET 0", "*0\r\n");
    say(n->a, "SLOWLOG RESET", OK);
    say(n->a, "SLOWLOG LEN", ":1\r\n"); /* the reset itself */
}

static void test_slowlog_long_arguments_are_truncated(void **state)
{
    struct node *n = open_logging(state, 0, 128);
    char line[256];
    snprintf(line, sizeof line, "DEL %0130d", 0);
    for (int i = 2; i < 33; i++) {
        strcat(line, " k");
    }
    take_ms(n, line, 1);
    submit(n->b, "SLOWLOG GET");
    assert_shows(n->b, "*32\r\n$3\r\nDEL\r\n$146\r\n000");
    assert_shows(n->b, "0... (2 more bytes)\r\n");
    assert_shows(n->b, "\r\n... (2 more arguments)\r\n");
}

static void test_slowlog_over_its_limit_keeps_the_newest(void **state)
{
    struct node *n = open_logging(state, 0, SERVICE_SLOWLOG_MAX);
    struct service_options fewer = OPTIONS(with.slowlog_max = 2);
    for (int i = 0; i < 1100; i++) {
        say(n->a, "SLOWLOG GET 0", "*0\r\n");
    }
    say(n->a, "SLOWLOG LEN", ":1024\r\n");
    service_configure(n->service, &fewer);
    submit(n->a, "SLOWLOG GET -1");
    expect_prefix(n->a, "*2\r\n*6\r\n:1100\r\n");
}

static void test_slowlog_stalled_writes_are_ignored(void **state)
{
    struct node *n = open_logging(state, 10000, 128);
    for (int i = 1; i < 40; i++) {
        submit(n->a, "INCR k");
    }
    take_ms(n, "INCR k", 10);
    say(n->b, "SLOWLOG LEN", ":0\r\n");
    assert_int_equal(stats_of(n).n_slow, 0);
}

static void test_slowlog_transaction_without_client_is_reported(void **state)
{
    struct node *n = open_logging(state, 0, 128);
    multi(n->a, "SET k v");
    submit(n->a, "EXEC");
    hang_up(n->a);
    pass(n, 1);
    settle(n);
    submit(n->b, "SLOWLOG GET");
    assert_shows(n->b, "SET\r\n$1\r\nk\r\n$1\r\nv\r\n$0\r\n\r\n$0\r\n\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_slowlog_commands_are_reported_without_waits),
        TEST(test_slowlog_long_arguments_are_truncated),
        TEST(test_slowlog_over_its_limit_keeps_the_newest),
        TEST(test_slowlog_stalled_writes_are_ignored),
        TEST(test_slowlog_transaction_without_client_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
