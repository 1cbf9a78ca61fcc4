/* What a write takes when it is applied stays within the leader's estimate
 * (tests/lib/cost_check.h), whatever precedes it in the queue or the log. */
#include "node/rdb/rdb.h"
#include "node/store/large.h"
#include "tests/lib/cost_check.h"
#include "tests/lib/harness.h"
#include "tests/lib/line.h"
#include "tests/unit/node/leader/bound_samples.h"
#include "util/block.h"

enum { FEW = 128, MANY = 1000, LARGE = 50000, WORDS_MAX = 4096, MIB = 1 << 20 };

/* Calls its arguments. It expands @ itself, so that the request is short. */
#define SCRIPT                                                                 \
    "for i, word in ipairs(ARGV) do if word:sub(1, 1) == '@' then "            \
    "ARGV[i] = word .. ('x'):rep(50000) end end "                              \
    "return redis.call(unpack(ARGV))"

enum form { PLAIN, IN_SCRIPT, WITH_TOKEN, IN_TRANSACTION };

/* How the data were sent, and how far they have come when a call arrives. */
static const struct setting {
    enum form form;
    enum { APPLIED, QUEUED, LOGGED } stage;
} settings[] = {{PLAIN, APPLIED},     {PLAIN, QUEUED},
                {IN_SCRIPT, QUEUED},  {IN_SCRIPT, LOGGED},
                {WITH_TOKEN, QUEUED}, {WITH_TOKEN, LOGGED}};
enum { N_SETTINGS = sizeof settings / sizeof *settings };

static struct harness s;
static struct cost_check check;
static struct buffer dump;
static unsigned n_numbers, n_failures, n_errors;
static char context[200], last_error[200];

/* ---- the leader ---- */

static bool size_of_key(void *ctx, unsigned db, struct bytes key,
                        struct store_largest *out)
{
    *out = store_get_largest_of(ctx, db, key);
    return true;
}

/* The sizes of its own keys give the lowest estimate that a write can get. */
static void applying(void *ctx, const struct proposal *p)
{
    (void)ctx;
    cost_check_begin(&check, s.r->machine);
    (void)bound_narrow(p, size_of_key, machine_store(s.r->machine),
                       &check.state);
}

static void applied(void *ctx, uint64_t index, uint64_t term,
                    const struct proposal *p, struct buffer *reply)
{
    const char *excess, *text;

    (void)ctx;
    (void)index;
    (void)term;
    if (p == NULL) {
        return;
    }
    excess = cost_check_end(&check, s.r->machine, p, reply);
    if (excess != NULL) {
        print_error("%s takes %s\n", context, excess);
        n_failures++;
    }
    buffer_append(reply, "", 1);
    text = (const char *)buffer_data(reply);
    if (p->kind == PROPOSAL_TRANSACTION && *text == '*') {
        text = strchr(text, '\n') + 1;
    }
    if (*text == '-') {
        (void)snprintf(last_error, sizeof last_error, "%s", text);
        n_errors++;
    }
}

static void open_leader(void)
{
    harness_open(&s, 1, 3);
    s.options.sync.policy = RAFTLOG_SYNC_INTERVAL;
    harness_reopen(&s);
    harness_lead(&s);
    s.r->events.applying = applying;
    s.r->events.applied = applied;
    s.leader->options.request_bytes_max = s.leader->options.token_memory_max =
        1 << 30;
}

static int lead(void **state)
{
    (void)state;
    open_leader();
    n_failures = 0;
    return 0;
}

static int close_node(void **state)
{
    bool has_failed = s.fatal || n_failures > 0;

    (void)state;
    harness_close(&s);
    buffer_close(&dump);
    return has_failed ? -1 : 0;
}

static void commit(void)
{
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
    harness_clear_sent(&s);
}

static void log_all(void)
{
    harness_settle(&s);
    for (unsigned i = 0; s.leader->writes.n > 0; i++) {
        assert_true(i < MANY);
        commit();
        harness_advance(&s, 1);
    }
}

