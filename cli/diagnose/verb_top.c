/* The verb top: the busiest keys, prefixes, commands and clients of all nodes,
 * and their slowest recent commands. */
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "cli/cluster/race.h"
#include "cli/cluster/view.h"
#include "cli/diagnose/report.h"
#include "cli/diagnose/sampler.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"
#include "cli/output/text.h"

#define RIGHTS "'%R~*' +monitor '+slowlog|get' '+client|list' +info"

enum {
    INTERVAL_MS = 5000,
    ROWS_DEFAULT = 10,
    RECENT_S = 3600,
    SLOW_ARGS_MAX = 32, /* in an entry of SLOWLOG */
    KEY_WIDTH = 60,     /* these three keep a line within 100 columns */
    CLIENT_WIDTH = 32,
    SLOW_WIDTH = 36
};

/* The parts of an entry of SLOWLOG. */
enum { SLOW_TIME = 1, SLOW_MICROS, SLOW_ARGS, SLOW_CLIENT, SLOW_PARTS };

struct top {
    const struct invocation *in;
    struct cluster_view view;
    struct traffic traffic;
    struct sampler samplers[ENDPOINT_LIST_MAX];
    size_t n_samplers, n_rows;
    int64_t interval_ms;
    struct json_writer writer;
    bool json;
};

static double per_s(const struct top *t, double n)
{
    return n * 1000 / (double)t->interval_ms;
}

/* The name that CLIENT LIST has for an address; empty if there is none. */
static struct bytes client_name(const struct top *t, struct bytes address)
{
    char field[ENDPOINT_TEXT_MAX];

    if (bytes_is(address, TRAFFIC_SCRIPTS)) {
        return bytes_of("(all scripts)");
    }
    snprintf(field, sizeof(field), " addr=%.*s ", (int)address.size,
             (const char *)address.data);
    for (size_t i = 0; i < t->n_samplers; i++) {
        const redisReply *list = t->samplers[i].clients;
        const char *at = list != NULL ? strstr(list->str, field) : NULL;

        if (at != NULL && (at = strstr(at, " name=")) != NULL) {
            at += strlen(" name=");
            return (struct bytes){(const uint8_t *)at, strcspn(at, " \n")};
        }
    }
    return bytes_of("");
}

static void print_table(struct top *t, enum traffic_table table)
{
    static const struct {
        const char *name;
        struct column head[2]; /* the second may be missing */
    } tables[TRAFFIC_TABLES] = {
        {"keys", {{"key", "KEY", COLUMN_TEXT}, {"db", "DB", COLUMN_NUMBER}}},
        {"prefixes",
         {{"prefix", "PREFIX", COLUMN_TEXT}, {"db", "DB", COLUMN_NUMBER}}},
        {"commands", {{"command", "COMMAND", COLUMN_TEXT}}},
        {"clients",
         {{"address", "CLIENT", COLUMN_TEXT}, {"name", "NAME", COLUMN_TEXT}}}};
    bool has_keys = table == TRAFFIC_KEYS || table == TRAFFIC_PREFIXES;
    const struct column rates[] = {
        {"calls_per_s", has_keys ? NULL : "CALLS/S", COLUMN_REAL},
        {"reads_per_s", "READS/S", COLUMN_REAL},
        {"writes_per_s", "WRITES/S", COLUMN_REAL},
        {"missed_per_s", NULL, COLUMN_REAL}};
    struct column columns[8] = {tables[table].head[0], tables[table].head[1]};
    struct tally *tally = &t->traffic.tables[table];
    double missed = 0;
    struct listing l;

    if (!t->json && tally->n_rows == 0) {
        return;
    }
    memcpy(columns + 1 + (columns[1].name != NULL), rates, sizeof(rates));
    tally_sort(tally);
    fputs(t->json ? "" : "\n", stdout);
    listing_open(&l, &t->writer, tables[table].name, t->json, columns);
    for (size_t i = 0; i < tally->n_rows && i < t->n_rows; i++) {
        const struct tally_row *row = tally->rows[i];

        listing_bytes(&l, tally_name(row), KEY_WIDTH);
        if (has_keys) {
            listing_number(&l, row->db);
        } else if (table == TRAFFIC_CLIENTS) {
            listing_bytes(&l, client_name(t, tally_name(row)), CLIENT_WIDTH);
        }
        for (size_t j = 0; j < TALLY_SUMS; j++) {
            listing_real(&l, per_s(t, row->sums[j]));
        }
        listing_real(&l, per_s(t, row->missed));
        missed = row->missed > missed ? row->missed : missed;
    }
    listing_close(&l);
    if (!t->json && missed > 0) {
        printf("There were too many %s to count each: a rate may be too low by "
               "%.1f.\n",
               tables[table].name, per_s(t, missed));
    }
}

