/* `concordctl ping`, which has existed since release 0.1: measures how long
 * each endpoint takes to answer.
 *
 * Each round asks all endpoints in turn. A PING that gets no reply within the
 * timeout counts as lost, and the next PING opens a new connection. */
#include <stdlib.h>

#include "cli/cluster/conn.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"
#include "cli/verb/verb.h"
#include "util/histogram.h"

enum { ROUNDS = 100, INTERVAL_MS = 20, N_BUCKETS = 24, FIRST_BOUND_US = 16 };

struct target {
    struct conn conn;
    struct node_info info;
    struct err_info error; /* why the last lost PING failed */
    uint64_t n_sent;
    struct histogram us;
    /* Counts of PINGs by latency; each bound is twice the one before. */
    uint64_t buckets[N_BUCKETS];
};

static void ping(struct target *t, const struct endpoint *peer,
                 int64_t deadline_ms)
{
    const char *args[] = {"PING"};
    struct request command = {1, args, NULL};
    redisReply *reply = NULL;
    bool sent = false;
    unsigned i = 0;
    int64_t us;

    t->n_sent++;
    if (!conn_is_open(&t->conn) &&
        (conn_open(&t->conn, peer, deadline_ms, &t->error) != 0 ||
         conn_ask_info(&t->conn, deadline_ms, &t->info, &t->error) != 0)) {
        conn_close(&t->conn);
        return;
    }
    us = clock_now_us();
    if (conn_call(&t->conn, &command, deadline_ms, &reply, &sent, &t->error) !=
        0) {
        conn_close(&t->conn);
        return;
    }
    us = clock_now_us() - us;
    freeReplyObject(reply);
    histogram_record(&t->us, (uint64_t)us);
    while (i + 1 < N_BUCKETS && us >= (int64_t)FIRST_BOUND_US << i) {
        i++;
    }
    t->buckets[i]++;
}

static void print_buckets(struct json_writer *w, const struct target *t)
{
    json_open(w, "buckets", '[');
    for (unsigned i = 0; i < N_BUCKETS; i++) {
        if (t->buckets[i] > 0) {
            json_open(w, NULL, '{');
            json_uint(w, "below_us", (uint64_t)FIRST_BOUND_US << i);
            json_uint(w, "count", t->buckets[i]);
            json_close(w, '}');
        }
    }
    json_close(w, ']');
}

static const struct column columns[] = {{"node_id", "ID", COLUMN_NUMBER},
                                        {"address", "ADDRESS", COLUMN_TEXT},
                                        {"role", "ROLE", COLUMN_TEXT},
                                        {"sent", "SENT", COLUMN_NUMBER},
                                        {"lost", "LOST", COLUMN_NUMBER},
                                        {"p50_us", "P50 US", COLUMN_NUMBER},
                                        {"p99_us", "P99 US", COLUMN_NUMBER},
                                        {"max_us", "MAX US", COLUMN_NUMBER},
                                        {0}};

/* Print one endpoint as a row of the table, or into w as JSON if table is
 * NULL. */
static void print_target(struct listing *table, struct json_writer *w,
                         const struct endpoint *peer, const struct target *t)
{
    char address[ENDPOINT_TEXT_MAX];
    const char *texts[] = {NULL, endpoint_format(address, peer),
                           info_role_name(t->info.role)};
    const uint64_t numbers[] = {t->info.node_id,
                                0,
                                0,
                                t->n_sent,
                                t->n_sent - t->us.n,
                                histogram_quantile(&t->us, 0.5),
                                histogram_quantile(&t->us, 0.99),
                                t->us.max};

    for (size_t i = 0; columns[i].name != NULL; i++) {
        bool is_text = columns[i].unit == COLUMN_TEXT;

        if (table != NULL && is_text) {
            listing_text(table, texts[i]);
        } else if (table != NULL) {
            listing_number(table, numbers[i]);
        } else if (is_text) {
            json_text(w, columns[i].name, texts[i]);
        } else {
            json_uint(w, columns[i].name, numbers[i]);
        }
    }
}

static void print_targets(const struct invocation *in,
                          const struct target *targets)
{
    struct json_writer w = json_writer(stdout);
    struct listing table;

    if (!verb_wants_json(in)) {
        listing_open(&table, &w, NULL, false, columns);
        for (size_t i = 0; i < in->endpoints.n_items; i++) {
            print_target(&table, &w, &in->endpoints.items[i], &targets[i]);
        }
        listing_close(&table);
        return;
    }
    json_open(&w, NULL, '{');
    json_open(&w, "nodes", '[');
    for (size_t i = 0; i < in->endpoints.n_items; i++) {
        json_open(&w, NULL, '{');
        print_target(NULL, &w, &in->endpoints.items[i], &targets[i]);
        print_buckets(&w, &targets[i]);
        json_close(&w, '}');
    }
    json_close(&w, ']');
    json_close(&w, '}');
}

int verb_ping(const struct invocation *in)
{
    const struct options *o = &in->options;
    size_t n = in->endpoints.n_items;
    struct target *targets = calloc(n, sizeof *targets);
    uint64_t n_rounds = o->count > 0 ? o->count : ROUNDS;
    int64_t next_ms = clock_now_ms();
    int code = EXIT_CODE_OK;

    if (targets == NULL) {
        return verb_fail(EXIT_CODE_REFUSED, "out of memory");
    }
    for (uint64_t round = 0; round < n_rounds && !clock_interrupted();
         round++) {
        clock_pause(next_ms - clock_now_ms(), next_ms);
        next_ms = clock_now_ms() +
                  (o->interval_ms > 0 ? o->interval_ms : INTERVAL_MS);
        for (size_t i = 0; i < n && !clock_interrupted(); i++) {
            ping(&targets[i], &in->endpoints.items[i], verb_deadline_ms(in));
        }
    }
    print_targets(in, targets);
    for (size_t i = 0; i < n; i++) {
        if (targets[i].n_sent > 0 && targets[i].us.n == 0) {
            code = verb_fail(EXIT_CODE_UNREACHABLE, "%s",
                             targets[i].error.message);
        }
        conn_close(&targets[i].conn);
    }
    free(targets);
    return verb_finish(clock_interrupted() ? EXIT_CODE_INTERRUPTED : code);
}
