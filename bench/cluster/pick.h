/* The random choices of the load. The same seed gives the same sequence. */
#ifndef BENCH_CLUSTER_PICK_H
#define BENCH_CLUSTER_PICK_H

#include "bench/cluster/load.h"

void pick_open(const struct load_options *options);
enum op_kind pick_kind(void);
uint32_t pick_key(void);
/* Whether a read is for a counter: as often as a write is. */
bool pick_counter(void);
/* From half to one and a half of the mean, so that clients do not keep step. */
uint64_t pick_pause(uint64_t mean_ns);
uint32_t pick_below(uint32_t n);

#endif
