/*
 * Removes many elements of a list or stream without reading them. For the files
 * of this folder.
 *
 * Complete leaves move from the tree of a map (a table of the elements of
 * collections) to its queue `trimmed`. Their elements no longer count in hashes
 * and sizes, and no search finds them. trimmed_reclaim later records their keys
 * as deleted, and frees them. All queues must be empty before a snapshot
 * begins, so that an incremental snapshot has these keys.
 */
#ifndef NODE_STORE_TRIMMED_H
#define NODE_STORE_TRIMMED_H

#include "node/store/internal.h"

/* Remove complete leaves with at most n_max elements, starting with the leaf
 * that begins at the position `rank`. It may remove fewer, or none. This cannot
 * be undone, so the leader must not call it while it runs a request tentatively
 * (trial.c). Errors: ERR_NOMEM; a snapshot in progress is then incomplete. */
int trimmed_cut(struct store *s, struct store_db *map, uint64_t rank,
                uint64_t n_max);
/* Free complete leaves with about n items. Returns true if more are left. */
bool trimmed_reclaim(struct store *s, size_t n);

#endif
