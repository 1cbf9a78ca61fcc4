/* The text that follows the number in a value of the load.
 *
 * Each number selects a part of a prepared text, which is far larger than the
 * window of LZ4. So a value costs one copy, and neighbors in a snapshot or a
 * batch share no more than real records do. Thread: the loop. */
#ifndef BENCH_CLUSTER_VALUES_H
#define BENCH_CLUSTER_VALUES_H

#include "bench/cluster/load.h"

/* Prepare JSON records, or with has_random_values bytes that do not compress.
 * Call pick_open before. */
void values_open(const struct load_options *options);
/* Return value_bytes of text, always the same for one number. The text is valid
 * until the process exits. */
const char *values_text(uint64_t number);

#endif
