/* Every command of the table, with large arguments, on large values, in and out
 * of MULTI: no election, and bounded memory. New commands are included
 * automatically. Those on collections also need a case in collection_costs.h,
 * which runs on large collections and large names. A small write touches as
 * little memory in a huge value as in a small one: alone, in MULTI, in a
 * script, with ONCE.
 *
 * With the variable COMMAND_COST_FULL, the requests have their full sizes, and
 * their processor times are printed for bench/measure/pauses.py. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/prctl.h>
#include <time.h>

#include "tests/cluster/collection_costs.h"
#include "tests/cluster/group.h"

enum {
    N_NODES = 3,
    VALUE_BYTES = 8 * 1024 * 1024,
    N_KEYS = 1 << 14, /* of one command */
    N_REPEATED = 1000,
    ARGS_MAX = 1 << 20,
    WORDS_MAX = 16, /* of a command in a case */
    GROWTH_MAX = 4 * 1024 * 1024,
    SCALED_MIN = 1000, /* smaller numbers in a case are not scaled */
    SCALED_MAX = 9999999,
    RESIDENT_MAX = 320 * 1024 * 1024
};

/* A row of the reply of COMMAND. */
struct row {
    const char *name;
    int arity, first_key, last_key, key_step;
};

static redisContext *client, *observers[N_NODES];
static const char *argv[ARGS_MAX];
static size_t sizes[ARGS_MAX];
static char *range_end, *large; /* the second is the first without its [ */
static redisReply *dumped;      /* the reply to the last DUMP of a case */
static bool is_release, is_full;
static unsigned divisor;       /* of large numbers and arguments */
static char refusal[128];      /* the last error reply to a command of a case */
static bool has_used_all_work; /* in the last case */

static void observe(unsigned node, const char *command)
{
    freeReplyObject(cluster_ask(&cluster, observers[node], command));
}

