/* Requests with scripts. Each is tried, undone and applied, as on a leader: the
 * trial must leave no trace, and its effects must give its state. */
#include "node/eval/eval.h"
#include "node/command/notify.h"
#include "tests/lib/line.h"
#include "tests/lib/transcript.h"
#include "util/block.h"
#include "util/err.h"

#include <stdlib.h>
#include <string.h>

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define OK "+OK\r\n"

struct fixture {
    struct store *store;
    struct eval *eval;
    struct eval_host host;
    struct command_events events;
    struct buffer reply;
    const struct command_limits *limits; /* of a trial; NULL: small ones */
    const char *user, *token;
    uint64_t now_ms, fingerprint;
    bool resp3, is_cancelled;
    unsigned n_logged;
    uint64_t request_id, n_paces_left, n_published;
    uint32_t n_effects; /* of the last entry */
};

static bool pace(void *ctx)
{
    struct fixture *f = ctx;
    f->n_paces_left -= f->n_paces_left > 0;
    return f->n_paces_left > 0;
}

static void log_text(void *ctx, enum script_log_level level, struct bytes text)
{
    ((struct fixture *)ctx)->n_logged++;
    (void)level;
    (void)text;
}

static uint64_t publish(void *ctx, struct bytes channel, struct bytes message,
                        bool is_sharded)
{
    (void)channel;
    (void)message;
    (void)is_sharded;
    return ++((struct fixture *)ctx)->n_published;
}

static const struct oom_memory full = {.max = 1 << 30, .used = (1 << 30) + 1};
static const struct worker_keys worker_keys = {
    WORKER_RECORD_KEYS, WORKER_QUEUE_KEYS, WORKER_SCHEDULE_KEYS};
static const struct oom_memory lowered = {
    .max = 1 << 30, .base = 1U << 31, .used = 1U << 31, .keys = &worker_keys};

static void use_steps(struct fixture *f, unsigned n)
{
    f->host.memory.used = lowered.base + n * oom_step_bytes(&lowered) + 1;
}

static int setup(void **state)
{
    static struct fixture f;
    f = (struct fixture){
        .eval = eval_new(),
        .host = {&f, pace, .log = log_text, .is_cancelled = &f.is_cancelled},
        .events = {.ctx = &f, .publish = publish},
        .user = "",
        .token = "",
        .now_ms = 1700000000000,
        .n_paces_left = UINT64_MAX};
    *state = &f;
    return store_new(&f.store);
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    eval_free(f->eval);
    store_free(f->store);
    buffer_close(&f->reply);
    return 0;
}

static struct command_env env_of(const struct fixture *f)
{
    return command_env_for(f->store, LEVEL_MAX, f->now_ms);
}

/* Returns the entry for a request, and the state that it must give. */
static void *try(struct fixture *f, const struct proposal *request,
                 uint32_t *size, struct checksum128 *hash)
{
    struct proposal p = {.kind = PROPOSAL_EFFECTS,
                         .level = request->level,
                         .request_id = request->request_id};
    struct checksum128 before = store_hash(f->store);
    struct command_env env = env_of(f);
    void *block;

    env.limits = f->limits != NULL ? f->limits : &command_limits_old;
    store_trial_begin(f->store);
    *hash = eval_run(f->eval, request, &env, &f->host, &p.effects)
                ? store_hash(f->store)
                : before;
    assert_int_equal(env.error, 0);
    block = proposal_encode(&p, size);
    eval_end(f->eval);
    assert_int_equal(store_trial_undo(f->store), 0);
    assert_true(checksum128_equal(store_hash(f->store), before));
    return block;
}

