/* Finds out whether the latest entries may have written a key. If not, EXEC
 * after WATCH needs no read barrier (README.md has the proof), and the present
 * size of the key bounds the cost of a write.
 *
 * The answer can be a false positive, but never a false negative. Keys are told
 * apart by a hash of their name, in any database, and a write counts even if it
 * has changed nothing. An entry that is too large to read, or not readable,
 * counts as a write of all keys.
 *
 * Entries are read only when a request asks for them, and normally once.
 *
 * Thread: the loop. */
#ifndef NODE_LEADER_TOUCHED_H
#define NODE_LEADER_TOUCHED_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

struct leader;

struct touched {
    /* The entries after `after`, through `last`, were read in this term. */
    uint64_t term, after, last;
    uint64_t all; /* the last of them that may have written any key */
    /* The same for the keys of each hash; NULL until it is needed. */
    uint64_t *by_hash;
    /* Like `all` and by_hash, for the queue of writes: the number is a
     * writes.n_taken at which the write has left the queue. */
    uint64_t all_queued, *queued_by_hash;
};

/* Read all writes that are queued, or logged but not applied. Requires that an
 * entry of this term is applied, and that no queued write awaits a trial.
 * False: they may write any key. */
bool touched_read_unapplied(struct leader *l);
/* After that has succeeded: whether one of them may write this key. */
bool touched_is_unapplied(const struct leader *l, struct bytes key);

void touched_close(struct leader *l);

#endif
