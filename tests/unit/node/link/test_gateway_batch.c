/* Which part of a gateway's batch the node runs. */
#include "tests/unit/node/link/link_fixture.h"

#include "node/link/link.h"
#include "tests/unit/node/service/requests.h"

enum { PARTS_MAX = 8 };

#define HALF "SET half x*600000" /* of the replies that a batch may have */
/* With SELECT, a node runs the first part instead of declining the batch. */
#define BEGIN "SET k v;SELECT 0;"

static struct node *open_ample(void **state)
{
    struct node *n = open_link(open_leader(state));

    n->replica.memory_max = 0;
    return n;
}

/* sequence 0: it has no stamp. */
static void put_batch(struct node *n, uint64_t sequence, const char *text)
{
    uint8_t head[LINK_UP_BYTES], counts[2 * PARTS_MAX];
    struct bytes argv[2 + PARTS_MAX * REQUEST_ARGS_MAX] = {{head, sizeof head},
                                                           {counts, 0}};
    struct byte_writer w = byte_writer(counts, sizeof counts);
    uint32_t argc = 2;

    link_encode_up(&(struct link_head){.kind = LINK_BATCH,
                                       .client = CLIENT,
                                       .number = sequence},
                   head);
    for (uint32_t size; (size = next_request(&text, argv + argc)) > 0;) {
        byte_put_u16(&w, (uint16_t)size);
        argv[1].size += 2;
        argc += size;
        assert_true(argv[1].size < sizeof counts);
    }
    (void)session_submit(n->a->session, argc, argv);
}

/* Send a batch, which must become one entry. The caller clears `out`. */
static void propose(struct node *n, const char *text, struct proposal *out)
{
    put_batch(n, ++last_sequence, text);
    if (n_unapplied(n) == 0) {
        fail_msg("no entry: %s", text);
    }
    decode_entry(n, n->replica.n_applied, out);
    assert_true(out->transaction.is_batch);
}

static void test_batch_ends_before_a_request_that_must_be_single(void **state)
{
    static const struct {
        unsigned n_run;
        const char *batch, *other;
    } rows[] = {
        {4, BEGIN "GET half;GET k", HALF},
        {2, BEGIN "GET;GET k", NULL},
        {2, BEGIN "LCS a b;GET k", NULL},
        {2, BEGIN "MULTI;SET k w;GET;EXEC", NULL},
        {3, BEGIN "GET half;GET half", HALF},
        {3, BEGIN "BITCOUNT half;BITCOUNT half", HALF},
        {3, "SELECT 0;" HALF ";GET half;GET half", NULL},
        {3, "SELECT 0;RENAME half k;GET k;GET k", HALF},
        {5, HALF ";SELECT 0;SET a 1;SET b 1;SET c 1", NULL},
        {3, "SELECT 1;SET k v;GET half;GET half", "SELECT 1;" HALF},
        /* A waiting client. */
        {2, "RPUSH l x;SELECT 0;DEL l", "BLPOP l 0"},
        {3, "RPUSH k x;SELECT 0;DEL l", "BLPOP l 0"},
        {3, "RPUSH l x;SET k v;SELECT 0;DEL l", "BLPOP l 0"},
        {5, "SELECT 0;MULTI;RPUSH l x;LLEN l;EXEC;DEL l", "BLPOP l 0"},
        {2, "SELECT 1;RPUSH l x;DEL l", "SELECT 1;BLPOP l 0"},
        /* A script may end the batch, and MONITOR would show the rest twice. */
        {4, BEGIN "EVAL return 0;GET k", NULL},
        {3, BEGIN "EVAL return 0;GET k", "MONITOR"},
        {4, BEGIN "INCR n;GET k", "MONITOR"},
        {5, "SELECT 0;MULTI;EVAL return 0;SET k v;EXEC;GET k", "MONITOR"}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct node *n = open_ample(state);
        struct proposal p;

        run_each(n->b, rows[i].other);
        propose(n, rows[i].batch, &p);
        if (p.transaction.n_commands != rows[i].n_run) {
            fail_msg("row %zu: %u commands", i, p.transaction.n_commands);
        }
        proposal_clear(&p);
    }
}

static void test_batch_ends_after_much_work(void **state)
{
    struct node *n = open_ample(state);
    struct bytes argv[1002] = {bytes_of("RPUSH"), bytes_of("l")};
    struct proposal p;

    for (size_t i = 2; i < sizeof argv / sizeof *argv; i++) {
        argv[i] = bytes_of("x");
    }
    for (int i = 0; i < 200; i++) {
        (void)session_submit(n->b->session, sizeof argv / sizeof *argv, argv);
        settle(n);
    }
    propose(n, BEGIN "LREM l 0 y;GET k", &p);
    assert_int_equal(p.transaction.n_commands, 3);
    proposal_clear(&p);
}

