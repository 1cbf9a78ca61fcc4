/* Answers writes and scripts that have changed nothing, without a log entry.
 *
 * The trial of such a request gives a result: a proposal with a reply and no
 * effects. The result waits here until it is certain that the request saw the
 * current data. A committed entry of the same term confirms this, and so does a
 * round of the read barrier. If an entry of a later term is applied first, the
 * result is dropped, and the service sends the request again. README.md has the
 * proof.
 *
 * Thread: the loop. */
#ifndef NODE_LEADER_UNLOGGED_H
#define NODE_LEADER_UNLOGGED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/list.h"

struct leader;

struct unlogged_queue {
    struct list results; /* in the order in which the requests ran */
    size_t n;
};

struct unlogged {
    uint64_t term; /* the term in which all waiting results were computed */
    /* Results that wait for an entry of their own batch. */
    struct unlogged_queue batched;
    /* Results of batches without entries. They are confirmed like reads, once
     * the entries that they saw are applied. */
    struct unlogged_queue reads;
    /* How many results at the start of `reads` the current round of the read
     * barrier confirms. */
    size_t n_asked;
    bool is_asking; /* a round of the read barrier is in progress */
    uint64_t bytes;
};

/* As leader: keep a result until it is confirmed. is_batched: its batch has
 * entries, and those before it were passed to replica_stage. Takes ownership of
 * the block. The node exits if it has no memory for the result. */
void unlogged_add(struct leader *l, void *block, uint32_t size,
                  bool is_batched);
/* Start a round of the read barrier for the results that no entry will confirm.
 * Call at the end of each loop iteration, after the entries were submitted. */
void unlogged_flush(struct leader *l);
/* Call before a committed entry is applied. Sends the replies that the entry
 * confirms, or drops all results if the entry is of another term. */
void unlogged_applying(struct leader *l, uint64_t index, uint64_t term);
/* Drop all results. Close the read barrier before this call. */
void unlogged_close(struct leader *l);

#endif