static int setup(void **state)
{
    const struct cluster_options options = {
        .election_timeout_ms = is_full ? 5000 : CLUSTER_STEADY_MS,
        .args = {"--memory-max", "64m", "--request-timeout-ms", "15000",
                 "--script-timeout-ms", "200", "--request-bytes-max", "32m",
                 NULL}};
    char build[32] = "";
    (void)state;
    /* Else each large request costs this process thousands of page faults. */
    (void)mallopt(M_MMAP_MAX, 0);
    (void)mallopt(M_TRIM_THRESHOLD, 1 << 30);
    range_end = malloc(1 + VALUE_BYTES);
    assert_non_null(range_end);
    range_end[0] = '[';
    large = range_end + 1;
    memset(large, '1', VALUE_BYTES);
    divisor = is_full ? 1 : 16;
    /* The nodes inherit this, so that a touched byte counts as a small page. */
    assert_int_equal(prctl(PR_SET_THP_DISABLE, !is_full, 0, 0, 0), 0);
    (void)group_start(&options);
    (void)cluster_info(&cluster, 0, "build", build, sizeof build);
    is_release = strcmp(build, "release") == 0;
    for (unsigned i = 0; i < N_NODES; i++) {
        observers[i] = cluster_connect(&cluster, i);
        observe(i, "CONFIG RESETSTAT"); /* the start is no command */
    }
    return 0;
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
            set_arg(i, large, VALUE_BYTES / divisor);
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

struct costs {
    uint64_t cpu_ms;
    uint64_t loop_cpu_ms; /* of one iteration */
};

static double field_of(const redisReply *info, const char *name)
{
    char text[32];
    assert_true(cluster_info_field(info->str, name, text, sizeof text));
    return strtod(text, NULL);
}

/* Since the start of a node; the iterations since CONFIG RESETSTAT. */
static struct costs costs_of(unsigned node)
{
    redisReply *info = cluster_ask(&cluster, observers[node], "INFO cpu stats");
    struct costs k = {(uint64_t)((field_of(info, "used_cpu_user") +
                                  field_of(info, "used_cpu_sys")) *
                                 1000),
                      (uint64_t)field_of(info, "loop_cpu_us_max") / 1000};
    freeReplyObject(info);
    return k;
}

static void raise_to(uint64_t *max, uint64_t n)
{
    *max = n > *max ? n : *max;
}

static void send_large(const struct row *c)
{
    int least = abs(c->arity), argc = 1 + N_KEYS / (int)divisor * c->key_step;
    static char keys[2 * N_KEYS + 1][8];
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
    if (c->last_key == -2) { /* BLPOP and its relatives end with a timeout */
        set_arg(argc - 1, "0.001", 5);
    }
    ask(argc, 1);
}

static void send_multi(const struct row *c)
{
    ask_text("MULTI");
    set_args(c, abs(c->arity), 0);
    ask(abs(c->arity), N_REPEATED / divisor);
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

/* ---- the cases of collection_costs.h ---- */

static bool is_scaled(unsigned long n)
{
    return n >= SCALED_MIN && n <= SCALED_MAX;
}

static unsigned repetitions(const char *word)
{
    unsigned n = (unsigned)strtoul(word + 1, NULL, 10);
    return is_scaled(n) ? n / divisor : n;
}

static bool is_repetition(const char *word, char sign)
{
    return word[0] == sign && word[1] >= '1' && word[1] <= '9';
}

static void set_word(int i, const char *word, unsigned number)
{
    static char texts[ARGS_MAX][16];
    const char *mark = strpbrk(word, "#$");
    char *end;
    unsigned long n = strtoul(word, &end, 10);
    assert_true(i < ARGS_MAX);
    if (strcmp(word, "@") == 0) {
        set_arg(i, dumped->str, dumped->len);
    } else if (*end == '\0' && is_scaled(n)) {
        set_arg(i, texts[i], (size_t)sprintf(texts[i], "%lu", n / divisor));
    } else if (mark == NULL) {
        set_arg(i, word, strlen(word));
    } else if (*mark == '$') {
        set_arg(i, mark == word ? large : range_end,
                VALUE_BYTES / divisor - strtoul(mark + 1, NULL, 10));
    } else {
        set_arg(i, texts[i],
                (size_t)snprintf(texts[i], sizeof texts[i], "%.*s%u%s",
                                 (int)(mark - word), word, number, mark + 1));
    }
}

/* words ends with NULL. Returns the number of arguments. */
static int set_words(char **words, unsigned number)
{
    int argc = 0;
    while (*words != NULL) {
        char **first = words + 1, **end = first;
        if (!is_repetition(*words, '*')) {
            set_word(argc++, *words++, number);
            continue;
        }
        while (*end != NULL && strcmp(*end, "|") != 0) {
            end++;
        }
        for (unsigned i = 1, n = repetitions(*words); i <= n; i++) {
            for (char **word = first; word < end; word++) {
                set_word(argc++, *word, i);
            }
        }
        words = end + (*end != NULL);
    }
    return argc;
}

static void note_error(const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR) {
        snprintf(refusal, sizeof refusal, "%s", reply->str);
    }
}

static void send_words(char **words)
{
    unsigned n = is_repetition(*words, 'x') ? repetitions(*words++) : 1;
    for (unsigned sent = 0, read = 0; read < n;) {
        while (sent < n && sent < read + N_REPEATED) {
            redisAppendCommandArgv(client, set_words(words, ++sent), argv,
                                   sizes);
        }
        for (; read < sent; read++) {
            redisReply *reply = cluster_next_reply(&cluster, client);
            note_error(reply);
            for (size_t i = 0; i < reply->elements; i++) { /* of EXEC */
                note_error(reply->element[i]);
            }
            if (strcmp(words[0], "DUMP") == 0) {
                freeReplyObject(dumped);
                dumped = reply;
            } else {
                freeReplyObject(reply);
            }
        }
    }
}

/* Returns whether a reply was an error. */
static bool send_text(const char *text, size_t size)
{
    char copy[128], *words[WORDS_MAX + 1] = {NULL}, *rest;
    unsigned n = 0;
    snprintf(copy, sizeof copy, "%.*s", (int)size, text);
    for (char *word = strtok_r(copy, " !^?", &rest); word != NULL;
         word = strtok_r(NULL, " ", &rest)) {
        assert_true(n < WORDS_MAX);
        words[n++] = word;
    }
    refusal[0] = '\0';
    if (n > 0) {
        send_words(words);
    }
    return refusal[0] != '\0';
}

static void send_case(const struct row *c)
{
    for (const char *text = c->name; *text != '\0';) {
        size_t size = strcspn(text, ";");
        bool is_refused = send_text(text, size);
        bool is_limit = strstr(refusal, "too many") != NULL ||
                        strstr(refusal, "longer than") != NULL ||
                        strstr(refusal, "script exceeded") != NULL ||
                        strstr(refusal, "(limit memory") != NULL;
        has_used_all_work |= strstr(refusal, "visits too many") != NULL;
        if (is_refused ? !is_limit || strchr("!^?", *text) == NULL
                       : *text == '!' || (is_full && *text == '^')) {
            cluster_fail(&cluster, "%.*s: %s", (int)size, text,
                         is_refused ? refusal : "not refused");
        }
        text += size + strspn(text + size, "; ");
    }
}

/* ---- measuring ---- */

/* At full size, print the highest processor times of the nodes. */
static void run(const char *kind, const struct row *c,
                void (*send)(const struct row *))
{
    struct costs k = {0, 0};
    uint64_t before[N_NODES];
    if (send != send_case) {
        restore_values();
    }
    if (!is_full) {
        send(c);
        return;
    }
    for (unsigned i = 0; i < N_NODES; i++) {
        before[i] = costs_of(i).cpu_ms;
    }
    has_used_all_work = false;
    send(c);
    for (unsigned i = 0; i < N_NODES; i++) {
        struct costs after;
        observe(i, "EXISTS a"); /* waits until the writes are applied */
        after = costs_of(i);
        raise_to(&k.cpu_ms, after.cpu_ms - before[i]);
        raise_to(&k.loop_cpu_ms, after.loop_cpu_ms);
        observe(i, "CONFIG RESETSTAT");
    }
    printf("cost %s %" PRIu64 " %" PRIu64 " %s\n",
           has_used_all_work ? "all-work" : kind, k.cpu_ms, k.loop_cpu_ms,
           c->name);
}

static void test_command_cost_is_limited(void **state)
{
    uint64_t term, peak = 0;
    redisReply *table;
    (void)state;
    client = cluster_connect(&cluster, 0);
    term = cluster_info_u64(&cluster, 0, "raft_term");
    run("command", &(struct row){.name = "bitop"}, send_bitop);
    table = cluster_ask(&cluster, client, "COMMAND");
    assert_true(table->elements > 50);
    for (size_t i = 0; i < table->elements; i++) {
        redisReply **e = table->element[i]->element;
        struct row c = {e[0]->str, (int)e[1]->integer, (int)e[3]->integer,
                        (int)e[4]->integer, (int)e[5]->integer};
        /* It changes the leader, as an operator wants. */
        if (strcmp(c.name, "concordkv") != 0) {
            run("command", &c, send_large);
            run("transaction", &c, send_multi);
        }
    }
    redisFree(client);
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        observe(i, "EXISTS a"); /* waits until the writes are applied */
        raise_to(&peak, cluster_info_u64(&cluster, i, "used_memory_peak"));
        assert_int_equal(cluster_info_u64(&cluster, i, "raft_term"), term);
    }
    print_message("%zu commands; peak %" PRIu64 " MiB\n", table->elements,
                  peak >> 20);
    assert_true(!is_release || peak <= RESIDENT_MAX);
    freeReplyObject(table);
}

