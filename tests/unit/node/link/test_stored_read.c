/* The reads of a gateway's client that its writes pass. */
#include "tests/unit/node/link/link_fixture.h"

#include "node/command/stamp.h"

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

static unsigned n_unapplied(const struct node *n)
{
    return n->replica.n_entries - n->replica.n_applied;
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
        TEST(test_stored_read_ends_with_its_right),
    };
    int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

    buffer_close(&sent);
    return n_failed;
}
