/* Anomalies of one key; see anomaly.h.
 *
 * An operation that found value v is wrong if a write had begun after the write
 * of v had ended, and had ended before the operation began. The newest write
 * that ended before a given time comes from a table in order of ends. */
#include "bench/check/anomaly.h"

#include <stdlib.h>

/* How many later operations are searched for a write that one did not find. */
enum { LATER_OPS_MAX = 1000 };

struct write {
    int64_t value;
    size_t op;
    uint64_t end; /* UINT64_MAX: unknown, and nobody saw the value */
    const struct history_op *cas; /* that replaced the value */
};

struct ended {
    uint64_t end;
    size_t newest; /* that began last, of all that ended until now */
};

struct key {
    const struct history_op *ops; /* by start */
    size_t n;
    struct write *writes; /* set and cas, by value */
    size_t n_writes;
    struct ended *ended; /* acknowledged set, cas and del, by end */
    size_t n_ended;
    uint64_t *del_end; /* latest end of a del among ops[0..i] */
    bool *lost;
};

static bool is_done(const struct linear_op *op)
{
    return op->returned != LINEAR_NEVER;
}

/* Record the contradiction if it is the first. x may be NULL. */
static void note(struct anomalies *a, const struct history_op *x,
                 const struct history_op *y, const struct history_op *last)
{
    if (a->first[0] == NULL || last->end < a->first_end) {
        a->first[0] = last;
        a->first[1] = y;
        a->first[2] = x;
        a->first_end = last->end;
    }
}

static bool may_write(const struct linear_op *op)
{
    return op->kind == LINEAR_SET ||
           (op->kind == LINEAR_CAS && (!is_done(op) || op->result == 1));
}

static int by_value(const void *x, const void *y)
{
    const struct write *a = x, *b = y;

    return a->value < b->value ? -1 : a->value > b->value;
}

static int by_end(const void *x, const void *y)
{
    const struct ended *a = x, *b = y;

    return a->end < b->end ? -1 : a->end > b->end;
}

static struct write *find_write(const struct key *k, int64_t value)
{
    struct write wanted = {.value = value};

    return k->n_writes == 0 ? NULL
                            : bsearch(&wanted, k->writes, k->n_writes,
                                      sizeof wanted, by_value);
}

static int check_unique(const struct history *h, const struct key *k,
                        struct err_info *info)
{
    for (size_t i = 1; i < k->n_writes; i++) {
        if (k->writes[i].value == k->writes[i - 1].value) {
            size_t a = k->ops[k->writes[i - 1].op].line;
            size_t b = k->ops[k->writes[i].op].line;
            char key[HISTORY_SHOWN_MAX];
            return err_set(info, ERR_INVALID,
                           "line %zu: the value was also written to key %s by "
                           "line %zu; give each write a value of its own",
                           a > b ? a : b, history_show(h, k->ops[0].key, key),
                           a > b ? b : a);
        }
    }
    return 0;
}

/* An unknown write that was seen ended before the first that saw it. */
static void end_unknown_writes(const struct key *k)
{
    int64_t value;

    for (size_t i = 0; i < k->n; i++) {
        const struct linear_op *op = &k->ops[i].op;
        struct write *w =
            linear_observed(op, &value) ? find_write(k, value) : NULL;
        if (w != NULL && !is_done(&k->ops[w->op].op) && op->returned < w->end) {
            w->end = op->returned;
        }
    }
}

static int index_key(const struct history *h, struct key *k,
                     struct err_info *info)
{
    uint64_t del_end = 0;
    int rc;

    for (size_t i = 0; i < k->n; i++) {
        const struct linear_op *op = &k->ops[i].op;
        if (may_write(op)) {
            k->writes[k->n_writes++] = (struct write){
                op->argument, i, is_done(op) ? op->returned : UINT64_MAX, NULL};
        }
        if (is_done(op) &&
            (may_write(op) || (op->kind == LINEAR_DEL && op->result != 0))) {
            k->ended[k->n_ended++] = (struct ended){op->returned, i};
        }
        if (op->kind == LINEAR_DEL) {
            uint64_t end = is_done(op) ? op->returned : UINT64_MAX;
            del_end = end > del_end ? end : del_end;
        }
        k->del_end[i] = del_end;
    }
    qsort(k->writes, k->n_writes, sizeof *k->writes, by_value);
    rc = check_unique(h, k, info);
    end_unknown_writes(k);
    qsort(k->ended, k->n_ended, sizeof *k->ended, by_end);
    for (size_t i = 1; i < k->n_ended; i++) {
        if (k->ended[i - 1].newest > k->ended[i].newest) {
            k->ended[i].newest = k->ended[i - 1].newest;
        }
    }
    return rc;
}

