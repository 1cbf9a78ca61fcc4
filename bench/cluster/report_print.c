/* The report as tables and as JSON. See report.h. */
#include <inttypes.h>
#include <string.h>

#include "bench/cluster/loop.h"
#include "bench/cluster/report.h"
#include "cli/output/json_write.h"

static double ms(uint64_t ns)
{
    return (double)ns / (double)NS_PER_MS;
}

static double per_second(const struct report_part *p)
{
    return p->ns == 0 ? 0
                      : (double)p->latency.n * (double)NS_PER_S / (double)p->ns;
}

static double quantile(const struct report_part *p, double q)
{
    return ms(histogram_quantile(&p->latency, q));
}

/* ---- tables --------------------------------------------------------------*/

static void print_latency(const char *name, const struct report_part *p,
                          FILE *out)
{
    if (p->latency.n > 0) {
        (void)fprintf(
            out, "%-16s %10" PRIu64 " %9.0f %8.2f %8.2f %8.2f %8.2f\n", name,
            p->latency.n, per_second(p), quantile(p, 0.5), quantile(p, 0.99),
            quantile(p, 0.999), ms(p->latency.max));
    }
}

static void print_times(struct report_times *t, bool with_p99, FILE *out)
{
    (void)fprintf(out, " | %6.1f", ms(report_median(t)));
    if (with_p99) {
        (void)fprintf(out, " %6.1f", ms(report_quantile(t, 0.99)));
    }
    (void)fprintf(out, " %6.1f", ms(report_quantile(t, 1)));
}

/* A run without reads, or without writes, has no outage of them. */
static void print_gaps(struct report_times *t, const struct report_gaps *g,
                       FILE *out)
{
    if (g->stop_ns > 0) {
        print_times(t, true, out);
    }
}

static bool leader_stayed(const struct report_fault *f)
{
    return f->n_changes == 0 && strcmp(f->name, "no-leader") != 0;
}

/* Whether the column "new leader" has anything but dashes. The time of an
 * election is unknown if the benchmark has only observed its fault. */
static bool has_leader_column(const struct report *r)
{
    for (unsigned i = 0; i < r->causes.n; i++) {
        const struct report_fault *f = &r->causes.items[i];
        if (f->leader.n > 0 || leader_stayed(f)) {
            return true;
        }
    }
    return !r->is_watched;
}

static unsigned count_changes(const struct report *r)
{
    unsigned n = 0;
    for (unsigned i = 0; i < r->causes.n; i++) {
        n += r->causes.items[i].n_changes;
    }
    return n;
}

static void print_outages(struct report *r, FILE *out)
{
    bool with_leader = has_leader_column(r);
    bool with_writes = r->writes.stop_ns > 0, with_reads = r->reads.stop_ns > 0;
    bool with_stalls = with_writes && count_changes(r) > 0;
    static const char three[] = " | median    p99    max",
                      two[] = " | median    max";
    (void)fprintf(
        out,
        "\nin ms                 %s%s%s%s\nfault            times%s%s%s%s\n",
        with_writes ? " |   no write succeeded" : "",
        with_reads ? " |    no read succeeded" : "",
        with_leader ? " |    new leader" : "",
        with_stalls ? " | other stalls" : "", with_writes ? three : "",
        with_reads ? three : "", with_leader ? two : "",
        with_stalls ? two : "");
    for (unsigned i = 0; i < r->causes.n; i++) {
        struct report_fault *f = &r->causes.items[i];
        (void)fprintf(out, "%-16s %5u", f->name, f->writes.n);
        print_gaps(&f->writes, &r->writes, out);
        print_gaps(&f->reads, &r->reads, out);
        if (f->leader.n > 0) {
            print_times(&f->leader, false, out);
        } else if (with_leader) {
            (void)fputs(leader_stayed(f) ? " |   same" : " |      -      -",
                        out);
        }
        if (with_stalls && f->n_changes > 0) {
            print_times(&f->writes_other, false, out);
        }
        (void)fputc('\n', out);
    }
}

static void print_outage(const struct report_gaps *g, unsigned fault, FILE *out)
{
    if (g->stop_ns > 0) {
        (void)fprintf(out, " %13.1f", ms(g->outage[fault]));
    }
}