static bool is_recent_entry(const redisReply *entry)
{
    if (entry->elements < SLOW_PARTS ||
        entry->element[SLOW_CLIENT]->str == NULL ||
        entry->element[SLOW_TIME]->integer < time(NULL) - RECENT_S) {
        return false;
    }
    const redisReply *args = entry->element[SLOW_ARGS];
    for (size_t i = 0; i < args->elements; i++) {
        if (args->element[i]->str == NULL) {
            return false;
        }
    }
    return args->elements > 0 && args->elements <= SLOW_ARGS_MAX;
}

/* Add the name and the keys of a slow command, but no other argument. */
static void list_command(struct listing *l, const redisReply *args)
{
    uint32_t argc = (uint32_t)args->elements;
    struct bytes argv[SLOW_ARGS_MAX] = {{0}};
    char name[COMMAND_FULL_NAME_MAX] = "?";
    struct command_keys keys = {0};
    struct buffer text = {0};

    for (uint32_t i = 0; i < argc; i++) {
        argv[i] = (struct bytes){(const uint8_t *)args->element[i]->str,
                                 args->element[i]->len};
    }
    bool is_cut = argc == SLOW_ARGS_MAX;
    const struct command *c = command_find(argv[0]);
    if (c != NULL) {
        command_called_name(c, argc, argv, name);
        keys = traffic_keys(c, argc - is_cut, argv, is_cut);
    }
    listing_text(l, name);
    if (l->json) {
        json_open(l->writer, "keys", '[');
    }
    for (uint32_t i = 0; i < keys.n; i++) {
        struct bytes key = argv[command_key_at(&keys, i)];

        if (l->json) {
            json_bytes(l->writer, NULL, key.data, key.size);
        }
        buffer_append(&text, " ", i > 0);
        buffer_append(&text, key.data, key.size);
    }
    if (l->json) {
        json_close(l->writer, ']');
    } else {
        listing_bytes(l, keys.n > 0 ? buffer_bytes(&text) : bytes_of("-"),
                      SLOW_WIDTH);
    }
    buffer_close(&text);
}

static void print_slowest(struct top *t)
{
    static const struct column columns[] = {
        {"command", "SLOWEST", COLUMN_TEXT},
        {"keys", "KEYS", COLUMN_TEXT},
        {"duration_us", "TIME", COLUMN_MICROS},
        {"age_s", "AGE/S", COLUMN_NUMBER},
        {"client", "CLIENT", COLUMN_TEXT},
        {"node", NULL, COLUMN_TEXT},
        {0}};
    /* In JSON, list_command writes the keys as an array. */
    const struct column json_columns[] = {columns[0], columns[2], columns[3],
                                          columns[4], columns[5], {0}};
    struct tally slowest = {.capacity = t->n_rows};
    char node[ENDPOINT_TEXT_MAX];
    struct listing l;

    for (size_t i = 0; i < t->n_samplers; i++) {
        const redisReply *log = t->samplers[i].slowlog;

        for (size_t j = 0; log != NULL && j < log->elements; j++) {
            if (is_recent_entry(log->element[j])) {
                long long us = log->element[j]->element[SLOW_MICROS]->integer;
                /* The other two sums locate the entry. */
                const double sums[] = {(double)us, (double)i, (double)j};

                tally_offer(&slowest, 0, bytes_of(""), sums);
            }
        }
    }
    if (!t->json && slowest.n_rows == 0) {
        return;
    }
    tally_sort(&slowest);
    fputs(t->json ? "" : "\n", stdout);
    listing_open(&l, &t->writer, "slowest", t->json,
                 t->json ? json_columns : columns);
    for (size_t i = 0; i < slowest.n_rows; i++) {
        const double *sums = slowest.rows[i]->sums;
        const struct sampler *s = &t->samplers[(size_t)sums[1]];
        redisReply **parts = s->slowlog->element[(size_t)sums[2]]->element;
        long long age_s = time(NULL) - parts[SLOW_TIME]->integer;

        list_command(&l, parts[SLOW_ARGS]);
        listing_number(&l, (uint64_t)sums[0]);
        listing_number(&l, age_s > 0 ? (uint64_t)age_s : 0);
        listing_text(&l, parts[SLOW_CLIENT]->str);
        listing_text(&l, endpoint_format(node, &s->endpoint));
    }
    listing_close(&l);
    tally_clear(&slowest);
}

