/* REVISION, IFREV and CHANGES on one node. */
#include "tests/unit/node/service/service_fixture.h"

#include <inttypes.h>

/* Revisions are written as their distance from the first. */
#define FIRST (CLOCK_MS * 1000)

static const char *line_with(const char *head, unsigned revision,
                             const char *tail)
{
    static char line[200];
    (void)snprintf(line, sizeof line, "%s %" PRIu64 " %s", head,
                   FIRST + revision, tail);
    return line;
}

/* The output is `want`, with a space for each line end, and without sizes. */
static void expect_words(struct client *c, const char *want)
{
    struct buffer *out = session_output(c->session);
    char text[1024] = "";
    size_t n = 0;
    buffer_append(out, "", 1);
    for (char *save,
         *at = strtok_r((char *)out->base + out->start, "\r\n", &save);
         at != NULL && n < sizeof text - 100;
         at = strtok_r(NULL, "\r\n", &save)) {
        if (at[0] == ':') {
            n += (size_t)sprintf(text + n, " %" PRIu64,
                                 (uint64_t)strtoull(at + 1, NULL, 10) - FIRST);
        } else if ((at[0] != '*' && at[0] != '$') || at[1] == '-') {
            n +=
                (size_t)sprintf(text + n, " %.90s", at[1] == '-' ? "null" : at);
        }
    }
    assert_string_equal(text + (n > 0), want);
    buffer_clear(out);
}

static void ask(struct client *c, const char *line, const char *want)
{
    submit(c, line);
    settle(c->node);
    expect_words(c, want);
}

static struct node *open_revised(void **state, uint64_t changes_bytes)
{
    struct node *n =
        open_node(state, 1, OPTIONS(with.changes_bytes = changes_bytes));
    run(n->a, "SET old 1", OK);
    ask(n->a, "REVISION", "0");
    return n;
}

static void fill(struct node *n, unsigned n_writes)
{
    for (unsigned i = 0; i < n_writes; i++) {
        run(n->b, "SET other:with:a:rather:long:name 1", OK);
    }
}

/* ---- revisions ---- */

static void test_revision_counts_entries_that_change_keys(void **state)
{
    struct node *n = open_revised(state, 0);
    unsigned n_entries;
    ask(n->a, "REVISION old", "0");
    run(n->a, "REVISION none", ":0\r\n");
    run(n->a, "DEL none", ":0\r\n");
    run(n->a, "MSET a 1 b 1", OK);
    run(n->a, "HSET h f 1", ":1\r\n");
    run(n->a, "SETRANGE large 20000 x", ":20001\r\n");
    run(n->a, "SETRANGE large 0 y", ":20001\r\n");
    run(n->a, "EXPIRE a 100", ":1\r\n");
    n_entries = n->replica.n_entries;
    pipeline(n->a, "REVISION a", "REVISION b", "REVISION h", "REVISION large");
    ask(n->a, "REVISION", "5 1 2 4 5");
    assert_int_equal(n->replica.n_entries, n_entries);
    run(n->a, "SWAPDB 0 1", OK);
    run(n->a, "SWAPDB 0 1", OK);
    ask(n->a, "REVISION b", "7");
}

static void test_revision_is_the_condition_of_a_write(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "SET k 1 IFREV 0", OK);
    assert_int_equal(*(uint8_t *)n->replica.entries[0].block,
                     version_of_level(LEVEL_SERVED)->number);
    run(n->a, "SET k 2 IFREV 0", NONE);
    run(n->a, line_with("SET k 2 IFREV", 1, "GET PX 900"), "$1\r\n1\r\n");
    run(n->a, line_with("DELEX k IFREV", 1, ""), ":0\r\n");
    run(n->a, line_with("DELEX k IFREV", 2, ""), ":1\r\n");
    run(n->a, "SET k 1 NX IFREV 0", "-ERR syntax error\r\n");
    run(n->a, "DELEX k IFREV x",
        "-ERR value is not an integer or out of range\r\n");
}

static void test_revision_may_begin_in_a_transaction(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "MULTI", "SET lock 1", "REVISION lock");
    ask(n->a, "EXEC", "+OK +QUEUED +QUEUED +OK 0");
    run(n->a, "SET lock 2", OK);
    ask(n->a, "REVISION lock", "1");
}

/* ---- changes ---- */

