/* The result of checking a history, and the operations that contradict each
 * other. */
#ifndef BENCH_CHECK_CHECK_H
#define BENCH_CHECK_CHECK_H

#include "bench/check/anomaly.h"

struct check_report {
    size_t n_keys;
    size_t n_wrong;     /* keys whose history is not linearizable */
    size_t n_undecided; /* keys where the search took too long */
    struct anomalies anomalies;
    struct jobs_report jobs;
    /* Of the keys with only incr and get: the acknowledged increments, the sum
     * of their highest numbers, and the keys where these two differ. */
    uint64_t n_increments, n_counted;
    size_t n_inexact;
    /* Operations of the first violation whose results contradict each other.
     * By start; they point into the history. */
    const struct history_op **violation;
    size_t n_violation;
};

/* Errors: those of anomalies_count. */
int check_history(const struct history *h, struct check_report *report,
                  struct err_info *info);
void check_report_free(struct check_report *report);

/* Whether no outcome is unknown, and each counter equals its increments. */
bool check_is_exact(const struct history *h, const struct check_report *report);

/* For a person, or as one line of JSON. with_exact adds check_is_exact. */
void check_print(const struct history *h, const struct check_report *report,
                 bool with_exact, FILE *out);
void check_print_json(const struct history *h,
                      const struct check_report *report, bool with_exact,
                      FILE *out);

#endif
