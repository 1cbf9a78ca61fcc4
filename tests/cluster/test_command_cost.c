/* Every command of the table, with large arguments, on the largest values, in
 * and out of MULTI: no election, bounded processor time and memory. New
 * commands are included automatically.
 *
 * Processor time is measured, not time, because the machine may be busy. The
 * host of a virtual machine can inflate that too, so the best of several tries
 * counts. */
#include <inttypes.h>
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
    LOOP_CPU_MS_MAX = 50,
    N_TRIES = 5,
    RESIDENT_MAX = 320 * 1024 * 1024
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
static bool is_release;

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

/* The highest of the nodes. */
struct costs {
    uint64_t cpu_ms;
    uint64_t loop_cpu_ms, loop_ms; /* of one iteration */
};

static void raise_to(uint64_t *max, uint64_t n)
{
    *max = n > *max ? n : *max;
}

static void send_large(const struct row *c)
{
    int least = abs(c->arity), argc = 1 + N_KEYS * c->key_step;
    static char keys[ARGS_MAX][8];
    for (int at = 1; at < least; at++) {
        if (!is_key(c, at, least)) {
            set_args(c, least, at);
            ask(least, 1);
        }
    }
    if (c->last_key >= 0) {
        return;
    }
    set_args(c, argc, 0);
    ask(argc, 1);
    for (int i = c->first_key; i < argc; i += c->key_step) {
        set_arg(i, keys[i], (size_t)sprintf(keys[i], "%hu", (unsigned short)i));
    }
    ask(argc, 1);
}

static void send_multi(const struct row *c)
{
    ask_text("MULTI");
    set_args(c, abs(c->arity), 0);
    ask(abs(c->arity), N_REPEATED);
    ask_text("EXEC");
}

/* The most bytes, and the longest value with many missing ones. */
static void send_bitop(const struct row *c)
{
    const char *const start[] = {c->name, "AND", "b", "a"};
    ask_text("BITOP XOR b a b a b a b a");
    for (int i = 0; i < N_KEYS; i++) {
        const char *word = i < 4 ? start[i] : "missing";
        set_arg(i, word, strlen(word));
    }
    ask(N_KEYS, 3);
}

static struct costs measure(const struct row *c,
                            void (*send)(const struct row *))
{
    struct costs k = {0, 0, 0};
    uint64_t before[3];
    restore_values();
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        before[i] = cpu_ms(i);
    }
    send(c);
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        redisContext *node = cluster_connect(&cluster, i);
        /* A read waits until this node has applied the writes. */
        freeReplyObject(cluster_ask(&cluster, node, "EXISTS a"));
        raise_to(&k.cpu_ms, cpu_ms(i) - before[i]);
        raise_to(&k.loop_cpu_ms,
                 cluster_info_u64(&cluster, i, "loop_cpu_us_max") / 1000);
        raise_to(&k.loop_ms,
                 cluster_info_u64(&cluster, i, "loop_stall_us_max") / 1000);
        freeReplyObject(cluster_ask(&cluster, node, "CONFIG RESETSTAT"));
        redisFree(node);
    }
    return k;
}

static void check(const struct row *c, void (*send)(const struct row *),
                  struct costs *most)
{
    for (unsigned i = 0; i < N_TRIES; i++) {
        struct costs k = measure(c, send);
        if (is_release
                ? k.cpu_ms <= CPU_MS_MAX && k.loop_cpu_ms <= LOOP_CPU_MS_MAX
                : k.cpu_ms <= 10 * CPU_MS_MAX) {
            raise_to(&most->cpu_ms, k.cpu_ms);
            raise_to(&most->loop_cpu_ms, k.loop_cpu_ms);
            raise_to(&most->loop_ms, k.loop_ms);
            return;
        }
        print_message("%s%s: %" PRIu64 " ms, %" PRIu64 " in one iteration\n",
                      c->name, send == send_multi ? " in MULTI" : "", k.cpu_ms,
                      k.loop_cpu_ms);
    }
    cluster_fail(&cluster, "%s takes too much processor time", c->name);
}

static void test_command_cost_is_limited(void **state)
{
    char build[32] = "";
    uint64_t term, peak = 0;
    struct costs k = {0, 0, 0};
    redisReply *table;
    (void)state;
    (void)cluster_info(&cluster, 0, "build", build, sizeof build);
    is_release = strcmp(build, "release") == 0;
    client = cluster_connect(&cluster, 0);
    term = cluster_info_u64(&cluster, 0, "raft_term");
    check(&(struct row){.name = "bitop"}, send_bitop, &k);
    table = cluster_ask(&cluster, client, "COMMAND");
    assert_true(table->elements > 50);
    for (size_t i = 0; i < table->elements; i++) {
        redisReply **e = table->element[i]->element;
        struct row c = {e[0]->str, (int)e[1]->integer, (int)e[3]->integer,
                        (int)e[4]->integer, (int)e[5]->integer};
        /* It changes the leader, as an operator wants. */
        if (strcmp(c.name, "concordkv") != 0) {
            check(&c, send_large, &k);
            check(&c, send_multi, &k);
        }
    }
    redisFree(client);
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        uint64_t rss = cluster_info_u64(&cluster, i, "used_memory_peak");
        peak = rss > peak ? rss : peak;
        assert_int_equal(cluster_info_u64(&cluster, i, "raft_term"), term);
    }
    print_message("%zu commands; processor time: %" PRIu64 " ms, %" PRIu64
                  " in one iteration; longest iteration %" PRIu64
                  " ms; peak %" PRIu64 " MiB\n",
                  table->elements, k.cpu_ms, k.loop_cpu_ms, k.loop_ms,
                  peak >> 20);
    assert_true(!is_release || peak <= RESIDENT_MAX);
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
