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
 * certificate. Also exits if the servers cannot take the load: a Sentinel, a
 * Redis Cluster, or only replicas. Sets leader_only if one is a replica of
 * Redis. The question of the result is INFO for ConcordKV, else ROLE, else
 * none. */
struct monitor_servers target_greet(struct run_options *o);

/* Ask each node for its release and options, and pass its INFO to u. Warns of
 * nodes that do not answer. */
void target_ask_setup(const struct run_options *o, struct setup *s,
                      enum setup_time time, struct usage *u);

/* Delete every key that the load may have written. Tries the node at position
 * `leader` first, because a replica of Redis does not forward writes; -1: any.
 * On failure, prints a message and returns false. */
bool target_delete_keys(const struct run_options *o, int leader);

#endif
