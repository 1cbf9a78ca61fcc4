/* Clients that wait for elements: who is served, with what, and when. For
 * clients that leave during an attempt see test_attempt.c. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/blocking/blocked.h"
#include "node/client/blocking/blocked_state.h"
#include "tests/lib/transcript.h"

#define TIMED_OUT "*-1\r\n"
#define POPPED(key, element) "*2\r\n$1\r\n" key "\r\n$1\r\n" element "\r\n"
#define ENTRY(id) "*2\r\n$3\r\n" id "\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n"
#define READ(key, id) "*1\r\n*2\r\n$1\r\n" key "\r\n*1\r\n" ENTRY(id)

/* The command begins to wait. */
static void block(struct client *c, const char *line)
{
    uint64_t before = stats_of(c->node).n_blocked;

    run(c, line, "");
    assert_int_equal(stats_of(c->node).n_blocked, before + 1);
}

static void check_transcript(struct node *n, bool resp3)
{
    struct buffer *reply = session_output(n->a->session);
    struct transcript t;

    submit(n->a, resp3 ? "HELLO 3" : "HELLO 2");
    buffer_clear(reply);
    transcript_open(&t, "blocking", resp3);
    while (transcript_next(&t)) {
        submit(n->a, t.command);
        settle(n);
        pass(n, 5);
        transcript_check(&t, buffer_data(reply), buffer_size(reply));
        buffer_clear(reply);
    }
    transcript_close(&t);
}

/* These writes arrive at once. Each has its own client, so that none waits for
 * the pops that another causes. */
#define race(n, ...) race_all(n, (const char *const[]){__VA_ARGS__, NULL})
static void race_all(struct node *n, const char *const *lines)
{
    struct client clients[3];
    unsigned i = 0;

    service_hold(n->service);
    for (; lines[i] != NULL; i++) {
        connect_client(n, &clients[i]);
        submit(&clients[i], lines[i]);
    }
    service_release(n->service);
    while (i > 0) {
        hang_up(&clients[--i]);
    }
}

static void test_blocked_replies_match_redis(void **state)
{
    check_transcript(open_leader(state), false);
    check_transcript(open_leader(state), true);
}

/* ---- waking ---- */

static void test_blocked_waiting_writes_nothing(void **state)
{
    struct node *n = open_leader(state);

    block(n->a, "BLPOP l 0");
    assert_true(n->replica.listening);
    assert_true(session_is_blocked(n->a->session));
    submit(n->b, "CLIENT LIST");
    assert_shows(n->b, " flags=b ");
    submit(n->b, "INFO clients");
    assert_shows(n->b, "blocked_clients:1\r\n");
    pass(n, 100ULL * TIMEOUT_MS);
    expect(n->a, "");
    assert_int_equal(n->replica.n_entries, 0);
    hang_up(n->a);
    assert_false(n->replica.listening);
    assert_int_equal(stats_of(n).n_blocked, 0);
    assert_int_equal(stats_of(n).pending_bytes, 0);
    assert_int_equal(service_deadline_ms(n->service), UINT64_MAX);
}

static void test_blocked_move_affects_a_watch_only_when_it_runs(void **state)
{
    struct node *n = open_leader(state);

    for (int pushes = 0; pushes < 2; pushes++) {
        run(n->b, "WATCH m", "+OK\r\n");
        if (pushes) {
            run(n->b, "RPUSH l x", ":1\r\n");
        } else {
            block(n->a, "BRPOPLPUSH l m 0");
        }
        run(n->b, "MULTI", "+OK\r\n");
        run(n->b, "LLEN m", "+QUEUED\r\n");
        run(n->b, "EXEC", pushes ? "*-1\r\n" : "*1\r\n:0\r\n");
    }
    expect(n->a, "$1\r\nx\r\n");
}

static void test_blocked_present_element_needs_no_barrier(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x", ":1\r\n");
    run(n->a, "BLPOP l 0", POPPED("l", "x"));
    assert_int_equal(n->replica.n_reads, 0);
}

static void test_blocked_push_during_the_barrier_is_found(void **state)
{
    struct node *n = open_leader(state);

    submit(n->a, "BLPOP l 0");
    submit(n->b, "RPUSH l x");
    apply(n, 1);
    settle(n);
    expect(n->a, POPPED("l", "x"));
}