static void print_changes(const struct report *r, FILE *out)
{
    (void)fprintf(out, "\nchanges of leader: %u\n", count_changes(r));
    if (faults_count() > 0) {
        (void)fprintf(out, "%-16s %8s %10s %10s%s%s\n", "cause", "at, s",
                      "from node", "to node",
                      r->writes.stop_ns > 0 ? "  no write, ms" : "",
                      r->reads.stop_ns > 0 ? "   no read, ms" : "");
    }
    for (unsigned i = 0; i < faults_count(); i++) {
        const struct fault *f = faults_at(i);
        char successor[16] = "-";
        if (f->leader_at != 0) {
            (void)snprintf(successor, sizeof successor, "%u", f->successor);
        }
        (void)fprintf(out, "%-16s %8.2f %10u %10s", fault_cause(f),
                      ms(f->begin - r->begin) / 1000, f->node + 1, successor);
        print_outage(&r->writes, i, out);
        print_outage(&r->reads, i, out);
        (void)fputc('\n', out);
    }
}

static void print_phases(struct report *r, FILE *out)
{
    (void)fprintf(out,
                  "\n%-16s | %26s | %26s | %s\n%-16s | %8s %8s %8s | %8s %8s "
                  "%8s | %8s %8s %8s\n",
                  "", "requests/s", "p99, ms", "requests", "fault", "before",
                  "during", "after", "before", "during", "after", "ok", "error",
                  "unknown");
    for (unsigned i = 0; i < r->causes.n; i++) {
        const struct report_fault *f = &r->causes.items[i];
        (void)fprintf(out, "%-16s |", f->name);
        for (int p = 0; p < PHASES; p++) {
            /* A rate of 0 means something only for a period of some length. */
            if (f->phases[p].latency.n == 0 && f->phases[p].ns < NS_PER_S / 2) {
                (void)fprintf(out, " %8s", "-");
            } else {
                (void)fprintf(out, " %8.0f", per_second(&f->phases[p]));
            }
        }
        (void)fprintf(out, " |");
        for (int p = 0; p < PHASES; p++) {
            if (f->phases[p].latency.n == 0) {
                (void)fprintf(out, " %8s", "-");
            } else {
                (void)fprintf(out, " %8.2f", quantile(&f->phases[p], 0.99));
            }
        }
        (void)fprintf(out, " | %8" PRIu64 " %8" PRIu64 " %8" PRIu64 "\n",
                      f->outcomes[OUTCOME_OK], f->outcomes[OUTCOME_ERROR],
                      f->outcomes[OUTCOME_UNKNOWN]);
    }
}

static void print_recoveries(struct report *r, FILE *out)
{
    (void)fprintf(out,
                  "\n%-16s | 90%% of %.0f requests/s back, ms\n"
                  "%-16s | %8s %8s %8s\n",
                  "", r->healthy_rate, "fault", "median", "max", "not back");
    for (unsigned i = 0; i < r->causes.n; i++) {
        struct report_fault *f = &r->causes.items[i];
        if (f->recovery.n == 0) {
            (void)fprintf(out, "%-16s | %8s %8s", f->name, "-", "-");
        } else {
            (void)fprintf(out, "%-16s | %8.1f %8.1f", f->name,
                          ms(report_median(&f->recovery)),
                          ms(report_quantile(&f->recovery, 1)));
        }
        (void)fprintf(out, " %8u\n", f->writes.n - f->recovery.n);
    }
}

static void print_results(const struct report *r, FILE *out)
{
    const char *head = "\nfault               at, s  node  result\n";
    for (unsigned i = 0; i < faults_count(); i++) {
        const struct fault *f = faults_at(i);
        if (f->result[0] != '\0') {
            (void)fprintf(out, "%s%-16s %8.2f %5u  %s\n", head, f->name,
                          ms(f->begin - r->begin) / 1000, f->node + 1,
                          f->result);
            head = "";
        }
    }
}

static void print_misses(FILE *out)
{
    unsigned n = 0;
    for (unsigned i = 0; i < faults_count(); i++) {
        n += fault_has_missed(faults_at(i));
    }
    if (n > 0) {
        (void)fprintf(out, "Faults that did not work as intended: %u of %u.\n",
                      n, faults_count());
    }
}