static void test_changes_list_a_prefix_by_pages(void **state)
{
    struct node *n = open_revised(state, 0);
    run(n->b, "MSET p:a 1 q 1 p:b 1", OK);
    run(n->b, "SET p:a 2 PX 10", OK);
    run(n->b, "DEL p:b", ":1\r\n");
    ask(n->a, line_with("CHANGES p: AFTER", 0, "COUNT 1"),
        "1 1 set p:a 1 set p:b");
    ask(n->a, line_with("CHANGES p:a AFTER", 0, "WITHVALUES"),
        "3 1 set p:a null 2 set p:a 2");
    assert_int_equal(
        store_expire(n->replica.machine->store, CLOCK_MS + 10, 9, &(size_t){0}),
        0);
    run(n->b, "FLUSHDB", OK);
    ask(n->a, line_with("CHANGES p: AFTER", 2, ""),
        "5 3 del p:b 4 expired p:a 5 reset");
    run(n->a, "SELECT 1", OK);
    ask(n->a, line_with("CHANGES \"\" AFTER", 0, ""), "5");
}

static void assert_compacted(struct client *c, const char *line)
{
    submit(c, line);
    settle(c->node);
    expect_prefix(c, "-COMPACTED ");
}

static void test_changes_without_block_share_a_barrier(void **state)
{
    struct node *n = open_revised(state, 0);
    unsigned n_reads, n_entries;

    run(n->a, "SET p 1", OK);
    n_reads = n->replica.n_reads;
    n_entries = n->replica.n_entries;
    submit(n->a, line_with("CHANGES p AFTER", 0, ""));
    submit(n->a, line_with("CHANGES p AFTER", 1, ""));
    submit(n->a, "DEL p");
    assert_int_equal(n->replica.n_reads, n_reads + 2);
    assert_int_equal(n->replica.n_entries, n_entries);
    expect(n->a, "");
    submit(n->a, line_with("CHANGES p AFTER", 1, ""));
    settle(n);
    assert_shows(n->a, "\r\n*0\r\n:1\r\n"); /* the second page, and DEL */
    assert_shows(n->a, "del");
}

static void test_changes_outside_the_history_are_refused(void **state)
{
    struct node *n = open_revised(state, 8192);
    assert_compacted(n->a, "CHANGES p AFTER 0");
    assert_compacted(n->a, line_with("CHANGES p AFTER", 1, ""));
    fill(n, 400);
    assert_compacted(n->a, line_with("CHANGES p AFTER", 0, ""));
    ask(n->a, line_with("CHANGES p AFTER", 300, ""), "400");
    ask(n->a, line_with("CHANGES p AFTER", 400, "BLOCK 0"), "");
    n->events.snapshot_installed(n->events.ctx, 900, 5);
    assert_compacted(n->b, line_with("CHANGES p AFTER", 399, ""));
    run(n->b, "SET p 1", OK);
    expect_words(n->a, "401 401 set p");
}

static void test_changes_quiet_prefix_outlasts_the_history(void **state)
{
    struct node *n = open_revised(state, 8192);
    ask(n->a, line_with("CHANGES p AFTER", 0, "BLOCK 50"), "");
    assert_true(session_is_blocked(n->a->session) && n->replica.listening);
    fill(n, 400);
    pass(n, 49);
    expect(n->a, "");
    pass(n, 11);
    expect_words(n->a, "400");
    ask(n->a, line_with("CHANGES p AFTER", 400, "BLOCK 0"), "");
    fill(n, 400);
    run(n->b, "MSET p1 1 p2 1", OK);
    expect_words(n->a, "801 801 set p1 801 set p2");
    assert_false(n->replica.listening);
}

static void test_changes_watcher_ends_with_its_node_or_client(void **state)
{
    struct node *n = open_revised(state, 0);
    ask(n->a, line_with("CHANGES p AFTER", 0, "BLOCK 0"), "");
    ask(n->b, line_with("CHANGES p AFTER", 0, "BLOCK 0"), "");
    session_end(n->b->session);
    pass(n, 1);
    expect_words(n->b, "0");
    changed(n, 6, 0);
    for (unsigned ms = 0; ms <= 5000; ms += SERVICE_FOLLOW_CHECK_MS) {
        pass(n, SERVICE_FOLLOW_CHECK_MS);
    }
    expect_prefix(n->a, "-CLUSTERDOWN this node has not followed");
}