static void test_blocked_each_command_is_woken(void **state)
{
    static const struct {
        const char *line, *write, *reply;
    } cases[] = {
        {"BLPOP k l 0", "RPUSH l x y", POPPED("l", "x")},
        {"BRPOP l l k 0", "RPUSH l x y", POPPED("l", "y")},
        {"BLMOVE l m RIGHT LEFT 0", "RPUSH l x y", "$1\r\ny\r\n"},
        {"BRPOPLPUSH l l 0", "RPUSH l x y", "$1\r\ny\r\n"},
        {"BLMOVE l s LEFT LEFT 0", "RPUSH l x",
         "-WRONGTYPE Operation against a key holding the wrong kind of "
         "value\r\n"},
        {"BLMPOP 0 2 k l RIGHT COUNT 2", "RPUSH l x y z",
         "*2\r\n$1\r\nl\r\n" POPPED("z", "y")},
        {"BZPOPMAX k z 0", "ZADD z 1 x 2 y",
         "*3\r\n$1\r\nz\r\n$1\r\ny\r\n$1\r\n2\r\n"},
        {"BZMPOP 0 2 z k MIN", "ZADD z 1 x 2 y",
         "*2\r\n$1\r\nz\r\n*1\r\n" POPPED("x", "1")},
        {"XREAD BLOCK 0 STREAMS k s $ $", "XADD s 2 f v", READ("s", "2-0")},
        {"XREAD BLOCK 0 STREAMS k $", "RENAME s k", READ("k", "1-0")},
        {"XREADGROUP GROUP g c NOACK BLOCK 0 STREAMS s >", "XADD s 2 f v",
         READ("s", "2-0")},
        {"XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XGROUP SETID s g 0",
         READ("s", "1-0")},
        {"XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XGROUP DESTROY s g",
         "-NOGROUP the consumer group this client was blocked on no longer "
         "exists\r\n"},
        {"XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "FLUSHALL",
         "-UNBLOCKED the stream key no longer exists\r\n"},
        {"XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "SET s x",
         "-UNBLOCKED the stream key no longer exists\r\n"},
        {"BLPOP l 0", "RENAME o l", POPPED("l", "x")},
        {"BLPOP l 0", "COPY o l", POPPED("l", "x")},
        {"BZPOPMIN z 0", "ZUNIONSTORE z 1 t",
         "*3\r\n$1\r\nz\r\n$1\r\nx\r\n$1\r\n1\r\n"},
    };
    struct node *n = open_leader(state);

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        pipeline(n->b, "FLUSHALL", "XADD s 1 f v", "XGROUP CREATE s g $",
                 "RPUSH o x", "SADD t x");
        settle(n);
        block(n->a, cases[i].line);
        submit(n->b, cases[i].write);
        settle(n);
        expect(n->a, cases[i].reply);
    }
}

static void test_blocked_keys_from_other_databases_wake(void **state)
{
    struct node *n = open_leader(state);

    block(n->a, "BLPOP l 0");
    run(n->b, "SELECT 1", OK);
    run(n->b, "RPUSH l x", ":1\r\n");
    expect(n->a, "");
    run(n->b, "MOVE l 0", ":1\r\n");
    expect(n->a, POPPED("l", "x"));
    block(n->a, "BLPOP l 0");
    run(n->b, "RPUSH l y", ":1\r\n");
    run(n->b, "SWAPDB 0 1", OK);
    expect(n->a, POPPED("l", "y"));
}

static void test_blocked_restored_key_wakes(void **state)
{
    struct node *n = open_leader(state);
    struct bytes argv[] = {
        bytes_of("RESTORE"), bytes_of("l"), bytes_of("0"), {NULL, 0}};
    const struct buffer *dump = session_output(n->b->session);

    run(n->b, "RPUSH o x", ":1\r\n");
    block(n->a, "BLPOP l 0");
    submit(n->b, "DUMP o");
    settle(n);
    assert_int_equal(buffer_data(dump)[4], '\n'); /* after two digits */
    argv[3] = (struct bytes){buffer_data(dump) + 5, buffer_size(dump) - 7};
    session_submit(n->b->session, 4, argv);
    settle(n);
    expect(n->a, POPPED("l", "x"));
}

static void test_blocked_other_changes_send_no_attempt(void **state)
{
    struct node *n = open_leader(state);

    block(n->a, "BLPOP k l 0");
    run(n->b, "FLUSHALL", OK);
    run(n->b, "ZADD k 1 x", ":1\r\n");
    multi(n->b, "RPUSH o x");
    run(n->b, "RENAME o l", QUEUED);
    run(n->b, "DEL l", QUEUED);
    run(n->b, "EXEC", "*3\r\n:1\r\n+OK\r\n:1\r\n");
    assert_int_equal(n->replica.n_entries, 3);
    run(n->b, "RPUSH l y", ":1\r\n"); /* the type of k no longer matters */
    expect(n->a, POPPED("l", "y"));
}

static void test_blocked_oldest_waiter_gets_the_only_attempt(void **state)
{
    struct node *n = open_leader(state);
    struct client c;

    connect_client(n, &c);
    block(n->a, "BLPOP l 0");
    block(n->b, "BRPOP l 0");
    run(&c, "RPUSH l x", ":1\r\n");
    assert_int_equal(n->replica.n_entries, 2);
    expect(n->a, POPPED("l", "x"));
    block(n->a, "BLPOP l 0");
    submit(&c, "RPUSH l y");
    apply(n, 1);
    submit(&c, "BLPOP l 0"); /* the element is claimed */
    settle(n);
    assert_int_equal(n->replica.n_entries, 4);
    expect(n->b, POPPED("l", "y"));
    hang_up(&c);
}

static void test_blocked_empty_attempt_keeps_the_place(void **state)
{
    struct node *n = open_leader(state);
    struct client c;

    connect_client(n, &c);
    block(n->a, "BLPOP l 0");
    block(n->b, "BLPOP l 0");
    race(n, "RPUSH l x", "DEL l");
    settle(n);
    race(n, "RPUSH o x", "RENAME o l", "SET l x");
    settle(n); /* the attempt gets -WRONGTYPE */
    assert_int_equal(n->replica.n_entries, 7);
    pipeline(&c, "DEL l", "RPUSH l y");
    settle(n);
    expect(n->a, POPPED("l", "y"));
    expect(n->b, "");
    hang_up(&c);
}

