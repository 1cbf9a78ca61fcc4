/* Each condition under which a command may join a group. */
#include "tests/unit/node/link/link_fixture.h"

#include "node/link/group.h"
#include "tests/unit/node/service/requests.h"

/* The command is the next of client b. */
struct row {
    bool is_admitted;
    const char *command;
    const char *other, *own; /* completed requests of the clients a and b */
    const char *last;        /* requests of b that are in progress */
    void (*prepare)(void **state, struct node *n); /* after all those */
    struct group group;
};

#define NAMED_USER(rules)                                                      \
    .other = "ACL SETUSER app on >abc ~* +@all " rules, .own = "AUTH app abc"

static void lose_leader(void **state, struct node *n)
{
    (void)state;
    elect(n, 0);
}

static void follow(void **state, struct node *n)
{
    (void)state;
    elect(n, 2);
}

static void arrive_later(void **state, struct node *n)
{
    (void)state;
    n->b->session->used_ms++;
}

static void start_round(void **state, struct node *n)
{
    (void)state;
    n->replica.round++;
}

static void fill_memory(void **state, struct node *n)
{
    (void)state;
    n->replica.memory_max = 1;
}

static void narrow_window(void **state, struct node *n)
{
    (void)state;
    n->replica.machine->window.n = 64;
}

/* The window is full, so a batch may have an eighth of it. */
static void fill_window(void **state, struct node *n)
{
    narrow_window(state, n);
    for (int i = 0; i < 64; i++) {
        submit(n->a, "INCR n");
    }
}

/* Another session waits for its turn too, and gets half of that share. */
static void exceed_window(void **state, struct node *n)
{
    fill_window(state, n);
    n->replica.machine->window.n = 128;
    for (int i = 0; i < 65; i++) {
        submit(n->a, "INCR n");
    }
}

static void fill_least_window(void **state, struct node *n)
{
    fill_window(state, n);
    n->replica.machine->window.n = MACHINE_WINDOW_MIN;
}

static void break_watch(void **state, struct node *n)
{
    (void)state;
    run(n->a, "SET k v", OK);
}

static void dispute_time(void **state, struct node *n)
{
    (void)state;
    n->replica.latest_ms = CLOCK_MS + COMMAND_CLOCK_TOLERANCE_MS + 1;
}

static void subscribe_at_peer(void **state, struct node *n)
{
    struct node *peer = open_follower(state);

    meet(n, peer);
    submit(peer->a, "SUBSCRIBE c");
    settle(peer);
    exchange_notes(n, peer);
}

/* A gateway has yet to move its subscribers to this node. */
static void await_subscribers(void **state, struct node *n)
{
    (void)state;
    put_ping(open_link(n)->a, n->replica.term);
}

static void check(void **state, enum group_kind kind, const struct row *rows,
                  size_t n_rows)
{
    for (const struct row *row = rows; row < rows + n_rows; row++) {
        struct node *n = open_leader(state);
        struct bytes argv[REQUEST_ARGS_MAX];
        const char *text = row->command;
        struct group g = row->group;
        uint32_t argc;

        n->replica.memory_max = 0;
        n->replica.delays_rounds = true;
        run_each(n->a, row->other);
        run_each(n->b, row->own);
        submit_each(n->b, row->last);
        if (row->prepare != NULL) {
            row->prepare(state, n);
        }
        g.kind = kind;
        g.last = kind != GROUP_RELAYED ? session_last(n->b->session) : NULL;
        argc = next_request(&text, argv);
        if (group_admits(n->b->session, &g, command_find(argv[0]), argc,
                         argv) != row->is_admitted) {
            fail_msg("row %d: %s", (int)(row - rows), row->command);
        }
    }
}

#define CHECK(kind, rows)                                                      \
    check(state, kind, rows, sizeof(rows) / sizeof *(rows))

static void test_group_of_reads_shares_one_barrier(void **state)
{
    static const struct row rows[] = {
        {true, "GET b", .last = "GET a"},
        {false, "GET b", .last = "SET a 1"},
        {false, "GET b", .last = "MULTI;GET a;EXEC"},
        {false, "GET b", .last = "GET a", .prepare = start_round},
        {false, "GET b", .last = "GET a", .prepare = arrive_later},
        {false, "GET b", .last = "CLIENT REPLY SKIP;GET a"}};

    CHECK(GROUP_READS, rows);
}

