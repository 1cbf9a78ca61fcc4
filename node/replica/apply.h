/* Applies committed entries to the store, in order.
 *
 * The commit index kept here only rises; that of libraft may go down (B4).
 * Entries come from the log's cache, or else from disk, one read at a time. A
 * long backlog is applied in bounded steps. So is a transaction or a command on
 * many elements, which runs on a second stack and pauses: heartbeats continue,
 * but nothing may read or reclaim the store before it is complete. */
#ifndef NODE_REPLICA_APPLY_H
#define NODE_REPLICA_APPLY_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/command.h"
#include "node/command/proposal.h"
#include "node/resp/buffer.h"
#include "raftlog/raftlog.h"
#include "snapshot/snapshot.h"

struct fiber;
struct replica;

/* The entry that is being applied. */
struct apply_partial {
    bool active;                /* it has paused */
    uint64_t pause_us;          /* when it pauses next */
    struct raftlog_entry entry; /* referenced, if it may pause */
    struct proposal proposal;
    struct command_env env;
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
    struct fiber *fiber; /* NULL until it is needed */
    struct buffer reply;
};

/* libraft's commit index may have risen. */
void apply_committed(struct replica *r);
/* A new loop iteration: continue if there is more. */
void apply_continue(struct replica *r);
/* Drop an entry that has paused, as its store is replaced or freed. Its current
 * command runs to its end. */
void apply_drop_partial(struct replica *r);
void apply_close(struct replica *r);
/* A snapshot is on disk, so its entries are committed. Errors: ERR_NOMEM. */
int apply_snapshot_adopted(struct replica *r, const struct snapshot_meta *meta);
/* The store has its state. */
void apply_snapshot_loaded(struct replica *r, const struct snapshot_meta *meta);
/* Opening is complete: apply what is committed in the next iteration. */
void apply_start(struct replica *r);

#endif