/* The first requests begin at once, and the last one follows the pop. */
static void test_blocked_pop_precedes_a_later_use_of_its_key(void **state)
{
    static const struct {
        const char *push, *other, *use, *replies;
    } cases[] = {{"RPUSH l x", "SET k v", "DEL l", ":1\r\n" OK ":0\r\n"},
                 {"RPUSH l x", "RPUSH l y", "LLEN l", ":1\r\n:2\r\n:1\r\n"},
                 {"RPUSH l x", "SET k v", "FLUSHDB", ":1\r\n" OK OK},
                 {"RENAME o l", "SET k v", "LPOP l", OK OK NONE}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct node *n = open_leader(state);

        run(n->b, "RPUSH o x", ":1\r\n");
        block(n->a, "BLPOP l 0");
        together(n->b, cases[i].push, cases[i].other, cases[i].use);
        assert_true(n->replica.n_entries - n->replica.n_applied >= 2);
        settle(n);
        expect(n->a, POPPED("l", "x"));
        expect(n->b, cases[i].replies);
    }
}

static void test_blocked_circular_moves_precede_a_later_read(void **state)
{
    struct node *n = open_leader(state);
    struct client c;

    connect_client(n, &c);
    block(n->a, "BRPOPLPUSH l m 0");
    block(n->b, "BRPOPLPUSH m l 0");
    submit(&c, "RPUSH l x");
    apply(n, 2); /* the push and the first move */
    expect(&c, ":1\r\n");
    run(&c, "LLEN l", ":1\r\n");
    hang_up(&c);
}

static void test_blocked_empty_attempt_checks_the_other_keys(void **state)
{
    struct node *n = open_leader(state);

    block(n->a, "BLPOP k l 0");
    race(n, "RPUSH k x", "RPUSH l y", "DEL k");
    settle(n);
    expect(n->a, POPPED("l", "y"));
}

static void test_blocked_attempt_on_another_key_ends_its_claim(void **state)
{
    struct node *n = open_leader(state);
    struct client c;

    connect_client(n, &c);
    run(&c, "RPUSH l x", ":1\r\n");
    submit(&c, "RPUSH k y");
    submit(n->a, "BLPOP k l 0"); /* claims x, and gets y */
    submit(n->b, "BLPOP l 0");
    confirm(n, 0);
    settle(n);
    expect(n->a, POPPED("k", "y"));
    expect(n->b, POPPED("l", "x"));
    hang_up(&c);
}

static void test_blocked_readers_wait_for_their_own_ids(void **state)
{
    struct node *n = open_leader(state);
    struct client c;

    connect_client(n, &c);
    block(n->a, "XREAD BLOCK 0 STREAMS s 2");
    block(n->b, "XREAD BLOCK 0 STREAMS s $");
    run(&c, "XADD s 1 f v", "$3\r\n1-0\r\n");
    expect(n->b, READ("s", "1-0"));
    run(&c, "XADD s 2 f v", "$3\r\n2-0\r\n");
    expect(n->a, "");
    run(&c, "XADD s 3 f v", "$3\r\n3-0\r\n");
    expect(n->a, READ("s", "3-0"));
    assert_int_equal(n->replica.n_entries, 3);
    hang_up(&c);
}

static void test_blocked_reader_of_an_expired_key_asks_again(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "XADD s 1 f v", "$3\r\n1-0\r\n");
    run(n->b, "PEXPIRE s 10", ":1\r\n");
    n->leader_ms = n->replica.machine->clock_ms + 10;
    submit(n->a, "XREAD BLOCK 0 STREAMS s 0");
    confirm(n, 0);
    assert_true(n->replica.reads[1].settle);
    n->replica.machine->clock_ms = n->leader_ms;
    confirm(n, 0);
    expect(n->a, "");
    assert_int_equal(stats_of(n).n_blocked, 1);
}

static void test_blocked_long_read_runs_as_a_task(void **state)
{
    enum { N = 3 + 2 * COMMAND_READ_WORK_MAX };
    struct node *n = open_leader(state);
    struct bytes *argv = calloc(N, sizeof *argv);

    argv[0] = bytes_of("XADD");
    for (unsigned i = 1; i < N; i++) {
        argv[i] = bytes_of("1");
    }
    session_submit(n->a->session, N, argv);
    free(argv);
    settle(n);
    pass(n, 1);
    expect(n->a, "$3\r\n1-0\r\n");
    run(n->a, "XREAD BLOCK 0 STREAMS 1 0", "");
    pass(n, 1);
    assert_false(machine_is_committed(replica_machine(&n->replica)));
    fake_finish_task(&n->replica, &n->events);
    pass(n, 1);
    expect_prefix(n->a, "*1\r\n*2\r\n$1\r\n1\r\n*1\r\n");
}

static void test_blocked_many_waiters_are_served_in_order(void **state)
{
    enum { N = BLOCKED_CLAIMS_MAX + 44 };
    static struct client clients[N];
    struct node *n = open_leader(state);
    char text[64];

    run(n->b, "MULTI", OK);
    for (unsigned i = 0; i < N; i++) {
        connect_client(n, &clients[i]);
        snprintf(text, sizeof text, "BLPOP own%u l 0", i);
        block(&clients[i], text);
        snprintf(text, sizeof text, "RPUSH l %03u", i);
        run(n->b, text, QUEUED);
    }
    submit(n->b, "EXEC");
    apply(n, 1);
    assert_int_equal(n->replica.n_entries, 1 + BLOCKED_CLAIMS_MAX);
    settle(n);
    assert_int_equal(n->replica.n_entries, 1 + N);
    for (unsigned i = 0; i < N; i++) {
        snprintf(text, sizeof text, "*2\r\n$1\r\nl\r\n$3\r\n%03u\r\n", i);
        expect(&clients[i], text);
        hang_up(&clients[i]);
    }
}

