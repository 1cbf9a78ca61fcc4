/* The batches of direct clients. test_random.c has them under faults. */
#include "tests/unit/node/service/requests.h"

#define INCRS "INCR n", "INCR n", "INCR n", "INCR n"
#define FOUR(reply) reply reply reply reply

/* Client a has sent a pipeline, so its next one is a batch from the start. */
static struct node *open_pipelining(void **state)
{
    struct node *n = open_leader(state);

    n->replica.memory_max = 0;
    together(n->a, "SET k v", "SET k v", "SET k v", "SET k v");
    settle(n);
    expect(n->a, FOUR(OK));
    pass(n, 1);
    return n;
}

static void test_batch_pipeline_is_one_entry(void **state)
{
    struct node *n = open_pipelining(state);

    together(n->a, "INCR n", "INCR k", "SET k w NX", "RPUSH l x", "GET n",
             "DEL n");
    assert_int_equal(n_unapplied(n), 2);
    assert_int_equal(service_pending(n->service), 6);
    settle(n);
    expect(n->a, ":1\r\n-ERR value is not an integer or out of range\r\n" NONE
                 ":1\r\n$1\r\n1\r\n:1\r\n");
    assert_int_equal(stats_of(n).n_writes, 9);
    assert_int_equal(stats_of(n).pending_bytes, 0);
    submit(n->b, "INFO errorstats");
    assert_shows(n->b, "errorstat_ERR:count=1\r\n");
}

static void test_batch_has_a_bounded_run_of_writes(void **state)
{
    static const struct {
        const char *requests;
        unsigned n_repeats, n_entries;
    } rows[] = {{"INCR n", 4, 4}, /* the fourth begins a batch */
                {"INCR n", 5, 4},
                {"INCR n", 3 + FORWARD_PARTS_MAX, 4},
                {"INCR n", 4 + FORWARD_PARTS_MAX, 5},
                {"SET k x*2000", 3 + 30, 4},
                {"SET k x*2000", 3 + 31, 5},
                {"INCR n;INCR n;INCR n;DEL n", 2, 8},
                {"INCR n;INCR n;INCR n;GET n", 2, 6}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct node *n = open_leader(state);

        n->replica.memory_max = 0;
        service_hold(n->service);
        for (unsigned k = 0; k < rows[i].n_repeats; k++) {
            submit_each(n->a, rows[i].requests);
        }
        service_release(n->service);
        if (n_unapplied(n) != rows[i].n_entries) {
            fail_msg("row %zu: %u entries", i, n_unapplied(n));
        }
    }
}

static void test_batch_is_not_formed_from_separate_arrivals(void **state)
{
    struct node *n = open_pipelining(state);
    struct proposal p;

    pipeline(n->a, INCRS, INCRS);
    decode_entry(n, n->replica.n_entries - 1, &p);
    assert_int_equal(p.kind, PROPOSAL_COMMAND);
    proposal_clear(&p);
}

static void test_batch_that_has_begun_takes_no_further_write(void **state)
{
    struct node *n = open_pipelining(state);

    together(n->a, INCRS);
    together(n->a, INCRS);
    assert_int_equal(n_unapplied(n), 2);
}

static void test_batch_refusal_answers_each_command(void **state)
{
    static const struct {
        int rv;
        const char *replies;
    } cases[] = {{ERR_MEMORY, FOUR("-" COMMAND_ERROR_MEMORY "\r\n")},
                 {ERR_NOSPACE, FOUR("-" LEADER_ERROR_NOSPACE "\r\n")}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct node *n = open_pipelining(state);

        n->replica.n_accepted_max = 0;
        n->replica.propose_rv = cases[i].rv;
        together(n->a, INCRS);
        expect(n->a, cases[i].replies);
        assert_int_equal(stats_of(n).n_refused, 4);
    }
}

static void test_batch_survives_a_failover(void **state)
{
    struct node *n = open_pipelining(state);

    elect(n, 2);
    together(n->a, INCRS);
    assert_int_equal(count_frames(n, WIRE_FORWARD), 1);
    elect(n, 1);
    apply_barrier(n, 7);
    settle(n);
    expect(n->a, ":1\r\n:2\r\n:3\r\n:4\r\n");
}

static void test_batch_is_not_formed_where_it_would_show(void **state)
{
    static const struct {
        const char *own, *other;
    } cases[] = {{"CLIENT REPLY OFF", "PING"},
                 {NULL, "PING"}}; /* near the memory limit */

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct node *n = open_pipelining(state);

        submit(n->b, cases[i].other);
        settle(n);
        submit(n->a, cases[i].own != NULL ? cases[i].own : "PING");
        settle(n);
        n->replica.memory_max = cases[i].own == NULL;
        together(n->a, "RPUSH l x", "RPUSH l x", "RPUSH l x", "RPUSH l x");
        assert_true(n_unapplied(n) >= 4);
    }
}