static const char *const *const all_cases[] = {
    cases_of_hashes,      cases_of_lists,        cases_of_sets,
    cases_of_sorted_sets, cases_of_streams,      cases_of_scripts,
    cases_of_arguments,   cases_of_sort_geo_hll, NULL};

static bool has_case(const char *name)
{
    size_t size = strlen(name);
    for (const char *const *const *type = all_cases; *type != NULL; type++) {
        for (const char *const *text = *type; *text != NULL; text++) {
            for (const char *at = *text; *at != '\0'; at += *at == ' ') {
                if (strncasecmp(at, name, size) == 0 && at[size] == ' ') {
                    return true;
                }
                at += strcspn(at, " ");
            }
        }
    }
    return false;
}

static void test_command_cost_has_a_case_for_each_command(void **state)
{
    static const char *const types[] = {"hash", "list", "set", "sortedset",
                                        "stream"};
    (void)state;
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        redisReply *names =
            cluster_command(&cluster, 0, "ACL CAT %s", types[i]);
        assert_true(names->elements > 10);
        for (size_t j = 0; j < names->elements; j++) {
            char *name = names->element[j]->str;
            name[strcspn(name, "|")] = '\0';
            if (!has_case(name)) {
                fail_msg("%s has no case in collection_costs.h", name);
            }
        }
        freeReplyObject(names);
    }
}

static void configure(const char *option, uint64_t value)
{
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        cluster_expect(&cluster,
                       cluster_command(&cluster, i, "CONFIG SET %s %" PRIu64,
                                       option, value),
                       "OK");
    }
}

static void start_empty(uint64_t memory_max)
{
    cluster_expect(&cluster, cluster_ask(&cluster, client, "FLUSHALL"), "OK");
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        cluster_wait_info_at_most(&cluster, i, "used_memory_dataset", 1 << 20);
    }
    configure("memory-max", memory_max);
}