static void test_blocked_serving_continues_after_the_budget(void **state)
{
    struct node *n = open_leader(state);
    struct client c;

    connect_client(n, &c);
    block(n->a, "XREAD BLOCK 0 STREAMS s $");
    block(n->b, "XREAD BLOCK 0 STREAMS s $");
    submit(&c, "XADD s 1 f v");
    service_core(n->service)->steps_used = SERVICE_STEP_BUDGET - 1;
    apply(n, 1);
    assert_int_equal(session_first(n->a->session)->state, REQUEST_DONE);
    assert_int_equal(session_first(n->b->session)->state, REQUEST_BLOCKED);
    pass(n, 0);
    expect(n->a, READ("s", "1-0"));
    expect(n->b, ""); /* replies are delivered before more are made */
    pass(n, 0);
    expect(n->b, READ("s", "1-0"));
    hang_up(&c);
}

/* ---- pops that find an element ---- */

static size_t n_queued(const struct node *n)
{
    size_t count = 0;

    LIST_FOR_EACH (struct session, at, &service_core(n->service)->sessions.all,
                   link) {
        count += blocked_is_waiting(at) &&
                 ((struct blocked *)session_first(at)->ctx)->waiter != NULL;
    }
    return count;
}

static void test_blocked_pop_without_rival_joins_no_queue(void **state)
{
    struct node *n = open_leader(state);
    struct client c;

    connect_client(n, &c);
    block(&c, "BLPOP other 0");
    run(n->b, "RPUSH l x y", ":2\r\n");
    run(n->b, "WATCH l", OK);
    submit(n->a, "BLPOP k l 0");
    assert_int_equal(n_queued(n), 1);
    settle(n);
    expect(n->a, POPPED("l", "x"));
    multi(n->b, "SET k v");
    run(n->b, "EXEC", BROKEN);
    hang_up(&c);
    assert_false(n->replica.listening);
}

static void test_blocked_pops_that_lose_a_race_keep_their_order(void **state)
{
    for (int is_early = 0; is_early < 2; is_early++) {
        struct node *n = open_leader(state);
        struct client c, d;

        connect_client(n, &c);
        connect_client(n, &d);
        run(&d, "RPUSH l x y", ":2\r\n");
        submit(&d, "DEL l");
        submit(n->a, "BLPOP l 0");
        submit(n->b, "BLPOP k l l 0");
        assert_int_equal(n_queued(n), 0);
        apply(n, is_early ? 0 : 2);
        submit(&c, "BLPOP l 0");
        assert_int_equal(n_queued(n), 3);
        settle(n);
        assert_int_equal(n->replica.n_entries, 4);
        run(&d, "RPUSH l 1 2 3", ":1\r\n:3\r\n");
        expect(n->a, POPPED("l", "1"));
        expect(n->b, POPPED("l", "2"));
        expect(&c, POPPED("l", "3"));
        hang_up(&c);
        hang_up(&d);
    }
}

static void test_blocked_pop_that_loses_a_race_times_out(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x", ":1\r\n");
    submit(n->b, "DEL l");
    submit(n->a, "BLPOP l 0.1");
    pass(n, 60);
    assert_int_equal(n_queued(n), 0);
    settle(n);
    pass(n, 40);
    expect(n->a, "");
    pass(n, 1);
    expect(n->a, TIMED_OUT);
}

#define WRONGTYPE                                                              \
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
#define POPS "BLPOP k l 0", "BLPOP k l 0", "BLPOP k l 0"

static struct node *open_unlimited(void **state)
{
    struct node *n = open_leader(state);

    n->replica.memory_max = 0;
    return n;
}

static void test_blocked_equal_pops_share_an_entry(void **state)
{
    struct node *n = open_unlimited(state);

    run(n->b, "RPUSH l 1 2 3 4", ":4\r\n");
    together(n->a, POPS, "BLPOP l k 0");
    apply(n, 1);
    expect(n->a, POPPED("l", "1") POPPED("l", "2") POPPED("l", "3"));
    apply(n, 1);
    expect(n->a, POPPED("l", "4"));
    submit(n->b, "INFO commandstats");
    assert_shows(n->b, "cmdstat_blpop:calls=4,");
    pipeline(n->b, "SET k v", "RPUSH l 1 2 3");
    settle(n);
    together(n->a, POPS);
    settle(n);
    expect(n->a, WRONGTYPE WRONGTYPE WRONGTYPE);
}

static void test_blocked_equal_pops_that_lose_a_race_wait(void **state)
{
    static const char *const rivals[] = {"DEL l", "LPOP l 2"};

    for (unsigned i = 0; i < 2; i++) {
        struct node *n = open_unlimited(state);

        run(n->b, "RPUSH l x x 1", ":3\r\n");
        submit(n->b, rivals[i]);
        together(n->a, POPS, "SET after v");
        settle(n);
        assert_int_equal(n->replica.n_entries, 3);
        expect(n->a, i == 0 ? "" : POPPED("l", "1"));
        submit(n->b, "RPUSH l 2 3 4");
        settle(n);
        expect(n->a, i == 0 ? POPPED("l", "2") POPPED("l", "3") POPPED("l", "4")
                                  OK
                            : POPPED("l", "2") POPPED("l", "3") OK);
    }
}

