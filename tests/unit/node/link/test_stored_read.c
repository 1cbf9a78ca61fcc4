/* The reads of a gateway's client that its writes pass. */
#include "tests/unit/node/link/link_fixture.h"

#include "node/command/stamp.h"
#include "tests/unit/node/service/requests.h"

static void put_passed(struct node *n, uint16_t slot, const char *command)
{
    put(n->a,
        (struct link_head){.kind = LINK_REQUEST,
                           .flags = LINK_PASSED,
                           .client = CLIENT,
                           .slot = slot,
                           .number = ++last_sequence},
        command);
}

static bool has_stored(const struct node *n, unsigned slot, const char *want)
{
    struct bytes reply;
    uint64_t sequence;

    return stamp_find(n->replica.machine->store, SESSION, slot, &sequence,
                      &reply) &&
           bytes_is(reply, want);
}

static void test_stored_read_has_the_reply_that_is_stored(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_write(n, 0, "SET k 1");
    put_passed(n, 1, "GET k");
    put_request(n, "MULTI");
    put_request(n, "STRLEN k");
    put_passed(n, 2, "EXEC");
    put_write(n, 3, "DEL k");
    assert_int_equal(n_unapplied(n), 4);
    settle(n);
    expect_frame(n->a, LINK_REPLY, OK);
    expect_frame(n->a, LINK_REPLY, "$1\r\n1\r\n");
    expect_frame(n->a, LINK_REPLY, OK);
    expect_frame(n->a, LINK_REPLY, QUEUED);
    expect_frame(n->a, LINK_REPLY, "*1\r\n:1\r\n");
    expect_frame(n->a, LINK_REPLY, ":1\r\n");
    assert_true(has_stored(n, 1, "*1\r\n$1\r\n1\r\n"));
    assert_true(has_stored(n, 2, "*1\r\n:1\r\n"));
    assert_int_equal(stats_of(n).n_reads, 2);
    assert_int_equal(stats_of(n).n_writes, 2);
    assert_int_equal(n->replica.n_reads, 0);
}

static void test_stored_read_on_a_full_disk_succeeds(void **state)
{
    struct node *n = open_link(open_leader(state));

    run(n->b, "SET k 1", OK);
    n->replica.n_accepted_max = 0;
    n->replica.propose_rv = ERR_NOSPACE;
    put_passed(n, 0, "GET k");
    put_request(n, "MULTI");
    put_request(n, "STRLEN k");
    put_passed(n, 1, "EXEC");
    put_write(n, 2, "SET k 2");
    settle(n);
    expect_frame(n->a, LINK_REPLY, "$1\r\n1\r\n");
    expect_frame(n->a, LINK_REPLY, OK);
    expect_frame(n->a, LINK_REPLY, QUEUED);
    expect_frame(n->a, LINK_REPLY, "*1\r\n:1\r\n");
    expect_frame(n->a, LINK_REPLY, "-NOSPACE");
    assert_int_equal(stats_of(n).pending_bytes, 0);
}

static void test_stored_read_above_a_limit_of_entries_succeeds(void **state)
{
    struct node *n = open_link(open_follower(state));

    put_passed(n, 0, "GET k");
    put_write(n, 1, "SET k 1");
    answer(n, frame_id(n, 1), 5, 0, "-" COMMAND_ERROR_ABORTED "ERR long\r\n");
    apply_forwarded(n, 2, 5);
    expect_frame(n->a, LINK_REPLY, NONE);
    expect_frame(n->a, LINK_REPLY, OK);
}

static void test_stored_read_that_is_not_logged_delays_writes(void **state)
{
    static const struct {
        const char *read, *reply;
    } cases[] = {{"KEYS *", "*1"},
                 {"STRLEN", "-ERR"},
                 {"BITCOUNT large", ":5"},
                 {"LCS none none", "$0"}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct node *n = open_link(open_leader(state));

        run(n->b, "SETRANGE large 2000000 y", ":2000001\r\n");
        put_passed(n, 0, cases[i].read);
        put_passed(n, 1, cases[i].read);
        put_write(n, 2, "DEL large");
        assert_int_equal(n_unapplied(n), 0);
        confirm_all(n);
        expect_frame(n->a, LINK_REPLY, cases[i].reply);
        expect_frame(n->a, LINK_REPLY, cases[i].reply);
        expect_frame(n->a, LINK_CONFIRM, "");
        run(n->b, "EXISTS large", ":1\r\n");
        put_kind(n, LINK_CONFIRMED, 0, "");
        confirm_all(n);
        expect_frame(n->a, LINK_REPLY, ":1\r\n");
    }
}

