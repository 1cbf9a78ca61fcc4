/* The verb stats: throughput, latency and written bytes of each endpoint.
 *
 * Rates and means cover the time between two samples of INFO. Percentiles are
 * those of the node: since it started, or since CONFIG RESETSTAT. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/fanout.h"
#include "cli/cluster/info.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"

enum { METRICS_MAX = 12, STATS_INTERVAL_MS = 1000 };

/* How a value is made of a field of INFO. */
enum { N_USUAL_TABLES = 3 }; /* as text, the others need --bytes */

enum metric_kind {
    METRIC_TEXT,
    METRIC_VALUE,
    METRIC_RATE, /* per second */
    METRIC_MEAN, /* of what a histogram counted between the samples */
    METRIC_P50,
    METRIC_P99,
    METRIC_MAX
};

struct metric {
    struct column column;
    enum metric_kind kind;
    const char *field;
};

#define LATENCY "latency_percentiles_usec_"

/* Several tables, because one would be wider than 80 columns. */
static const struct stats_table {
    const char *name;
    const char *title;
    struct metric metrics[METRICS_MAX];
} tables[] = {
    {"requests",
     "Requests, and their time until the reply",
     {{{"raft_role", "ROLE", COLUMN_TEXT}, METRIC_TEXT, "raft_role"},
      {{"writes_per_s", "WRITES/S", COLUMN_NUMBER},
       METRIC_RATE,
       "total_writes"},
      {{"write_us_mean", "MEAN", COLUMN_MICROS}, METRIC_MEAN, LATENCY "write"},
      {{"write_us_p99", "P99", COLUMN_MICROS}, METRIC_P99, LATENCY "write"},
      {{"reads_per_s", "READS/S", COLUMN_NUMBER}, METRIC_RATE, "total_reads"},
      {{"read_us_mean", "MEAN", COLUMN_MICROS}, METRIC_MEAN, LATENCY "read"},
      {{"read_us_p99", "P99", COLUMN_MICROS}, METRIC_P99, LATENCY "read"}}},
    {"log",
     "Writes to the log",
     {{{"log_batch_entries", "BATCH", COLUMN_REAL},
       METRIC_MEAN,
       "log_batch_entries"},
      {{"log_write_us_mean", "WRITE", COLUMN_MICROS},
       METRIC_MEAN,
       LATENCY "log_write"},
      {{"log_wait_us_p99", "WAIT P99", COLUMN_MICROS},
       METRIC_P99,
       LATENCY "log_wait"},
      {{"log_wait_us_max", "MAX", COLUMN_MICROS},
       METRIC_MAX,
       LATENCY "log_wait"},
      {{"log_bytes_per_s", "BYTES/S", COLUMN_BYTES},
       METRIC_RATE,
       "log_payload_bytes"},
      {{"log_used_bytes", "LOG", COLUMN_BYTES}, METRIC_VALUE, "log_used_bytes"},
      {{"log_size_bytes", NULL, COLUMN_BYTES}, METRIC_VALUE, "log_size_bytes"},
      {{"sync_policy", NULL, COLUMN_TEXT}, METRIC_TEXT, "sync_policy"}}},
    {"stalls",
     "Busy time of the event loop, and compactions",
     {{{"loop_us_p99", "LOOP P99", COLUMN_MICROS}, METRIC_P99, LATENCY "loop"},
      {{"loop_us_max", "MAX", COLUMN_MICROS}, METRIC_MAX, LATENCY "loop"},
      {{"compactions", "COMPACTIONS", COLUMN_NUMBER},
       METRIC_VALUE,
       "compactions"},
      {{"compaction_us_p50", NULL, COLUMN_MICROS},
       METRIC_P50,
       LATENCY "compaction"},
      {{"compaction_us_p99", "P99", COLUMN_MICROS},
       METRIC_P99,
       LATENCY "compaction"},
      {{"compaction_written_bytes", "WRITTEN", COLUMN_BYTES},
       METRIC_VALUE,
       "compaction_written_bytes"},
      {{"compaction_saved_bytes", "SAVED", COLUMN_BYTES},
       METRIC_VALUE,
       "compaction_saved_bytes"}}},
    {"log_bytes",
     "Bytes written to the log",
     {{{"log_raw_bytes", "RAW", COLUMN_BYTES}, METRIC_VALUE, "log_raw_bytes"},
      {{"log_stored_bytes", "STORED", COLUMN_BYTES},
       METRIC_VALUE,
       "log_stored_bytes"},
      {{"log_padding_bytes", "PADDING", COLUMN_BYTES},
       METRIC_VALUE,
       "log_padding_bytes"},
      {{"log_zeroed_bytes", "ZEROED", COLUMN_BYTES},
       METRIC_VALUE,
       "log_zeroed_bytes"}}},
    {"snapshot_bytes",
     "Bytes written to snapshots, raw and stored",
     {{{"snapshot_base_raw_bytes", "BASES", COLUMN_BYTES},
       METRIC_VALUE,
       "snapshot_base_raw_bytes"},
      {{"snapshot_base_stored_bytes", "STORED", COLUMN_BYTES},
       METRIC_VALUE,
       "snapshot_base_stored_bytes"},
      {{"snapshot_delta_raw_bytes", "DELTAS", COLUMN_BYTES},
       METRIC_VALUE,
       "snapshot_delta_raw_bytes"},
      {{"snapshot_delta_stored_bytes", "STORED", COLUMN_BYTES},
       METRIC_VALUE,
       "snapshot_delta_stored_bytes"},
      {{"snapshot_merge_raw_bytes", "MERGES", COLUMN_BYTES},
       METRIC_VALUE,
       "snapshot_merge_raw_bytes"},
      {{"snapshot_merge_stored_bytes", "STORED", COLUMN_BYTES},
       METRIC_VALUE,
       "snapshot_merge_stored_bytes"}}},
    {"backup_bytes",
     "Bytes sent to backups",
     {{{"backup_raw_bytes", "RAW", COLUMN_BYTES},
       METRIC_VALUE,
       "backup_raw_bytes"},
      {{"backup_sent_bytes", "SENT", COLUMN_BYTES},
       METRIC_VALUE,
       "backup_sent_bytes"}}}};

