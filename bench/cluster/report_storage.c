/* The part of the report that shows snapshots, the log, and nodes that catch
 * up. See report.h. */
#include "bench/cluster/report.h"
#include "cli/output/text.h"

enum { ON_TIME_US = 1000 };

static const char *const kinds[STORAGE_KINDS] = {"base", "delta", "merge"};

static double seconds_of(const struct report *r, uint64_t at)
{
    return at > r->begin ? (double)(at - r->begin) / 1e9 : 0;
}

/* Find for each fault when the requests started on time again after its outage.
 */
static void find_calm(const struct report *r, const struct history *h,
                      uint64_t *calm_at)
{
    size_t at = 0;
    for (unsigned i = 0; i < faults_count(); i++) {
        uint64_t end = report_outages(r)->outage_end[i];
        while (at < h->n_ops && (history_at(h, at)->start < end ||
                                 history_at(h, at)->wait_us > ON_TIME_US)) {
            at++;
        }
        calm_at[i] = at < h->n_ops ? history_at(h, at)->start : NEVER;
    }
}

/* The requests are visited from the last to the first, like the two lists. */
void report_compute_storage(struct report *r, const struct history *h)
{
    const struct storage *s = r->storage;
    unsigned n_snapshots = s->n_snapshots, n_faults = faults_count();
    uint64_t writes_from = NEVER; /* of the snapshots that ended later */
    static uint64_t calm_at[FAULTS_MAX];
    find_calm(r, h, calm_at);
    for (size_t i = h->n_ops; i-- > 0;) {
        const struct op *op = history_at(h, i);
        uint64_t due = op->end - op_latency_ns(op);
        while (n_snapshots > 0 && s->snapshots[n_snapshots - 1].to >= op->end) {
            uint64_t from = s->snapshots[--n_snapshots].from;
            writes_from = from < writes_from ? from : writes_from;
        }
        while (n_faults > 0 &&
               (faults_at(n_faults - 1)->leader_at == 0 ||
                faults_at(n_faults - 1)->leader_from > op->end)) {
            n_faults--;
        }
        if (op->outcome != OUTCOME_OK || op->end < r->begin ||
            op->end >= r->end ||
            (n_faults > 0 && due < calm_at[n_faults - 1])) {
            continue;
        }
        bool overlaps =
            op->end >= writes_from ||
            (n_snapshots > 0 && s->snapshots[n_snapshots - 1].to >= due);
        histogram_record(overlaps ? &r->in_snapshots : &r->between_snapshots,
                         op_latency_ns(op));
    }
}

static double quantile_ms(const struct histogram *latency, double q)
{
    return (double)histogram_quantile(latency, q) / 1e6;
}

/* ---- tables ---- */

void report_print_snapshots(const struct report *r, FILE *out)
{
    char peak[TEXT_NUMBER_MAX];
    if (storage_log_peak(r->storage) == 0) {
        return;
    }
    (void)fprintf(out, "Snapshots: %u", r->storage->n_snapshots);
    if (r->in_snapshots.n > 0 && r->between_snapshots.n > 0) {
        (void)fprintf(out, ", with a p99 of %.1f ms against %.1f ms otherwise",
                      quantile_ms(&r->in_snapshots, 0.99),
                      quantile_ms(&r->between_snapshots, 0.99));
    }
    (void)fprintf(out, ". Largest log: %s.\n",
                  text_bytes(peak, storage_log_peak(r->storage)));
}

static void print_node(const struct storage *s, const struct storage_node *n,
                       FILE *out)
{
    char text[TEXT_NUMBER_MAX];
    (void)fprintf(out, "%4u", (unsigned)n->now.id);
    for (enum storage_kind kind = 0; kind < STORAGE_KINDS; kind++) {
        uint64_t bytes = 0;
        unsigned count = 0;
        for (unsigned i = 0; i < s->n_snapshots; i++) {
            const struct storage_snapshot *one = &s->snapshots[i];
            if (one->node == n->now.id && one->kind == kind) {
                count++;
                bytes += one->bytes;
            }
        }
        (void)fprintf(out, " | %6u %10s", count, text_bytes(text, bytes));
    }
    (void)fprintf(out, " | %14s", text_bytes(text, n->now.used_bytes));
    (void)fprintf(out, " %10s\n", text_bytes(text, n->now.disk_bytes));
}