static void print_stop(const struct report *r, FILE *out)
{
    const struct report_gaps *g = report_outages(r);
    char context[REPORT_LINE_MAX];
    if (g->stop_ns > 0) {
        (void)fprintf(out,
                      "Longest stop of the run: no %s succeeded for %.1f ms, "
                      "at %.2f s (%s).\n",
                      r->has_writes ? "write" : "read", ms(g->stop_ns),
                      ms(g->stop_from - r->begin) / 1000,
                      report_stop_context(r, context));
    }
}

void report_print_losses(const struct report *r, FILE *out)
{
    const uint64_t *n = r->verdict.counts;
    if (r->failure != NULL) {
        (void)fprintf(out, "Incomplete: %s.\n", r->failure);
    }
    if (r->usage.n_evicted > 0) {
        (void)fprintf(out,
                      "Keys evicted, also of other clients: %" PRIu64 ".\n",
                      r->usage.n_evicted);
    }
    if (!r->may_be_evicted && n[VERDICT_WRITES_LOST] > 0) {
        (void)fprintf(out, "Acknowledged writes lost: at least %" PRIu64 ".\n",
                      n[VERDICT_WRITES_LOST]);
    }
    if (r->verdict.has_jobs) {
        (void)fprintf(out,
                      "Jobs: %" PRIu64 " pushed, %" PRIu64 " %s, %" PRIu64
                      " delivered twice, %" PRIu64 " never pushed.\n",
                      n[VERDICT_JOBS_PUSHED], n[VERDICT_JOBS_LOST],
                      r->may_be_evicted ? "evicted or lost" : "lost",
                      n[VERDICT_JOBS_TWICE], n[VERDICT_JOBS_INVENTED]);
    }
    if (n[VERDICT_UNKNOWN_POPS] > 0) {
        (void)fprintf(out,
                      "Pops with an unknown outcome: %" PRIu64
                      "; missing jobs that they can have taken: %" PRIu64 ".\n",
                      n[VERDICT_UNKNOWN_POPS], n[VERDICT_JOBS_TAKEN]);
    }
}

void report_print_backlog(const struct report *r, FILE *out)
{
    char warning[REPORT_LINE_MAX];
    const char *remedy = report_backlog(r, warning);
    if (remedy != NULL) {
        (void)fprintf(out, "Warning: %s; %s.\n", warning, remedy);
    }
}

void report_print_summary(const struct report *r, FILE *out)
{
    char recovery[REPORT_LINE_MAX];
    report_print_heading(r, out);
    (void)fprintf(out, "\n%s.\n", report_verdict(r));
    report_print_losses(r, out);
    if (faults_count() > 0) {
        unsigned worst = report_worst_fault(r);
        (void)fprintf(
            out, "Longest outage: no %s succeeded for %.1f ms (%s, node %u).\n",
            r->has_writes ? "write" : "read",
            ms(report_outages(r)->outage[worst]), fault_cause(faults_at(worst)),
            faults_at(worst)->node + 1);
    }
    print_stop(r, out);
    (void)fprintf(out,
                  "Requests: %" PRIu64 " ok, %" PRIu64
                  " errors (not executed), %" PRIu64
                  " unknown (maybe executed).\n",
                  r->outcomes[OUTCOME_OK], r->outcomes[OUTCOME_ERROR],
                  r->outcomes[OUTCOME_UNKNOWN]);
    if (r->all.latency.n > 0) {
        (void)fprintf(out,
                      "Latency: median %.2f ms, slowest request %.1f ms.\n",
                      quantile(&r->all, 0.5), ms(r->all.latency.max));
    }
    report_print_backlog(r, out);
    if (report_recovery(r, recovery)) {
        (void)fprintf(out, "Recovery: %s.\n", recovery);
    }
    if (r->has_retries) {
        (void)fprintf(out, "Retries of writes: %" PRIu64 ".\n", r->n_retries);
    }
    report_print_snapshots(r, out);
    print_misses(out);
    setup_print_risks(&r->setup, out);
    setup_warn(&r->setup, out);
}

