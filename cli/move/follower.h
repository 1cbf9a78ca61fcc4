/* Keeps the cluster equal to the source: copies its keys if necessary, and then
 * passes on its writes. This follower is not that of Raft: it acts as a replica
 * of the source.
 *
 *   follower_start; follower_step until it fails; follower_close
 *
 * The functions return an exit code. */
#ifndef CLI_MOVE_FOLLOWER_H
#define CLI_MOVE_FOLLOWER_H

#include "cli/data/skipped.h"
#include "cli/move/batch.h"
#include "cli/move/link.h"
#include "node/resp/resp.h"

/* The caller zeroes this struct. */
struct follower {
    struct move *move;
    /* The replication connection to the source; NULL: not started. */
    struct link *link;
    struct link_status status;
    struct batch batch;
    struct resp_parser parser;
    /* Received bytes of the replication stream that follow the position
     * `parsed`. */
    struct buffer input;
    /* The position after the last command that was parsed. */
    struct position parsed;
    struct position stored; /* the position that the cluster has stored */
    bool in_transaction, has_begun_copy;
    /* Each flag is set once its message has been shown to the user. */
    bool is_down, has_warned_of_sort;
    uint64_t n_commands; /* commands passed on so far */
    /* Unsupported features that were already reported. */
    struct skipped lacking;
};

/* Continue the move that m->state describes; m->state must be up to date. If
 * the source cannot continue from the stored position, copy all keys again, or
 * fail if may_copy is false. */
int follower_start(struct follower *f, struct move *m, bool may_copy);
/* Wait a moment for writes, and send at most one batch. */
int follower_step(struct follower *f);
/* After a failure: return true if the source cannot continue its stream, so
 * that a new copy is needed. */
bool follower_has_gap(const struct follower *f);
/* Stop the link, free the follower's memory and zero it. */
void follower_close(struct follower *f);

#endif
