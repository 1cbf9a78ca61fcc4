/* Compares the cluster with a source that refuses writes: the numbers of keys,
 * and as many random keys as 100 ms allow. Of a large value, it compares the
 * size and a part.
 *
 * The source still deletes expired keys, and the cluster learns that later. So
 * a number may lie between two of the source, and a key may be missing there.
 */
#ifndef CLI_MOVE_COMPARE_H
#define CLI_MOVE_COMPARE_H

#include "cli/move/move.h"

struct comparison {
    uint64_t n_keys, n_sampled;
    bool differs; /* the cause of the failure */
};

/* The cluster must have reached the offset of `before`. Returns an exit code.
 */
int compare_stores(struct move *m, struct conn *master,
                   const struct origin_facts *before, struct comparison *out);

#endif