static void execute(struct fixture *f, struct proposal *p)
{
    struct command_env env = env_of(f);
    bool needs_trial = p->needs_trial |= f->token[0] != '\0';
    bool is_flush = p->code == COMMAND_CODE_FLUSHALL; /* it is not tried */
    struct checksum128 hash;
    uint32_t size;
    void *block;

    p->request_id = ++f->request_id;
    p->resp3 = f->resp3;
    p->trial = (struct proposal_trial){bytes_of(f->user), bytes_of(f->token),
                                       1000, f->fingerprint, false};
    block = proposal_encode(p, &size);
    if (needs_trial) {
        void *request = block;
        assert_int_equal(proposal_decode_entry(request, size, p), ERR_CORRUPT);
        assert_int_equal(proposal_decode(request, size, p), 0);
        block = try(f, p, &size, &hash);
        proposal_clear(p);
        block_unref(request);
    }
    assert_int_equal(proposal_decode_entry(block, size, p), 0);
    f->n_effects = p->effects.n;
    env.events = &f->events;
    proposal_run(p, &env, &f->reply);
    assert_int_equal(env.error, 0);
    assert_true(!needs_trial || is_flush ||
                checksum128_equal(store_hash(f->store), hash));
    proposal_clear(p);
    block_unref(block);
}

static void run_args(struct fixture *f, uint32_t argc, const struct bytes *argv)
{
    struct command_env env = env_of(f);
    const struct command *c;

    buffer_clear(&f->reply);
    c = command_check(argc, argv, &f->reply);
    if (c != NULL && (c->flags & (COMMAND_WRITE | COMMAND_USERS)) == 0) {
        command_run(c, &env, argc, argv, &f->reply);
    } else if (c != NULL) {
        execute(f, &(struct proposal){.kind = PROPOSAL_COMMAND,
                                      .needs_trial =
                                          (c->flags & COMMAND_TRIAL) != 0,
                                      .code = c->code,
                                      .argc = argc,
                                      .argv = (struct bytes *)(uintptr_t)argv});
    }
}

static void run(struct fixture *f, const char *text)
{
    struct line l;
    line_parse(&l, text);
    run_args(f, l.argc, l.argv);
    line_clear(&l);
}

static void expect(const struct fixture *f, const char *line, const char *start)
{
    struct bytes reply = {buffer_data(&f->reply), buffer_size(&f->reply)};
    if (reply.size < strlen(start) ||
        memcmp(reply.data, start, strlen(start)) != 0) {
        fail_msg("%s: %.*s", line, resp_shown(reply).size,
                 resp_shown(reply).text);
    }
}

/* The reply begins so. */
static void check(struct fixture *f, const char *line, const char *start)
{
    run(f, line);
    expect(f, line, start);
}

static void check_eval(struct fixture *f, const char *source, const char *start)
{
    run_args(
        f, 3,
        (struct bytes[]){bytes_of("EVAL"), bytes_of(source), bytes_of("0")});
    expect(f, source, start);
}

/* NULL ends the lines. */
static void check_multi(struct fixture *f, const char *const *lines,
                        const char *start)
{
    struct proposal p = {.kind = PROPOSAL_TRANSACTION, .needs_trial = true};
    struct buffer commands = {0};

    for (; *lines != NULL; lines++, p.transaction.n_commands++) {
        struct line l;
        line_parse(&l, *lines);
        transaction_put_command(&commands, command_find(l.argv[0]), l.argc,
                                l.argv);
        line_clear(&l);
    }
    p.transaction.commands =
        (struct bytes){buffer_data(&commands), buffer_size(&commands)};
    buffer_clear(&f->reply);
    execute(f, &p);
    expect(f, "EXEC", start);
    buffer_close(&commands);
}

/* ---- as Redis ---- */

static void test_eval_replies_match_redis(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 0; i < 4; i++) {
        struct transcript t;
        f->resp3 = i % 2 == 1;
        check(f, "FLUSHALL", OK);
        transcript_open(&t, i < 2 ? "eval" : "scripts", f->resp3);
        while (transcript_next(&t)) {
            run(f, t.command);
            if (f->resp3) {
                resp3_convert(&f->reply, 0);
            }
            transcript_check(&t, buffer_data(&f->reply),
                             buffer_size(&f->reply));
        }
        transcript_close(&t);
    }
}

