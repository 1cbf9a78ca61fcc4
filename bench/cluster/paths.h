/* Where the files of the benchmark are, relative to the running program. A
 * build and an installation have the same layout:
 *
 *   bin/                 this program, concordkv-check, concordctl, concordkv
 *   libexec/concordkv/   the fault drivers
 *
 * The results are valid until the process exits. */
#ifndef BENCH_CLUSTER_PATHS_H
#define BENCH_CLUSTER_PATHS_H

const char *paths_programs(void);
const char *paths_drivers(void);
/* The default of --out: the directory bench-results. It is in the build
 * directory if the program runs from one, else in the working directory. */
const char *paths_results(void);

#endif
