/* Applies committed entries to the store, in order.
 *
 * The commit index kept here only rises; that of libraft may go down (B4).
 * Entries come from the log's cache, or else from disk, one read at a time. A
 * long backlog is applied in bounded steps, and so is a long transaction:
 * heartbeats continue, but nothing may read the store before it is complete. */
#ifndef NODE_REPLICA_APPLY_H
#define NODE_REPLICA_APPLY_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/command.h"
#include "node/command/proposal.h"
#include "node/resp/buffer.h"
#include "raftlog/raftlog.h"
#include "snapshot/snapshot.h"

struct replica;

/* The transaction that is being applied. */
struct apply_partial {
    bool active;
    struct raftlog_entry entry; /* holds a reference to its block */
    struct proposal proposal;
    struct command_env env;
    struct transaction_progress at;
    struct store_counts before; /* it began */
};

struct apply {
    uint64_t commit;      /* highest commit index seen */
    uint64_t index, term; /* of the last applied entry */
    uint64_t clock_ms;    /* replicated clock at that index */
    uint64_t found_last;  /* the last index of the log when it was opened */
    bool reading;         /* entries are being read from disk */
    bool more;            /* the next loop iteration continues */
    struct apply_partial partial;
    struct buffer reply;
};

/* libraft's commit index may have risen. */
void apply_committed(struct replica *r);
/* A new loop iteration: continue if there is more. */
void apply_continue(struct replica *r);
/* Drop a transaction that is being applied: its store is replaced or freed. */
void apply_drop_partial(struct replica *r);
/* A snapshot is on disk, so its entries are committed. Errors: ERR_NOMEM. */
int apply_snapshot_adopted(struct replica *r, const struct snapshot_meta *meta);
/* The store has its state. */
void apply_snapshot_loaded(struct replica *r, const struct snapshot_meta *meta);
/* Opening is complete: apply what is committed in the next iteration. */
void apply_start(struct replica *r);

#endif