/* ---- effects ---- */

static void test_eval_only_changes_are_logged(void **state)
{
    static const char source[] =
        "redis.call('get', 'k') redis.call('del', 'none') "
        "redis.pcall('set', 'k') return redis.call('set', 'k', 1, 'nx')";
    struct fixture *f = *state;

    check_eval(f, source, OK);
    assert_int_equal(f->n_effects, 2); /* SET, and the script */
    check_eval(f, source, "$-1\r\n");
    assert_int_equal(f->n_effects, 0);
}

static void test_eval_message_is_sent_when_applied(void **state)
{
    struct fixture *f = *state;

    check_eval(f, "return redis.call('publish', 'c', 'm')", ":0\r\n");
    assert_int_equal(f->n_published, 1);
}

/* The reads and the failed writes between them are not in the entry. */
static void test_eval_random_writes_repeat_when_applied(void **state)
{
    struct fixture *f = *state;

    check_eval(f, "for i = 1, 500 do redis.call('sadd', 's', i) end", "$-1");
    for (unsigned i = 0; i < 20; i++) {
        check_eval(f,
                   "local seen = {} for i = 1, 10 do "
                   "  seen[redis.call('srandmember', 's')] = true "
                   "  redis.call('spop', 'none') "
                   "  redis.call('rpush', 'l', redis.call('spop', 's'), "
                   "             math.random(1e9), redis.call('time')[1]) "
                   "end "
                   "return next(seen, next(seen)) ~= nil",
                   ":1\r\n");
    }
    check(f, "SCARD s", ":300\r\n");
}

static void test_eval_runs_in_a_transaction(void **state)
{
    struct fixture *f = *state;

    check_multi(
        f,
        (const char *const[]){
            "SELECT 2", "SET k 1",
            "EVAL \"redis.call('incr', 'k') redis.call('select', 3)\" 0",
            "EVAL x x", "INCR k", NULL},
        "*5\r\n" OK OK "$-1\r\n-ERR value is not an integer or out of "
        "range\r\n:3\r\n");
    assert_non_null(store_get(f->store, 2, bytes_of("k")));
}

static void test_eval_cannot_flush_or_swap(void **state)
{
    static const char refused[] = "-ERR This Redis command is not allowed";

    check_eval(*state, "return redis.pcall('flushall')", refused);
    check_eval(*state, "return redis.pcall('flushdb')", refused);
    check_eval(*state, "return redis.pcall('swapdb', 0, 1)", refused);
    check_eval(*state, "return redis.pcall('acl', 'deluser', 'u')", refused);
    check_eval(*state, "return redis.pcall('config', 'get', 'x')", refused);
}

/* ---- limits ---- */

static void test_eval_limit_undoes_all_writes(void **state)
{
    static const char *const cases[][2] = {
        {"while true do pcall(redis.call, 'incr', 'n') end",
         "-ERR script exceeded its time limit"},
        {"local t = {} for i = 1, 999 do t[i] = ('x'):rep(1e6) .. i end",
         "-ERR script exceeded its memory limit"},
        {"for i = 1, 9 do pcall(redis.call, 'set', 'v', ('x'):rep(8e6)) end",
         "-ERR script exceeded the limit of 33554432 bytes"},
        {"redis.call('set', 'v', ('x'):rep(8e6)) local v = ('x'):rep(8e6) "
         "return {v, v, v, v:sub(1e6 * 6)}",
         "-ERR script exceeded the limit of 33554432 bytes"},
    };
    struct fixture *f = *state;
    char source[300];

    check(f, "RPUSH l a b", ":2");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        f->n_paces_left = i == 0 ? 1000 : UINT64_MAX;
        (void)snprintf(
            source, sizeof source,
            "redis.call('lpop', 'l') redis.call('publish', 'c', 1) %s",
            cases[i][0]);
        check_eval(f, source, cases[i][1]);
        assert_int_equal(f->n_effects, 0);
    }
    f->n_paces_left = 1000;
    check_multi(f,
                (const char *const[]){"DEL l", "EVAL \"while 1 do end\" 0",
                                      "DEL x", NULL},
                "-EXECABORT Transaction discarded because of: ERR script "
                "exceeded its time limit");
    check(f, "LLEN l", ":2");
    check(f, "DBSIZE", ":1");
    assert_int_equal(f->n_published, 0);
}

