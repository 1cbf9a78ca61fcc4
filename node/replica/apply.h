/* Feeds committed entries to the machine, in order.
 *
 * The commit index kept here only rises; that of libraft may go down (B4).
 * Entries come from the log's cache, or else from disk: the next ones are read
 * while earlier ones are applied. A long backlog is applied in bounded steps.
 */
#ifndef NODE_REPLICA_APPLY_H
#define NODE_REPLICA_APPLY_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/proposal.h"
#include "raftlog/cache.h"
#include "raftlog/raftlog.h"
#include "snapshot/snapshot.h"

struct replica;

struct apply {
    uint64_t commit;      /* highest commit index seen */
    uint64_t index, term; /* of the last applied entry */
    uint64_t found_last;  /* the last index of the log when it was opened */
    uint64_t n_expired;   /* keys that sweeps have deleted since the start */
    uint64_t work_us;     /* the time spent on applying since the start */
    uint64_t n_batched;   /* applied writes beyond one for each entry */
    bool reading;         /* entries are being read from disk */
    bool more;            /* the next loop iteration continues */
    bool awaits_snapshot; /* stopped by memory_awaits_snapshot */
    struct cache ahead;   /* committed entries that were read from disk */
    /* While the machine applies it: the entry, referenced, and its contents. */
    struct raftlog_entry entry;
    struct proposal proposal;
};

/* libraft's commit index may have risen. */
void apply_committed(struct replica *r);
/* A new loop iteration: continue if there is more. */
void apply_continue(struct replica *r);
bool apply_has_more(const struct replica *r);
void apply_close(struct replica *r);
/* Whether applying the entries through `index` is expected to take at least
 * half of snapshot_work_us, by default 1 s. */
bool apply_is_far_from(const struct replica *r, uint64_t index);
/* A snapshot is on disk, so its entries are committed. Errors: ERR_NOMEM. */
int apply_snapshot_adopted(struct replica *r, const struct snapshot_meta *meta);
/* Takes ownership of a store with its state. */
void apply_snapshot_loaded(struct replica *r, struct store *store,
                           const struct snapshot_meta *meta);
/* Opening is complete: apply what is committed in the next iteration. */
void apply_start(struct replica *r);

#endif