static void test_blocked_equal_pops_without_client_are_undone(void **state)
{
    for (unsigned is_applied = 0; is_applied < 2; is_applied++) {
        struct node *n = open_unlimited(state);

        run(n->b, "RPUSH l 1 2 3", ":3\r\n");
        together(n->a, POPS);
        service_hold(n->service);
        apply(n, is_applied);
        hang_up(n->a);
        service_release(n->service);
        settle(n);
        assert_int_equal(stats_of(n).n_returned, 3);
        run(n->b, "LRANGE l 0 -1", "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n");
        assert_int_equal(stats_of(n).pending_bytes, 0);
    }
}

static void test_blocked_equal_pops_time_out_together(void **state)
{
#define LATE                                                                   \
    "-UNKNOWN the pop was not confirmed within 1000 ms; this node puts back "  \
    "what it may have removed\r\n"
    struct node *n = open_unlimited(state);

    run(n->b, "RPUSH l 1 2 3", ":3\r\n");
    together(n->a, POPS);
    pass(n, TIMEOUT_MS);
    expect(n->a, LATE LATE LATE);
    assert_int_equal(stats_of(n).n_unknown, 3);
    settle(n);
    run(n->b, "LLEN l", ":3\r\n");
}

static void test_blocked_refused_equal_pops_go_singly(void **state)
{
    struct node *n = open_unlimited(state);

    run(n->b, "RPUSH l 1 2 3", ":3\r\n");
    n->replica.n_accepted_max = 0;
    n->replica.propose_rv = ERR_MEMORY;
    together(n->a, POPS);
    assert_int_equal(stats_of(n).n_refused, 1);
    n->replica.n_accepted_max = FAKE_MAX;
    pass(n, BLOCKED_RETRY_MS);
    settle(n);
    expect(n->a, POPPED("l", "1") POPPED("l", "2") POPPED("l", "3"));
}

static void test_blocked_equal_pops_survive_a_failover(void **state)
{
    struct node *n = open_unlimited(state);
    unsigned n_entries;

    submit(n->a, "HELLO 3");
    expect_prefix(n->a, "%");
    run(n->b, "RPUSH l 1 2 x", ":3\r\n");
    run(n->b, "WATCH l", OK);
    elect(n, 2);
    together(n->a, POPS);
    assert_int_equal(count_frames(n, WIRE_FORWARD), 1);
    elect(n, 1);
    n_entries = n->replica.n_entries;
    apply_barrier(n, 7);
    settle(n);
    assert_int_equal(n->replica.n_entries, n_entries + 1);
    expect(n->a, POPPED("l", "1") POPPED("l", "2") POPPED("l", "x"));
    multi(n->b, "SET k v");
    run(n->b, "EXEC", BROKEN);
}

static void test_blocked_unqueued_pop_survives_a_failover(void **state)
{
    struct node *n = open_follower(state);

    submit(n->b, "RPUSH l x");
    apply_forwarded(n, 0, 5);
    submit(n->a, "BLPOP l 0");
    elect(n, 2);
    apply_barrier(n, 6);
    assert_int_equal(n_queued(n), 0);
    settle(n);
    expect(n->a, POPPED("l", "x"));
}

static void test_blocked_unqueued_pop_ends_with_its_right(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "ACL SETUSER app on >abc ~* +@all", OK);
    run(n->a, "AUTH app abc", OK);
    run(n->b, "RPUSH l x", ":1\r\n");
    submit(n->b, "ACL SETUSER app -blpop");
    n->replica.users_index = n->replica.index + 1;
    submit(n->a, "BLPOP l 0");
    assert_int_equal(stats_of(n).n_blocked, 1);
    assert_int_equal(n_queued(n), 0);
    settle(n);
    assert_true(session_failed(n->a->session));
    run(n->b, "LLEN l", OK ":1\r\n");
}

/* ---- time ---- */

static void test_blocked_timeouts_end_in_their_order(void **state)
{
    enum { N = 101 };
    static struct client clients[N]; /* by timeout */
    struct node *n = open_leader(state);
    char line[32];

    for (unsigned i = 0; i < N; i++) {
        unsigned at = i * 37 % N;

        connect_client(n, &clients[at]);
        snprintf(line, sizeof line, "BLPOP l %u", at + 1);
        block(&clients[at], line);
    }
    for (unsigned i = 0; i < N; i += 3) {
        hang_up(&clients[i]);
    }
    for (unsigned i = 0; i < N; i++) {
        pass(n, i == 0 ? 1000 : 999);
        if (clients[i].session != NULL) {
            expect(&clients[i], "");
        }
        pass(n, 1);
        if (clients[i].session != NULL) {
            expect(&clients[i], TIMED_OUT);
        }
        hang_up(&clients[i]);
    }
}

static void test_blocked_timeout_waits_for_the_attempt(void **state)
{
    struct node *n = open_leader(state);

    block(n->a, "BLPOP l 0.1");
    submit(n->b, "RPUSH l x");
    apply(n, 1);
    pass(n, 200);
    expect(n->a, "");
    settle(n);
    expect(n->a, POPPED("l", "x"));

    block(n->a, "BLMOVE l m LEFT LEFT 0.1");
    race(n, "RPUSH l x", "DEL l");
    apply(n, 1);
    pass(n, 200);
    settle(n);
    expect(n->a, TIMED_OUT);
}