/* It reads, writes and returns 2 MB, as Laravel does with its due jobs. */
static void test_eval_large_script_borrows_free_memory(void **state)
{
    enum { MIB = 1 << 20 };
    static const char move[] =
        "local v = redis.call('lrange', 'from', 0, -1) "
        "redis.call('del', 'from') redis.call('rpush', 'to', unpack(v)) "
        "return v";
    const struct command_limits limits = command_limits_for(MIB, 1000, 0);
    struct fixture *f = *state;

    check_eval(f,
               "for i = 1, 20 do redis.call('rpush', 'from', ('x'):rep(1e5)) "
               "end",
               "$-1");
    f->limits = &limits;
    f->host.memory = (struct oom_memory){.max = 100 * MIB, .used = 90 * MIB};
    check_eval(f, move, "-ERR reply is longer than the limit of 1048576 ");
    f->host.entry_may_grow = true;
    f->host.memory.used = 100 * MIB;
    check_eval(f, move, "-ERR reply is longer than the limit of 1048576 ");
    /* Enough for the entry and its copy, but not also for the added data. */
    f->host.memory.used = 93 * MIB;
    check_eval(f, move, "-ERR script exceeded the limit of ");
    check(f, "LLEN from", ":20");
    f->host.memory.used = 90 * MIB;
    f->token = "a request without a script borrows nothing";
    check(f, "LPOP from 20", "-ERR reply is longer than the limit of 1048576 ");
    f->token = "";
    check_eval(f, move, "*20\r\n");
    check(f, "LLEN to", ":20");
}

static void test_eval_heap_borrows_what_the_data_leave(void **state)
{
    enum { MIB = 1 << 20 };
    static const char hoard[] = "local v = ('x'):rep(1e6) local t = {} "
                                "for i = 1, 20 do t[i] = v .. i end return #t";
    const struct command_limits limits = command_limits_for(MIB, 1000, 0);
    struct fixture *f = *state;

    f->host.lua_bytes_max = 10 * MIB;
    f->host.memory = (struct oom_memory){.max = 300 * MIB};
    check_eval(f, hoard, "-ERR script exceeded its memory limit of 10485760 ");
    f->host.lua_may_grow = true;
    check_eval(f, hoard, ":20");
    /* Each new value counts: the trial may have to keep the one before. */
    f->limits = &limits;
    check_eval(f,
               "local v = ('x'):rep(1e6) local t = {} for i = 1, 36 do "
               "redis.call('setrange', 'k', 8e6, 'x') redis.call('del', 'k') "
               "end for i = 1, 60 do t[i] = v .. i end",
               "-ERR script exceeded its memory limit, because its writes");
    f->host.memory.used = f->host.memory.max;
    check_eval(f, hoard, "-ERR script exceeded its memory limit of 10485760 ");
}

static void test_eval_token_records_up_to_the_last_step(void **state)
{
    struct fixture *f = *state;

    check(f, "RPUSH celery a b", ":2");
    f->host.memory = lowered;
    use_steps(f, 2);
    f->token = "1";
    check(f, "ZADD other 1 job", "-OOM");
    check(f, "ZADD unacked_index 1 job", ":1");
    f->token = "2";
    use_steps(f, 3);
    check(f, "BRPOP celery 0", "-OOM");
    check(f, "ZADD unacked_index 1 next", ":1");
    f->token = "3";
    use_steps(f, 4);
    check(f, "ZADD unacked_index 1 last", "-OOM");
    check(f, "ZREM unacked_index job", ":1");
}