static void test_command_cost_of_collections_is_limited(void **state)
{
    uint64_t term = cluster_info_u64(&cluster, 0, "raft_term");
    (void)state;
    client = cluster_connect(&cluster, 0);
    start_empty(1 << 30);
    for (const char *const *const *type = all_cases; *type != NULL; type++) {
        for (const char *const *text = *type; *text != NULL; text++) {
            run("case", &(struct row){.name = *text}, send_case);
        }
    }
    redisFree(client);
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        assert_int_equal(cluster_info_u64(&cluster, i, "raft_term"), term);
    }
    cluster_wait_equal(&cluster, NULL);
}

/* The last write that is admitted can exceed the limit by its own size. */
static void test_command_cost_of_growth_is_limited(void **state)
{
    (void)state;
    divisor = 1;
    client = cluster_connect(&cluster, 0);
    for (const char *const *text = cases_of_growth; *text != NULL; text++) {
        start_empty(GROWTH_MAX);
        send_case(&(struct row){.name = "SADD r *4000 #"});
        assert_true(send_text(*text, strlen(*text)));
        assert_memory_equal(refusal, "OOM", 3);
        cluster_wait_equal(&cluster, NULL);
        for (unsigned i = 0; i < cluster.n_nodes; i++) {
            assert_in_range(
                cluster_info_u64(&cluster, i, "used_memory_dataset"),
                GROWTH_MAX / 4, GROWTH_MAX + GROWTH_MAX / 4);
        }
    }
    redisFree(client);
}

/* ---- small writes to huge values ---- */

enum { SMALL_SLACK_KIB = 512 };

/* Database 0 has small values, and database 1 huge ones. */
static const char *const small_and_huge[] = {
    "SELECT 0; SETRANGE b 20000 x; HSET h *200 # 1; RPUSH l *200 #; "
    "SADD s *200 #; ZADD z *200 1 #; XADD x * f v",
    "SELECT 1; SETRANGE b 16000000 x; HSET h *200000 # 1; RPUSH l *200000 #; "
    "SADD s *200000 #; ZADD z *200000 1 #; x20000 XADD x * f v"};
static const unsigned last_bits[] = {8 * 20000, 8 * 16000000};

/* The commands of a case run in one transaction or script. `last` stands for a
 * bit at the end of the string. */
static const char *const small_writes[] = {
    "SETBIT b 7 1",
    "SETRANGE b 9000 abc; APPEND b abc",
    "BITFIELD b INCRBY u8 0 1 INCRBY u8 last 1",
    "EXPIRE b 999; SETBIT b 7 0; PERSIST b; SETBIT b last 1",
    "RENAME b t; SETBIT t 7 1; RENAME t b",
    "HSET h f 1; HDEL h f; LPUSH l a; RPOP l; SADD s a; SREM s a",
    "ZINCRBY z 1 7; XADD x * f v; EXPIRE z 999; RENAME h t; RENAME t h"};

enum wrapping { ALONE, IN_MULTI, IN_SCRIPT, WITH_ONCE, N_WRAPPINGS };

static void expect_success(const char *text)
{
    if (send_text(text, strlen(text))) {
        cluster_fail(&cluster, "%s: %s", text, refusal);
    }
}

/* One request at a time, because a pipeline shares a trial. */
static void send_small(const char *commands, enum wrapping wrapping)
{
    static const char script[] =
        "for c in ARGV[1]:gmatch('[^;]+') do "
        "local words = {} "
        "for w in c:gmatch('%S+') do words[#words + 1] = w end "
        "redis.call(unpack(words)) end return 'OK'";
    static unsigned n_tokens;
    char once[32];

    if (wrapping == IN_SCRIPT) {
        cluster_expect(
            &cluster,
            cluster_ask(&cluster, client, "EVAL %s 0 %s", script, commands),
            "OK");
        return;
    }
    if (wrapping != ALONE) {
        expect_success("MULTI");
    }
    if (wrapping == WITH_ONCE) {
        snprintf(once, sizeof once, "ONCE small%u", ++n_tokens);
        expect_success(once);
    }
    send_case(&(struct row){.name = commands});
    if (wrapping != ALONE) {
        expect_success("EXEC");
    }
}

static FILE *open_proc(unsigned node, const char *name, const char *mode)
{
    char path[64];
    FILE *file;

    snprintf(path, sizeof path, "/proc/%d/%s", cluster.nodes[node].pid, name);
    file = fopen(path, mode);
    assert_non_null(file);
    return file;
}

/* The memory that a node has read or written since the last call. The processor
 * marks these pages, so work counts even if the node does not account for it.
 */
