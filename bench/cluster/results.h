/* The files of a run: history.jsonl, report.json, chart.svg and chart.png. */
#ifndef BENCH_CLUSTER_RESULTS_H
#define BENCH_CLUSTER_RESULTS_H

#include "bench/cluster/report.h"

/* Create the directory, so that a run does not fail at its end. folder is
 * retained. Both functions end the process if they fail. */
void results_open(const char *folder);
/* Write the files. Sets the verdict of the report, by concordkv-check. Returns
 * the name of the best chart. */
const char *results_write(struct report *r, const struct history *h);

#endif