static void test_eval_script_records_up_to_the_last_step(void **state)
{
    static const char record[] = "redis.call('set', 'celery-task-1', 'done') "
                                 "return redis.call('incr', 'count')";
    static const char pop[] = "return redis.call('lpop', 'rq:queue:a')";
    struct fixture *f = *state;

    check(f, "RPUSH rq:queue:a 1 2", ":2");
    f->host.memory = lowered;
    use_steps(f, 2);
    check_eval(f, pop, "$1");
    use_steps(f, 3);
    check_eval(f, pop, "-OOM");
    check(f, "LLEN rq:queue:a", ":1");
    check_eval(f, record, ":1");
    check_eval(f,
               "redis.call('del', 'celery-task-2') redis.call('sadd', 's', 1)",
               "-OOM");
    check(f, "DEL celery-task-1 count", ":2");
    use_steps(f, 4);
    check_eval(f, record, "-OOM");
    check(f, "EXISTS celery-task-1 count s", ":0");
}

static void test_eval_full_memory_keeps_jobs_in_their_schedule(void **state)
{
    static const char take[] = "return redis.call('zrem', 'schedule', 'a')";
    struct fixture *f = *state;

    check(f, "ZADD schedule 1 a 2 b 3 c", ":3");
    f->host.memory = lowered;
    use_steps(f, 2);
    check_eval(f, take, "-OOM");
    check_eval(f,
               "redis.call('zrem', 'schedule', 'b') "
               "return redis.call('rpush', 'queue', 'b')",
               ":1");
    f->token = "t";
    check(f, "ZREM schedule c", ":1");
    f->token = "";
    /* Just below the limit, the push that follows may exceed it. */
    f->host.memory.used = f->host.memory.max - (1 << 20);
    check_eval(f, take, ":1");
}

static void
test_eval_full_memory_keeps_only_jobs_in_a_prefixed_schedule(void **state)
{
    struct fixture *f = *state;

    check(f, "ZADD app:retry 1 '{\"jid\":1}' 2 other", ":2");
    f->host.memory = lowered;
    use_steps(f, 2);
    check_eval(f, "return redis.call('zrem', 'app:retry', '{\"jid\":1}')",
               "-OOM");
    check_eval(f, "return redis.call('zrem', 'app:retry', 'other')", ":1");
}

static void test_eval_slow_script_is_logged_and_runs_again(void **state)
{
    struct fixture *f = *state;

    f->n_paces_left = 100;
    check_eval(f, "for i = 1, 1e5 do end", "-ERR script exceeded its time");
    assert_int_equal(f->n_logged, 1);
    f->n_paces_left = UINT64_MAX;
    check_eval(f, "for i = 1, 1e5 do end", "$-1");
    assert_int_equal(f->n_logged, 1);
}

static void test_eval_cancelled_script_is_not_logged(void **state)
{
    struct fixture *f = *state;

    f->n_paces_left = 100;
    f->is_cancelled = true;
    check_eval(f, "for i = 1, 1e5 do end", "-ERR");
    assert_int_equal(f->n_logged, 0);
}