/* The newest write that ended before this time; NULL: none did. */
static const struct ended *newest_before(const struct key *k, uint64_t time)
{
    size_t low = 0, high = k->n_ended;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (k->ended[middle].end < time) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low == 0 ? NULL : &k->ended[low - 1];
}

/* The latest end of a del that began before this time. */
static uint64_t del_end_before(const struct key *k, uint64_t time)
{
    size_t low = 0, high = k->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (k->ops[middle].op.invoked < time) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low == 0 ? 0 : k->del_end[low - 1];
}

/* Whether an operation after ops[at] found a write that ended before ops[at]
 * began, and that began after `since`. */
static bool found_later(const struct key *k, size_t at, uint64_t since)
{
    size_t end = k->n - at > LATER_OPS_MAX ? at + LATER_OPS_MAX : k->n;
    int64_t value;

    for (size_t i = at + 1; i < end; i++) {
        const struct linear_op *op = &k->ops[i].op;
        const struct write *w =
            op->invoked > k->ops[at].op.returned && linear_observed(op, &value)
                ? find_write(k, value)
                : NULL;
        if (w != NULL && w->end < k->ops[at].op.invoked &&
            k->ops[w->op].op.invoked > since) {
            return true;
        }
    }
    return false;
}

/* Check an operation that found what `writer` (NULL: none) wrote until
 * `since`. */
static void check_found(struct key *k, size_t at,
                        const struct history_op *writer, uint64_t since,
                        struct anomalies *a)
{
    const struct linear_op *op = &k->ops[at].op;
    const struct ended *newest = newest_before(k, op->invoked);

    if (newest == NULL || k->ops[newest->newest].op.invoked <= since) {
        return;
    }
    note(a, writer, &k->ops[newest->newest], &k->ops[at]);
    if (op->kind == LINEAR_GET && found_later(k, at, since)) {
        a->stale++;
    } else if (!k->lost[newest->newest]) {
        k->lost[newest->newest] = true;
        a->lost++;
    }
}

static void check_register(struct key *k, struct anomalies *a)
{
    for (size_t i = 0; i < k->n; i++) {
        const struct linear_op *op = &k->ops[i].op;
        struct write *w;
        int64_t value;
        if (op->kind == LINEAR_GET && op->absent) {
            check_found(k, i, NULL, del_end_before(k, op->returned), a);
        } else if (linear_observed(op, &value)) {
            w = find_write(k, value);
            if (w == NULL || k->ops[w->op].op.invoked > op->returned) {
                note(a, NULL, w == NULL ? NULL : &k->ops[w->op], &k->ops[i]);
                a->invented++;
                continue;
            }
            check_found(k, i, &k->ops[w->op], w->end, a);
            if (op->kind == LINEAR_CAS && w->cas != NULL) {
                /* Both replaced the same value: one had no effect. */
                note(a, NULL, w->cas, &k->ops[i]);
                a->lost++;
            }
            w->cas = op->kind == LINEAR_CAS ? &k->ops[i] : w->cas;
        }
    }
}

/* ---- counters ---- */

static int64_t number(const struct history_op *op)
{
    return op->op.absent ? 0 : op->op.result;
}

static int by_number(const void *x, const void *y)
{
    const struct history_op *const *a = x, *const *b = y;

    return number(*a) != number(*b) ? (number(*a) < number(*b) ? -1 : 1)
           : (*a)->op.returned < (*b)->op.returned ? -1
                                                   : 1;
}

static int by_returned(const void *x, const void *y)
{
    const struct history_op *const *a = x, *const *b = y;

    return (*a)->op.returned < (*b)->op.returned ? -1 : 1;
}

/* The same number twice: the second incr did not find the first. */
static uint64_t count_equal(const struct key *k, const struct history_op **done,
                            struct anomalies *a)
{
    size_t n = 0;
    uint64_t equal = 0;

