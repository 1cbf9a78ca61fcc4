/* What the benchmark asks of the cluster before and after the load. Blocking.
 */
#ifndef BENCH_CLUSTER_TARGET_H
#define BENCH_CLUSTER_TARGET_H

#include "bench/cluster/monitor.h"
#include "bench/cluster/options.h"

/* Connect to each node, and replace a Sentinel port by that with the data.
 * Warns of nodes that do not answer; ends the process if
 * none does within the timeout, or if one refuses the login or the certificate.
 * Returns the best question that the nodes answer. */
enum monitor_question target_greet(struct run_options *o);

/* Delete every key that the load may have written. Returns false after a
 * message. */
bool target_delete_keys(const struct run_options *o);

#endif