void report_print_table(struct report *r, FILE *out)
{
    char recovery[REPORT_LINE_MAX];
    report_print_summary(r, out);
    if (r->causes.n > 0) {
        print_outages(r, out);
    }
    if (report_recovery(r, recovery)) {
        print_recoveries(r, out);
    }
    if (r->is_watched) {
        print_changes(r, out);
    }
    print_results(r, out);
    usage_print(&r->usage, out);
    report_print_storage(r, out);
    if (r->all.latency.n > 0) {
        (void)fprintf(out, "\n%-16s %10s %9s %8s %8s %8s %8s\n", "request",
                      "ok", "per s", "p50 ms", "p99 ms", "p99.9 ms", "max ms");
    }
    for (int i = 0; i < OP_KINDS; i++) {
        r->kinds[i].ns = r->all.ns;
        print_latency(op_names[i], &r->kinds[i], out);
    }
    print_latency("all", &r->all, out);
    if (r->causes.n > 0) {
        print_phases(r, out);
    }
    if (r->verdict.text[0] != '\0') {
        (void)fprintf(out,
                      "\nThe check includes the first writes, the warm-up and "
                      "the last reads.\n%s",
                      r->verdict.text);
    }
}

/* ---- JSON ----------------------------------------------------------------*/

static void json_part(struct json_writer *w, const char *name,
                      const struct report_part *p)
{
    json_open(w, name, '{');
    json_uint(w, "ok", p->latency.n);
    json_real(w, "per_second", per_second(p));
    json_real(w, "p50_ms", quantile(p, 0.5));
    json_real(w, "p99_ms", quantile(p, 0.99));
    json_real(w, "p999_ms", quantile(p, 0.999));
    json_real(w, "max_ms", ms(p->latency.max));
    json_close(w, '}');
}

static void json_outcomes(struct json_writer *w, const uint64_t *outcomes)
{
    json_open(w, "outcomes", '{');
    for (int i = 0; i < OUTCOMES; i++) {
        json_uint(w, outcome_names[i], outcomes[i]);
    }
    json_close(w, '}');
}

static void json_times(struct json_writer *w, const char *name,
                       struct report_times *t)
{
    json_open(w, name, '{');
    json_uint(w, "n", t->n);
    json_real(w, "median", ms(report_median(t)));
    json_real(w, "p99", ms(report_quantile(t, 0.99)));
    json_real(w, "max", ms(report_quantile(t, 1)));
    json_close(w, '}');
}

static void json_fault(struct json_writer *w, struct report_fault *f)
{
    static const char *const names[PHASES] = {"before", "during", "after"};
    json_open(w, NULL, '{');
    json_text(w, "fault", f->name);
    json_times(w, "write_outage_ms", &f->writes);
    json_times(w, "other_write_stall_ms", &f->writes_other);
    json_times(w, "read_outage_ms", &f->reads);
    json_times(w, "new_leader_ms", &f->leader);
    json_times(w, "recovery_ms", &f->recovery);
    for (int p = 0; p < PHASES; p++) {
        json_part(w, names[p], &f->phases[p]);
    }
    json_outcomes(w, f->outcomes);
    json_close(w, '}');
}

static void json_occurrence(struct json_writer *w, const struct report *r,
                            unsigned i)
{
    const struct fault *f = faults_at(i);
    json_open(w, NULL, '{');
    json_text(w, "fault", f->name);
    json_text(w, "cause", fault_cause(f));
    json_uint(w, "node", f->node + 1);
    json_real(w, "at_s", ms(f->begin - r->begin) / 1000);
    json_real(w, "ended_s", ms(f->ended - r->begin) / 1000);
    json_real(w, "write_outage_ms", ms(r->writes.outage[i]));
    json_real(w, "other_write_stall_ms", ms(r->writes.other[i]));
    json_real(w, "read_outage_ms", ms(r->reads.outage[i]));
    if (f->leader_ns != 0) {
        json_real(w, "new_leader_ms", ms(f->leader_ns));
    } else {
        json_null(w, "new_leader_ms");
    }
    if (f->leader_at != 0) {
        json_uint(w, "new_leader", f->successor);
    } else {
        json_null(w, "new_leader");
    }
    if (r->recovery_ns[i] != NEVER) {
        json_real(w, "recovery_ms", ms(r->recovery_ns[i]));
    } else {
        json_null(w, "recovery_ms");
    }
    json_bool(w, "at_follower", f->is_at_follower);
    json_bool(w, "observed", f->is_observed);
    if (f->result[0] != '\0') {
        json_text(w, "result", f->result);
    }
    json_close(w, '}');
}