static void test_blocked_pipeline_waits_without_a_limit(void **state)
{
    struct node *n = open_leader(state);

    pipeline(n->a, "INCR n", "BLPOP l 0", "INCR n", "GET n", "PING");
    settle(n);
    expect(n->a, ":1\r\n");
    pass(n, 10ULL * TIMEOUT_MS);
    submit(n->b, "RPUSH l x");
    apply(n, 2);
    pass(n, 1);
    settle(n);
    expect(n->a, POPPED("l", "x") ":2\r\n$1\r\n2\r\n" PONG);
}

static void test_blocked_client_is_unblocked(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "CLIENT UNBLOCK 1", ":0\r\n");
    block(n->a, "BLPOP l 0");
    run(n->b, "CLIENT UNBLOCK 1", ":1\r\n");
    expect(n->a, TIMED_OUT);
    block(n->a, "XREAD BLOCK 0 STREAMS s $");
    run(n->b, "CLIENT UNBLOCK 1 error", ":1\r\n");
    expect(n->a, "-" BLOCKED_ERROR_UNBLOCKED "\r\n");
    run(n->a, "WAIT 3 0", "");
    run(n->b, "CLIENT UNBLOCK 1", ":1\r\n");
    expect(n->a, ":0\r\n");

    run(n->b, "RPUSH l x", ":1\r\n");
    submit(n->a, "BLPOP l 0");
    say(n->b, "CLIENT UNBLOCK 1 ERROR", ":1\r\n");
    settle(n);
    expect(n->a, POPPED("l", "x")); /* the attempt was first */
}

/* ---- the connection, the node and the cluster ---- */

static void test_blocked_end_of_input_drops_later_requests(void **state)
{
    for (unsigned n_steps = 0; n_steps < 3; n_steps++) {
        struct node *n = open_leader(state);

        pipeline(n->a, "SET k v", "BLPOP l 0", "DEL k");
        apply(n, n_steps > 0);
        if (n_steps > 1) {
            confirm(n, 0);
        }
        session_end(n->a->session);
        run(n->b, "RPUSH l x", ":1\r\n");
        expect(n->a, OK);
        assert_true(session_finished(n->a->session));
        assert_int_equal(n->replica.n_entries, 2);
    }
}

static void test_blocked_shutdown_closes_after_the_attempt(void **state)
{
    struct node *n = open_leader(state);

    block(n->a, "BLPOP k 0");
    run(n->b, "RPUSH l x", ":1\r\n");
    pipeline(n->b, "BLPOP l 0", "BLPOP l 0");
    n->events.drained(n->events.ctx);
    assert_true(session_finished(n->a->session));
    assert_false(session_finished(n->b->session));
    settle(n);
    expect(n->a, "");
    expect(n->b, POPPED("l", "x"));
    assert_true(session_finished(n->b->session));
}

static void pass_checks(struct node *n, unsigned ms)
{
    for (unsigned i = 0; i < ms / SERVICE_FOLLOW_CHECK_MS; i++) {
        pass(n, SERVICE_FOLLOW_CHECK_MS);
    }
}

static void test_blocked_node_that_follows_no_leader_fails(void **state)
{
    struct node *n = open_follower(state);

    block(n->a, "BLPOP l 0");
    changed(n, 6, 0);
    pass_checks(n, TIMEOUT_MS - 1);
    changed(n, 6, 3);
    pass_checks(n, 5 * TIMEOUT_MS);
    expect(n->a, "");
    changed(n, 7, 0);
    pass_checks(n, TIMEOUT_MS);
    expect_prefix(n->a, "-CLUSTERDOWN this node has not followed a leader");
    assert_true(session_is_stranded(n->a->session));

    changed(n, 7, 1);
    block(n->b, "BLPOP l 0");
    n->replica.behind = true;
    pass_checks(n, TIMEOUT_MS);
    expect_prefix(n->b, "-CLUSTERDOWN");
}

static void test_blocked_follower_applies_an_empty_attempt(void **state)
{
    struct node *n = open_follower(state);

    block(n->a, "BLPOP l 0");
    race(n, "RPUSH l x", "DEL l");
    apply_forwarded(n, 0, 5);
    answer(n, frame_id(n, 2), 5, 0, TIMED_OUT);
    assert_int_equal(n->replica.n_frames, 3); /* although l is here */
    apply_forwarded(n, 1, 5);
    apply_forwarded(n, 2, 5);
    submit(n->b, "RPUSH l y");
    apply_forwarded(n, 3, 5);
    answer(n, frame_id(n, 4), 5, 0, POPPED("l", "y"));
    expect(n->a, POPPED("l", "y"));
}

static void test_blocked_attempt_goes_to_the_next_leader(void **state)
{
    struct node *n = open_follower(state);

    block(n->a, "BLPOP l 0");
    submit(n->b, "RPUSH l x");
    apply_forwarded(n, 0, 5);
    elect(n, 2);
    apply_barrier(n, 6);
    settle(n);
    expect(n->a, POPPED("l", "x"));
}

static void test_blocked_installed_snapshot_wakes(void **state)
{
    struct node *n = open_leader(state), *other = open_leader(state);

    run(other->a, "RPUSH l x", ":1\r\n");
    block(n->a, "BLPOP l 0");
    block(n->b, "BLPOP k 0");
    fake_set_loading(&other->replica, true);
    other->replica.unloaded =
        fake_exchange_store(&n->replica, other->replica.unloaded);
    n->events.snapshot_installed(n->events.ctx, 100, 5);
    settle(n);
    expect(n->a, POPPED("l", "x"));
    run(n->a, "RPUSH o y", ":1\r\n");
    run(n->a, "RENAME o k", OK); /* the new store reports changes */
    expect(n->b, POPPED("k", "y"));
}