/* A number of a field: its value, or the part "p99=" of a histogram. */
static double read_number(const struct answer *a, const char *field,
                          const char *part)
{
    char text[200];
    info_text(a->reply->str, field, text, sizeof(text));
    const char *at = strstr(text, part);
    return at == NULL ? 0 : strtod(at + strlen(part), NULL);
}

static bool has_field(const struct answer *a, const char *field)
{
    char text[200];
    return info_text(a->reply->str, field, text, sizeof(text))[0] != '\0';
}

/* The mean of the values that a histogram counted between two samples. */
static double mean_between(const struct answer *now, const struct answer *old,
                           const char *field)
{
    double n = read_number(now, field, ",n=");
    double n_old = read_number(old, field, ",n=");
    double mean = read_number(now, field, ",mean=");
    double mean_old = read_number(old, field, ",mean=");
    if (n < n_old) {
        return mean; /* reset in between */
    }
    return n == n_old ? 0 : (mean * n - mean_old * n_old) / (n - n_old);
}

static double evaluate(const struct metric *m, const struct answer *now,
                       const struct answer *old)
{
    static const char *const parts[] = {[METRIC_VALUE] = "",
                                        [METRIC_RATE] = "",
                                        [METRIC_P50] = "p50=",
                                        [METRIC_P99] = ",p99=",
                                        [METRIC_MAX] = ",max="};
    if (m->kind == METRIC_MEAN) {
        return mean_between(now, old, m->field);
    }
    double value = read_number(now, m->field, parts[m->kind]);
    if (m->kind == METRIC_RATE) {
        double seconds = (double)(now->at_us - old->at_us) / 1e6;
        value = (value - read_number(old, m->field, "")) / seconds;
    }
    return value > 0 ? value : 0;
}

static void list_metric(struct listing *l, const struct metric *m,
                        const struct answer *now, const struct answer *old)
{
    char text[100];
    if (now->reply == NULL || old->reply == NULL) {
        listing_none(l);
    } else if (m->kind == METRIC_TEXT) {
        listing_text(l,
                     info_text(now->reply->str, m->field, text, sizeof(text)));
    } else if (m->column.unit == COLUMN_REAL) {
        listing_real(l, evaluate(m, now, old));
    } else {
        listing_number(l, (uint64_t)(evaluate(m, now, old) + 0.5));
    }
}

