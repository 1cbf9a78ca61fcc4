/*
 * Removes many elements of a list or stream without reading them. For the files
 * of this folder.
 *
 * Complete leaves move from the tree of a map to its queue `trimmed`. Their
 * elements no longer count in hashes and sizes, and no search finds them.
 * trimmed_reclaim later records their keys as deleted, and frees them. All
 * queues must be empty before a snapshot begins, so that an incremental
 * snapshot has these keys.
 */
#ifndef NODE_STORE_TRIMMED_H
#define NODE_STORE_TRIMMED_H

#include "node/store/internal.h"

/* Remove the leaves that tree_cut selects in the tree of a map, which may be
 * none. This cannot be undone, so it must not be called in a trial. Errors:
 * ERR_NOMEM; a snapshot in progress is then incomplete. */
int trimmed_cut(struct store *s, struct store_db *map, uint64_t rank,
                uint64_t n_max);
/* Free complete leaves with about n items. Returns true if more are left. */
bool trimmed_reclaim(struct store *s, size_t n);

#endif
