/* Many waiting clients: the memory of their replies, and what they add to the
 * cost of a write. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/session/reply_space.h"

enum {
    N_CLIENTS = 40,
    VALUE_BYTES = 100 * 1000,
    OUTPUT_BYTES = 1024 * 1024, /* of all clients */
    TEXT_MAX = 128
};

static struct client clients[N_CLIENTS];
static char line[TEXT_MAX];

#define LINE(...) ((void)snprintf(line, sizeof line, __VA_ARGS__), line)

static struct node *open_crowded(void **state)
{
    struct node *n = open_node(state, 1,
                               OPTIONS(with.request_timeout_ms = TIMEOUT_MS,
                                       with.total_output_bytes = OUTPUT_BYTES));

    for (unsigned i = 0; i < N_CLIENTS; i++) {
        connect_client(n, &clients[i]);
    }
    return n;
}

static int close_all(void **state)
{
    for (unsigned i = 0; i < N_CLIENTS; i++) {
        if (clients[i].session != NULL) {
            hang_up(&clients[i]);
        }
    }
    return close_nodes(state);
}

/* Run a write whose reply does not matter. */
static void change(struct node *n, const char *text)
{
    submit(n->b, text);
    settle(n);
    assert_int_not_equal(buffer_data(session_output(n->b->session))[0], '-');
    buffer_clear(session_output(n->b->session));
}

/* Submit the words, which end with NULL, and a large value that begins with the
 * number. */
static void write_large(struct node *n, unsigned number,
                        const char *const *words)
{
    static char value[VALUE_BYTES];
    struct bytes argv[8];
    uint32_t argc = 0;

    for (; words[argc] != NULL; argc++) {
        argv[argc] = bytes_of(words[argc]);
    }
    (void)snprintf(value, sizeof value, "value %03u", number);
    argv[argc] = (struct bytes){(const uint8_t *)value, sizeof value};
    session_submit(n->b->session, argc + 1, argv);
    settle(n);
    buffer_clear(session_output(n->b->session));
}

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

static size_t unread_bytes(void)
{
    size_t bytes = 0;

    for (unsigned i = 0; i < N_CLIENTS; i++) {
        bytes += buffer_size(session_output(clients[i].session));
    }
    return bytes;
}

static void wait_a_little(struct node *n)
{
    pass(n, REPLY_SPACE_RETRY_MS);
    settle(n);
    assert_in_range(unread_bytes(), 0, OUTPUT_BYTES / 2);
}

/* Each client gets a value: its own one if is_taken, else the first. They read
 * nothing until their timeouts have passed. */
static void expect_all_in_turn(struct node *n, bool is_taken)
{
    unsigned n_served = 0;

    for (unsigned i = 0; i < 100; i++) {
        wait_a_little(n);
    }
    assert_true(unread_bytes() > VALUE_BYTES);
    for (unsigned round = 0; n_served < N_CLIENTS; round++) {
        assert_true(round < N_CLIENTS);
        for (unsigned i = 0; i < N_CLIENTS; i++) {
            struct buffer *out = session_output(clients[i].session);

            if (buffer_size(out) > 0) {
                assert_shows(&clients[i], LINE("value %03u", is_taken ? i : 0));
                buffer_clear(out);
                n_served++;
            }
        }
        wait_a_little(n);
    }
    assert_int_equal(stats_of(n).pending_bytes, 0);
}

static void all_submit(struct node *n, const char *text)
{
    for (unsigned i = 0; i < N_CLIENTS; i++) {
        submit(&clients[i], text);
        settle(n);
    }
}

static void all_wait_in_groups(struct node *n, unsigned timeout_ms)
{
    for (unsigned i = 0; i < N_CLIENTS; i++) {
        change(n, LINE("XGROUP CREATE s %u $ MKSTREAM", i));
        submit(&clients[i], LINE("XREADGROUP GROUP %u c BLOCK %u STREAMS s >",
                                 i, timeout_ms));
        settle(n);
    }
}

/* ---- the memory of replies ---- */

static void test_many_waiters_of_xread_are_served_in_turn(void **state)
{
    struct node *n = open_crowded(state);

    all_submit(n, "XREAD BLOCK 100 STREAMS s $");
    write_large(n, 0, WORDS("XADD", "s", "1", "f"));
    expect_all_in_turn(n, false);
}

static void test_many_waiters_of_groups_are_served_in_turn(void **state)
{
    struct node *n = open_crowded(state);

    all_wait_in_groups(n, 100);
    write_large(n, 0, WORDS("XADD", "s", "1", "f"));
    expect_all_in_turn(n, false);
}

static void test_many_waiters_of_changes_are_served_in_turn(void **state)
{
    struct node *n = open_crowded(state);

    change(n, "REVISION");
    all_submit(n, LINE("CHANGES k AFTER %llu BLOCK 100 WITHVALUES",
                       (unsigned long long)store_revision(
                           machine_store(service_core(n->service)->machine))));
    write_large(n, 0, WORDS("SET", "k"));
    expect_all_in_turn(n, false);
}

static void test_many_waiters_pop_in_turn_and_in_order(void **state)
{
    static const char *const pops[] = {"BLPOP l 0.1",
                                       "BLMOVE l m LEFT LEFT 0.1",
                                       "BLMPOP 0.1 1 l LEFT", "BZPOPMIN l 0.1"};
    struct node *n = open_crowded(state);

    for (unsigned k = 0; k < 2 * sizeof pops / sizeof *pops; k++) {
        const char *pop = pops[k / 2];
        bool waits = k % 2 == 0;

        for (unsigned i = 0; i < N_CLIENTS; i++) {
            write_large(n, i,
                        pop[1] == 'Z' ? WORDS("ZADD", "new", "1")
                                      : WORDS("RPUSH", "new"));
        }
        if (waits) {
            all_submit(n, pop);
        }
        change(n, "RENAME new l");
        if (!waits) {
            all_submit(n, pop);
        }
        expect_all_in_turn(n, true);
        run(n->b, "EXISTS l", ":0\r\n");
    }
}