static void test_eval_full_memory_lets_a_queue_drain(void **state)
{
    static const char take[] = "return redis.call('set', 'lease', "
                               "redis.call('lpop', 'l'):rep(1e4))";
    struct fixture *f = *state;

    check(f, "RPUSH l a b c", ":3");
    f->host.memory = full;
    check_eval(f, "return redis.pcall('set', 'k', 1)", "-OOM command not");
    check_eval(f, "#!lua\nreturn 1", "-OOM allow-oom flag is not set");
    check_eval(f, "#!lua flags=allow-oom\nreturn redis.call('set', 'k', 1)",
               OK);
    check_eval(f, take, OK);
    check(f, "DEL lease", ":1");
    f->host.memory = lowered;
    check_eval(f, take, OK);
    use_steps(f, 1);
    check_eval(f, "redis.call('del', 'l') redis.call('setrange', 'k', 1e5, 1)",
               "-OOM command not");
    check(f, "DEL lease", ":1");
    use_steps(f, 3);
    check_eval(f, take, "-OOM command not");
    check(f, "LLEN l", ":1");
    check_eval(f, "return redis.call('del', 'l')", ":1");
}

static void test_eval_full_memory_keeps_a_push_only_in_a_move(void **state)
{
    static const char move[] = "redis.call('lpush', 'l', 'job') "
                               "return redis.call('zrem', 'due', 'job')";
    struct fixture *f = *state;

    check(f, "ZADD due 1 job 2 other", ":2");
    f->host.memory = lowered;
    check_eval(f, move, ":1");
    check_eval(f, move, "-OOM command not");
    check(f, "LLEN l", ":1");
    check_eval(f, "#!lua flags=allow-oom\nreturn redis.call('lpush', 'l', 1)",
               ":2");
}

static void test_eval_moves_end_at_the_third_step(void **state)
{
    struct fixture *f = *state;

    check(f, "RPUSH l a b c", ":3");
    f->host.memory = lowered;
    use_steps(f, 2);
    f->token = "t";
    check(f, "RPOPLPUSH l first", "$1");
    f->token = "";
    check_eval(f, "return redis.call('rpoplpush', 'l', 'second')", "$1");
    check(f, "RPUSH l d", ":2");
    use_steps(f, 3);
    check_eval(f, "return redis.call('rpoplpush', 'l', 'third')", "-OOM");
}

static void test_eval_group_reads_far_above_the_limit(void **state)
{
    struct fixture *f = *state;

    check(f, "XADD x 1 f v", "$3");
    check(f, "XADD x 2 f v", "$3");
    check(f, "XGROUP CREATE x g 0", OK);
    f->host.memory = lowered;
    f->token = "t";
    check(f, "XREADGROUP GROUP g c COUNT 1 STREAMS x >", "*1");
    use_steps(f, 3);
    f->token = "u";
    check(f, "XREADGROUP GROUP g d COUNT 1 STREAMS x >", "-OOM");
}

static uint64_t n_scripts(const struct fixture *f)
{
    struct store_keyspace scripts;
    store_get_keyspace(f->store, STORE_SCRIPTS, 0, &scripts);
    return scripts.n_keys;
}

static bool is_stored(const struct fixture *f, const char *source)
{
    char sha[SCRIPT_SHA_SIZE + 1];
    script_sha(bytes_of(source), sha);
    return store_get(f->store, STORE_SCRIPTS, bytes_of(sha)) != NULL;
}

static void test_eval_generated_scripts_are_bounded(void **state)
{
    enum { LARGE = 1000 * 1000 };
    struct fixture *f = *state;
    char *source = malloc(LARGE + 1);

    assert_false(store_has_collections(f->store));
    check(f, "SCRIPT LOAD \"return 'loaded'\"", "$40");
    assert_true(store_has_collections(f->store));
    for (unsigned i = 0; i < 4200; i++) {
        (void)snprintf(source, LARGE, "return %u", i % 100 == 0 ? 0 : i);
        check_eval(f, source, ":");
    }
    assert_int_equal(n_scripts(f), 4096);
    assert_true(is_stored(f, "return 0") && is_stored(f, "return 4199"));
    assert_true(is_stored(f, "return 'loaded'"));
    check(f, "SCRIPT FLUSH", OK);
    assert_int_equal(n_scripts(f), 0);
    assert_true(store_has_collections(f->store));
    for (unsigned i = 0; i < 36; i++) {
        (void)snprintf(source, LARGE + 1, "return %*u", LARGE - 7, i);
        check_eval(f, source, ":");
    }
    assert_int_equal(n_scripts(f), 33);
    f->host.memory.max = 20 * LARGE;
    check_eval(f, "return 1", ":1");
    assert_int_equal(n_scripts(f), 3);
    free(source);
}

