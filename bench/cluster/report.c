/* See report.h. */
#include "bench/cluster/report.h"

#include <stdlib.h>
#include <string.h>

#include "bench/cluster/options.h"
#include "bench/cluster/recovery.h"
#include "util/number.h"

/* Length of the parts before and after a fault. */
static const uint64_t around_ns = NS_PER_S / 2;
/* The time without a leader is known only this exactly. */
static const uint64_t margin_ns = 3 * NS_PER_MS;
/* A recovery that ends sooner after its outage is not shown. */
static const uint64_t slow_recovery_ns = 250 * NS_PER_MS;

static struct report_fault *group_of(struct report_groups *g,
                                     const struct fault *f)
{
    const char *name = g->is_by_cause ? fault_cause(f) : f->name;
    unsigned i = 0;
    while (i < g->n && strcmp(g->items[i].name, name) != 0) {
        i++;
    }
    if (i == REPORT_FAULTS_MAX) {
        die("more than %d kinds of faults", REPORT_FAULTS_MAX);
    }
    if (i == g->n) {
        g->items[g->n++].name = name;
    }
    return &g->items[i];
}

static void add_time(struct report_times *t, uint64_t ns)
{
    if (t->ns == NULL) {
        t->ns = calloc(FAULTS_MAX, sizeof *t->ns);
        if (t->ns == NULL) {
            die("no memory for the report");
        }
    }
    t->ns[t->n++] = ns;
}

static int compare(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return *x < *y ? -1 : *x > *y;
}

uint64_t report_quantile(struct report_times *t, double q)
{
    size_t rank = (size_t)(q * t->n + 0.999999);
    if (t->n == 0) {
        return 0;
    }
    qsort(t->ns, t->n, sizeof *t->ns, compare);
    return t->ns[rank > 0 ? rank - 1 : 0];
}

uint64_t report_median(struct report_times *t)
{
    uint64_t low = report_quantile(t, 0.5);
    return t->n == 0 ? 0 : low + (t->ns[t->n / 2] - low) / 2;
}

uint64_t report_spread(struct report_times *t)
{
    return report_quantile(t, 0.75) - report_quantile(t, 0.25);
}

static void measure_seconds(struct report *r, const struct history *h)
{
    static struct histogram latency;
    size_t n = r->all.ns / NS_PER_S, at = 0;
    uint64_t *values = calloc(3 * n + 1, sizeof *values);
    if (values == NULL) {
        die("no memory for the report");
    }
    r->rates.ns = values;
    r->medians.ns = values + n;
    r->p99s.ns = values + 2 * n;
    for (size_t second = 1; second <= n; second++) {
        histogram_reset(&latency);
        for (; at < h->n_ops &&
               history_at(h, at)->end < r->begin + second * NS_PER_S;
             at++) {
            const struct op *op = history_at(h, at);
            if (op->end >= r->begin && op->outcome == OUTCOME_OK) {
                histogram_record(&latency, op_latency_ns(op));
            }
        }
        r->rates.ns[r->rates.n++] = latency.n;
        if (latency.n > 0) {
            r->medians.ns[r->medians.n++] = histogram_quantile(&latency, 0.5);
            r->p99s.ns[r->p99s.n++] = histogram_quantile(&latency, 0.99);
        }
    }
}

static void add_latency(struct report_part *part, const struct op *op)
{
    histogram_record(&part->latency, op_latency_ns(op));
}

/* Count a request for the fault that began before its end, and for the next
 * one. */
static void add_to_faults(struct report_groups *g, const struct op *op,
                          int current)
{
    const struct fault *f = current >= 0 ? faults_at((unsigned)current) : NULL;
    const struct fault *next = (unsigned)(current + 1) < faults_count()
                                   ? faults_at((unsigned)(current + 1))
                                   : NULL;
    if (f != NULL) {
        struct report_fault *of = group_of(g, f);
        of->outcomes[op->outcome]++;
        if (op->outcome == OUTCOME_OK && op->end < f->ended) {
            add_latency(&of->phases[PHASE_DURING], op);
        } else if (op->outcome == OUTCOME_OK &&
                   op->end < f->ended + around_ns) {
            add_latency(&of->phases[PHASE_AFTER], op);
        }
    }
    if (next != NULL && op->outcome == OUTCOME_OK &&
        (f == NULL || op->end >= f->ended) &&
        op->end + around_ns >= next->begin) {
        add_latency(&group_of(g, next)->phases[PHASE_BEFORE], op);
    }
}

