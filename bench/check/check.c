/* Check every key, and explain the first violation; see check.h.
 *
 * Most violations are anomalies that anomaly.c proves by two or three
 * operations. The search decides about keys without such, and its violations
 * are explained like this: a part of a linearizable history is linearizable if
 * it keeps all writes, some of them with an unknown outcome. So the explanation
 * begins with the shortest violating part in time. Then operations are taken
 * back, reads entirely and writes by making their outcome unknown, while it
 * stays a violation. */
#include "bench/check/check.h"

#include <stdlib.h>
#include <string.h>

/* The search of a normal history takes about one step for an operation. */
enum { STEPS_MIN = 1000 * 1000, STEPS_PER_OP = 20, TRIES_MAX = 400 };

/* One key, with space for a changed copy of its operations. */
struct key {
    const struct history_op *ops;
    size_t n;
    struct linear_op *copy;
    bool *taken_back;
};

static int prepare(struct key *k, const struct history_op *ops, size_t n)
{
    *k = (struct key){
        .ops = ops,
        .n = n,
        .copy = calloc(n + 1, sizeof *k->copy),
        .taken_back = calloc(n + 1, sizeof *k->taken_back),
    };
    return k->copy == NULL || k->taken_back == NULL ? ERR_NOMEM : 0;
}

static void release(struct key *k)
{
    free(k->copy);
    free(k->taken_back);
}

static bool is_done(const struct linear_op *op)
{
    return op->returned != LINEAR_NEVER;
}

/* Whether op changes nothing if its outcome is unknown. */
static bool is_read(const struct linear_op *op)
{
    return op->kind == LINEAR_GET ||
           (op->kind == LINEAR_CAS && is_done(op) && op->result == 0);
}

/* Check the operations as they were known at this time, without those that are
 * taken back. */
static enum linear_result check_until(struct key *k, uint64_t time)
{
    size_t n = 0;

    for (size_t i = 0; i < k->n; i++) {
        struct linear_op op = k->ops[i].op;
        bool known = is_done(&op) && op.returned <= time && !k->taken_back[i];
        if (op.invoked > time || (!known && is_read(&op))) {
            continue;
        }
        op.returned = known ? op.returned : LINEAR_NEVER;
        k->copy[n++] = op;
    }
    return linear_check(k->copy, n, (struct linear_state){false, 0, 0},
                        STEPS_MIN + STEPS_PER_OP * (uint64_t)n);
}

/* The first time at which the history is a violation. */
static uint64_t violation_time(struct key *k)
{
    uint64_t low = 0, high = 2 * k->n; /* no violation at low, one at high */

    while (high - low > 1) {
        uint64_t middle = low + (high - low) / 2;
        if (check_until(k, middle) == LINEAR_NO) {
            high = middle;
        } else {
            low = middle;
        }
    }
    return high;
}

/* Take back or restore these operations; the number that changed. */
static size_t take_back(struct key *k, const size_t *ops, size_t n, bool back)
{
    size_t changed = 0;

    for (size_t i = 0; i < n; i++) {
        changed += k->taken_back[ops[i]] != back;
        k->taken_back[ops[i]] = back;
    }
    return changed;
}

/* Take back what the violation does not need: large parts first. The rest, by
 * start, is left in ops. */
static size_t shrink(struct key *k, uint64_t time, size_t *ops)
{
    size_t n = 0, left = 0;
    unsigned tries = 0;

    for (size_t i = 0; i < k->n; i++) {
        if (is_done(&k->ops[i].op) && k->ops[i].op.returned <= time) {
            ops[n++] = i;
        }
    }
    for (size_t part = n; part > 0; part = part == 1 ? 0 : (part + 1) / 2) {
        left = 0;
        for (size_t at = 0; at < n; at += part) {
            size_t size = n - at < part ? n - at : part;
            (void)take_back(k, &ops[at], size, true);
            if (tries >= TRIES_MAX ||
                (tries++, check_until(k, time)) != LINEAR_NO) {
                (void)take_back(k, &ops[at], size, false);
                memmove(&ops[left], &ops[at], size * sizeof *ops);
                left += size;
            }
        }
        n = left;
    }
    return n;
}