static void test_many_waiters_do_not_delay_a_small_reply(void **state)
{
    struct node *n = open_crowded(state);

    all_submit(n, "XREAD BLOCK 0 STREAMS s $");
    write_large(n, 0, WORDS("XADD", "s", "1", "f"));
    run(n->a, "BLPOP l 0", "");
    change(n, "RPUSH l x");
    expect(n->a, "*2\r\n$1\r\nl\r\n$1\r\nx\r\n");
}

static void test_many_waiters_that_leave_free_their_share(void **state)
{
    struct node *n = open_crowded(state);

    for (unsigned i = 0; i < N_CLIENTS; i++) {
        write_large(n, i, WORDS("RPUSH", "l"));
    }
    for (unsigned i = 0; i < N_CLIENTS; i++) {
        submit(&clients[i], "BLPOP l 0");
    }
    for (unsigned i = 0; i < N_CLIENTS; i++) {
        hang_up(&clients[i]);
        connect_client(n, &clients[i]);
    }
    wait_a_little(n);
    wait_a_little(n);
    run(n->b, "LLEN l", LINE(":%u\r\n", N_CLIENTS));
    all_submit(n, "BLPOP l 0");
    wait_a_little(n);
    assert_true(unread_bytes() > OUTPUT_BYTES / 4);
}

/* ---- the cost of a write ---- */

static uint64_t steps_of(struct node *n, const char *text)
{
    struct core *s = service_core(n->service);

    core_new_budget(s);
    change(n, text);
    return s->steps_used;
}

static void test_many_waiters_add_nothing_to_other_writes(void **state)
{
    static const char *const writes[] = {
        "XGROUP CREATE s busy 0", "XREADGROUP GROUP busy c STREAMS s >",
        "XCLAIM s busy d 0 1",    "XACK s busy 1",
        "XGROUP SETID s busy 0",  "XGROUP DESTROY s busy",
        "PEXPIRE s 100000",       "XDEL s 2",
        "XTRIM s MAXLEN 0"};
    struct node *n = open_crowded(state);

    change(n, "XADD s 1 f v");
    change(n, "XADD s 2 f v");
    all_wait_in_groups(n, 0);
    for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
        /* A visit of a group takes 4 such steps. */
        assert_in_range(steps_of(n, writes[i]), 1,
                        N_CLIENTS / 2 * SERVICE_ARGUMENT_STEPS);
    }
    assert_int_equal(unread_bytes(), 0);
    assert_in_range(steps_of(n, "XADD s 3 f v"), 1,
                    N_CLIENTS * 100 * SERVICE_ARGUMENT_STEPS);
    for (unsigned i = 0; i < N_CLIENTS; i++) {
        assert_shows(&clients[i], "3-0");
    }
}

/* Each case leaves the last entry of the key as it was, or lower. */
static void test_many_waiters_see_each_change_of_their_group(void **state)
{
    static const char *const cases[][5] = {
        {"XGROUP SETID s 0 0"},
        {"XGROUP DESTROY s 0", "XGROUP CREATE s 0 0"},
        {"RENAME s t", "XGROUP SETID t 0 0", "RENAME t s"},
        {"COPY s t", "XGROUP SETID t 0 0", "RENAME t s"},
        {"COPY s t", "XGROUP SETID t 0 0", "COPY t s REPLACE"},
        {"COPY s s DB 1", "SELECT 1", "XGROUP SETID s 0 0", "SWAPDB 0 1"}};
    struct node *n = open_crowded(state);

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        change(n, "FLUSHALL");
        for (unsigned k = 0; k < N_CLIENTS; k++) {
            buffer_clear(session_output(clients[k].session));
        }
        change(n, "XADD s 1 f v");
        all_wait_in_groups(n, 0);
        change(n, "MULTI");
        for (const char *const *at = cases[i]; *at != NULL; at++) {
            change(n, *at);
        }
        change(n, "EXEC");
        assert_shows(&clients[0], "1-0");
        expect(&clients[1], "");
    }
}

#undef TEST
#define TEST(name) cmocka_unit_test_teardown(name, close_all)

static void test_many_waiters_short_of_memory_go_singly(void **state)
{
    struct node *n = open_crowded(state);

    service_set_memory(n->service, 0, true);
    all_submit(n, "XREAD BLOCK 0 STREAMS s $");
    write_large(n, 0, WORDS("XADD", "s", "1", "f"));
    for (unsigned i = 0; i < 100; i++) {
        wait_a_little(n);
    }
    assert_in_range(unread_bytes(), VALUE_BYTES, 2 * VALUE_BYTES);
    expect_all_in_turn(n, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_many_waiters_of_xread_are_served_in_turn),
        TEST(test_many_waiters_short_of_memory_go_singly),
        TEST(test_many_waiters_of_groups_are_served_in_turn),
        TEST(test_many_waiters_of_changes_are_served_in_turn),
        TEST(test_many_waiters_pop_in_turn_and_in_order),
        TEST(test_many_waiters_do_not_delay_a_small_reply),
        TEST(test_many_waiters_that_leave_free_their_share),
        TEST(test_many_waiters_add_nothing_to_other_writes),
        TEST(test_many_waiters_see_each_change_of_their_group),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
