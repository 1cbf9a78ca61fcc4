/* Every command of the table, with large arguments, on the largest values, in
 * and out of MULTI: no election, bounded processor time and memory. New
 * commands are included automatically.
 *
 * Processor time is measured, not time, because the machine may be busy. The
 * limits are far above what the commands need, and far below what a command
 * would take that copies its value each time in a MULTI.
 * On a quiet machine, LOOP_MS_MAX=50 in the environment also limits each
 * iteration of the loop. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/cluster/group.h"

enum {
    VALUE_BYTES = 8 * 1024 * 1024,
    N_KEYS = 1 << 14, /* of one command */
    N_REPEATED = 1000,
    ARGS_MAX = 2 * N_KEYS + 1,
    CPU_MS_MAX = 2000,
    RESIDENT_MAX = 640 * 1024 * 1024
};

/* A row of the reply of COMMAND. */
struct row {
    const char *name;
    int arity, first_key, last_key, key_step;
};

static redisContext *client;
static const char *argv[ARGS_MAX];
static size_t sizes[ARGS_MAX];
static char *large;
static unsigned cpu_factor = 1;

static int setup(void **state)
{
    static const struct cluster_options options = {
        .election_timeout_ms = 5000, .args = {"--memory-max", "64m", NULL}};
    (void)state;
    large = malloc(VALUE_BYTES);
    assert_non_null(large);
    memset(large, '1', VALUE_BYTES);
    return group_start(&options);
}

static void set_arg(int i, const char *text, size_t size)
{
    argv[i] = text;
    sizes[i] = size;
}

static bool is_key(const struct row *c, int i, int argc)
{
    int last = c->last_key < 0 ? argc + c->last_key : c->last_key;
    return c->first_key > 0 && i >= c->first_key && i <= last &&
           (i - c->first_key) % c->key_step == 0;
}

/* The argument `at` is large, the others are keys or numbers. */
static void set_args(const struct row *c, int argc, int at)
{
    set_arg(0, c->name, strlen(c->name));
    for (int i = 1; i < argc; i++) {
        if (is_key(c, i, argc)) {
            set_arg(i, i % 2 == 1 ? "a" : "b", 1);
        } else if (i == at) {
            set_arg(i, large, VALUE_BYTES);
        } else {
            set_arg(i, "8388607", 7);
        }
    }
}

/* Send n times the same, and read the replies. Errors are valid replies, and
 * some commands close the connection. */
static void ask(int argc, unsigned n)
{
    void *reply;
    if (client->err != 0) {
        redisFree(client);
        client = cluster_connect(&cluster, 0);
    }
    for (unsigned i = 0; i < n; i++) {
        redisAppendCommandArgv(client, argc, argv, sizes);
    }
    for (unsigned i = 0; i < n && client->err == 0; i++) {
        if (redisGetReply(client, &reply) == REDIS_OK) {
            freeReplyObject(reply);
        }
    }
}

static void ask_text(const char *text)
{
    char copy[64];
    int argc = 0;
    snprintf(copy, sizeof copy, "%s", text);
    for (char *word = strtok(copy, " "); word; word = strtok(NULL, " ")) {
        set_arg(argc++, word, strlen(word));
    }
    ask(argc, 1);
}

/* Both keys have the largest value, which a few bytes can create. */
static void restore_values(void)
{
    ask_text("SELECT 0");
    ask_text("SETRANGE a 8388607 x");
    ask_text("SETRANGE b 8388607 x");
}

static uint64_t cpu_ms(unsigned node)
{
    char user[32], system[32];
    if (!cluster_info(&cluster, node, "used_cpu_user", user, sizeof user) ||
        !cluster_info(&cluster, node, "used_cpu_sys", system, sizeof system)) {
        cluster_fail(&cluster, "node %u does not answer", node + 1);
    }
    return (uint64_t)((strtod(user, NULL) + strtod(system, NULL)) * 1000);
}

struct costs {
    uint64_t before[3], most;
    const char *most_of;
    uint64_t loop_ms;
    unsigned n_slow;
};

static void begin(struct costs *k)
{
    restore_values();
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        k->before[i] = cpu_ms(i);
    }
}