#define LONG_KEY "SET x*30000 v;"

static void test_batch_ends_when_its_checks_have_taken_long(void **state)
{
    struct node *n = open_ample(state);
    struct proposal p;

    run_each(n->b, "ACL SETUSER app on >abc +@all ~*xxxxxxxxxxxxxxxy ~x* ~k");
    put_request(n, "AUTH app abc");
    confirm_all(n);
    propose(n, BEGIN LONG_KEY LONG_KEY LONG_KEY LONG_KEY LONG_KEY, &p);
    assert_in_range(p.transaction.n_commands, 3, 6);
    proposal_clear(&p);
}

static void test_batch_has_a_trial_only_for_scripts_and_time(void **state)
{
    static const struct {
        bool needs_trial;
        const char *batch;
    } rows[] = {{false, "SET k v;GET k"},
                {true, "SET k v;EVAL return 0"},
                {true, "TIME;SET k v"},
                {false, "MULTI;TIME;SET k v;EXEC"}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct proposal p;

        propose(open_ample(state), rows[i].batch, &p);
        assert_int_equal(p.needs_trial, rows[i].needs_trial);
        proposal_clear(&p);
    }
}

static void test_batch_that_saves_no_round_is_declined(void **state)
{
    static const char *const rows[][2] = {{"LCS a b;SELECT 0", "+DECLINED"},
                                          {"SET k v;LCS a b", "+DECLINED"},
                                          {"GET k;SELECT 0;LCS a b", "*0"}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct node *n = open_ample(state);

        put_batch(n, ++last_sequence, rows[i][0]);
        expect_frame(n->a, LINK_REPLY, rows[i][1]);
    }
}

static void test_batch_whose_reply_would_not_be_stored_is_declined(void **state)
{
    struct node *n = open_ample(state);

    put_batch(n, 0, "SELECT 0;SET k v");
    expect_frame(n->a, LINK_REPLY, "+DECLINED");
    fill_slots(n, 1, LINK_KEPT_BYTES_UNLIMITED / MIB);
    n->replica.memory_max = 0;
    put_batch(n, ++last_sequence, BEGIN "GET k");
    expect_frame(n->a, LINK_REPLY, "+DECLINED");
}

static void test_batch_selects_only_for_the_part_that_has_run(void **state)
{
    static const char *const rows[][2] = {
        {"SET k v;SELECT 1;LCS a b;SELECT 2", "*2"},
        {"SELECT 1;SET k v;MULTI;SELECT 2;LCS a b;EXEC", "*2"},
        {"MULTI;SET k v;SELECT 1;EXEC;LCS a b;SELECT 2", "*4"}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct node *n = open_ample(state);

        run_each(n->b, "SELECT 1;SET where 1");
        put_batch(n, ++last_sequence, rows[i][0]);
        settle(n);
        expect_frame(n->a, LINK_REPLY, rows[i][1]);
        put_request(n, "EXISTS where");
        confirm_all(n);
        expect_frame(n->a, LINK_REPLY, ":1");
    }
}

static void test_batch_follows_the_pops_of_an_earlier_request(void **state)
{
    for (unsigned meets = 0; meets < 2; meets++) {
        struct node *n = open_ample(state);

        run_each(n->b, "RPUSH o x;BLPOP l 0");
        put_write(n, 1, "RENAME o l");
        apply(n, 1);
        put_batch(n, ++last_sequence, meets ? BEGIN "DEL l" : BEGIN "DEL k");
        assert_int_equal(n_unapplied(n), 2 - meets);
        settle(n);
        expect_frame(n->a, LINK_REPLY, OK);
        expect_frame(n->a, LINK_REPLY, "*3");
    }
}

/* Each write of a gateway needs its own stamp. */
static void test_batch_is_not_formed_from_single_requests(void **state)
{
    struct node *n = open_ample(state);

    service_hold(n->service);
    for (uint16_t slot = 0; slot < 8; slot++) {
        put_write(n, slot, "INCR n");
    }
    service_release(n->service);
    assert_int_equal(n_unapplied(n), 8);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_batch_ends_before_a_request_that_must_be_single),
        TEST(test_batch_ends_after_much_work),
        TEST(test_batch_ends_when_its_checks_have_taken_long),
        TEST(test_batch_has_a_trial_only_for_scripts_and_time),
        TEST(test_batch_that_saves_no_round_is_declined),
        TEST(test_batch_whose_reply_would_not_be_stored_is_declined),
        TEST(test_batch_selects_only_for_the_part_that_has_run),
        TEST(test_batch_follows_the_pops_of_an_earlier_request),
        TEST(test_batch_is_not_formed_from_single_requests),
    };
    int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

    buffer_close(&sent);
    return n_failed;
}
