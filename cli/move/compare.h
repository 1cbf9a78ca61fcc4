/* Compares the cluster with the source of a move, a Redis that no longer
 * accepts writes. It checks the number of keys in each database, and as many
 * random keys as 100 ms allow. For a large value, it compares only the size and
 * a sample of the contents.
 *
 * The source still deletes expired keys, and these deletions reach the cluster
 * later. So the cluster's number of keys may be anywhere between the source's
 * numbers before and after the comparison, and a key that the source no longer
 * has is ignored. */
#ifndef CLI_MOVE_COMPARE_H
#define CLI_MOVE_COMPARE_H

#include "cli/move/move.h"

struct comparison {
    uint64_t n_keys, n_sampled;
    bool differs; /* the comparison failed because the data differ */
};

/* Compare the data of both, and return an exit code. The cluster must already
 * have applied the source's writes up to before->offset. */
int compare_stores(struct move *m, struct conn *master,
                   const struct origin_facts *before, struct comparison *out);
/* Check that the source has every key of the cluster that has not expired, with
 * the same expiry and value. This takes no samples: it reads all values, and
 * shows its progress. The source may accept writes. Returns an exit code. */
int compare_every_key(struct move *m, struct conn *master,
                      const struct origin_facts *facts);
/* Check that the source allows the commands of a comparison. Errors: those of
 * origin.h. */
int compare_check_rights(struct conn *master, struct err_info *info);

#endif
