/* Reads that visit too many elements to run without a pause. */
#include "tests/unit/node/service/service_fixture.h"

enum { N = COMMAND_READ_WORK_MAX + 1 };

#define SEARCH "LPOS l last"
#define FOUND ":262145\r\n"

/* The list l has N elements, and then "last". */
static struct node *open_with_list(void **state)
{
    struct node *n = open_leader(state);
    struct bytes *argv = calloc(N + 2, sizeof *argv);
    argv[0] = bytes_of("RPUSH");
    for (unsigned i = 1; i < N + 2; i++) {
        argv[i] = bytes_of("l");
    }
    session_submit(n->a->session, N + 2, argv);
    free(argv);
    run(n->a, "RPUSH l last", FOUND ":262146\r\n");
    return n;
}

/* Submit a read, which begins its task. */
static void begin(struct client *c, const char *line)
{
    submit(c, line);
    confirm(c->node, 0);
    expect(c, "");
    pass(c->node, 1); /* a new budget */
    assert_false(machine_is_committed(replica_machine(&c->node->replica)));
}

static void finish(struct node *n)
{
    fake_finish_task(&n->replica, &n->events);
    pass(n, 1);
}

static void test_long_read_delays_a_confirmed_list_of_users(void **state)
{
    struct node *n = open_with_list(state);

    submit(n->b, "ACL USERS");
    submit(n->a, "LPOS l last");
    n->replica.reads[n->replica.n_reads - 1].cb(
        n->replica.reads[n->replica.n_reads - 1].ctx, 0, 0);
    n->replica.n_reads--;
    pass(n, 1);
    assert_false(machine_is_committed(n->replica.machine));
    confirm(n, 0);
    expect(n->b, "");
    finish(n);
    expect(n->b, "*1\r\n$7\r\ndefault\r\n");
}

static void test_long_read_runs_as_a_task(void **state)
{
    struct node *n = open_with_list(state);

    begin(n->a, SEARCH);
    run(n->a, "PING", "");
    run(n->b, "LLEN l", "");
    finish(n);
    expect(n->a, FOUND PONG);
    expect(n->b, ":262146\r\n");

    multi(n->a, "LLEN l");
    run(n->a, SEARCH, QUEUED);
    begin(n->a, "EXEC");
    finish(n);
    expect(n->a, "*2\r\n:262146\r\n" FOUND);

    pipeline(n->a, SEARCH, "SET k v"); /* the write must not pass it */
    assert_int_equal(n->replica.n_entries, n->replica.n_applied);
    confirm(n, 0);
    finish(n);
    settle(n);
    expect(n->a, FOUND OK);

    pipeline(n->a, "RENAME l m", "LPOS m last", "RENAME m l");
    settle(n);
    finish(n);
    settle(n);
    expect(n->a, OK FOUND OK);

    pipeline(n->b, SEARCH, SEARCH); /* others get their turn in between */
    settle(n);
    pass(n, 1);
    run(n->a, "EXISTS l", "");
    finish(n);
    expect(n->a, ":1\r\n");
    finish(n);
    expect(n->b, FOUND FOUND);

    begin(n->a, SEARCH);
    hang_up(n->a);
    finish(n);
    run(n->b, "EXISTS l", ":1\r\n");
}

/* The other client makes the key large after the write has passed the reads. */
static void test_long_read_before_a_write_postpones_its_entry(void **state)
{
    struct node *n = open_with_list(state);

    submit(n->b, "RENAME l m");
    pipeline(n->a, "LPOS m last", "LLEN m", "LPOS m last", "DEL m");
    assert_int_equal(n->replica.n_entries, n->replica.n_applied + 2);
    apply(n, 2);
    pass(n, 1);
    assert_in_range(n->replica.n_postponed, 2, 3);
    expect(n->a, FOUND ":262146\r\n" FOUND ":1\r\n");
    expect(n->b, OK);
}

static void test_long_read_series_before_a_write_pauses(void **state)
{
    enum { N_READS = 8 };
    struct node *n = open_with_list(state);

    submit(n->b, "RENAME l m");
    for (unsigned i = 0; i < N_READS; i++) {
        submit(n->a, "LPOS m last MAXLEN 200000");
    }
    submit(n->a, "DEL m");
    apply(n, 2);
    pass(n, 1);
    assert_in_range(n->replica.n_postponed, 2, N_READS - 1);
    expect(n->a, "$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n"
                 ":1\r\n");
    expect(n->b, OK);
}

static void test_long_read_overload_drops_abandoned_reads(void **state)
{
    struct node *n = open_with_list(state);
    struct client gone, oldest, newest;

    connect_client(n, &gone);
    connect_client(n, &oldest);
    connect_client(n, &newest);
    begin(n->a, SEARCH);
    run(&oldest, SEARCH, "");
    run(&gone, SEARCH, "");
    session_give_up(gone.session);
    pass(n, INTAKE_OVERLOAD_MS / 2);
    run(&newest, SEARCH, "");
    expect(&gone, "");
    pass(n, INTAKE_OVERLOAD_MS / 2);
    expect_prefix(&gone, "-BUSY the node is overloaded");
    finish(n);
    expect(n->a, FOUND);
    finish(n);
    expect(&newest, FOUND);
    expect(&oldest, "");
    finish(n);
    expect(&oldest, FOUND);
    hang_up(&gone);
    hang_up(&oldest);
    hang_up(&newest);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_long_read_delays_a_confirmed_list_of_users),
        TEST(test_long_read_runs_as_a_task),
        TEST(test_long_read_before_a_write_postpones_its_entry),
        TEST(test_long_read_series_before_a_write_pauses),
        TEST(test_long_read_overload_drops_abandoned_reads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
