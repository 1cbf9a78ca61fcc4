/* Which requests wait for the pops that their client has caused. */
#include "tests/unit/node/service/requests.h"

#include "node/client/blocking/blocked_early.h"

static bool meets(const struct client *c, const char *text)
{
    struct bytes argv[REQUEST_ARGS_MAX];
    uint32_t argc = next_request(&text, argv);

    return blocked_meets_waiters(c->session, c->session->db,
                                 command_find(argv[0]), argc, argv);
}

static void test_wake_only_a_use_of_the_key_meets_its_waiter(void **state)
{
    static const struct {
        bool meets;
        const char *command;
    } rows[] = {{true, "LLEN l"},
                {true, "DEL k l"},
                {false, "DEL k"},
                {false, "LLEN m"},
                {false, "RPUSH l x"},
                {false, "ZADD l 1 x"},
                {false, "EVAL return 1 l"},
                {false, "PUBLISH l x"},
                {false, "PING"},
                {true, "FLUSHDB"},
                {true, "MOVE m 1"},
                {false, "MOVE m 2"},
                {false, "COPY k m"},
                {true, "COPY k m DB 1"}};
    struct node *n = open_leader(state);
    struct client c;

    assert_false(meets(n->b, "FLUSHDB"));
    connect_client(n, &c);
    run_each(n->a, "BLPOP l 0");
    run_each(&c, "SELECT 1;BLPOP m 0");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (meets(n->b, rows[i].command) != rows[i].meets) {
            fail_msg("%s", rows[i].command);
        }
    }
    hang_up(&c);
}

static void test_wake_very_many_keys_are_not_checked(void **state)
{
    static struct bytes argv[COMMAND_SHORT_KEYS_MAX + 2];
    const uint32_t argc = sizeof argv / sizeof *argv;
    const struct command *del = command_find(bytes_of("DEL"));
    struct node *n = open_leader(state);

    for (uint32_t i = 0; i < argc; i++) {
        argv[i] = bytes_of("DEL");
    }
    run_each(n->a, "BLPOP l 0");
    assert_false(blocked_meets_waiters(n->b->session, 0, del, argc - 1, argv));
    assert_true(blocked_meets_waiters(n->b->session, 0, del, argc, argv));
}

static void test_wake_waiter_of_a_peer_is_met(void **state)
{
    struct node *n = open_leader(state), *peer = open_follower(state);

    meet(n, peer);
    run_each(peer->a, "BLPOP l 0");
    exchange_notes(n, peer);
    assert_true(meets(n->b, "LLEN l"));
    assert_false(meets(n->b, "LLEN k"));
}

/* Its move may wake a client that moves the element back. */
static void test_wake_waiter_that_has_left_is_met_by_its_waker(void **state)
{
    struct node *n = open_leader(state);

    run_each(n->a, "BLMOVE l m LEFT LEFT 0");
    run_each(n->b, "RPUSH l x");
    assert_true(meets(n->b, "LLEN l"));
    assert_false(meets(n->b, "LLEN k"));
    assert_false(meets(n->a, "LLEN l"));
}

static void test_wake_request_begins_when_the_pops_precede_it(void **state)
{
    static const struct {
        const char *wait, *pipeline;
        unsigned n_entries; /* before any entry is applied */
        const char *replies;
    } rows[] = {
        /* The pop is in the log before the commit of its push. */
        {"BLPOP l 0", "RPUSH l x;DEL l", 3, ":1\r\n:0\r\n"},
        {"BLPOP l 0", "RPUSH l x;LLEN l;SET k v", 2, ":1\r\n:0\r\n" OK},
        /* That pop wakes the client of m. */
        {"BLMOVE l m LEFT LEFT 0", "RPUSH l x;DEL l", 2, ":1\r\n:1\r\n"},
        /* The pop follows the commit. */
        {"BLPOP l 0", "RENAME o l;DEL l", 1, OK ":0\r\n"},
        {"BLPOP l 0", "RENAME o l;DEL k", 2, OK ":0\r\n"},
        {"BLPOP l 0", "RENAME o l;MULTI;DEL l;EXEC", 1,
         OK OK QUEUED "*1\r\n:0\r\n"},
        {"BLPOP l 0", "RENAME o l;GET k;SET k v", 2, OK NONE OK},
        {"BLPOP l 0", "RENAME o l;DEL l;RPUSH o y;RENAME o m;DEL m", 1,
         OK ":0\r\n:1\r\n" OK ":0\r\n"},
        /* Nobody is woken. The fourth write is a batch, which begins later. */
        {"BLPOP l 0", "SET k v;SET k v;SET k v;SET k v;LLEN l;SET k v", 5,
         OK OK OK OK ":0\r\n" OK},
        {"BLPOP l 0", "SET k v;LLEN l;SET k v", 2, OK ":0\r\n" OK}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct node *n = open_leader(state);
        struct client c;

        n->replica.memory_max = 0;
        connect_client(n, &c);
        run_each(&c, "BLMOVE m l LEFT LEFT 0");
        run_each(n->b, "RPUSH o x");
        run_each(n->a, rows[i].wait);
        submit_together(n->b, rows[i].pipeline);
        if (n_unapplied(n) != rows[i].n_entries) {
            fail_msg("row %zu: %u entries", i, n_unapplied(n));
        }
        settle(n);
        expect(n->b, rows[i].replies);
        hang_up(&c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_wake_only_a_use_of_the_key_meets_its_waiter),
        TEST(test_wake_very_many_keys_are_not_checked),
        TEST(test_wake_waiter_of_a_peer_is_met),
        TEST(test_wake_waiter_that_has_left_is_met_by_its_waker),
        TEST(test_wake_request_begins_when_the_pops_precede_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
