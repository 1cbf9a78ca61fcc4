/*
 * The requests that the benchmark sends to the cluster before and after the
 * load. All functions block.
 */
#ifndef BENCH_CLUSTER_TARGET_H
#define BENCH_CLUSTER_TARGET_H

#include "bench/cluster/monitor.h"
#include "bench/cluster/options.h"
#include "bench/cluster/setup.h"

/* Connect to each node. If an address is a Sentinel port, replace it by the
 * port that has the data. Warns of nodes that do not answer. Exits the process
 * if no node answers within the timeout, or if a node refuses the login or the
 * certificate. Returns the command with which the monitor can find the leader:
 * INFO if the nodes support it, else ROLE, else none. */
enum monitor_question target_greet(struct run_options *o);

/* Ask each node for its release and options. Warns of nodes that do not answer.
 */
void target_ask_setup(const struct run_options *o, struct setup *s,
                      enum setup_time time, bool is_concordkv);

/* Delete every key that the load may have written. Tries the node at position
 * `leader` first, because a replica of Redis does not forward writes; -1: any.
 * On failure, prints a message and returns false. */
bool target_delete_keys(const struct run_options *o, int leader);

#endif