static void test_batch_breaks_the_watch_of_another_client(void **state)
{
    struct node *n = open_pipelining(state);

    run(n->b, "WATCH k", OK);
    multi(n->b, "SET k x");
    together(n->a, "INCR n", "SET k w", "INCR n", "INCR n");
    assert_int_equal(n_unapplied(n), 1);
    settle(n);
    run(n->b, "EXEC", BROKEN);
}

static void test_batch_timeout_counts_each_reply(void **state)
{
    for (unsigned is_sent = 0; is_sent < 2; is_sent++) {
        struct node *n = open_pipelining(state);

        elect(n, is_sent ? 2 : 0);
        together(n->a, INCRS);
        pass(n, TIMEOUT_MS + 1);
        expect_prefix(n->a, is_sent ? "-UNKNOWN " : "-CLUSTERDOWN ");
        assert_int_equal(stats_of(n).n_unknown, is_sent ? 4 : 0);
        assert_int_equal(stats_of(n).n_clusterdown, is_sent ? 0 : 4);
    }
}

/* Its replies are too large only together. */
static void test_batch_of_a_full_session_is_answered(void **state)
{
    struct node *n = open_pipelining(state);
    struct request *r;

    service_hold(n->service);
    for (int i = 0; i < 32; i++) {
        submit(n->a, "INCR k");
    }
    service_release(n->service);
    r = session_first(n->a->session);
    request_count(r, UINT64_MAX / 4);
    apply(n, 1);
    expect_prefix(n->a, "-ERR value is not an integer");
}

static void test_batch_of_a_client_that_leaves_a_busy_node_runs(void **state)
{
    struct node *n = open_pipelining(state);

    core_charge_work(service_core(n->service), SERVICE_STEP_BUDGET);
    service_hold(n->service);
    for (int i = 0; i < 100; i++) {
        submit(n->a, "INCR n");
    }
    service_release(n->service);
    hang_up(n->a);
    assert_int_equal(n_unapplied(n), 1);
    pass(n, 1);
    settle(n);
    run(n->b, "GET n", "$3\r\n100\r\n");
}

/* ---- a batch that is split ---- */

#define COUNTED ":1\r\n:2\r\n:3\r\n:4\r\n"
#define DENIED                                                                 \
    "-NOPERM this user has no permissions to access one of the keys used as "  \
    "arguments\r\n"

/* Client a of the follower has sent a pipeline, as in open_pipelining. */
struct pair {
    struct node *leader, *follower;
    unsigned n_up, n_down, n_applied; /* delivered frames; applied entries */
};

static void send_up(struct pair *x)
{
    for (; x->n_up < x->follower->replica.n_frames; x->n_up++) {
        deliver(x->follower, x->n_up, x->leader);
    }
}

static void send_down(struct pair *x)
{
    for (; x->n_down < x->leader->replica.n_frames; x->n_down++) {
        deliver(x->leader, x->n_down, x->follower);
    }
}

/* No time passes, so nothing may wait for a timer. */
static void exchange(struct pair *x)
{
    send_up(x);
    send_down(x);
    send_up(x);
    settle(x->leader);
    for (; x->n_applied < x->leader->replica.n_entries; x->n_applied++) {
        apply_of(x->follower, x->leader, x->n_applied);
    }
    send_down(x);
    settle(x->follower);
}

static struct pair open_pair(void **state)
{
    struct pair x = {open_leader(state), open_follower(state), 0, 0, 0};

    x.follower->replica.memory_max = 0;
    together(x.follower->a, "SET k v", "SET k v", "SET k v", "SET k v");
    exchange(&x);
    expect(x.follower->a, FOUR(OK));
    pass(x.follower, 1);
    return x;
}

static void test_batch_declined_on_the_leader_runs_singly(void **state)
{
    struct node *n = open_pipelining(state);

    n->replica.declines_batches = true;
    together(n->a, "GET n", INCRS, "GET n", "DEL n");
    assert_int_equal(n_unapplied(n), 5);
    settle(n);
    expect(n->a, NONE COUNTED "$1\r\n4\r\n:1\r\n");
    assert_int_equal(stats_of(n).n_writes, 9);
    assert_int_equal(stats_of(n).n_refused, 0);
    assert_int_equal(stats_of(n).pending_bytes, 0);
}