static void json_stop(struct json_writer *w, const struct report *r)
{
    const struct report_gaps *g = report_outages(r);
    char context[REPORT_LINE_MAX];
    if (g->stop_ns > 0) {
        json_open(w, "longest_stop", '{');
        json_real(w, "ms", ms(g->stop_ns));
        json_real(w, "at_s", ms(g->stop_from - r->begin) / 1000);
        json_text(w, "context", report_stop_context(r, context));
        json_close(w, '}');
    }
}

/* With fewer values, the quartiles say nothing about the noise. */
static void json_spread(struct json_writer *w, struct report *r)
{
    if (r->medians.n >= 3) {
        json_open(w, "spread_of_seconds", '{');
        json_uint(w, "per_second", report_spread(&r->rates));
        json_real(w, "p50_ms", ms(report_spread(&r->medians)));
        json_real(w, "p99_ms", ms(report_spread(&r->p99s)));
        json_close(w, '}');
    }
}

static void json_count(struct json_writer *w, const struct report *r,
                       const char *name, enum verdict_count i)
{
    if (r->may_be_evicted &&
        (i == VERDICT_WRITES_LOST || i == VERDICT_JOBS_LOST)) {
        json_null(w, name);
    } else {
        json_uint(w, name, r->verdict.counts[i]);
    }
}

static void json_losses(struct json_writer *w, const struct report *r)
{
    if (r->verdict.has_keys) {
        json_count(w, r, "writes_lost", VERDICT_WRITES_LOST);
    }
    if (r->verdict.has_jobs) {
        json_open(w, "jobs", '{');
        for (enum verdict_count i = VERDICT_JOBS_PUSHED; i < VERDICT_COUNTS;
             i++) {
            json_count(w, r, verdict_members[i], i);
        }
        json_close(w, '}');
    }
    if (r->usage.n_evicted > 0) {
        json_uint(w, "evicted_keys", r->usage.n_evicted);
    }
}

void report_print_json(struct report *r, FILE *out)
{
    struct json_writer w = json_writer(out);
    char warning[REPORT_LINE_MAX];
    json_open(&w, NULL, '{');
    json_real(&w, "seconds", ms(r->all.ns) / 1000);
    json_part(&w, "all", &r->all);
    for (int i = 0; i < OP_KINDS; i++) {
        r->kinds[i].ns = r->all.ns;
        json_part(&w, op_names[i], &r->kinds[i]);
    }
    json_outcomes(&w, r->outcomes);
    json_uint(&w, "refused", r->n_refused);
    if (r->has_retries) {
        json_uint(&w, "retries", r->n_retries);
    }
    if (r->is_watched) {
        json_uint(&w, "leader_changes", count_changes(r));
    }
    if (r->healthy_rate > 0) {
        json_real(&w, "healthy_per_second", r->healthy_rate);
    }
    json_stop(&w, r);
    json_spread(&w, r);
    if (report_backlog(r, warning) != NULL) {
        json_real(&w, "backlog_ms", ms(r->backlog_ns));
    }
    if (r->failure != NULL) {
        json_text(&w, "failure", r->failure);
    }
    json_losses(&w, r);
    json_open(&w, "faults", '[');
    for (unsigned i = 0; i < r->faults.n; i++) {
        json_fault(&w, &r->faults.items[i]);
    }
    json_close(&w, ']');
    json_open(&w, "occurrences", '[');
    for (unsigned i = 0; i < faults_count(); i++) {
        json_occurrence(&w, r, i);
    }
    json_close(&w, ']');
    if (r->verdict.text[0] != '\0') {
        json_bool(&w, "valid", r->is_valid);
        json_text(&w, "verdict", r->verdict.text);
    }
    if (r->is_undecided) {
        json_bool(&w, "undecided", true);
    }
    report_json_settings(r, &w);
    setup_json(&r->setup, &w);
    usage_json(&r->usage, &w);
    report_json_storage(r, &w);
    json_close(&w, '}');
}