/* Keep n operations as the first violation. */
static int keep(struct check_report *report, const struct history_op **ops,
                size_t n)
{
    free(report->violation);
    report->n_violation = n;
    report->violation = calloc(n + 1, sizeof *report->violation);
    if (report->violation == NULL) {
        report->n_violation = 0;
        return ERR_NOMEM;
    }
    memcpy(report->violation, ops, n * sizeof *ops);
    return 0;
}

/* Explain what the search found, if it ended before *first. */
static int explain(struct key *k, struct check_report *report, uint64_t *first)
{
    size_t *left = calloc(k->n + 1, sizeof *left);
    const struct history_op **ops = calloc(k->n + 1, sizeof *ops);
    int rc = left == NULL || ops == NULL ? ERR_NOMEM : 0;

    if (rc == 0) {
        uint64_t time = violation_time(k), end = 0;
        for (size_t i = 0; i < k->n; i++) {
            end = k->ops[i].op.returned == time ? k->ops[i].end : end;
        }
        if (end < *first) {
            size_t n = shrink(k, time, left);
            for (size_t i = 0; i < n; i++) {
                ops[i] = &k->ops[left[i]];
            }
            *first = end;
            rc = keep(report, ops, n);
        }
    }
    free(left);
    free(ops);
    return rc;
}

static int search_key(const struct history_op *ops, size_t n,
                      struct check_report *report, uint64_t *first)
{
    enum linear_result result;
    struct key k;
    int rc = prepare(&k, ops, n);

    if (rc == 0) {
        result = check_until(&k, UINT64_MAX);
        report->n_undecided += result == LINEAR_UNDECIDED;
        report->n_wrong += result == LINEAR_NO;
        rc = result == LINEAR_NO ? explain(&k, report, first) : 0;
    }
    release(&k);
    return rc;
}

static int by_start(const void *x, const void *y)
{
    const struct history_op *const *a = x, *const *b = y;

    return (*a)->op.invoked < (*b)->op.invoked ? -1 : 1;
}

static void count_increments(const struct history_op *ops, size_t n,
                             struct check_report *report)
{
    int64_t n_increments = 0, highest = 0;

    if (!history_is_counter(ops, n)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const struct linear_op *op = &ops[i].op;
        if (op->kind != LINEAR_ADD && op->kind != LINEAR_GET) {
            return;
        }
        n_increments += is_done(op) && op->kind == LINEAR_ADD;
        if (is_done(op) && !op->absent && op->result > highest) {
            highest = op->result;
        }
    }
    report->n_increments += (uint64_t)n_increments;
    report->n_counted += (uint64_t)highest;
    report->n_inexact += highest != n_increments;
}

static int check_key(const struct history *h, const struct history_op *ops,
                     size_t n, struct check_report *report, uint64_t *first,
                     struct err_info *info)
{
    struct anomalies a = {0}, *sum = &report->anomalies;
    int rc = anomalies_count(h, ops, n, &a, info);

    if (rc != 0) {
        return rc;
    }
    report->n_keys++;
    count_increments(ops, n, report);
    if (a.first[0] == NULL) {
        rc = search_key(ops, n, report, first);
    } else {
        size_t n_first = 0;
        const struct history_op *found[3];
        for (size_t i = 0; i < 3; i++) {
            if (a.first[i] != NULL) {
                found[n_first++] = a.first[i];
            }
        }
        qsort(found, n_first, sizeof *found, by_start);
        report->n_wrong++;
        if (a.first_end < *first) {
            *first = a.first_end;
            rc = keep(report, found, n_first);
        }
    }
    sum->lost += a.lost;
    sum->duplicated += a.duplicated;
    sum->stale += a.stale;
    sum->invented += a.invented;
    return rc == 0 ? 0 : err_set(info, rc, "out of memory");
}

int check_history(const struct history *h, struct check_report *report,
                  struct err_info *info)
{
    uint64_t first = UINT64_MAX;
    int rc = 0;

    *report = (struct check_report){0};
    if (jobs_count(h->jobs, &report->jobs) != 0) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    for (size_t i = 0; i < h->n_ops && rc == 0;) {
        size_t n = history_key_size(h, i);
        rc = check_key(h, &h->ops[i], n, report, &first, info);
        i += n;
    }
    return rc;
}

bool check_is_exact(const struct history *h, const struct check_report *report)
{
    return h->n_unknown == 0 && report->n_inexact == 0;
}

void check_report_free(struct check_report *report)
{
    free(report->violation);
}
