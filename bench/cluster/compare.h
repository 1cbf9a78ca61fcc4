/* --compare: one table and one chart for the reports of several runs. The runs
 * are called A, B, ..., and each is compared with the first. Runs with equal
 * settings are repeats: they form a group, and their differences are noise. */
#ifndef BENCH_CLUSTER_COMPARE_H
#define BENCH_CLUSTER_COMPARE_H

#include <stddef.h>

enum { COMPARE_RUNS_MAX = 12 };

/* Print the comparison, and write compare.txt and compare.svg to the folder
 * `out`. n is from 2 to COMPARE_RUNS_MAX. A failure ends the process. */
void compare_runs(char *const *folders, size_t n, const char *out);

#endif