static void print_table(const struct stats_table *table, struct json_writer *w,
                        bool json, const struct fanout *now,
                        const struct fanout *old)
{
    struct column columns[METRICS_MAX + 2] = {{"address", "NODE", COLUMN_TEXT}};
    const struct metric *metrics = table->metrics;
    struct listing l;
    char address[ENDPOINT_TEXT_MAX];
    for (size_t i = 0; i < METRICS_MAX; i++) {
        columns[i + 1] = metrics[i].column;
    }
    listing_open(&l, w, table->name, json, columns);
    for (size_t i = 0; i < now->n_answers; i++) {
        listing_text(&l, endpoint_format(address, &now->answers[i].endpoint));
        for (size_t j = 0; metrics[j].field != NULL; j++) {
            list_metric(&l, &metrics[j], &now->answers[i], &old->answers[i]);
        }
    }
    listing_close(&l);
}

/* A row for each member that a node sends messages to. */
static void print_links(struct json_writer *w, bool json,
                        const struct fanout *now)
{
    static const struct column columns[] = {
        {"address", "NODE", COLUMN_TEXT},
        {"peer_id", "TO", COLUMN_NUMBER},
        {"raw_bytes", "RAW", COLUMN_BYTES},
        {"sent_bytes", "SENT", COLUMN_BYTES},
        {0}};
    struct listing l;
    char address[ENDPOINT_TEXT_MAX], field[32];
    listing_open(&l, w, "links", json, columns);
    for (size_t i = 0; i < now->n_answers; i++) {
        const struct answer *a = &now->answers[i];
        for (unsigned n = 0; a->reply != NULL; n++) {
            snprintf(field, sizeof(field), "raft_link%u", n);
            if (!has_field(a, field)) {
                break;
            }
            listing_text(&l, endpoint_format(address, &a->endpoint));
            listing_number(&l, (uint64_t)read_number(a, field, "id="));
            listing_number(&l, (uint64_t)read_number(a, field, "raw_bytes="));
            listing_number(&l, (uint64_t)read_number(a, field, "sent_bytes="));
        }
    }
    listing_close(&l);
}

static void print_stats(const struct invocation *in, const struct fanout *now,
                        const struct fanout *old)
{
    struct json_writer w = json_writer(stdout);
    bool json = verb_wants_json(in),
         has_bytes = json || in->options.shows_bytes;
    size_t n_tables =
        has_bytes ? sizeof(tables) / sizeof(tables[0]) : N_USUAL_TABLES;
    if (json) {
        json_open(&w, NULL, '{');
    } else if (in->options.watch && isatty(STDOUT_FILENO)) {
        fputs("\033[H\033[J", stdout);
    }
    for (size_t i = 0; i < n_tables; i++) {
        if (!json) {
            printf("%s%s:\n", i > 0 ? "\n" : "", tables[i].title);
        }
        print_table(&tables[i], &w, json, now, old);
    }
    if (has_bytes && !json) {
        printf("\nBytes sent to other members:\n");
    }
    if (has_bytes) {
        print_links(&w, json, now);
    }
    if (json) {
        json_close(&w, '}');
    }
    fflush(stdout);
}

int verb_stats(const struct invocation *in)
{
    static struct fanout samples[2]; /* large */
    const char *args[] = {"INFO", "everything"};
    int64_t interval = in->options.interval_ms > 0 ? in->options.interval_ms
                                                   : STATS_INTERVAL_MS;
    unsigned now = 0;
    if (fanout_call(&samples[now], in, CLIENT_READ, REDIS_REPLY_STRING, args,
                    2) == 0) {
        return fanout_finish(&samples[now]);
    }
    do {
        clock_pause(interval, INT64_MAX);
        if (clock_interrupted()) {
            break;
        }
        now = !now;
        fanout_free(&samples[now]);
        fanout_call(&samples[now], in, CLIENT_READ, REDIS_REPLY_STRING, args,
                    2);
        print_stats(in, &samples[now], &samples[!now]);
    } while (in->options.watch && !ferror(stdout));
    fanout_free(&samples[!now]);
    return fanout_finish(&samples[now]);
}
