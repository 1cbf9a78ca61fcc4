/* What a history says about the load and about each kind of fault. */
#ifndef BENCH_CLUSTER_REPORT_H
#define BENCH_CLUSTER_REPORT_H

#include <stdio.h>

#include "bench/cluster/faults.h"
#include "bench/cluster/history.h"
#include "bench/cluster/setup.h"
#include "bench/cluster/storage.h"
#include "bench/cluster/usage.h"
#include "bench/cluster/verdict.h"
#include "cli/output/json_write.h"
#include "util/histogram.h"

enum { REPORT_FAULTS_MAX = 24, REPORT_LINE_MAX = 128 };

enum phase { PHASE_BEFORE, PHASE_DURING, PHASE_AFTER, PHASES };

/* Requests that ended in a part of the run. */
struct report_part {
    uint64_t ns;
    struct histogram latency; /* successful ones, from the intended start */
};

/* One value for each occurrence of a fault. */
struct report_times {
    uint64_t *ns;
    unsigned n;
};

/* Longest times in which no request succeeded, for each fault of faults_at().
 */
struct report_gaps {
    /* Overlaps the time without a leader; any if the leader stayed. */
    uint64_t outage[FAULTS_MAX];
    uint64_t outage_end[FAULTS_MAX];
    uint64_t other[FAULTS_MAX]; /* until the next fault */
    /* The longest of the complete run, with or without a fault. */
    uint64_t stop_from, stop_ns;
    const struct fault *stop_fault; /* the last before its end; NULL: none */
};

/* All faults of one name. */
struct report_fault {
    const char *name;
    struct report_times writes, reads; /* their outages */
    struct report_times writes_other;
    struct report_times leader;   /* time until another node led, if exact */
    struct report_times recovery; /* of those after which the rate was back */
    unsigned n_changes;           /* of leader */
    struct report_part phases[PHASES];
    uint64_t outcomes[OUTCOMES];
};

struct report_groups {
    struct report_fault items[REPORT_FAULTS_MAX];
    unsigned n;
    bool is_by_cause; /* fault_cause() is the name of a fault */
};

struct report {
    const struct run_options *options;
    const struct storage *storage;
    struct setup setup;
    struct usage usage;
    /* Latencies while any node wrote a snapshot, and at other times. Both omit
     * the requests that waited for a new leader. */
    struct histogram in_snapshots, between_snapshots;
    uint64_t begin, end; /* without filling and warm-up */
    struct report_part kinds[OP_KINDS], all;
    uint64_t outcomes[OUTCOMES];
    /* Error replies and timeouts that no fault explains, filling and warm-up
     * included. */
    uint64_t n_refused;
    bool has_writes, has_retries;
    bool must_be_exact; /* the check allows no unknown outcome */
    uint64_t n_retries; /* of writes, in the complete run */
    bool is_watched;    /* each change of leader is a fault; see changes.h */
    /* People read the causes. The two differ only with --cause-file. */
    struct report_groups faults, causes;
    struct report_gaps writes, reads;
    double wanted_rate; /* --rate; 0: none */
    /* Before the first fault, and at most wanted_rate; 0: unknown. */
    double healthy_rate;
    /* One value for each complete second: its successful requests, and the
     * median and p99 of their latencies. */
    struct report_times rates, medians, p99s;
    uint64_t recovery_ns[FAULTS_MAX]; /* of each fault; see recovery.h */
    uint64_t backlog_ns;              /* the longest wait of an ok request */
    struct verdict verdict;
    bool is_valid;       /* the check has passed */
    bool is_undecided;   /* too many steps, jobs not drained, or evictions */
    bool may_be_evicted; /* the missing data; so the losses are unknown */
    const char *failure; /* why the run is incomplete; NULL: it is not */
};

/* options, storage, begin, end, wanted_rate and is_watched are set. */
void report_compute(struct report *r, const struct history *h);
/* q from 0 to 1; 0 if there is no value. Sorts the values. */
uint64_t report_quantile(struct report_times *t, double q);
/* Of an even number of values, the mean of the middle two. Sorts the values. */
uint64_t report_median(struct report_times *t);
/* The distance between the quartiles. Sorts the values. */
uint64_t report_spread(struct report_times *t);

/* Call after the check. A key that the server has evicted looks like a lost
 * write, so a failed check then counts no losses. */
void report_weigh_evictions(struct report *r);
/* The result of the check, as a sentence without its period. */
const char *report_verdict(const struct report *r);
/* The outage of a fault is that of the writes; without writes, of the reads. */
const struct report_gaps *report_outages(const struct report *r);
/* The fault with the longest outage. faults_count() must not be 0. */
unsigned report_worst_fault(const struct report *r);
/* Write what happened during the longest stop of report_outages; returns out.
 */
const char *report_stop_context(const struct report *r,
                                char out[REPORT_LINE_MAX]);
/* When the recovery of a fault began to count. */
uint64_t report_recovery_begin(const struct report *r, unsigned fault);
/* Whether the recovery says more than the outage: the node was sick, or the
 * rate stayed low. */
bool report_shows_recovery(const struct report *r, unsigned fault);
/* Write the slowest recovery that is shown as a sentence without its period.
 * Returns false if none is shown. */
bool report_recovery(const struct report *r, char out[REPORT_LINE_MAX]);
/* Write a warning in lower case if a backlog of over 1 s dominates the
 * latencies, and return its remedy or cause. Otherwise return NULL. */
const char *report_backlog(const struct report *r, char out[REPORT_LINE_MAX]);

/* The next three print parts of the summary, as complete lines: what was
 * measured; a failure, lost writes and the counts of jobs; report_backlog's
 * warning. */
void report_print_heading(const struct report *r, FILE *out);
void report_print_losses(const struct report *r, FILE *out);
void report_print_backlog(const struct report *r, FILE *out);
/* The first lines of the table, which are enough for most readers. */
void report_print_summary(const struct report *r, FILE *out);
void report_print_table(struct report *r, FILE *out);
void report_print_json(struct report *r, FILE *out);
/* Throughput, latency and the log over time, as SVG. */
void report_draw(const struct report *r, const struct history *h, FILE *out);

/* Parts of the functions above, in report_storage.c and report_settings.c. */
void report_compute_storage(struct report *r, const struct history *h);
void report_print_snapshots(const struct report *r, FILE *out); /* one line */
void report_print_storage(const struct report *r, FILE *out);
void report_json_storage(const struct report *r, struct json_writer *w);
void report_json_settings(const struct report *r, struct json_writer *w);

#endif