static bool is_outage(const struct fault *f, uint64_t from, uint64_t to)
{
    return f->leader_at == 0 || (from <= f->leader_at + margin_ns &&
                                 to + margin_ns >= f->leader_from);
}

/* Extend the longest time without success by the one that ends now. */
static void close_gap(struct report_gaps *gaps, uint64_t *last, int current,
                      uint64_t now)
{
    if (now - *last > gaps->stop_ns) {
        gaps->stop_from = *last;
        gaps->stop_ns = now - *last;
        gaps->stop_fault = current >= 0 ? faults_at((unsigned)current) : NULL;
    }
    if (current >= 0) {
        uint64_t *longest = is_outage(faults_at((unsigned)current), *last, now)
                                ? &gaps->outage[current]
                                : &gaps->other[current];
        if (now - *last > *longest) {
            *longest = now - *last;
            if (longest == &gaps->outage[current]) {
                gaps->outage_end[current] = now;
            }
        }
    }
    /* One outage can span several changes of leader. */
    for (int i = current - 1;
         i >= 0 && faults_at((unsigned)i)->leader_at > *last; i--) {
        if (now - *last > gaps->outage[i]) {
            gaps->outage[i] = now - *last;
            gaps->outage_end[i] = now;
        }
    }
    *last = now;
}

static uint64_t shorter(uint64_t ns)
{
    return ns < around_ns ? ns : around_ns;
}

static void summarize_faults(const struct report *r, struct report_groups *g)
{
    uint64_t healthy_from = r->begin;
    for (unsigned i = 0; i < faults_count(); i++) {
        const struct fault *f = faults_at(i);
        struct report_fault *of = group_of(g, f);
        add_time(&of->writes, r->writes.outage[i]);
        add_time(&of->writes_other, r->writes.other[i]);
        add_time(&of->reads, r->reads.outage[i]);
        if (r->recovery_ns[i] != NEVER) {
            add_time(&of->recovery, r->recovery_ns[i]);
        }
        of->n_changes += f->leader_at != 0;
        if (f->leader_ns != 0) {
            add_time(&of->leader, f->leader_ns);
        }
        of->phases[PHASE_BEFORE].ns += shorter(f->begin - healthy_from);
        of->phases[PHASE_DURING].ns += f->ended - f->begin;
        healthy_from = f->ended;
        of->phases[PHASE_AFTER].ns += shorter(
            (i + 1 < faults_count() ? faults_at(i + 1)->begin : r->end) -
            f->ended);
    }
}

/* An outage counts from the last success, which can precede the fault. */
uint64_t report_recovery_begin(const struct report *r, unsigned fault)
{
    const struct report_gaps *g = report_outages(r);
    const struct fault *f = faults_at(fault);
    uint64_t from = g->outage_end[fault] - g->outage[fault];
    return f->leader_at != 0 && from != 0 &&
                   (from < f->begin || fault_is_of_storage(f))
               ? from
               : f->begin;
}

/* The shortest possible recovery. If the leader stayed, the longest gap can be
 * any stall of the machine, so only its length counts. */
static uint64_t recovery_min_ns(const struct report *r, unsigned fault)
{
    const struct report_gaps *g = report_outages(r);
    return faults_at(fault)->leader_at == 0
               ? g->outage[fault]
               : number_excess(g->outage_end[fault],
                               report_recovery_begin(r, fault));
}

bool report_shows_recovery(const struct report *r, unsigned fault)
{
    return r->healthy_rate > 0 &&
           (fault_is_sickness(faults_at(fault)) ||
            r->recovery_ns[fault] >
                recovery_min_ns(r, fault) + slow_recovery_ns);
}

/* Look first at the time until the repair, because a restart can cause a second
 * drop of the rate. */
static void find_recoveries(struct report *r, const struct history *h)
{
    unsigned n = faults_count();
    r->healthy_rate =
        n > 0 ? recovery_rate(h, r->begin, faults_at(0)->begin) : 0;
    if (r->wanted_rate > 0 && r->healthy_rate > r->wanted_rate) {
        r->healthy_rate = r->wanted_rate;
    }
    for (unsigned i = 0; i < n; i++) {
        uint64_t from = report_recovery_begin(r, i);
        uint64_t ns = recovery_ns(h, r->healthy_rate, from, faults_at(i)->end);
        if (ns == NEVER) {
            ns = recovery_ns(h, r->healthy_rate, from,
                             i + 1 < n ? faults_at(i + 1)->begin : r->end);
        }
        r->recovery_ns[i] = number_max(ns, recovery_min_ns(r, i));
    }
}