void report_print_storage(const struct report *r, FILE *out)
{
    const struct storage *s = r->storage;
    char fetched[TEXT_NUMBER_MAX], entries[TEXT_NUMBER_MAX];
    if (s->n_snapshots > 0) {
        (void)fputs("\nnode |  bases    written | deltas    written | merges "
                    "   written | log at the end  its files\n",
                    out);
    }
    for (unsigned i = 0; s->n_snapshots > 0 && i < s->n_nodes; i++) {
        if (s->nodes[i].n_sizes > 0) {
            print_node(s, &s->nodes[i], out);
        }
    }
    if (s->n_returns > 0) {
        (void)fputs("\nnode  back at, s  caught up by   snapshots     entries "
                    "   in ms\n",
                    out);
    }
    for (unsigned i = 0; i < s->n_returns; i++) {
        const struct storage_return *b = &s->returns[i];
        (void)fprintf(out, "%4u %11.2f  %-12s %11s %11s %8.0f\n", b->node,
                      seconds_of(r, b->from), b->by,
                      text_bytes(fetched, b->snapshot_bytes),
                      text_bytes(entries, b->entry_bytes),
                      (double)(b->to - b->from) / 1e6);
    }
}

/* ---- JSON ---- */

static void json_latency(struct json_writer *w, const char *name,
                         const struct histogram *latency)
{
    json_open(w, name, '{');
    json_uint(w, "ok", latency->n);
    json_real(w, "p50_ms", quantile_ms(latency, 0.5));
    json_real(w, "p99_ms", quantile_ms(latency, 0.99));
    json_real(w, "max_ms", quantile_ms(latency, 1));
    json_close(w, '}');
}

static void json_node(struct json_writer *w, const struct report *r,
                      const struct storage_node *n)
{
    json_open(w, NULL, '{');
    json_uint(w, "node", n->now.id);
    json_text(w, "release", n->now.release);
    json_open(w, "log", '[');
    for (unsigned i = 0; i < n->n_sizes; i++) {
        json_open(w, NULL, '{');
        json_real(w, "at_s", seconds_of(r, n->sizes[i].at));
        json_uint(w, "used_bytes", n->sizes[i].used_bytes);
        json_uint(w, "covered_bytes", n->sizes[i].covered_bytes);
        json_uint(w, "disk_bytes", n->sizes[i].disk_bytes);
        json_close(w, '}');
    }
    json_close(w, ']');
    json_close(w, '}');
}

static void json_return(struct json_writer *w, const struct report *r,
                        const struct storage_return *b)
{
    json_open(w, NULL, '{');
    json_uint(w, "node", b->node);
    json_real(w, "at_s", seconds_of(r, b->from));
    json_text(w, "by", b->by);
    json_uint(w, "snapshot_bytes", b->snapshot_bytes);
    json_uint(w, "entry_bytes", b->entry_bytes);
    json_real(w, "catch_up_ms", (double)(b->to - b->from) / 1e6);
    json_close(w, '}');
}

void report_json_storage(const struct report *r, struct json_writer *w)
{
    const struct storage *s = r->storage;
    if (storage_log_peak(s) == 0) {
        return;
    }
    json_open(w, "storage", '{');
    json_latency(w, "during_snapshots", &r->in_snapshots);
    json_latency(w, "between_snapshots", &r->between_snapshots);
    json_open(w, "snapshots", '[');
    for (unsigned i = 0; i < s->n_snapshots; i++) {
        json_open(w, NULL, '{');
        json_uint(w, "node", s->snapshots[i].node);
        json_text(w, "kind", kinds[s->snapshots[i].kind]);
        json_real(w, "at_s", seconds_of(r, s->snapshots[i].from));
        json_real(w, "ended_s", seconds_of(r, s->snapshots[i].to));
        json_uint(w, "bytes", s->snapshots[i].bytes);
        json_close(w, '}');
    }
    json_close(w, ']');
    json_open(w, "returns", '[');
    for (unsigned i = 0; i < s->n_returns; i++) {
        json_return(w, r, &s->returns[i]);
    }
    json_close(w, ']');
    json_open(w, "nodes", '[');
    for (unsigned i = 0; i < s->n_nodes; i++) {
        if (s->nodes[i].n_sizes > 0) {
            json_node(w, r, &s->nodes[i]);
        }
    }
    json_close(w, ']');
    json_close(w, '}');
}
