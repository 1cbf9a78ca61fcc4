/* The leader that the nodes report: ROLE on a connection to each. */
#ifndef BENCH_CLUSTER_MONITOR_H
#define BENCH_CLUSTER_MONITOR_H

#include <stdbool.h>

#include "bench/cluster/loop.h"

/* nodes is retained. */
void monitor_open(const struct endpoint_list *nodes);
/* Returns the time of the next step. */
uint64_t monitor_step(uint64_t now);
/* Ask each millisecond, otherwise every 20 ms. */
void monitor_set_fast(bool is_fast);

/* Whether all nodes answer and one of them leads. */
bool monitor_is_healthy(uint64_t now);
/* The node that was the last to become leader; -1 if there is none. */
int monitor_leader(void);
/* When this node last became leader, and when its connection last broke; 0 if
 * never. */
uint64_t monitor_leads_since(unsigned node);
uint64_t monitor_lost_at(unsigned node);

#endif
