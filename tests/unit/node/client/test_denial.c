/* ACL LOG. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/access/denial.h"

static struct node *open_restricted(void **state)
{
    struct node *n = open_leader(state);

    run(n->a, "ACL SETUSER u on >p ~a +get", OK);
    run(n->b, "AUTH u p", OK);
    return n;
}

static void test_denial_equal_refusals_share_an_entry(void **state)
{
    struct node *n = open_restricted(state);

    pipeline(n->b, "GET b", "DEL a", "GET b");
    submit(n->a, "ACL LOG");
    assert_shows(n->a,
                 "$7\r\ncommand\r\n$7\r\ncontext\r\n$8\r\ntoplevel\r\n"
                 "$6\r\nobject\r\n$3\r\ndel\r\n$8\r\nusername\r\n$1\r\nu");
    expect_prefix(n->a, "*2\r\n*20\r\n$5\r\ncount\r\n:2\r\n$6\r\nreason\r\n"
                        "$3\r\nkey\r\n");
    say(n->a, "ACL LOG RESET", OK);
    say(n->a, "ACL LOG", "*0\r\n");
}

static void test_denial_unknown_name_is_hidden(void **state)
{
    struct node *n = open_restricted(state);

    submit(n->b, "AUTH secret u");
    settle(n);
    submit(n->a, "ACL LOG 1");
    assert_shows(n->a, "$4\r\nAUTH\r\n$8\r\nusername\r\n$1\r\n?\r\n");
}

static void test_denial_log_is_bounded(void **state)
{
    struct node *n = open_restricted(state);
    char line[300];

    for (unsigned i = 0; i < 2 * DENIALS_MAX; i++) {
        (void)snprintf(line, sizeof line, "GET %03u%0200d", i, 0);
        submit(n->b, line);
    }
    submit(n->a, "ACL LOG 1000");
    assert_shows(n->a, "$128\r\n255000");
    expect_prefix(n->a, "*128\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_denial_equal_refusals_share_an_entry),
        TEST(test_denial_unknown_name_is_hidden),
        TEST(test_denial_log_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
