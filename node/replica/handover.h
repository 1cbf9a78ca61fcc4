/* Decides when a leader gives up its leadership. handover_decide has the rules,
 * successor.h chooses the next leader, and leader_transfer.h hands over to it.
 *
 * An operator's request and a shutdown need no decision. Otherwise the first of
 * these reasons counts:
 *   stuck       no probe has reached a majority for three election timeouts,
 *               but a majority works without this node
 *   disk_stall  an access to its log has taken three election timeouts, and a
 *               majority without it is far faster (successor_is_faster)
 *   stuck       it has committed nothing for three election timeouts, and
 *               another voter reaches a majority that is far faster
 *   loading     it loads a snapshot
 *   full        it lacks disk space, or a majority of those that it reaches
 *               does; the successor would have space
 *   backlog     the successor is ahead (successor.h); if all voters lag, this
 *               moves the leader only once
 *   slow        a majority without it is clearly faster (sickness.h)
 *   priority    the successor is healthy, reaches no fewer voters, and has a
 *               higher --leader-priority
 * The last four need a successor that would not have to give up the leadership
 * again.
 *
 * Slowness can follow the role, as with a full network card. So after two
 * changes of the leader (moves) that did not help, a slow leader stays until
 * the first is ten minutes old. A move has helped if the former leader stays
 * slow as a follower.
 *
 * A leader that an operator has chosen is called placed. It ignores priorities,
 * and counts as slow only at twice the commit time that it had then.
 *
 * Safety depends on none of this. Thread: the loop. */
#ifndef NODE_REPLICA_HANDOVER_H
#define NODE_REPLICA_HANDOVER_H

#include <stdbool.h>
#include <stdint.h>

#include "node/replica/commit_stall.h"
#include "node/replica/leader_changes.h"
#include "node/replica/sickness.h"
#include "node/replica/successor.h"

struct replica;

enum { HANDOVER_SLOW_MOVES_MAX = 2 };

/* What a leader knows when it decides. */
struct handover_facts {
    bool replaces_sick;   /* --replace-sick-leader */
    bool is_placed;       /* by an operator */
    bool follows_backlog; /* its predecessor has given up for that reason */
    bool has_failed;      /* its last transfer, a moment ago */
    bool is_loading;
    /* The election timeout, and its extension while a large entry is in
     * progress (pulse.h). */
    uint64_t timeout_ms, grace_ms;
    uint64_t led_ms; /* since its election */
    /* The age of the log's write or read in progress, and how long the commit
     * index has stood still. Each is 0 unless another leader would be far
     * faster. */
    uint64_t write_ms, commit_ms;
    uint64_t full_ms, slow_ms; /* how long it has been full, and slow */
    struct sickness sickness;
    uint32_t tolerated_us; /* a slow leader stays up to this commit time */
    struct successor self, next;
};

struct handover_verdict {
    enum handover_reason reason; /* HANDOVER_NONE: stay */
    uint64_t target;             /* 0: the best voter that catches up */
};

/* A move for slowness that has not been seen to help. */
struct handover_slow_move {
    uint64_t from; /* the former leader; 0: there is no such move */
    uint64_t at_ms;
};

struct handover {
    struct handover_slow_move slow_moves[HANDOVER_SLOW_MOVES_MAX];
    uint64_t counted_term; /* that the newest such move has ended */
    uint64_t placed_term;  /* the last one in which this node was placed */
    uint32_t placed_us;    /* its commit time then, or SICKNESS_UNKNOWN */
    uint64_t space_ms;     /* when it last could have led with space */
    struct standstill persisted;
    struct standstill read; /* the applied index, during a read of the log */
};

/* Apply the rules; this has no side effects. */
struct handover_verdict handover_decide(const struct handover_facts *f);
/* Begin a handover if one is due. Call it regularly. */
void handover_tick(struct replica *r);
/* As leader: an operator wants this node to lead. */
void handover_place(struct replica *r);
/* The commit time that this node asks any leader to tolerate: UINT32_MAX after
 * two moves that did not help, else 0. */
uint32_t handover_tolerated_us(const struct replica *r);

#endif
