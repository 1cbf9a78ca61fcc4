/* The files of a run: history.jsonl, report.json, report.txt, chart.svg and
 * chart.png. Those of a comparison: compare.txt, compare.svg and compare.png.
 */
#ifndef BENCH_CLUSTER_RESULTS_H
#define BENCH_CLUSTER_RESULTS_H

#include "bench/cluster/report.h"

/* Create the directory for the results before the run, so that the run does not
 * fail only at its end. folder is retained. Exits if it fails. */
void results_open(const char *folder);
/* The name of that directory, escaped for a terminal; borrowed. */
const char *results_folder(void);
/* Reserve that directory for the nodes of this run, because a driver deletes
 * and damages their files. Exits if another run has reserved it. */
void results_lock(void);
/* Print a warning if that directory has the report of an earlier run. */
void results_warn_of_replacing(void);
/* Write the files, and run concordkv-check on the history to set the verdict of
 * the report. Returns "chart.png" if that file could be made, else
 * "chart.svg". Errors are printed and set the failure of the report, which
 * stays usable; NULL is returned if the report or its chart is not saved. */
const char *results_write(struct report *r, const struct history *h);
/* Write the files of a comparison by these functions. Returns the name of its
 * chart, as results_write does. Exits if it fails. */
const char *results_write_comparison(void (*print)(FILE *),
                                     void (*draw)(FILE *));

#endif