static void apply_all(void)
{
    log_all();
    commit();
    assert_int_equal(replica_applied(s.r), raftlog_last_index(s.r->log));
}

/* ---- requests ---- */

static struct bytes words[WORDS_MAX];
static uint32_t n_words;
static char space[8 * LARGE];
static size_t n_used;

static void add_word(const char *word, size_t size, enum form form)
{
    char *out = space + n_used;

    assert_true(n_words < WORDS_MAX && n_used + LARGE < sizeof space);
    memcpy(out, word, size);
    if (word[size - 1] == '#' || *word == '@') {
        size -= *word != '@';
        size += (size_t)snprintf(out + size, 16, "%u", ++n_numbers);
    }
    if (*word == '@' && form != IN_SCRIPT) {
        memset(out + size, 'x', LARGE - size);
        size = LARGE;
    }
    n_used += size;
    words[n_words++] = *word == '$' ? buffer_bytes(&dump)
                                    : (struct bytes){(uint8_t *)out, size};
}

/* Expand one command into `words`. */
static const struct command *expand(const char *at, enum form form)
{
    const char *group = at;
    unsigned n_left = 0;

    n_used = n_words = 0;
    if (form == IN_SCRIPT) {
        words[n_words++] = bytes_of("EVAL");
        words[n_words++] = bytes_of(SCRIPT);
        words[n_words++] = bytes_of("0");
    }
    for (at += *at == '+'; *at != '\0' && *at != ';'; at += *at == ' ') {
        size_t size = strcspn(at, " ;)]");

        if (*at == '(' || *at == '[') {
            n_left = *at == '(' ? FEW : MANY;
            group = ++at;
        } else if (size == 0) {
            at = --n_left > 0 ? group : at + 1;
        } else {
            add_word(at, size, form);
            at += size;
        }
    }
    assert_non_null(command_find(words[0]));
    return command_find(words[0]);
}

/* NULL after the last command. */
static const char *next_command(const char *at)
{
    at = strchr(at, ';');
    return at != NULL ? at + 2 : NULL;
}

static void propose(struct proposal p)
{
    static uint64_t id;
    uint32_t size;
    void *block;
    int rv;

    p.level = LEVEL_MAX;
    p.origin = 1;
    p.request_id = ++id;
    p.clock_ms = leader_clock(s.leader);
    if (p.trial.keep_ms > 0) {
        p.trial.token = (struct bytes){(uint8_t *)&id, sizeof id};
    }
    block = proposal_encode(&p, &size);
    rv = leader_propose(s.leader, replica_term(s.r), block, size);
    if (rv == ERR_BUSY) {
        apply_all();
        rv = leader_propose(s.leader, replica_term(s.r), block, size);
    }
    block_unref(block);
    assert_true(rv == 0 || rv == ERR_MEMORY);
    n_errors += rv != 0;
}

static void send_commands(const char *text, enum form form)
{
    struct proposal all = {.kind = PROPOSAL_TRANSACTION};
    struct buffer commands = {0};

    for (; text != NULL; text = next_command(text)) {
        for (unsigned n = *text == '+' ? FEW : 1; n > 0; n--) {
            const struct command *c = expand(text, form);

            if (form == IN_TRANSACTION) {
                transaction_put_command(&commands, c, n_words, words);
                all.transaction.n_commands++;
                continue;
            }
            propose((struct proposal){.kind = PROPOSAL_COMMAND,
                                      .needs_trial = form != PLAIN,
                                      .trial.keep_ms =
                                          form == WITH_TOKEN ? 3600000 : 0,
                                      .code = c->code,
                                      .argc = n_words,
                                      .argv = words});
        }
    }
    if (form == IN_TRANSACTION) {
        all.transaction.commands = buffer_bytes(&commands);
        propose(all);
    }
    buffer_close(&commands);
}