/* ---- rights ---- */

static void test_eval_has_the_rights_of_its_user(void **state)
{
    static const char denied[] = "-ERR The user executing the script can't";
    struct fixture *f = *state;

    check(f, "ACL SETUSER u on ~own:* %R~shared &news +@all -del", OK);
    f->user = "u";
    check_eval(f, "return redis.call('set', 'own:1', 1)", OK);
    check_eval(f, "return redis.call('get', 'shared')", "$-1");
    check_eval(f, "return redis.call('set', 'shared', 1)", denied);
    check_eval(f, "return redis.call('get', 'other')", denied);
    check_eval(f, "return redis.call('del', 'own:1')", denied);
    check_eval(f, "return redis.call('publish', 'news', 1)", ":0");
    check_eval(f, "return redis.call('publish', 'other', 1)", denied);
    check_eval(f, "return redis.acl_check_cmd('get', 'other')", "$-1");
    check(f, "ACL SETUSER u ~other", OK);
    check_eval(f, "return redis.acl_check_cmd('get', 'other')", ":1");
    check(f, "ACL DELUSER u", ":1");
    check_eval(f, "return 1", "-NOPERM");
}

/* ---- tokens ---- */

static void test_eval_token_repeats_the_first_reply(void **state)
{
    struct fixture *f = *state;
    size_t n;

    f->token = "t";
    check(f, "INCR n", ":1");
    f->host.memory = full;
    check(f, "INCR n", ":1");
    assert_int_equal(f->n_effects, 0);
    f->host.memory.used = 0;
    f->token = "flush";
    check(f, "FLUSHALL", OK);
    f->token = "t";
    f->now_ms += 999;
    check(f, "INCR n", ":1");
    check(f, "EXISTS n", ":0");
    f->fingerprint++;
    check(f, "DECR n", "-ONCEUSED");
    f->now_ms++;
    check(f, "DECR n", ":-1");
    assert_int_equal(store_expire(f->store, f->now_ms + 1000, 9, &n), 0);
    assert_int_equal(n, 2);
    assert_int_equal(store_next_expiry(f->store), 0);
}

static void test_eval_token_belongs_to_its_user(void **state)
{
    struct fixture *f = *state;

    check(f, "ACL SETUSER u on ~* +@all", OK);
    f->token = "t";
    check(f, "INCR n", ":1");
    f->user = "u";
    check(f, "INCR n", ":2");
    f->user = "";
    check(f, "INCR n", ":1");
}

static void test_eval_token_stays_free_for_the_next_try(void **state)
{
    struct fixture *f = *state;

    check(f, "SETRANGE large 2000000 x", ":");
    f->token = "t";
    check(f, "EVALSHA none 0", "-NOSCRIPT");
    check(f, "BLPOP l 0", "*-1");
    check(f, "BLPOP large 0", "-WRONGTYPE");
    check(f, "GETDEL large", "-ERR the reply is too long for ONCE");
    f->host.memory = full;
    check(f, "SET k 1", "-OOM");
    assert_int_equal(store_map_memory(f->store, STORE_TOKENS), 0);
    f->host.memory = lowered;
    check(f, "DEL large", ":1");
    check(f, "DEL large", ":1");
}

static void test_eval_full_tokens_refuse_only_new_tokens(void **state)
{
    struct fixture *f = *state;

    f->host.token_bytes_max = 1;
    f->token = "first";
    check(f, "INCR n", ":1");
    f->token = "second";
    check(f, "INCR n", "-OOM the tokens of ONCE fill their memory");
    f->token = "first";
    check(f, "INCR n", ":1");
    f->token = "";
    check(f, "INCR n", ":2");
    f->now_ms += 1000; /* the first has expired, but is not deleted */
    f->token = "second";
    check(f, "INCR n", ":3");
}

