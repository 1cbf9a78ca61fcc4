/* The report of a check as text and as JSON; see check.h. */
#include <inttypes.h>
#include <stdlib.h>

#include "bench/check/check.h"

enum { PRINTED_OPS_MAX = 20 };

/* The text of a value: for counters, the number itself. */
static const char *value_text(const struct history *h, bool counter,
                              int64_t value, char out[HISTORY_SHOWN_MAX])
{
    if (counter) {
        snprintf(out, HISTORY_SHOWN_MAX, "%" PRId64, value);
    } else {
        history_show(h, value, out);
    }
    return out;
}

static void print_op(const struct history *h, const struct history_op *op,
                     bool counter, uint64_t begin, FILE *out)
{
    char a[HISTORY_SHOWN_MAX], b[HISTORY_SHOWN_MAX];

    fprintf(out, "  %12.6f  %12.6f  %6" PRIu32 "  %8zu  ",
            (double)(op->start - begin) / 1e6, (double)(op->end - begin) / 1e6,
            op->client, op->line);
    switch (op->op.kind) {
    case LINEAR_GET:
        fprintf(out, "get -> %s\n",
                op->op.absent ? "no key"
                              : value_text(h, counter, op->op.result, a));
        break;
    case LINEAR_SET:
        fprintf(out, "set %s\n", value_text(h, counter, op->op.argument, a));
        break;
    case LINEAR_CAS:
        fprintf(out, "cas %s to %s -> %s\n",
                value_text(h, counter, op->op.expected, a),
                value_text(h, counter, op->op.argument, b),
                op->op.result == 1 ? "true" : "false");
        break;
    case LINEAR_ADD:
        fprintf(out, "incr -> %" PRId64 "\n", op->op.result);
        break;
    default:
        fprintf(out, "del%s\n",
                op->op.result == LINEAR_ANY ? ""
                : op->op.result == 1        ? " -> true"
                                            : " -> false");
        break;
    }
}

static void print_violation(const struct history *h,
                            const struct check_report *report, FILE *out)
{
    const struct history_op *first = report->violation[0];
    uint64_t begin = first->start, end = 0;
    char key[HISTORY_SHOWN_MAX];
    bool counter = false;

    for (size_t i = 0; i < report->n_violation; i++) {
        const struct history_op *op = report->violation[i];
        end = op->end > end ? op->end : end;
    }
    for (size_t i = 0; i < h->n_ops; i++) {
        if (h->ops[i].key == first->key) {
            counter = history_is_counter(&h->ops[i], history_key_size(h, i));
            break;
        }
    }
    history_show(h, first->key, key);
    fprintf(out,
            "\nThe first violation: no order of the operations on key %s gives "
            "these results.\n\n  %12s  %12s  %6s  %8s\n",
            key, "start ms", "end ms", "client", "line");
    for (size_t i = 0; i < report->n_violation && i < PRINTED_OPS_MAX; i++) {
        print_op(h, report->violation[i], counter, begin, out);
    }
    if (report->n_violation > PRINTED_OPS_MAX) {
        fprintf(out, "  and %zu more\n", report->n_violation - PRINTED_OPS_MAX);
    }
    for (size_t i = 0; i < h->n_faults; i++) {
        const struct history_fault *f = &h->faults[i];
        if (f->start <= end && f->end >= begin) {
            fprintf(out, "  %12.6f  %12.6f  fault: %s",
                    ((double)f->start - (double)begin) / 1e6,
                    ((double)f->end - (double)begin) / 1e6,
                    history_show(h, f->name, key));
            fprintf(out, f->node < 0 ? "\n" : " of node %" PRId64 "\n",
                    f->node);
        }
    }
}

static void print_jobs(const struct jobs_report *j, FILE *out)
{
    static const char *const labels[JOBS_VERDICTS] = {
        "jobs lost", "jobs delivered twice", "jobs never pushed"};

    fprintf(out, "jobs pushed                %" PRIu64 "\n", j->n_pushed);
    for (int i = 0; i < JOBS_VERDICTS; i++) {
        fprintf(out, "%-26s %" PRIu64, labels[i], j->n_wrong[i]);
        if (j->lines[i] != 0) {
            fprintf(out, ", such as that of line %zu", j->lines[i]);
        }
        fputc('\n', out);
    }
    if (j->n_unknown_pops > 0) {
        fprintf(out,
                "unknown pops               %" PRIu64 "\n"
                "jobs of unknown pops       %" PRIu64 "\n",
                j->n_unknown_pops, j->n_taken);
    }
    if (j->n_queued > 0) {
        fprintf(out, "jobs not drained           %" PRIu64 "\n", j->n_queued);
    }
}