/* Replace all data. */
static void prepare(const char *data, const struct setting *setting)
{
    send_commands("FLUSHALL", PLAIN);
    apply_all();
    (void)store_reclaim(machine_store(s.r->machine), SIZE_MAX);
    store_lower_largest(machine_store(s.r->machine));
    n_numbers = n_errors = 0;
    send_commands(data, setting->form);
    if (setting->stage == APPLIED) {
        apply_all();
    } else if (setting->stage == LOGGED) {
        log_all();
    }
}

static void run(const char *data, const struct setting *setting,
                const char *calls, enum form form)
{
    (void)snprintf(context, sizeof context,
                   "%.70s (form %d) after %.40s (setting %d)", calls, (int)form,
                   data, (int)(setting - settings));
    prepare(data, setting);
    send_commands(calls, form);
    apply_all();
}

static void run_without_error(const char *data, const struct setting *setting,
                              const char *calls, enum form form)
{
    run(data, setting, calls, form);
    if (n_errors > 0) {
        print_error("%s fails: %s\n", context, last_error);
        n_failures++;
    }
}

static void take_dump(const char *data)
{
    struct command_env env =
        command_env_for(machine_store(s.r->machine), LEVEL_MAX, 0);
    const struct command *c;

    prepare(data, settings);
    c = expand("DUMP a", PLAIN);
    buffer_clear(&dump);
    command_run(c, &env, n_words, words, &dump);
    buffer_truncate(&dump, buffer_size(&dump) - 2);
    while (buffer_data(&dump)[0] != '\n') {
        buffer_consume(&dump, 1);
    }
    buffer_consume(&dump, 1);
}

/* ---- each command ---- */

static bool is_logged_alone(const struct command *c)
{
    return (c->flags & (COMMAND_WRITE | COMMAND_USERS | COMMAND_REVISES)) != 0;
}

/* Scripts and tokens need no sample, because they always run in a trial. */
static void test_bound_each_command_has_a_sample(void **state)
{
    bool has_sample[COMMAND_CODES] = {false};
    unsigned n;

    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        for (const char *at = samples[i].calls; at != NULL;
             at = next_command(at)) {
            has_sample[expand(at, PLAIN)->code] = true;
        }
    }
    for (const struct command *c = command_table(&n); n > 0; c++, n--) {
        if ((is_logged_alone(c) || command_may_queue(c)) &&
            (c->flags & COMMAND_TRIAL) == 0 && c->code != COMMAND_CODE_ONCE &&
            !has_sample[c->code]) {
            fail_msg("add a call of %s to bound_samples.h", c->name);
        }
    }
}

static void run_sample(const char *data, const char *at)
{
    const struct command *c = expand(at, PLAIN);
    char call[100], twice[2 * sizeof call + 2];

    (void)snprintf(call, sizeof call, "%.*s", (int)strcspn(at, ";"), at);
    (void)snprintf(twice, sizeof twice, "%s; %s", call, call);
    for (size_t i = 0; i < N_SETTINGS && is_logged_alone(c); i++) {
        run_without_error(data, &settings[i], call, PLAIN);
    }
    if (command_may_queue(c) && (c->flags & COMMAND_IMPORTS) == 0) {
        run_without_error(data, settings, twice, IN_TRANSACTION);
    }
}

static void test_bound_each_sample_stays_within_its_estimate(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        for (const char *const *data = samples[i].data; *data != NULL; data++) {
            /* A new node keeps the log short. */
            harness_close(&s);
            open_leader();
            take_dump(*data);
            for (const char *at = samples[i].calls; at != NULL;
                 at = next_command(at)) {
                run_sample(*data, at);
            }
        }
    }
    assert_true(cost_check_reset() > MANY);
}

/* ---- several commands ---- */