static bool is_stored(struct node *n, const char *read)
{
    unsigned n_before = n->replica.n_entries;

    put_passed(n, 0, read);
    confirm_all(n);
    return n->replica.n_entries > n_before;
}

static void test_stored_read_that_is_not_passed_has_no_entry(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_request(n, "GET k");
    put_write(n, 0, "GET k");
    assert_int_equal(n_unapplied(n), 0);
}

static void test_stored_read_needs_a_leader(void **state)
{
    struct node *n = open_link(open_leader(state));

    elect(n, 0);
    put_passed(n, 0, "GET k");
    assert_int_equal(service_pending_writes(n->service), 0);
}

static void test_stored_read_needs_memory_for_its_reply(void **state)
{
    struct node *n = open_link(open_leader(state));

    assert_true(is_stored(n, "GET k"));
    fill_slots(n, 1, LINK_KEPT_BYTES_MIN / MIB);
    assert_false(is_stored(n, "GET k"));
}

static void test_stored_read_of_a_pending_large_value_has_no_entry(void **state)
{
    struct node *n = open_link(open_leader(state));
    struct bytes argv[1 + REQUEST_ARGS_MAX];
    const char *text = "SET k x*1048576";
    uint8_t head[LINK_UP_BYTES];

    link_encode_up(&(struct link_head){.kind = LINK_REQUEST,
                                       .client = CLIENT,
                                       .slot = 1,
                                       .number = ++last_sequence},
                   head);
    argv[0] = (struct bytes){head, sizeof head};
    (void)session_submit(n->a->session, 1 + next_request(&text, argv + 1),
                         argv);
    put_passed(n, 0, "GET k");
    settle(n);
    assert_int_equal(n->replica.n_entries, 2); /* with that of the session */
}

static void test_stored_read_of_exec_is_small_and_has_no_watch(void **state)
{
    static const char *const rows[][2] = {
        {"PING", "GET k"}, {"WATCH k", "GET k"}, {"PING", "GET large"}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct node *n = open_link(open_leader(state));

        run(n->b, "SETRANGE large 2000000 y", ":2000001\r\n");
        put_request(n, rows[i][0]);
        confirm_all(n);
        put_request(n, "MULTI");
        put_request(n, rows[i][1]);
        assert_int_equal(is_stored(n, "EXEC"), i == 0);
    }
}

static void test_stored_read_ends_with_its_right(void **state)
{
    struct node *n = open_link(open_leader(state));

    run(n->b, "ACL SETUSER app on >abc ~* +@all", OK);
    put_request(n, "AUTH app abc");
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, OK);
    submit(n->b, "ACL SETUSER app -get");
    n->replica.users_index = UINT64_MAX; /* that change is queued */
    put_passed(n, 0, "GET k");
    settle(n);
    expect_frame(n->a, LINK_REPLY, "-NOPERM");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_stored_read_has_the_reply_that_is_stored),
        TEST(test_stored_read_on_a_full_disk_succeeds),
        TEST(test_stored_read_above_a_limit_of_entries_succeeds),
        TEST(test_stored_read_that_is_not_logged_delays_writes),
        TEST(test_stored_read_that_is_not_passed_has_no_entry),
        TEST(test_stored_read_needs_a_leader),
        TEST(test_stored_read_needs_memory_for_its_reply),
        TEST(test_stored_read_of_a_pending_large_value_has_no_entry),
        TEST(test_stored_read_of_exec_is_small_and_has_no_watch),
        TEST(test_stored_read_ends_with_its_right),
    };
    int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

    buffer_close(&sent);
    return n_failed;
}
