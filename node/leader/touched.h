/* Finds out whether the latest entries may have written a watched key, so that
 * EXEC needs no read barrier. README.md has the proof.
 *
 * The answer can be a false positive, but never a false negative. Keys are told
 * apart by a hash of their name, in any database, and a write counts even if it
 * has changed nothing. An entry that is too large to read, or not readable,
 * counts as a write of all keys.
 *
 * Entries are read only when a transaction asks for them, and normally once.
 *
 * Thread: the loop. */
#ifndef NODE_LEADER_TOUCHED_H
#define NODE_LEADER_TOUCHED_H

#include <stdint.h>

struct leader;

struct touched {
    /* The entries after `after`, through `last`, were read in this term. */
    uint64_t term, after, last;
    uint64_t all; /* the last of them that may have written any key */
    /* The same for the keys of each hash; NULL until it is needed. */
    uint64_t *by_hash;
};

void touched_close(struct leader *l);

#endif