/* current is the last fault that began before the request ended. */
static bool is_refused(const struct op *op, int current)
{
    const struct fault *f = current >= 0 ? faults_at((unsigned)current) : NULL;
    return op->outcome != OUTCOME_OK && op->result == RESULT_REFUSED &&
           (f == NULL || op->start > f->ended + around_ns ||
            strcmp(f->name, "none") == 0);
}

void report_compute(struct report *r, const struct history *h)
{
    uint64_t last_write = r->begin, last_read = r->begin;
    bool has_reads = false;
    int current = -1; /* the last fault that has begun */
    r->all.ns = r->end - r->begin;
    r->causes.is_by_cause = true;
    for (size_t i = 0; i < h->n_ops; i++) {
        const struct op *op = history_at(h, i);
        while ((unsigned)(current + 1) < faults_count() &&
               faults_at((unsigned)(current + 1))->begin <= op->end) {
            current++;
        }
        r->n_refused += op->start < r->end && is_refused(op, current);
        if (op->end < r->begin || op->end >= r->end) {
            continue;
        }
        r->outcomes[op->outcome]++;
        r->has_writes |= op_is_write(op);
        has_reads |= !op_is_write(op);
        if (op->outcome == OUTCOME_OK) {
            r->backlog_ns =
                number_max(r->backlog_ns, op->wait_us * UINT64_C(1000));
            add_latency(&r->all, op);
            add_latency(&r->kinds[op->kind], op);
            if (op_is_write(op)) {
                close_gap(&r->writes, &last_write, current, op->end);
            } else {
                close_gap(&r->reads, &last_read, current, op->end);
            }
        }
        add_to_faults(&r->faults, op, current);
        add_to_faults(&r->causes, op, current);
    }
    if (r->has_writes) {
        close_gap(&r->writes, &last_write, current, r->end);
    }
    if (has_reads) {
        close_gap(&r->reads, &last_read, current, r->end);
    }
    measure_seconds(r, h);
    find_recoveries(r, h);
    report_compute_storage(r, h);
    summarize_faults(r, &r->faults);
    summarize_faults(r, &r->causes);
}

void report_weigh_evictions(struct report *r)
{
    uint64_t *n = r->verdict.counts;
    if (r->is_valid || r->usage.n_evicted == 0) {
        return;
    }
    r->may_be_evicted = true;
    /* An eviction neither repeats nor invents a job. */
    r->is_undecided = n[VERDICT_JOBS_TWICE] + n[VERDICT_JOBS_INVENTED] == 0;
    (void)snprintf(r->verdict.text, sizeof r->verdict.text,
                   "It cannot tell evicted keys from lost ones.\n");
    if (r->failure == NULL) {
        r->failure = "the server has evicted keys, so losses cannot be "
                     "counted; raise its maxmemory, or use an empty server";
    }
}

const char *report_verdict(const struct report *r)
{
    bool has_jobs = r->verdict.has_jobs;
    if (r->verdict.text[0] == '\0') {
        return r->options->out == NULL
                   ? "Not checked: add --out DIR to check for lost writes"
                   : "Not checked: the history was not saved, or its check "
                     "did not finish";
    }
    if (r->is_undecided && r->may_be_evicted) {
        return "Undecided: the server has evicted keys";
    }
    if (r->is_undecided) {
        return r->verdict.counts[VERDICT_JOBS_QUEUED] > 0
                   ? "Undecided: the lists were not drained"
                   : "Undecided: the check took too many steps";
    }
    if (!r->is_valid) {
        return "FAILED: the history did not pass its check";
    }
    if (r->failure != NULL) {
        return has_jobs
                   ? "Incomplete run, but the recorded history has passed"
                   : "Incomplete run, but the recorded history is linearizable";
    }
    if (r->verdict.counts[VERDICT_JOBS_TAKEN] > 0) {
        return "Passed, but pops with an unknown outcome may have taken jobs";
    }
    if (has_jobs && r->verdict.counts[VERDICT_JOBS_PUSHED] == 0) {
        return "Passed, but no job was pushed";
    }
    return !has_jobs ? "Linearizable: no acknowledged write was lost"
           : r->verdict.has_keys
               ? "Linearizable: no acknowledged write or job was lost"
               : "Passed: each acknowledged job was delivered once";
}

const struct report_gaps *report_outages(const struct report *r)
{
    return r->has_writes ? &r->writes : &r->reads;
}