static void test_batch_declined_by_the_leader_keeps_its_place(void **state)
{
    struct pair x = open_pair(state);
    unsigned n_before = x.leader->replica.n_entries;

    x.leader->replica.declines_batches = true;
    together(x.follower->a, INCRS, "DEL n");
    pass(x.follower, 1);
    together(x.follower->a, INCRS, "INCR n");
    exchange(&x); /* both batches are split after the first refusal */
    expect(x.follower->a, COUNTED ":1\r\n" COUNTED ":5\r\n");
    assert_int_equal(x.leader->replica.n_entries - n_before, 10);
    assert_int_equal(stats_of(x.follower).pending_bytes, 0);
}

static void test_batch_declined_after_a_lost_refusal_runs_once(void **state)
{
    struct pair x = open_pair(state);

    x.leader->replica.declines_batches = true;
    together(x.follower->a, INCRS);
    send_up(&x);
    x.n_down = x.leader->replica.n_frames;
    x.follower->events.peer(x.follower->events.ctx, 1, true);
    exchange(&x);
    expect(x.follower->a, COUNTED);
}

static void test_batch_declined_after_its_client_left_runs(void **state)
{
    struct pair x = open_pair(state);

    x.leader->replica.declines_batches = true;
    together(x.follower->a, INCRS);
    hang_up(x.follower->a);
    exchange(&x);
    run(x.leader->a, "GET n", "$1\r\n4\r\n");
    assert_int_equal(stats_of(x.follower).pending_bytes, 0);
}

/* A leader of 1.3 refuses a batch permanently, and accepts the later writes. */
static void test_batch_refused_without_a_decline_is_not_split(void **state)
{
    struct pair x = open_pair(state);

    together(x.follower->a, INCRS);
    answer(x.follower, frame_id(x.follower, x.n_up), 5, ERR_MEMORY, "");
    expect(x.follower->a, FOUR("-" COMMAND_ERROR_MEMORY "\r\n"));
}

static void test_batch_parts_spend_the_writes_of_a_holder(void **state)
{
    struct node *n = open_pipelining(state);
    unsigned first = n->replica.n_entries;

    n->replica.declines_batches = true;
    session_set_oom_exempt_writes(n->a->session, 3);
    together(n->a, INCRS, "DEL n");
    for (unsigned i = 0; i < 5; i++) {
        struct proposal p;

        decode_entry(n, first + i, &p);
        assert_int_equal(p.holds_job, i < 3);
        proposal_clear(&p);
    }
}

static void test_batch_of_a_user_is_judged_for_each_command(void **state)
{
    struct node *n = open_pipelining(state);

    run(n->b, "ACL SETUSER app on >abc ~* +@all", OK);
    run(n->a, "AUTH app abc", OK);
    together(n->a, INCRS, "INCR n");
    assert_int_equal(n_unapplied(n), 1);
    settle(n);
    expect(n->a, COUNTED ":5\r\n");
    pass(n, 1);
    together(n->a, "BLPOP l 0", "INCR a", "INCR n", "INCR a", "INCR n");
    settle(n);
    run(n->b, "ACL SETUSER app resetkeys ~a ~l", OK);
    run(n->b, "RPUSH l x", ":1\r\n");
    expect(n->a, "*2\r\n$1\r\nl\r\n$1\r\nx\r\n:1\r\n" DENIED ":2\r\n" DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_batch_pipeline_is_one_entry),
        TEST(test_batch_has_a_bounded_run_of_writes),
        TEST(test_batch_is_not_formed_from_separate_arrivals),
        TEST(test_batch_that_has_begun_takes_no_further_write),
        TEST(test_batch_refusal_answers_each_command),
        TEST(test_batch_survives_a_failover),
        TEST(test_batch_is_not_formed_where_it_would_show),
        TEST(test_batch_breaks_the_watch_of_another_client),
        TEST(test_batch_timeout_counts_each_reply),
        TEST(test_batch_of_a_full_session_is_answered),
        TEST(test_batch_of_a_client_that_leaves_a_busy_node_runs),
        TEST(test_batch_declined_on_the_leader_runs_singly),
        TEST(test_batch_declined_by_the_leader_keeps_its_place),
        TEST(test_batch_declined_after_a_lost_refusal_runs_once),
        TEST(test_batch_declined_after_its_client_left_runs),
        TEST(test_batch_refused_without_a_decline_is_not_split),
        TEST(test_batch_parts_spend_the_writes_of_a_holder),
        TEST(test_batch_of_a_user_is_judged_for_each_command),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
