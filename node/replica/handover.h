/*
 * Decides when a leader gives up its leadership. handover_decide has the rules;
 * leader_transfer.h says how they are carried out.
 *
 * An operator's request and a shutdown need no decision. Otherwise the first of
 * these reasons counts:
 *   stuck       no probe has reached a majority for three election timeouts,
 *               but a majority works without this node
 *   disk_stall  a write to its log has taken three election timeouts
 *   loading     it loads a snapshot
 *   backlog     another voter has applied far more of the log
 *   slow        a majority without it is clearly faster (sickness.h)
 *   priority    a healthy voter has a higher --leader-priority
 *
 * Slowness can follow the role, as with a full network card. So a slow leader
 * leaves a threshold of twice its commit time, which later leaders must exceed.
 * It withdraws the threshold if it stays slow as a follower, or ten minutes
 * after the slowness has ended. A leader that an operator has placed sets one
 * for itself, and ignores priorities.
 *
 * Safety depends on none of this. Thread: the loop.
 */
#ifndef NODE_REPLICA_HANDOVER_H
#define NODE_REPLICA_HANDOVER_H

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

#include "node/replica/sickness.h"

struct replica;
struct wire_fitness;
struct wire_message;

/* The values are sent to other nodes, so they never change. */
enum handover_reason {
    HANDOVER_NONE,
    HANDOVER_REQUEST,
    HANDOVER_SHUTDOWN,
    HANDOVER_DISK_STALL,
    HANDOVER_LOADING,
    HANDOVER_BACKLOG,
    HANDOVER_STUCK,
    HANDOVER_SLOW,
    HANDOVER_PRIORITY,
    HANDOVER_FAILURE, /* no handover: the leader died, or was silent */
    HANDOVER_N_REASONS
};

/* What a leader knows when it decides. */
struct handover_facts {
    bool replaces_sick; /* --replace-sick-leader */
    bool is_placed;     /* by an operator */
    bool has_failed;    /* its last transfer, a moment ago */
    bool is_loading;
    uint64_t timeout_ms, grace_ms; /* see pulse.h */
    uint64_t led_ms;               /* since its election */
    uint64_t write_ms;             /* age of the write in progress */
    struct sickness sickness;
    uint64_t slow_ms;      /* how long it has been slow */
    uint32_t threshold_us; /* the highest of any voter */
    /* Ids of other voters; 0: none. */
    uint64_t voter_ahead;     /* has applied far more */
    uint64_t voter_best;      /* healthy; by priority, then by commit time */
    bool best_takes_priority; /* over this node */
};

struct handover_verdict {
    enum handover_reason reason; /* HANDOVER_NONE: stay */
    uint64_t target;             /* 0: any voter */
};

/* A change of the leader. */
struct handover_move {
    uint64_t term, from; /* of the old leader */
    enum handover_reason reason;
    enum sickness_cause cause; /* for HANDOVER_STUCK and HANDOVER_SLOW */
};

struct handover {
    uint64_t term, leader;          /* the last leader that was known */
    uint64_t since_ms;              /* when it became known */
    struct handover_move announced; /* by a leader, which may still fail */
    struct handover_move last;      /* the move to `leader` */
    uint64_t n_moves[HANDOVER_N_REASONS];
    uint64_t led_ms;       /* when this node last led */
    uint64_t priority_ms;  /* its priority counts from this time on; 0: unset */
    uint32_t threshold_us; /* 0: none */
    uint64_t threshold_until_ms;
    bool needs_threshold; /* placed, but its commit time is still unknown */
};

/* Pure. */
struct handover_verdict handover_decide(const struct handover_facts *f);
/* Begin a handover if one is due. Call it regularly. */
void handover_tick(struct replica *r);
/* Call when the term or the leader may have changed. */
void handover_note_leader(struct replica *r);
/* As leader: report to the voters why this node gives up. HANDOVER_NONE: it
 * stays after all. has_resigned: they are to elect another leader now. */
void handover_announce(struct replica *r, enum handover_reason reason,
                       bool has_resigned);
/* Handle WIRE_HANDOVER. */
void handover_received(struct replica *r, const struct wire_message *m);
/* Set the fields of this node's report that the leader decides by. */
void handover_describe(const struct replica *r, struct wire_fitness *out);

/* The name in the list above, or "none", "request", "shutdown" or "failure". */
static inline const char *handover_reason_name(enum handover_reason reason)
{
    static const char *const names[HANDOVER_N_REASONS] = {
        "none",    "request", "shutdown", "disk_stall", "loading",
        "backlog", "stuck",   "slow",     "priority",   "failure"};

    assert(reason < HANDOVER_N_REASONS);
    return names[reason];
}

/* Why leadership last moved, and how often this node has seen each reason;
 * borrowed. HANDOVER_NONE: it has seen no change since its start. */
const struct handover *replica_handover(const struct replica *r);

#endif