static void test_blocked_reader_sees_each_entry_of_a_commit(void **state)
{
    struct node *n = open_leader(state);

    block(n->a, "XREAD BLOCK 0 STREAMS s 0");
    race(n, "XADD s 1 f v", "DEL s");
    service_hold(n->service);
    apply(n, 2);
    service_release(n->service);
    expect(n->a, "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n1-0\r\n*2\r\n$"
                 "1\r\nf\r\n$1\r\nv\r\n");
}

static void test_blocked_store_is_not_read_during_an_entry(void **state)
{
    struct node *n = open_leader(state);

    block(n->a, "BLPOP l 0");
    pipeline(n->b, "RPUSH o x", "RENAME o l");
    service_hold(n->service);
    /* Without a budget, the waiter is not served after its entry. */
    core_charge_work(service_core(n->service), 2 * SERVICE_STEP_BUDGET);
    apply(n, 2);
    core_new_budget(service_core(n->service));
    submit(n->b, "RPUSH l y");
    fake_set_loading(&n->replica, true);
    service_release(n->service);
    assert_int_equal(n->replica.n_entries, 3);
    assert_true(service_deadline_ms(n->service) > n->now_ms);
    fake_set_loading(&n->replica, false);
    pass(n, 0);
    settle(n);
    expect(n->a, POPPED("l", "x"));
}

static void test_blocked_keys_above_the_memory_are_rejected(void **state)
{
    struct node *n =
        open_node(state, 1, OPTIONS(with.total_pending_bytes = 20000));
    struct bytes argv[120] = {bytes_of("BLPOP")};

    for (unsigned i = 1; i < 120; i++) {
        argv[i] = bytes_of("0");
    }
    session_submit(n->a->session, 120, argv);
    assert_true(stats_of(n).pending_bytes > 20000);
    session_submit(n->b->session, 120, argv);
    expect_prefix(n->b, "-BUSY too many keys");
    settle(n);
    block(n->b, "BLPOP l 0");
}

/* ---- above the memory limit ---- */

static void refuse_writes(struct node *n, bool refuses)
{
    n->replica.n_accepted_max = refuses ? 0 : FAKE_MAX;
    n->replica.propose_rv = ERR_MEMORY;
}

static void test_blocked_refused_pop_waits_for_memory(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x", ":1\r\n");
    refuse_writes(n, true);
    block(n->a, "BRPOP l 0");
    for (unsigned i = 0; i < 5; i++) {
        pass(n, 0);
        assert_in_range(service_deadline_ms(n->service), n->now_ms + 1,
                        n->now_ms + BLOCKED_RETRY_MS);
        pass(n, BLOCKED_RETRY_MS);
        settle(n);
        expect(n->a, "");
    }
    assert_int_equal(stats_of(n).n_limited[LIMIT_MEMORY], 1);
    refuse_writes(n, false);
    pass(n, BLOCKED_RETRY_MS);
    settle(n);
    expect(n->a, POPPED("l", "x"));
    assert_int_equal(stats_of(n).n_blocked, 0);
}

static void test_blocked_refused_pop_ends_like_any_wait(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x", ":1\r\n");
    refuse_writes(n, true);
    block(n->a, "BRPOP l 0.1");
    pass(n, 101);
    expect(n->a, TIMED_OUT);
    block(n->a, "BRPOP l 0");
    hang_up(n->a);
    assert_int_equal(service_deadline_ms(n->service), UINT64_MAX);
    run(n->b, "RPOP l", "-" COMMAND_ERROR_FULL "\r\n");
    assert_int_equal(stats_of(n).n_limited[LIMIT_MEMORY], 3);
}

static void test_blocked_refused_pop_lets_the_next_waiter_go(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x", ":1\r\n");
    refuse_writes(n, true);
    block(n->a, "BRPOP l 0");
    refuse_writes(n, false);
    run(n->b, "BLPOP l 0", POPPED("l", "x"));
    pass(n, BLOCKED_RETRY_MS);
    run(n->b, "RPUSH l y", ":1\r\n");
    expect(n->a, POPPED("l", "y"));
}

/* ---- early attempts ---- */

static unsigned n_unapplied(const struct node *n)
{
    return n->replica.n_entries - n->replica.n_applied;
}

static void test_blocked_early_attempt_follows_its_push(void **state)
{
    static const struct {
        const char *line, *write, *reply;
    } cases[] = {
        {"BLPOP k l 0", "RPUSH l x", POPPED("l", "x")},
        {"BLMOVE l m RIGHT LEFT 0", "LPUSH l x", "$1\r\nx\r\n"},
        {"BZPOPMIN z 0", "ZADD z 1 x",
         "*3\r\n$1\r\nz\r\n$1\r\nx\r\n$1\r\n1\r\n"},
        {"XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XADD s 2 f v",
         READ("s", "2-0")},
    };

    for (size_t i = 0; i < 2 * (sizeof cases / sizeof *cases); i++) {
        struct node *n = open_leader(state);

        run(n->b, "XGROUP CREATE s g $ MKSTREAM", OK);
        block(n->a, cases[i / 2].line);
        if (i % 2 == 0) {
            submit(n->b, cases[i / 2].write);
        } else {
            pipeline(n->b, "MULTI", "SADD queues l", cases[i / 2].write,
                     "EXEC");
        }
        assert_int_equal(n_unapplied(n), 2);
        assert_true(service_core(n->service)->reply_space.reserved > 0);
        apply(n, 2);
        expect(n->a, cases[i / 2].reply);
        assert_int_equal(service_core(n->service)->reply_space.reserved, 0);
    }
}

