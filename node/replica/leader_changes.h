/*
 * Records why the leader has changed. A leader announces the reason of a
 * handover to the other nodes; a change without an announcement is a failure.
 *
 * Thread: the loop.
 */
#ifndef NODE_REPLICA_LEADER_CHANGES_H
#define NODE_REPLICA_LEADER_CHANGES_H

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

#include "node/replica/sickness.h"

struct replica;
struct wire_message;

/* Why a leader has given up; see handover.h. The values are sent to other
 * nodes, so they never change. */
enum handover_reason {
    HANDOVER_NONE,
    HANDOVER_REQUEST, /* an operator has asked for it */
    HANDOVER_SHUTDOWN,
    HANDOVER_DISK_STALL, /* a write to its log takes too long */
    HANDOVER_LOADING,    /* it loads a snapshot */
    HANDOVER_BACKLOG,    /* another voter has applied far more of the log */
    HANDOVER_STUCK,      /* its messages reach no majority */
    HANDOVER_SLOW,       /* a majority without it is clearly faster */
    HANDOVER_PRIORITY,   /* another voter has a higher --leader-priority */
    HANDOVER_FAILURE,    /* no handover: the leader died, or was silent */
    HANDOVER_FULL,       /* it lacks disk space */
    HANDOVER_N_REASONS
};

struct leader_change {
    uint64_t term, from; /* of the old leader */
    enum handover_reason reason;
    /* For HANDOVER_STUCK and HANDOVER_SLOW: the likely fault, such as its link
     * or its processor. */
    enum sickness_cause cause;
};

struct leader_changes {
    uint64_t term, leader;          /* the last leader that was known */
    uint64_t since_ms;              /* when it became known */
    struct leader_change announced; /* by a leader, which may still fail */
    struct leader_change last;      /* the change to `leader` */
    uint64_t n_moves[HANDOVER_N_REASONS];
};

/* Call when the term or the leader may have changed. */
void leader_changes_update(struct replica *r);
/* As leader: report to the voters why this node gives up. HANDOVER_NONE: it
 * stays after all. has_resigned: they are to elect another leader now. */
void leader_changes_announce(struct replica *r, enum handover_reason reason,
                             bool has_resigned);
/* Handle WIRE_HANDOVER. */
void leader_changes_received(struct replica *r, const struct wire_message *m);

static inline const char *handover_reason_name(enum handover_reason reason)
{
    static const char *const names[HANDOVER_N_REASONS] = {
        "none",  "request", "shutdown", "disk_stall", "loading", "backlog",
        "stuck", "slow",    "priority", "failure",    "full"};

    assert(reason < HANDOVER_N_REASONS);
    return names[reason];
}

/* Why the leader last changed, and how often this node has seen each reason;
 * borrowed. HANDOVER_NONE: it has seen no change since its start. */
const struct leader_changes *replica_leader_changes(const struct replica *r);

#endif