    for (size_t i = 0; i < k->n; i++) {
        if (k->ops[i].op.kind == LINEAR_ADD && is_done(&k->ops[i].op)) {
            done[n++] = &k->ops[i];
        }
    }
    qsort(done, n, sizeof *done, by_number);
    for (size_t i = 1; i < n; i++) {
        if (number(done[i]) == number(done[i - 1])) {
            note(a, NULL, done[i - 1], done[i]);
            equal++;
        }
    }
    return equal;
}

/* Increments that had begun before this time. */
static int64_t begun_before(const struct key *k, const int64_t *begun,
                            uint64_t time)
{
    size_t low = 0, high = k->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (k->ops[middle].op.invoked < time) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low == 0 ? 0 : begun[low - 1];
}

/* Numbers only grow: an operation must find at least the highest number that
 * was seen before it began. */
static void check_growth(const struct key *k, const struct history_op **done,
                         struct anomalies *a, uint64_t lost)
{
    const struct history_op *highest = NULL;
    size_t n = 0, next = 0;
    int64_t missing = 0;
    uint64_t stale = 0;

    for (size_t i = 0; i < k->n; i++) {
        if (is_done(&k->ops[i].op)) {
            done[n++] = &k->ops[i];
        }
    }
    qsort(done, n, sizeof *done, by_returned);
    for (size_t i = 0; i < k->n; i++) {
        const struct history_op *op = &k->ops[i];
        while (next < n && done[next]->op.returned < op->op.invoked) {
            if (highest == NULL || number(done[next]) > number(highest)) {
                highest = done[next];
            }
            next++;
        }
        if (is_done(&op->op) && highest != NULL) {
            missing = number(highest) - number(op);
            if (missing > 0) {
                note(a, NULL, highest, op);
                stale += op->op.kind == LINEAR_GET;
            }
        }
    }
    /* What the last operation misses is lost. What earlier ones missed was
     * stale, or was lost and counted again. */
    lost += missing > 0 ? (uint64_t)missing : 0;
    a->lost += lost;
    a->stale += lost == 0 ? stale : 0;
}

static int check_counter(const struct key *k, struct anomalies *a)
{
    int64_t *begun = calloc(k->n + 1, sizeof *begun);
    const struct history_op **done = calloc(k->n + 1, sizeof *done);
    int64_t n_begun = 0, excess = 0;

    if (begun == NULL || done == NULL) {
        free(begun);
        free(done);
        return ERR_NOMEM;
    }
    check_growth(k, done, a, count_equal(k, done, a));
    for (size_t i = 0; i < k->n; i++) {
        n_begun += k->ops[i].op.kind == LINEAR_ADD;
        begun[i] = n_begun;
    }
    for (size_t i = 0; i < k->n; i++) {
        const struct linear_op *op = &k->ops[i].op;
        int64_t over = !is_done(op) ? 0
                                    : number(&k->ops[i]) -
                                          begun_before(k, begun, op->returned);
        if (over > 0) {
            note(a, NULL, NULL, &k->ops[i]);
        }
        excess = over > excess ? over : excess;
    }
    a->duplicated += (uint64_t)excess;
    free(begun);
    free(done);
    return 0;
}

int anomalies_count(const struct history *h, const struct history_op *ops,
                    size_t n, struct anomalies *a, struct err_info *info)
{
    struct key k = {
        .ops = ops,
        .n = n,
        .writes = calloc(n + 1, sizeof *k.writes),
        .ended = calloc(n + 1, sizeof *k.ended),
        .del_end = calloc(n + 1, sizeof *k.del_end),
        .lost = calloc(n + 1, sizeof *k.lost),
    };
    bool only_incr = true;
    int rc = 0;

    for (size_t i = 0; i < n; i++) {
        only_incr = only_incr && (ops[i].op.kind == LINEAR_ADD ||
                                  ops[i].op.kind == LINEAR_GET);
    }
    if (k.writes == NULL || k.ended == NULL || k.del_end == NULL ||
        k.lost == NULL) {
        rc = ERR_NOMEM;
    } else if (!history_is_counter(ops, n)) {
        rc = index_key(h, &k, info);
        if (rc == 0) {
            check_register(&k, a);
        }
    } else if (only_incr) {
        rc = check_counter(&k, a);
    }
    free(k.writes);
    free(k.ended);
    free(k.del_end);
    free(k.lost);
    return rc == ERR_NOMEM ? err_set(info, rc, "out of memory") : rc;
}