static void test_eval_user_who_cannot_write_stores_no_token(void **state)
{
    struct fixture *f = *state;

    check(f, "ACL SETUSER u on ~* +@all -@write", OK);
    f->user = "u";
    f->token = "t";
    check_eval(f, "return 1", ":1");
    assert_int_equal(store_map_memory(f->store, STORE_TOKENS), 0);
}

static void test_eval_tokens_are_deleted_with_their_user(void **state)
{
    static const char *const users[] = {"u", "u2", ""}, *const tokens[] = {
                                                            "a", "2b"};
    const struct bytes deluser[] = {bytes_of("ACL"), bytes_of("DELUSER"),
                                    bytes_of("u")};
    struct fixture *f = *state;
    struct store_stats stats;

    for (unsigned level = LEVEL_MIN; level <= LEVEL_4; level++) {
        check(f, "ACL SETUSER u on ~* +@all", OK);
        check(f, "ACL SETUSER u2 on ~* +@all", OK);
        for (unsigned i = 0; i < 6; i++) {
            f->user = users[i / 2];
            f->token = tokens[i % 2];
            check(f, "INCR n", ":");
        }
        f->token = "";
        execute(f,
                &(struct proposal){.kind = PROPOSAL_COMMAND,
                                   .level = (uint8_t)level,
                                   .code = COMMAND_CODE_ACL,
                                   .argc = 3,
                                   .argv = (struct bytes *)(uintptr_t)deluser});
        store_get_stats(f->store, &stats);
        assert_int_equal(stats.maps[STORE_TOKENS].n_keys,
                         level == LEVEL_4 ? 4 : 6);
    }
}

static void test_eval_script_has_one_revision(void **state)
{
    check_eval(*state,
               "local first = redis.call('revision') "
               "redis.call('set', 'a', 1) redis.call('rpush', 'b', 1) "
               "return redis.call('revision', 'b') - first",
               ":1\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_eval_replies_match_redis),
        TEST(test_eval_only_changes_are_logged),
        TEST(test_eval_message_is_sent_when_applied),
        TEST(test_eval_random_writes_repeat_when_applied),
        TEST(test_eval_runs_in_a_transaction),
        TEST(test_eval_cannot_flush_or_swap),
        TEST(test_eval_limit_undoes_all_writes),
        TEST(test_eval_large_script_borrows_free_memory),
        TEST(test_eval_heap_borrows_what_the_data_leave),
        TEST(test_eval_token_records_up_to_the_last_step),
        TEST(test_eval_script_records_up_to_the_last_step),
        TEST(test_eval_full_memory_keeps_jobs_in_their_schedule),
        TEST(test_eval_full_memory_keeps_only_jobs_in_a_prefixed_schedule),
        TEST(test_eval_slow_script_is_logged_and_runs_again),
        TEST(test_eval_cancelled_script_is_not_logged),
        TEST(test_eval_full_memory_lets_a_queue_drain),
        TEST(test_eval_full_memory_keeps_a_push_only_in_a_move),
        TEST(test_eval_moves_end_at_the_third_step),
        TEST(test_eval_group_reads_far_above_the_limit),
        TEST(test_eval_generated_scripts_are_bounded),
        TEST(test_eval_has_the_rights_of_its_user),
        TEST(test_eval_token_repeats_the_first_reply),
        TEST(test_eval_token_belongs_to_its_user),
        TEST(test_eval_full_tokens_refuse_only_new_tokens),
        TEST(test_eval_user_who_cannot_write_stores_no_token),
        TEST(test_eval_tokens_are_deleted_with_their_user),
        TEST(test_eval_token_stays_free_for_the_next_try),
        TEST(test_eval_script_has_one_revision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
