/* The time that the load needs to regain 90% of its rate after a fault began.
 *
 * The rate is back at the first moment from which on its mean is never below
 * that level. So no window has to be chosen: an outage of 10 ms and a slow
 * minute are both measured exactly, and a short burst is no recovery. */
#ifndef BENCH_CLUSTER_RECOVERY_H
#define BENCH_CLUSTER_RECOVERY_H

#include "bench/cluster/history.h"
#include "bench/cluster/loop.h"

#define RECOVERY_SHARE 0.9

/* Successful requests per second between two times; 0 if there is no time. */
double recovery_rate(const struct history *h, uint64_t from, uint64_t to);

/* Return the time from `from` until RECOVERY_SHARE of the rate was back. It
 * must then last until `to`, and for 1 s or a quarter of the whole interval.
 * Otherwise, or if the rate is 0, return NEVER. */
uint64_t recovery_ns(const struct history *h, double rate, uint64_t from,
                     uint64_t to);

#endif
