/* MONITOR: what it shows and hides, and when it is disconnected. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/pubsub/monitor.h"
#include "node/client/pubsub/publish.h"

#define LINE(text) "+1700000000.000000 [0 ] " text "\r\n"

static void test_monitor_shows_commands_without_secrets(void **state)
{
    struct node *n = open_leader(state);

    say(n->a, "MONITOR", OK);
    run(n->b, "set k \"a\\\"\\r\\xff\"", OK);
    expect(n->a, LINE("\"set\" \"k\" \"a\\\"\\r\\xff\""));
    run(n->b, "ACL SETUSER u on >secret", OK);
    run(n->b, "AUTH u secret", OK);
    submit(n->b, "HELLO 3 AUTH u secret");
    expect(n->a,
           LINE("\"AUTH\" \"(redacted)\"") LINE("\"HELLO\" \"(redacted)\""));
    say(n->a, "RESET", "+RESET\r\n");
    say(n->a, "PING", PONG);
}

static void test_monitor_needs_the_right_to_all_keys(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "ACL SETUSER u on >p ~a +monitor", OK);
    run(n->a, "AUTH u p", OK);
    submit(n->a, "MONITOR");
    expect_prefix(n->a, "-NOPERM");
    run(n->b, "ACL SETUSER u allkeys", OK);
    say(n->a, "MONITOR", OK);
    run(n->b, "ACL SETUSER u -monitor", OK);
    say(n->b, "PING", PONG);
    expect(n->a, "");
    assert_true(session_failed(n->a->session));
}

static void test_monitor_that_does_not_read_is_closed(void **state)
{
    static const uint8_t zeros[2 * MONITOR_LINE_BYTES];
    const struct bytes argv[] = {bytes_of("ECHO"), {zeros, sizeof zeros}};
    struct node *n = open_leader(state);
    const struct buffer *out = session_output(n->a->session);

    say(n->a, "MONITOR", OK);
    for (unsigned i = 0; i < 130; i++) {
        (void)session_submit(n->b->session, 2, argv);
        buffer_clear(session_output(n->b->session));
    }
    assert_true(session_failed(n->a->session));
    assert_true(buffer_size(out) < PUBLISH_OUTPUT_MAX + 5 * MONITOR_LINE_BYTES);
    assert_shows(n->a, "\\x00\" \"(truncated)\"\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_monitor_shows_commands_without_secrets),
        TEST(test_monitor_needs_the_right_to_all_keys),
        TEST(test_monitor_that_does_not_read_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