static void
test_changes_timeout_waits_for_a_snapshot_without_timer(void **state)
{
    struct node *n = open_revised(state, 0);
    ask(n->a, line_with("CHANGES p: AFTER", 0, "BLOCK 10"), "");
    fake_set_loading(&n->replica, true);
    pass(n, 30);
    assert_true(service_deadline_ms(n->service) > n->now_ms);
    fake_set_loading(&n->replica, false);
    pass(n, 1);
    expect_words(n->a, "0");
}

static void test_changes_leave_out_what_the_user_may_not_read(void **state)
{
    struct node *n = open_revised(state, 0);
    run(n->b, "ACL SETUSER u on nopass +@read %R~p:r* %W~p:w*", OK);
    run(n->a, "AUTH u x", OK);
    pipeline(n->a, line_with("CHANGES p: AFTER", 0, "BLOCK 0"), "RESET");
    run(n->b, "MSET p:w 1 p:x 1", OK);
    expect(n->a, "");
    run(n->b, "MSET p:r 1 p:x 1", OK);
    expect_words(n->a, "2 2 set p:r +RESET");
}

/* ---- ONCE; test_eval.c has what the leader does ---- */

static struct proposal_trial last_trial(const struct node *n)
{
    struct proposal_trial trial;
    struct proposal p;
    decode_entry(n, n->replica.n_entries - 1, &p);
    assert_true(p.needs_trial);
    trial = p.trial;
    proposal_clear(&p);
    return trial;
}

/* Tokens store it. */
static void test_once_fingerprint_is_stable(void **state)
{
    const uint64_t want = 0xc9944b3e1d036bfb;
    struct node *n = open_leader(state);
    submit(n->a, "once t px 5 eval \"return 1\" 0");
    assert_int_equal(last_trial(n).keep_ms, 5);
    assert_true(last_trial(n).fingerprint == want);
    submit(n->a, "ONCE t EVALSHA E0E1F9FABFC9D4800C877A703B823AC0578FF8DB 0");
    assert_true(last_trial(n).fingerprint == want);
    pipeline(n->a, "SELECT 1", "ONCE t EVAL \"return 1\" 0");
    assert_true(last_trial(n).fingerprint != want);
}

static void test_once_transaction_differs_from_its_command(void **state)
{
    struct node *n = open_leader(state);
    uint64_t single;
    submit(n->a, "ONCE t INCR k");
    single = last_trial(n).fingerprint;
    pipeline(n->a, "MULTI", "ONCE t", "INCR k", "EXEC");
    assert_true(last_trial(n).fingerprint != single);
}

static void test_once_is_checked_like_its_command(void **state)
{
    static const char *const refused[] = {
        "ONCE t",      "ONCE \"\" INCR k", "ONCE t PX 0 INCR k",
        "ONCE t PX",   "ONCE t PING",      "ONCE t ONCE u INCR k",
        "ONCE t INCR", "ONCE t X"};
    struct node *n = open_leader(state);
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        submit(n->a, refused[i]);
        expect_prefix(n->a, "-ERR ");
    }
    run(n->a, "ONCE t GET k", NONE);
    multi(n->a, "INCR k");
    submit(n->a, "ONCE t");
    expect_prefix(n->a, "-ERR in a transaction, ONCE must come first");
    run(n->a, "EXEC", ABORTED);
    run(n->a, "ACL SETUSER u on nopass +incr +multi +exec +blpop ~k", OK);
    run(n->a, "AUTH u x", OK);
    submit(n->a, "ONCE t INCR other");
    expect_prefix(n->a, "-NOPERM");
    pipeline(n->a, "MULTI", "ONCE t", "INCR k", "EXEC");
    assert_true(bytes_is(last_trial(n).user, "u"));
    submit(n->b, "ONCE b BLPOP k 0"); /* its token may have a reply */
    assert_true(bytes_is(last_trial(n).token, "b"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_revision_counts_entries_that_change_keys),
        TEST(test_revision_is_the_condition_of_a_write),
        TEST(test_revision_may_begin_in_a_transaction),
        TEST(test_changes_list_a_prefix_by_pages),
        TEST(test_changes_without_block_share_a_barrier),
        TEST(test_changes_outside_the_history_are_refused),
        TEST(test_changes_quiet_prefix_outlasts_the_history),
        TEST(test_changes_watcher_ends_with_its_node_or_client),
        TEST(test_changes_timeout_waits_for_a_snapshot_without_timer),
        TEST(test_changes_leave_out_what_the_user_may_not_read),
        TEST(test_once_fingerprint_is_stable),
        TEST(test_once_transaction_differs_from_its_command),
        TEST(test_once_is_checked_like_its_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