static void test_blocked_early_attempts_keep_the_order(void **state)
{
    struct node *n = open_leader(state);
    struct client c;

    connect_client(n, &c);
    block(n->a, "BZPOPMIN z 0");
    block(n->b, "BZPOPMIN z 0");
    pipeline(&c, "ZADD z XX 1 x", "ZADD z 1 y"); /* the first adds nothing */
    assert_int_equal(n_unapplied(n), 3);
    settle(n);
    expect_prefix(n->a, "*3");
    block(n->a, "BZPOPMIN z 0");
    pipeline(&c, "MULTI", "ZADD z XX 1 x", "ZADD z 1 y", "EXEC");
    assert_int_equal(n_unapplied(n), 3);
    settle(n);
    expect_prefix(n->b, "*3");
    expect(n->a, "");
    hang_up(&c);
}

static void test_blocked_early_attempt_hides_its_errors(void **state)
{
    static const int refusals[] = {ERR_NOSPACE, ERR_MEMORY};
    struct node *n = open_leader(state);

    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        block(n->a, "BLPOP l 0");
        pipeline(n->b, "SET l x", "RPUSH l x", "DEL l");
        assert_int_equal(n_unapplied(n), 4);
        settle(n);
        n->replica.propose_rv = refusals[i];
        n->replica.n_accepted_max = n->replica.n_entries + 1;
        submit(n->b, "RPUSH l y");
        assert_int_equal(stats_of(n).n_refused, i + 1);
        n->replica.n_accepted_max = FAKE_MAX;
        settle(n);
        expect(n->a, POPPED("l", "y"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_blocked_replies_match_redis),
        TEST(test_blocked_waiting_writes_nothing),
        TEST(test_blocked_move_affects_a_watch_only_when_it_runs),
        TEST(test_blocked_present_element_needs_no_barrier),
        TEST(test_blocked_push_during_the_barrier_is_found),
        TEST(test_blocked_each_command_is_woken),
        TEST(test_blocked_keys_from_other_databases_wake),
        TEST(test_blocked_restored_key_wakes),
        TEST(test_blocked_other_changes_send_no_attempt),
        TEST(test_blocked_oldest_waiter_gets_the_only_attempt),
        TEST(test_blocked_empty_attempt_keeps_the_place),
        TEST(test_blocked_pop_precedes_a_later_use_of_its_key),
        TEST(test_blocked_circular_moves_precede_a_later_read),
        TEST(test_blocked_empty_attempt_checks_the_other_keys),
        TEST(test_blocked_attempt_on_another_key_ends_its_claim),
        TEST(test_blocked_readers_wait_for_their_own_ids),
        TEST(test_blocked_reader_of_an_expired_key_asks_again),
        TEST(test_blocked_long_read_runs_as_a_task),
        TEST(test_blocked_many_waiters_are_served_in_order),
        TEST(test_blocked_serving_continues_after_the_budget),
        TEST(test_blocked_pop_without_rival_joins_no_queue),
        TEST(test_blocked_pops_that_lose_a_race_keep_their_order),
        TEST(test_blocked_pop_that_loses_a_race_times_out),
        TEST(test_blocked_equal_pops_share_an_entry),
        TEST(test_blocked_equal_pops_that_lose_a_race_wait),
        TEST(test_blocked_equal_pops_without_client_are_undone),
        TEST(test_blocked_equal_pops_time_out_together),
        TEST(test_blocked_refused_equal_pops_go_singly),
        TEST(test_blocked_equal_pops_survive_a_failover),
        TEST(test_blocked_unqueued_pop_survives_a_failover),
        TEST(test_blocked_unqueued_pop_ends_with_its_right),
        TEST(test_blocked_timeouts_end_in_their_order),
        TEST(test_blocked_timeout_waits_for_the_attempt),
        TEST(test_blocked_pipeline_waits_without_a_limit),
        TEST(test_blocked_client_is_unblocked),
        TEST(test_blocked_end_of_input_drops_later_requests),
        TEST(test_blocked_shutdown_closes_after_the_attempt),
        TEST(test_blocked_node_that_follows_no_leader_fails),
        TEST(test_blocked_follower_applies_an_empty_attempt),
        TEST(test_blocked_attempt_goes_to_the_next_leader),
        TEST(test_blocked_installed_snapshot_wakes),
        TEST(test_blocked_reader_sees_each_entry_of_a_commit),
        TEST(test_blocked_store_is_not_read_during_an_entry),
        TEST(test_blocked_keys_above_the_memory_are_rejected),
        TEST(test_blocked_refused_pop_waits_for_memory),
        TEST(test_blocked_refused_pop_ends_like_any_wait),
        TEST(test_blocked_refused_pop_lets_the_next_waiter_go),
        TEST(test_blocked_early_attempt_follows_its_push),
        TEST(test_blocked_early_attempts_keep_the_order),
        TEST(test_blocked_early_attempt_hides_its_errors),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