static void check_loop(struct costs *k, unsigned node, const char *name,
                       const char *how)
{
    const char *limit = getenv("LOOP_MS_MAX");
    uint64_t ms = cluster_info_u64(&cluster, node, "loop_stall_us_max") / 1000;
    k->loop_ms = ms > k->loop_ms ? ms : k->loop_ms;
    if (limit != NULL && ms > strtoull(limit, NULL, 10)) {
        redisContext *c = cluster_connect(&cluster, node);
        print_message("%s %s held node %u for %llu ms\n", name, how, node + 1,
                      (unsigned long long)ms);
        k->n_slow++;
        freeReplyObject(cluster_ask(&cluster, c, "CONFIG RESETSTAT"));
        redisFree(c);
    }
}

static void end(struct costs *k, const char *name, const char *how)
{
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        uint64_t ms = cpu_ms(i) - k->before[i];
        if (ms > (uint64_t)CPU_MS_MAX * cpu_factor) {
            cluster_fail(&cluster, "%s %s took %llu ms of processor time", name,
                         how, (unsigned long long)ms);
        }
        check_loop(k, i, name, how);
        if (ms > k->most) {
            k->most = ms;
            k->most_of = name;
        }
    }
}

static void run(const struct row *c, struct costs *k)
{
    int least = c->arity < 0 ? -c->arity : c->arity;
    begin(k);
    for (int at = 1; at < least; at++) {
        if (!is_key(c, at, least)) {
            set_args(c, least, at);
            ask(least, 1);
        }
    }
    if (c->last_key < 0) {
        int argc = 1 + N_KEYS * c->key_step;
        set_args(c, argc, 0);
        ask(argc, 1);
    }
    end(k, c->name, "with large arguments");
    begin(k);
    ask_text("MULTI");
    set_args(c, least, 0);
    ask(least, N_REPEATED);
    ask_text("EXEC");
    end(k, c->name, "in MULTI");
}

/* The longest value with many missing ones. */
static void run_bitop(struct costs *k)
{
    static const char *const start[] = {"BITOP", "AND", "b", "a"};
    begin(k);
    for (int i = 0; i < N_KEYS; i++) {
        const char *word = i < 4 ? start[i] : "missing";
        set_arg(i, word, strlen(word));
    }
    ask(N_KEYS, 3);
    end(k, "bitop", "with missing keys");
}

static void test_command_cost_is_limited(void **state)
{
    char build[32] = "";
    uint64_t term, peak = 0;
    struct costs k = {.most_of = ""};
    redisReply *table;
    (void)state;
    (void)cluster_info(&cluster, 0, "build", build, sizeof build);
    cpu_factor = strcmp(build, "release") == 0 ? 1 : 10;
    client = cluster_connect(&cluster, 0);
    term = cluster_info_u64(&cluster, 0, "raft_term");
    run_bitop(&k);
    table = cluster_ask(&cluster, client, "COMMAND");
    assert_true(table->elements > 50);
    for (size_t i = 0; i < table->elements; i++) {
        redisReply **e = table->element[i]->element;
        struct row c = {e[0]->str, (int)e[1]->integer, (int)e[3]->integer,
                        (int)e[4]->integer, (int)e[5]->integer};
        /* It changes the leader, as an operator wants. */
        if (strcmp(c.name, "concordkv") != 0) {
            run(&c, &k);
        }
    }
    redisFree(client);
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        uint64_t rss = cluster_info_u64(&cluster, i, "used_memory_peak");
        peak = rss > peak ? rss : peak;
        assert_int_equal(cluster_info_u64(&cluster, i, "raft_term"), term);
    }
    print_message("           %zu commands: at most %llu ms of processor time "
                  "(%s), longest loop iteration %llu ms, peak %llu MiB\n",
                  table->elements, (unsigned long long)k.most, k.most_of,
                  (unsigned long long)k.loop_ms,
                  (unsigned long long)peak >> 20);
    assert_true(cpu_factor > 1 || peak <= RESIDENT_MAX);
    assert_int_equal(k.n_slow, 0);
    freeReplyObject(table);
}

static int teardown(void **state)
{
    free(large);
    return group_teardown(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_command_cost_is_limited),
    };
    return cmocka_run_group_tests_name("command cost", tests, setup, teardown);
}