static void
test_bound_commands_that_build_on_each_other_stay_within(void **state)
{
    static const char *const cases[][2] = {
        {"RPUSH a @ @", "COPY a b; COPY a c; COPY a e; +RPOPLPUSH b a; "
                        "+RPOPLPUSH c a; +RPOPLPUSH e a; COPY a d; LPOP a 9"},
        {"SET a 1",
         "SETRANGE a 900000 x; APPEND a @; BITOP OR b (a); GETDEL b"},
        {"SET k 1",
         "+ZADD a 1 # 1 #; ZADD a 1 @ 1 @ 1 @ 1 @ 1 @ 1 @; COPY a b"},
        {"SET a 1", "+INCRBYFLOAT d# 1e4000"},
        {"ZADD a (1 #); COPY a b; COPY a c; COPY a d",
         "ZADD a 1 m; ZADD b 1 m; ZADD c 1 m; ZADD d 1 m"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (size_t k = 0; k < N_SETTINGS; k++) {
            run_without_error(cases[i][0], &settings[k], cases[i][1], PLAIN);
            run_without_error(cases[i][0], &settings[k], cases[i][1],
                              IN_TRANSACTION);
        }
    }
}

static void test_bound_pipeline_ends_at_the_memory_limit(void **state)
{
    static const char *const cases[][2] = {
        {"RPUSH a @ @ @ @ @ @", "+COPY a d#"},
        {"SETRANGE a 3000000 x", "+COPY a d#"},
        {"SETRANGE a 3000000 x", "+BITOP NOT d# a"},
        {"SETRANGE a 7000000 x", "+SETRANGE d# 3000000 x"},
        {"SETRANGE a 7000000 x", "+SET d# @"},
        {"SADD a @ @ @ @ @ @", "+SUNIONSTORE d# a"}};

    (void)state;
    s.leader->options.memory_max = (uint64_t)8 * MIB;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (size_t k = 0; k < N_SETTINGS; k++) {
            struct oom_memory memory;

            run(cases[i][0], &settings[k], cases[i][1], PLAIN);
            (void)store_reclaim(machine_store(s.r->machine), SIZE_MAX);
            memory = leader_memory(s.leader);
            if (n_errors == 0 || memory.used < memory.max / 2 ||
                oom_free_bytes(&memory) == 0) {
                print_error("%s leaves %llu bytes\n", context,
                            (unsigned long long)memory.used);
                n_failures++;
            }
        }
    }
}

static void test_bound_repeated_key_above_a_limit_is_rejected(void **state)
{
    (void)state;
    s.leader->options.script_timeout_ms = 1000;
    for (size_t k = 0; k < N_SETTINGS; k++) {
        run("SETRANGE a 3000000 x", &settings[k], "BITOP OR d [a a a]", PLAIN);
        assert_int_equal(n_errors, 1);
        assert_non_null(strstr(last_error, "limit time"));
    }
    s.leader->options.memory_max = (uint64_t)64 * MIB;
    run("SETRANGE a 3000000 x", settings, "BITOP OR d (a)", PLAIN);
    assert_non_null(strstr(last_error, "limit memory"));
}

static void test_bound_entries_of_an_earlier_leader_cause_a_trial(void **state)
{
    (void)state;
    prepare("RPUSH a @ @ @", &(struct setting){PLAIN, LOGGED});
    harness_reopen(&s);
    harness_elect(&s);
    send_commands("SET k v; INCR n", IN_TRANSACTION);
    assert_int_equal(s.leader->writes.n_in[WRITE_NEEDS_TRIAL], 0);
    harness_settle(&s);
    send_commands("LPOP a 3", PLAIN);
    assert_int_equal(s.leader->writes.n_in[WRITE_NEEDS_TRIAL], 1);
    /* Applying those entries must not lower the bytes of this leader's. */
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log) - 1);
    harness_settle(&s);
    assert_int_equal(s.r->apply.term, replica_term(s.r));
    assert_true(replica_unapplied_bytes(s.r) > 0);
}

