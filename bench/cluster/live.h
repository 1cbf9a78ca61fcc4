/* The view in the terminal while the load runs. */
#ifndef BENCH_CLUSTER_LIVE_H
#define BENCH_CLUSTER_LIVE_H

#include "bench/cluster/history.h"

/* Redraw it if it is due; does nothing unless stderr is a terminal. */
void live_step(const struct history *h, uint64_t now);
/* Print a line on stderr, above the view. */
void live_note(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Leave the last view on the terminal. */
void live_end(void);

#endif
