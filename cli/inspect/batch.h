/* Splits the entry of a batch (node/command/transaction.h) into its requests.
 *
 * They count from 1: the position 1204/3 is the third request of entry 1204. A
 * transaction or a script is one request. If a batch was logged as effects,
 * only its requests with an effect count. */
#ifndef CLI_INSPECT_BATCH_H
#define CLI_INSPECT_BATCH_H

#include "node/command/proposal.h"

/* The encoded requests of a decoded entry; empty if it is not a batch. */
struct bytes inspect_batch_requests(const struct proposal *p);
/* Remove the first n requests from *rest, and reduce p to these, with the
 * database in which they begin. *rest starts as inspect_batch_requests of p.
 * Returns false if it has fewer. */
bool inspect_batch_take(struct proposal *p, struct bytes *rest, uint64_t n);

#endif