static uint64_t take_touched_kib(unsigned node)
{
    FILE *file = open_proc(node, "smaps_rollup", "r");
    char line[128];
    uint64_t kib = 0;

    while (fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, "Referenced:", strlen("Referenced:")) == 0) {
            kib = strtoull(line + strlen("Referenced:"), NULL, 10);
        }
    }
    assert_int_equal(fclose(file), 0);
    file = open_proc(node, "clear_refs", "w");
    assert_true(fputs("1", file) >= 0);
    assert_int_equal(fclose(file), 0);
    return kib;
}

/* The most memory that a node touches. */
static uint64_t cost_of_small(const char *text, unsigned db,
                              enum wrapping wrapping)
{
    const char *last = strstr(text, "last");
    char commands[128];
    uint64_t kib = 0;

    if (last != NULL) {
        snprintf(commands, sizeof commands, "%.*s%u%s", (int)(last - text),
                 text, last_bits[db], last + strlen("last"));
    }
    expect_success(db == 0 ? "SELECT 0" : "SELECT 1");
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        (void)take_touched_kib(i);
    }
    send_small(last != NULL ? commands : text, wrapping);
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        observe(i, "EXISTS a"); /* waits until the writes are applied */
        raise_to(&kib, take_touched_kib(i));
    }
    return kib;
}

/* How much more memory the commands touch in the huge values. */
static int64_t excess_kib(const char *text, enum wrapping wrapping)
{
    int64_t small_kib = (int64_t)cost_of_small(text, 0, wrapping);

    return (int64_t)cost_of_small(text, 1, wrapping) - small_kib;
}

/* A snapshot touches all data, so try again until it has ended. */
static void check_small(const char *text, enum wrapping wrapping)
{
    static const char *const names[] = {"alone", "in MULTI", "in a script",
                                        "with ONCE"};
    time_t end = time(NULL) + CLUSTER_WAIT_MS / 1000;
    int64_t kib;

    while ((kib = excess_kib(text, wrapping)) > SMALL_SLACK_KIB) {
        if (time(NULL) > end) {
            cluster_fail(&cluster,
                         "%s, %s: touches %" PRId64 " KiB more in a huge value",
                         text, names[wrapping], kib);
        }
    }
}

static void
test_command_cost_of_small_write_is_the_same_on_a_huge_value(void **state)
{
    (void)state;
    divisor = 1;
    client = cluster_connect(&cluster, 0);
    /* A busy machine builds the huge values slowly. */
    assert_int_equal(redisSetTimeout(client, (struct timeval){60, 0}),
                     REDIS_OK);
    start_empty(1 << 30);
    /* The first write during a snapshot copies the string. */
    configure("script-timeout-ms", 15000);
    for (unsigned db = 0; db < 2; db++) {
        send_case(&(struct row){.name = small_and_huge[db]});
    }
    for (unsigned i = 0; i < cluster.n_nodes; i++) {
        observe(i, "CONCORDKV COMPACT"); /* so that few begin later */
    }
    /* The count must show a command that does visit a whole value. */
    assert_true(excess_kib("BITCOUNT b", ALONE) > SMALL_SLACK_KIB);
    for (size_t i = 0; i < sizeof small_writes / sizeof *small_writes; i++) {
        for (enum wrapping wrapping = ALONE; wrapping < N_WRAPPINGS;
             wrapping++) {
            check_small(small_writes[i], wrapping);
        }
    }
    configure("script-timeout-ms", 200);
    redisFree(client);
    cluster_wait_equal(&cluster, NULL);
}

static int teardown(void **state)
{
    free(range_end);
    freeReplyObject(dumped);
    for (unsigned i = 0; i < N_NODES; i++) {
        redisFree(observers[i]);
    }
    return group_teardown(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_command_cost_is_limited),
        cmocka_unit_test(test_command_cost_has_a_case_for_each_command),
        cmocka_unit_test(test_command_cost_of_collections_is_limited),
        cmocka_unit_test(
            test_command_cost_of_small_write_is_the_same_on_a_huge_value),
        cmocka_unit_test(test_command_cost_of_growth_is_limited),
    };
    const struct CMUnitTest timed[] = {
        cmocka_unit_test(test_command_cost_is_limited),
        cmocka_unit_test(test_command_cost_of_collections_is_limited),
    };
    is_full = getenv("COMMAND_COST_FULL") != NULL;
    return is_full ? cmocka_run_group_tests(timed, setup, teardown)
                   : cmocka_run_group_tests(tests, setup, teardown);
}