unsigned report_worst_fault(const struct report *r)
{
    const uint64_t *outages = report_outages(r)->outage;
    unsigned worst = 0;
    for (unsigned i = 1; i < faults_count(); i++) {
        worst = outages[i] > outages[worst] ? i : worst;
    }
    return worst;
}

/* The part of a fault that a time falls into; NULL: none. The benchmark does
 * not know when the repair of an observed fault began. */
static const char *part_of(const struct fault *f, uint64_t from, uint64_t to)
{
    if (f == NULL || strcmp(f->name, "none") == 0 ||
        from > f->ended + around_ns) {
        return NULL;
    }
    return f->leader_at != 0 && is_outage(f, from, to) ? "change of leader"
           : from >= f->ended                          ? "just after the repair"
           : !f->is_observed && f->end != 0 && from >= f->end
               ? "during the repair"
               : "during the fault";
}

static const char *work_of(const struct storage *s, uint64_t from, uint64_t to)
{
    for (unsigned i = 0; i < s->n_returns; i++) {
        if (s->returns[i].from < to && s->returns[i].to > from) {
            return "; a node caught up";
        }
    }
    for (unsigned i = 0; i < s->n_snapshots; i++) {
        if (s->snapshots[i].from < to && s->snapshots[i].to > from) {
            return "; a node wrote a snapshot";
        }
    }
    return "";
}

const char *report_stop_context(const struct report *r,
                                char out[REPORT_LINE_MAX])
{
    const struct report_gaps *g = report_outages(r);
    const struct fault *f = g->stop_fault;
    uint64_t from = g->stop_from, to = from + g->stop_ns;
    const char *part = part_of(f, from, to),
               *work = work_of(r->storage, from, to);
    if (part == NULL) {
        (void)snprintf(out, REPORT_LINE_MAX, "no known fault%s", work);
    } else {
        (void)snprintf(out, REPORT_LINE_MAX, "%s, node %u: %s%s",
                       fault_cause(f), f->node + 1, part, work);
    }
    return out;
}

bool report_recovery(const struct report *r, char out[REPORT_LINE_MAX])
{
    unsigned n = faults_count(), worst = n;
    for (unsigned i = 0; i < n; i++) {
        if (report_shows_recovery(r, i) &&
            (worst == n || r->recovery_ns[i] > r->recovery_ns[worst])) {
            worst = i;
        }
    }
    if (worst == n) {
        return false;
    }
    const struct fault *f = faults_at(worst);
    uint64_t ns = r->recovery_ns[worst];
    if (ns == NEVER) {
        (void)snprintf(out, REPORT_LINE_MAX,
                       "90%% of the rate did not come back (%s, node %u)",
                       fault_cause(f), f->node + 1);
    } else {
        bool is_late = !f->is_observed && f->end != 0 && f->begin + ns > f->end;
        (void)snprintf(
            out, REPORT_LINE_MAX,
            "90%% of the rate was back within %.0f ms (%s, node %u%s)",
            (double)ns / 1e6, fault_cause(f), f->node + 1,
            is_late ? ", after the repair" : "");
    }
    return true;
}

const char *report_backlog(const struct report *r, char out[REPORT_LINE_MAX])
{
    double n_ended = 0, seconds = (double)r->all.ns / (double)NS_PER_S;
    for (int i = 0; i < OUTCOMES; i++) {
        n_ended += (double)r->outcomes[i];
    }
    /* If the cluster kept up before its faults, their outage is the cause of
     * the requests that are missing, and a lower rate is no remedy. */
    double excused_s = r->healthy_rate >= RECOVERY_SHARE * r->wanted_rate
                           ? (double)report_outages(r)->stop_ns / 1e9
                           : 0;
    if (n_ended < r->wanted_rate * (seconds - excused_s - 1)) {
        (void)snprintf(out, REPORT_LINE_MAX,
                       "the run reached %.0f of %.0f requests per second, so "
                       "the latencies include a backlog",
                       n_ended / seconds, r->wanted_rate);
        return "lower --rate";
    }
    if (r->backlog_ns <= NS_PER_S) {
        return NULL;
    }
    uint64_t outage = faults_count() > 0
                          ? report_outages(r)->outage[report_worst_fault(r)]
                          : 0;
    (void)snprintf(out, REPORT_LINE_MAX,
                   "the latencies include a backlog of up to %.1f s in the "
                   "benchmark",
                   (double)r->backlog_ns / (double)NS_PER_S);
    return r->backlog_ns <= outage + outage / 10
               ? "these requests waited for the end of an outage"
               : "unless a node was slow, lower --rate or use an idle machine";
}