/* A write that passes without a trial leaves a decision to check. */
static void test_bound_ordinary_writes_need_no_trial(void **state)
{
    static const char calls[] =
        "SET k v GET; APPEND k v; GETDEL k; HSET h f v; LPOP a 10; "
        "BRPOP a b 0; LTRIM a 0 99; RPOPLPUSH a b; COPY a c; PFADD p 1; SETBIT "
        "bits 9999 1; "
        "XGROUP CREATE x g 0 MKSTREAM; XREADGROUP GROUP g c COUNT 10 STREAMS x "
        ">";

    (void)state;
    s.leader->options.memory_max = (uint64_t)64 * MIB;
    s.leader->options.request_bytes_max = COMMAND_OLD_REPLY_MAX;
    for (size_t k = 0; k < N_SETTINGS; k++) {
        prepare("RPUSH a [#]", &settings[k]);
        (void)cost_check_reset();
        send_commands(calls, PLAIN);
        send_commands(calls, IN_TRANSACTION);
        apply_all();
        assert_int_equal(cost_check_reset(), 13 + 1);
    }
}

static bool needs_trial(const char *call, enum form form)
{
    size_t before = s.leader->writes.n_in[WRITE_NEEDS_TRIAL];

    send_commands(call, form);
    return s.leader->writes.n_in[WRITE_NEEDS_TRIAL] > before;
}

static void test_bound_pop_of_one_element_is_small(void **state)
{
    static const struct {
        const char *call;
        bool is_small;
    } cases[] = {{"BRPOP a b 0", true},
                 {"ZMPOP 2 a b MIN", true},
                 {"LMPOP 2 a b LEFT COUNT 2", false},
                 {"BRPOP [#] 0", false},
                 {"XREADGROUP GROUP g c COUNT 1 STREAMS a b > >", false}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint16_t code = expand(cases[i].call, PLAIN)->code;
        struct proposal p = {.kind = PROPOSAL_COMMAND,
                             .code = code,
                             .argc = n_words,
                             .argv = words};
        uint32_t size;
        void *block = proposal_encode(&p, &size);

        assert_int_equal(proposal_decode(block, size, &p), 0);
        assert_int_equal(bound_is_small(&p, size), cases[i].is_small);
        proposal_clear(&p);
        block_unref(block);
    }
}

static void prepare_backlog(void)
{
    s.leader->options.request_bytes_max = MIB;
    prepare("SADD a (#); ZADD z (1 #); +SADD backlog @; SETRANGE s 40000000 x",
            settings);
}

static void test_bound_unrelated_large_key_causes_no_trial(void **state)
{
    static const char *const calls[] = {
        "SUNIONSTORE d a b", "ZUNIONSTORE d 2 a z", "ZRANGESTORE d z 0 -1",
        "SUNIONSTORE backlog (a)", "ZPOPMIN z 20"};

    (void)state;
    prepare_backlog();
    /* The earlier calls are queued in the first pass, and then logged. */
    for (unsigned pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
            assert_false(needs_trial(calls[i], PLAIN));
            if (pass == 1) {
                log_all();
            }
        }
        apply_all();
    }
    assert_false(needs_trial("SADD a m; SMEMBERS a", IN_TRANSACTION));
    apply_all();
    assert_int_equal(n_errors, 0);
}

static void test_bound_key_of_an_unapplied_write_may_be_large(void **state)
{
    static const char *const writes[] = {
        "RENAME backlog a", "COPY backlog a REPLACE", "SUNIONSTORE a backlog"};

    (void)state;
    for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
        for (size_t k = 0; k < N_SETTINGS; k++) {
            prepare_backlog();
            send_commands(writes[i], settings[k].form);
            if (settings[k].stage == APPLIED) {
                apply_all();
            } else if (settings[k].stage == LOGGED) {
                log_all();
            }
            send_commands("SPOP a 999", PLAIN);
            apply_all();
            assert_int_equal(n_errors, 1);
            assert_non_null(strstr(last_error, "limit reply"));
        }
    }
}