static void print_top(struct top *t, size_t n_watched, bool is_complete)
{
    const double *total = t->traffic.total;
    struct json_writer *w = &t->writer;
    uint64_t n_seen = 0, n_missed = 0;
    char time[TEXT_NUMBER_MAX];

    for (size_t i = 0; i < t->n_samplers; i++) {
        n_seen += t->samplers[i].n_seen;
        n_missed += t->samplers[i].n_missed;
    }
    double share =
        n_missed > 0 ? (double)n_seen / (double)(n_seen + n_missed) : 1;
    if (t->json) {
        json_open(w, NULL, '{');
        json_bool(w, "complete", is_complete);
        json_int(w, "interval_ms", t->interval_ms);
        json_uint(w, "nodes", n_watched);
        json_bool(w, "sampled", n_missed > 0);
        json_real(w, "sampled_share", share);
        json_real(w, "calls_per_s", per_s(t, total[TRAFFIC_CALLS]));
        json_real(w, "reads_per_s", per_s(t, total[TRAFFIC_READS]));
        json_real(w, "writes_per_s", per_s(t, total[TRAFFIC_WRITES]));
    } else {
        if (t->in->options.watch && isatty(STDOUT_FILENO)) {
            fputs("\033[H\033[J", stdout);
        }
        printf("%zu of %zu nodes for %s: %.0f reads/s, %.0f writes/s",
               n_watched, t->view.n_nodes, text_duration(time, t->interval_ms),
               per_s(t, total[TRAFFIC_READS]), per_s(t, total[TRAFFIC_WRITES]));
        if (n_missed > 0) {
            printf("; estimated from a sample of %.1f%%", 100 * share);
        }
        putchar('\n');
    }
    for (int table = 0; table < TRAFFIC_TABLES; table++) {
        print_table(t, (enum traffic_table)table);
    }
    print_slowest(t);
    if (t->json) {
        json_close(w, '}');
    }
    fflush(stdout);
}

/* race_cb */
static bool watch_node(void *samplers, size_t index)
{
    sampler_run((struct sampler *)samplers + index);
    return false;
}

/* Print the result, and what it lacks. Returns an exit code. */
static int conclude(struct top *t, size_t n_watched)
{
    const struct err_info *errors[3 * ENDPOINT_LIST_MAX], *denial = NULL;
    size_t n_errors = 0;
    int code = EXIT_CODE_OK;

    for (size_t i = 0; i < TRAFFIC_TABLES; i++) {
        if (t->traffic.tables[i].failed) {
            return verb_fail(EXIT_CODE_REFUSED, "out of memory");
        }
    }
    for (size_t i = 0; i < t->view.n_nodes; i++) {
        errors[n_errors] = &t->view.nodes[i].error;
        n_errors += !t->view.nodes[i].reachable;
    }
    for (size_t i = 0; i < t->n_samplers; i++) {
        errors[n_errors] = &t->samplers[i].error;
        n_errors += t->samplers[i].error.code != 0;
    }
    if (n_watched > 0) {
        print_top(t, n_watched, n_errors == 0);
    }
    for (size_t i = 0; i < n_errors; i++) {
        int own = errors[i]->code == ERR_ACCESS ? EXIT_CODE_REFUSED
                                                : EXIT_CODE_UNREACHABLE;

        verb_fail(0, "%s", errors[i]->message);
        denial = own == EXIT_CODE_REFUSED ? errors[i] : denial;
        code = own > code ? own : code;
    }
    if (denial != NULL) {
        report_rights(denial, RIGHTS);
    }
    return code;
}

/* Watch for one interval. Returns whether any node was watched. *code does not
 * change after Ctrl-C. */
static bool run_round(struct top *t, int *code)
{
    size_t n_watched = 0;

    cluster_view_ask(&t->view, &t->in->endpoints, verb_timeout_ms(t->in));
    traffic_init(&t->traffic, report_prefix(t->in));
    t->n_samplers = 0;
    for (size_t i = 0; i < t->view.n_nodes; i++) {
        if (t->view.nodes[i].reachable && t->n_samplers < ENDPOINT_LIST_MAX) {
            t->samplers[t->n_samplers++] =
                (struct sampler){.endpoint = t->view.nodes[i].endpoint,
                                 .traffic = &t->traffic,
                                 .interval_ms = t->interval_ms,
                                 .timeout_ms = verb_timeout_ms(t->in)};
        }
    }
    if (t->n_samplers > 0) {
        (void)race_run(t->n_samplers, 0, watch_node, t->samplers);
    }
    for (size_t i = 0; i < t->n_samplers; i++) {
        n_watched += t->samplers[i].has_watched;
    }
    if (!clock_interrupted()) {
        *code = conclude(t, n_watched);
    }
    for (size_t i = 0; i < t->n_samplers; i++) {
        sampler_close(&t->samplers[i]);
    }
    traffic_close(&t->traffic);
    return n_watched > 0;
}

int verb_top(const struct invocation *in)
{
    static struct top t; /* large */
    const struct options *o = &in->options;
    int code = EXIT_CODE_INTERRUPTED;

    t.in = in;
    t.json = verb_wants_json(in);
    t.writer = json_writer(stdout);
    t.n_rows = o->limit > 0 ? o->limit : ROWS_DEFAULT;
    t.interval_ms = o->interval_ms > 0 ? o->interval_ms : INTERVAL_MS;
    if (!t.json && !o->quiet && isatty(STDERR_FILENO)) {
        char time[TEXT_NUMBER_MAX];

        fprintf(stderr, "top: watching for %s\n",
                text_duration(time, t.interval_ms));
    }
    bool repeats = run_round(&t, &code) && o->watch;
    while (repeats && !clock_interrupted() && !ferror(stdout)) {
        fputs(t.json ? "" : "\n", stdout);
        if (!run_round(&t, &code)) {
            clock_pause(t.interval_ms, INT64_MAX);
        }
    }
    return verb_finish(code);
}
