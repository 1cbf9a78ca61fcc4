/* Commands that wait for the end of a disputed time. */
#include "tests/unit/node/service/service_fixture.h"

#define SHA "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"

static struct node *open_disputed(void **state)
{
    struct node *n = open_leader(state);

    n->replica.latest_ms = CLOCK_MS + COMMAND_CLOCK_TOLERANCE_MS + 1;
    return n;
}

/* Whether the command with these words is accepted now. */
#define admits(c, ...) admits_all(c, (const char *const[]){__VA_ARGS__, NULL})
static bool admits_all(struct client *c, const char *const *words)
{
    struct bytes argv[8];
    uint32_t argc = 0;

    for (; words[argc] != NULL; argc++) {
        argv[argc] = bytes_of(words[argc]);
    }
    return session_admit(c->session, 0, argc, argv);
}

static void test_dispute_holds_only_what_names_time(void **state)
{
    struct node *n = open_disputed(state);

    assert_int_equal(store_set(machine_store(n->replica.machine), STORE_SCRIPTS,
                               bytes_of(SHA), bytes_of("lredis.call('time')"),
                               STORE_STRING, 0),
                     0);
    assert_false(admits(n->a, "time"));
    assert_false(admits(n->a, "EVAL", "redis.call\"Time\"", "0"));
    assert_false(admits(n->a, "EVALSHA_RO", SHA, "0"));
    assert_false(admits(n->a, "ONCE", "t", "PX", "9000", "EVALSHA", SHA, "0"));
    assert_true(admits(n->a, "EVAL", "local time = 'timer'", "0"));
    assert_true(admits(n->a, "EVALSHA", "unknown", "0"));
    assert_true(admits(n->a, "EVAL"));
    assert_true(admits(n->a, "ONCE", "t", "PX"));
    assert_true(admits(n->a, "GET", "'time'"));
}

static void test_dispute_that_ends_releases_the_command(void **state)
{
    struct node *n = open_disputed(state);

    assert_false(admits(n->a, "TIME"));
    assert_int_equal(stats_of(n).n_blocked, 1);
    n->replica.latest_ms--;
    pass(n, REPLICA_TICK_MS);
    assert_int_equal(n->a->n_output, 1);
    assert_true(admits(n->a, "TIME"));
    say(n->a, "TIME", "*2\r\n$10\r\n1700000000\r\n$1\r\n0\r\n");
}

static void test_dispute_that_lasts_delays_a_connection_once(void **state)
{
    struct node *n = open_disputed(state);

    for (unsigned ms = 0; ms < TIMEOUT_MS; ms += REPLICA_TICK_MS) {
        assert_false(admits(n->a, "TIME"));
        pass(n, REPLICA_TICK_MS);
    }
    for (int i = 0; i < 2; i++) {
        assert_true(admits(n->a, "TIME"));
        say(n->a, "TIME", "-" COMMAND_ERROR_DISPUTED "\r\n");
    }
    assert_false(admits(n->b, "TIME"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_dispute_holds_only_what_names_time),
        TEST(test_dispute_that_ends_releases_the_command),
        TEST(test_dispute_that_lasts_delays_a_connection_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