static void test_bound_keys_of_another_database_may_be_large(void **state)
{
    (void)state;
    prepare_backlog();
    send_commands("MOVE backlog 1", PLAIN);
    apply_all();
    assert_true(needs_trial("SELECT 1; SPOP backlog 999", IN_TRANSACTION));
    apply_all();
    send_commands("SWAPDB 0 1", PLAIN);
    assert_true(needs_trial("SPOP backlog 999", PLAIN));
}

static void test_bound_restore_is_tried_only_near_a_limit(void **state)
{
    static const char *const data[] = {"+RPUSH a (#)", "+ZADD a (1 #)",
                                       "+XADD a * (f #)",
                                       "SETRANGE a 900000 x"};
    struct oom_memory memory;

    (void)state;
    for (size_t i = 0; i < sizeof data / sizeof *data; i++) {
        take_dump(data[i]);
        assert_false(needs_trial("RESTORE d 0 $", PLAIN));
        apply_all();
        assert_int_equal(n_errors, 0);
    }
    s.leader->options.memory_max = (uint64_t)8 * MIB;
    run("SET k v", settings, "+RESTORE d# 0 $", PLAIN);
    memory = leader_memory(s.leader);
    assert_true(n_errors > 0 && oom_free_bytes(&memory) > 0);
}

/* A payload with one string that LZF has shrunk 88 times, alone or in a list.
 */
static void make_compressed_dump(bool is_list, unsigned n_repeats)
{
    enum { REPEATED_BYTES = 264 };
    uint8_t length[RDB_LENGTH_MAX];
    uint64_t crc;

    buffer_clear(&dump);
    buffer_append(&dump, is_list ? "\1\1\xc3" : "\0\xc3", is_list ? 3 : 2);
    buffer_append(&dump, length, rdb_put_length(length, 2 + 3 * n_repeats));
    buffer_append(&dump, length,
                  rdb_put_length(length, 1 + REPEATED_BYTES * n_repeats));
    buffer_append(&dump, "\0x", 2);
    for (unsigned i = 0; i < n_repeats; i++) {
        buffer_append(&dump, "\xe0\xff\0", 3);
    }
    buffer_append(&dump, "\x09\0", 2);
    crc = htole64(rdb_checksum(0, buffer_data(&dump), buffer_size(&dump)));
    buffer_append(&dump, &crc, sizeof crc);
}

static void test_bound_compressed_restore_stays_within(void **state)
{
    (void)state;
    make_compressed_dump(false, 20000);
    run_without_error("SET k v", settings, "RESTORE d 0 $; GET d; GET d",
                      IN_TRANSACTION);
    make_compressed_dump(true, 20000);
    assert_false(needs_trial("RESTORE e 0 $", PLAIN));
    apply_all();
    make_compressed_dump(true, 130000);
    assert_true(needs_trial("RESTORE f 0 $", PLAIN));
    assert_true(replica_grace_ms(s.r) > 0);
    apply_all();
    assert_int_equal(n_errors, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, lead, close_node)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bound_each_command_has_a_sample),
        TEST(test_bound_each_sample_stays_within_its_estimate),
        TEST(test_bound_commands_that_build_on_each_other_stay_within),
        TEST(test_bound_pipeline_ends_at_the_memory_limit),
        TEST(test_bound_repeated_key_above_a_limit_is_rejected),
        TEST(test_bound_entries_of_an_earlier_leader_cause_a_trial),
        TEST(test_bound_ordinary_writes_need_no_trial),
        TEST(test_bound_pop_of_one_element_is_small),
        TEST(test_bound_unrelated_large_key_causes_no_trial),
        TEST(test_bound_key_of_an_unapplied_write_may_be_large),
        TEST(test_bound_keys_of_another_database_may_be_large),
        TEST(test_bound_restore_is_tried_only_near_a_limit),
        TEST(test_bound_compressed_restore_stays_within),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