static void print_keys(const struct check_report *report, FILE *out)
{
    const struct anomalies *a = &report->anomalies;

    fprintf(out,
            "acknowledged writes lost   %" PRIu64 "\n"
            "increments applied twice   %" PRIu64 "\n"
            "stale reads                %" PRIu64 "\n"
            "values never written       %" PRIu64 "\n"
            "linearizable               %s",
            a->lost, a->duplicated, a->stale, a->invented,
            report->n_wrong > 0       ? "no"
            : report->n_undecided > 0 ? "undecided"
                                      : "yes");
    if (report->n_wrong > 0) {
        fprintf(out, ": %zu keys are not", report->n_wrong);
    }
    if (report->n_undecided > 0) {
        fprintf(out, "; %zu keys took too many steps", report->n_undecided);
    }
    fputc('\n', out);
}

void check_print(const struct history *h, const struct check_report *report,
                 bool with_exact, FILE *out)
{
    fprintf(out,
            "%zu operations on %zu keys: %zu ok, %zu errors, %zu unknown; "
            "%zu faults\n",
            h->n_ok + h->n_error + h->n_unknown,
            report->n_keys + report->jobs.n_lists, h->n_ok, h->n_error,
            h->n_unknown, h->n_faults);
    if (report->n_keys > 0 || report->jobs.n_lists == 0) {
        print_keys(report, out);
    }
    if (report->jobs.n_lists > 0) {
        print_jobs(&report->jobs, out);
    }
    if (with_exact) {
        fprintf(out,
                "exact                      %s: %zu unknown; %" PRIu64
                " increments acknowledged, %" PRIu64 " counted\n",
                check_is_exact(h, report) ? "yes" : "no", h->n_unknown,
                report->n_increments, report->n_counted);
    }
    if (report->n_violation > 0) {
        print_violation(h, report, out);
    }
}

/* Print the member "text", so that one check serves a program and a person. */
static void print_text_member(const struct history *h,
                              const struct check_report *report,
                              bool with_exact, FILE *out)
{
    char *text = NULL;
    size_t size = 0;
    FILE *f = open_memstream(&text, &size);

    if (f == NULL) {
        return;
    }
    check_print(h, report, with_exact, f);
    if (fclose(f) == 0) {
        fputs(",\"text\":\"", out);
        for (size_t i = 0; i < size; i++) {
            unsigned char c = (unsigned char)text[i];
            if (c < ' ' || c > '~' || c == '"' || c == '\\') {
                fprintf(out, "\\u%04x", c);
            } else {
                fputc(c, out);
            }
        }
        fputc('"', out);
    }
    free(text);
}

void check_print_json(const struct history *h,
                      const struct check_report *report, bool with_exact,
                      FILE *out)
{
    const struct anomalies *a = &report->anomalies;

    fprintf(out,
            "{\"keys\":%zu,\"ok\":%zu,\"error\":%zu,\"unknown\":%zu,"
            "\"lost\":%" PRIu64 ",\"duplicated\":%" PRIu64 ",\"stale\":%" PRIu64
            ",\"invented\":%" PRIu64
            ",\"linearizable\":%s,\"violation_lines\":[",
            report->n_keys, h->n_ok, h->n_error, h->n_unknown, a->lost,
            a->duplicated, a->stale, a->invented,
            report->n_wrong > 0       ? "false"
            : report->n_undecided > 0 ? "null"
                                      : "true");
    for (size_t i = 0; i < report->n_violation; i++) {
        fprintf(out, "%s%zu", i == 0 ? "" : ",", report->violation[i]->line);
    }
    fputc(']', out);
    if (report->jobs.n_lists > 0) {
        const struct jobs_report *j = &report->jobs;
        fprintf(out,
                ",\"jobs\":{\"pushed\":%" PRIu64 ",\"lost\":%" PRIu64
                ",\"delivered_twice\":%" PRIu64 ",\"never_pushed\":%" PRIu64
                ",\"of_unknown_pops\":%" PRIu64 ",\"not_drained\":%" PRIu64
                ",\"unknown_pops\":%" PRIu64 "}",
                j->n_pushed, j->n_wrong[JOBS_LOST], j->n_wrong[JOBS_TWICE],
                j->n_wrong[JOBS_INVENTED], j->n_taken, j->n_queued,
                j->n_unknown_pops);
    }
    if (with_exact) {
        fprintf(out,
                ",\"exact\":%s,\"increments\":%" PRIu64 ",\"counted\":%" PRIu64,
                check_is_exact(h, report) ? "true" : "false",
                report->n_increments, report->n_counted);
    }
    print_text_member(h, report, with_exact, out);
    fputs("}\n", out);
}
