/* Decides whether a measure differs between two settings by more than runs
 * with one setting do. docs/reference/FAULTS.md states the rule. Pure. */
#ifndef BENCH_CLUSTER_NOISE_H
#define BENCH_CLUSTER_NOISE_H

#include "bench/cluster/compare.h"
#include "bench/cluster/saved.h"

/* One measure of the runs that have equal settings; borrowed. */
struct noise_group {
    const struct saved_measure *items[COMPARE_RUNS_MAX];
    size_t n;
};

enum noise_verdict {
    NOISE_WITHIN,
    NOISE_UNKNOWN, /* repeats would decide it */
    NOISE_BEYOND
};

/* A group must not be empty. */
enum noise_verdict noise_judge(const struct noise_group *a,
                               const struct noise_group *b);
double noise_mean(const struct noise_group *g);

#endif
