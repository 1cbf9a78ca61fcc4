/* The CONCORDKV_ variables that a new cluster gets from the environment. */
#ifndef BENCH_CLUSTER_VARIABLES_H
#define BENCH_CLUSTER_VARIABLES_H

#include "cli/output/json_write.h"

/* Print a warning for each variable that is no option. cluster is the value of
 * --cluster. */
void variables_warn(const char *cluster);
/* Write the others as the member "environment", without credentials. */
void variables_json(const char *cluster, struct json_writer *w);

#endif
