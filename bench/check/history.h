/* A recorded history: what clients asked a store, what they got, and when.
 *
 * One JSON object a line, in any order of lines and members:
 *
 *   {"client":3,"op":"set","key":"k12","value":"v77","start":100,"end":250,
 *    "outcome":"ok"}
 *   {"fault":"kill","node":2,"start":200,"end":200}
 *
 * op        set, get, cas, incr (by 1) or del; on a list, push or pop
 * value     what set and cas write; no value may be written twice to a key.
 *           Of push: the job, which no other push may have
 * expected  cas only: the value to replace
 * start     ns, one monotonic clock for all clients
 * end       ns: reply, or when the client gave up
 * outcome   ok; error: surely not executed; unknown: may take effect, also
 *           after `end`
 * result    get: the value, null without one; incr: the new number; cas: true
 * or false; del: true or false, if known; pop: the job, null without one
 *
 * Keys begin absent. Other members are ignored. Strings are compared by
 * value, after their escapes are decoded. A file without an operation is not a
 * history. */
#ifndef BENCH_CHECK_HISTORY_H
#define BENCH_CHECK_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "bench/check/jobs.h"
#include "bench/check/linear.h"
#include "util/err.h"

enum {
    HISTORY_LINE_MAX = 1024 * 1024,
    HISTORY_OPS_MAX = 50 * 1000 * 1000,
    HISTORY_FAULTS_MAX = 10000,
    HISTORY_SHOWN_MAX = 60
};

struct history_op {
    /* Values are numbers of names, or of counters the numbers themselves.
     * Times are places in the order of all starts and ends of the key. */
    struct linear_op op;
    uint64_t start, end;
    uint32_t key; /* a name */
    uint32_t client;
    size_t line;
};

struct history_fault {
    uint32_t name;
    int64_t node; /* -1: not given */
    uint64_t start, end;
};

struct history {
    struct history_op *ops; /* by key; without reads that have no result */
    size_t n_ops, capacity;
    struct history_fault *faults;
    size_t n_faults, faults_capacity;
    size_t n_ok, n_error, n_unknown;
    struct names *names;
    struct jobs *jobs; /* push and pop, which are not in ops */
};

/* Read all of `in`. Errors: ERR_INVALID, ERR_TOOBIG, ERR_IO, ERR_NOMEM. */
int history_read(struct history *h, FILE *in, struct err_info *info);
void history_free(struct history *h);

/* The operations of the key that begins at ops[first]. */
size_t history_key_size(const struct history *h, size_t first);

/* Whether an operation of this key is an incr: its values are numbers. */
bool history_is_counter(const struct history_op *ops, size_t n);

/* Write a name as printable text; returns out. */
char *history_show(const struct history *h, int64_t name,
                   char out[HISTORY_SHOWN_MAX]);

#endif