static void test_group_of_pops_has_equal_commands(void **state)
{
    static const struct row rows[] = {
        {true, "BLPOP l 0", .last = "BLPOP l 0"},
        {true, "BLPOP l 0", .last = "BLPOP l 0", .prepare = arrive_later},
        {false, "BRPOP l 0", .last = "BLPOP l 0"},
        {false, "BLPOP m 0", .last = "BLPOP l 0"},
        {false, "BLPOP l 0", .last = "BLPOP l 0 0"},
        {false, "BLPOP l 0", .last = "BLPOP l 0", .prepare = fill_memory}};

    CHECK(GROUP_POPS, rows);
}

static void test_group_of_writes_has_plain_commands(void **state)
{
    static const struct row rows[] = {
        {.is_admitted = true, "SET k x*2000"},
        {.is_admitted = false, "SET k x*2100"},
        {.is_admitted = false, "DEL k"},
        {.is_admitted = false, "SET k v GET"},
        {.is_admitted = false, "LINSERT l BEFORE a b"},
        {true, "SET k v", .other = "BLPOP l 0"},
        {true, "RPUSH l v", .other = "BLPOP l 0"},
        {false, "SET l v", .other = "BLPOP l 0"},
        {false, "SET k v", .own = "CLIENT REPLY OFF"},
        {false, "SET k v", .own = "CLIENT TRACKING ON"},
        {true, "SET k v", .own = "CLIENT TRACKING ON OPTIN"},
        {false, "SET k v", .prepare = lose_leader}};

    CHECK(GROUP_WRITES, rows);
}

static void test_group_near_a_limit_is_small(void **state)
{
    static const struct row rows[] = {
        {false, "SET k v", .prepare = fill_memory},
        {true, "SET k v", .prepare = narrow_window, .group.n = 63},
        {false, "SET k v", .prepare = narrow_window, .group.n = 64},
        {true, "SET k v", .prepare = fill_window, .group.n = 7},
        {false, "SET k v", .prepare = fill_window, .group.n = 8},
        {true, "SET k v", .prepare = exceed_window, .group.n = 7},
        {false, "SET k v", .prepare = exceed_window, .group.n = 8},
        {true, "SET k v", .prepare = fill_least_window, .group.n = 3},
        {false, "SET k v", .prepare = fill_least_window, .group.n = 4}};

    CHECK(GROUP_WRITES, rows);
    CHECK(GROUP_RELAYED, rows);
}

static void test_group_of_a_gateway_needs_an_idle_client(void **state)
{
    static const struct row rows[] = {
        {.is_admitted = true, "GET k"},
        {false, "GET k", .last = "SET k v"},
        {false, "GET k", .own = "MULTI"},
        {false, "GET k", .own = "WATCH k"},
        {false, "GET k", .own = "WATCH k", .prepare = break_watch},
        {false, "GET k", .other = "CLIENT PAUSE 1000 WRITE"},
        {false, "GET k", .prepare = dispute_time}};

    CHECK(GROUP_RELAYED, rows);
}

static void test_group_of_a_gateway_needs_only_its_entry(void **state)
{
    static const struct row rows[] = {
        {.is_admitted = true, "MULTI"},
        {.is_admitted = false, "EXEC"},
        {false, "MULTI", .group.is_in_multi = true},
        {true, "EXEC", .prepare = narrow_window,
         .group = {.n = 64, .is_in_multi = true}},
        {.is_admitted = false, "SCRIPT FLUSH"},
        {.is_admitted = false, "LCS a b"},
        {.is_admitted = true, "MEMORY USAGE k"},
        {.is_admitted = false, "MEMORY STATS"},
        {true, "PUBLISH c m", .other = "SUBSCRIBE c"},
        {true, "PUBLISH c m", .prepare = follow},
        {false, "PUBLISH c m", .other = "SUBSCRIBE c", .prepare = follow},
        {false, "PUBLISH c m", .prepare = subscribe_at_peer},
        {true, "SET k v", .prepare = subscribe_at_peer},
        {false, "PUBLISH c m", .prepare = await_subscribers},
        {true, "LPOP l", NAMED_USER("-rpush")},
        {false, "LPOP l", NAMED_USER("-lpush")},
        {true, "LPOP l", NAMED_USER("-lpush"), .group.is_in_multi = true},
        {true, "DEL l", .other = "BLPOP l 0"},
        {false, "DEL l", .other = "BLPOP l 0", .group.has_woken = true},
        {true, "DEL k", .other = "BLPOP l 0", .group.has_woken = true}};

    CHECK(GROUP_RELAYED, rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_group_of_reads_shares_one_barrier),
        TEST(test_group_of_pops_has_equal_commands),
        TEST(test_group_of_writes_has_plain_commands),
        TEST(test_group_near_a_limit_is_small),
        TEST(test_group_of_a_gateway_needs_an_idle_client),
        TEST(test_group_of_a_gateway_needs_only_its_entry),
    };
    int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

    buffer_close(&sent);
    return n_failed;
}
