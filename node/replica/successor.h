/* Decides which voter leads next. Every transfer of leadership uses this
 * ranking, whatever its reason (handover.h). The first criterion in which two
 * voters differ decides:
 *
 *   ready     its /readyz succeeds
 *   majority  it reaches a majority of the voters
 *   space     it and a majority of the voters that it reaches have disk space
 *   ahead     it has applied far more of the log than this node, or easily
 *             applies what saturates this node
 *   backlog   it has had no backlog for 10 s, and has loaded no snapshot
 *   health    it is not sick (sickness.h); with --replace-sick-leader no, a
 *             slow link does not count
 *   reach     it reaches more voters
 *   priority  its --leader-priority is not 0, counts already, and is higher
 *   speed     it would commit faster
 *
 * A backlog is a large number of committed entries that are not applied. A
 * leader logs no more than it applies soon, so it also has a backlog while it
 * is saturated: it never catches up, although it spends much time on applying.
 * A priority counts once the node has been fit for 10 s: neither full nor sick,
 * and without a backlog. A leader that had to give up waits ten minutes.
 *
 * An election after a failure cannot wait for a ranking, so the longest log
 * wins it (leader_loss.h). Among equal logs, a fit voter is preferred.
 *
 * Safety depends on none of this. Thread: the loop. */
#ifndef NODE_REPLICA_SUCCESSOR_H
#define NODE_REPLICA_SUCCESSOR_H

#include <stdbool.h>
#include <stdint.h>

struct replica;
struct wire_fitness;

enum { SUCCESSOR_PRIORITY_DEFAULT = 100 };
#define SUCCESSOR_PRIORITY_DEFAULT_TEXT "100"

enum successor_criterion {
    SUCCESSOR_READY,
    SUCCESSOR_MAJORITY,
    SUCCESSOR_SPACE,
    SUCCESSOR_AHEAD,
    SUCCESSOR_BACKLOG,
    SUCCESSOR_HEALTH,
    SUCCESSOR_REACH,
    SUCCESSOR_PRIORITY,
    SUCCESSOR_SPEED
};

/* What this node knows of a voter, which may be the node itself. */
struct successor {
    uint64_t id; /* 0: there is no such voter, and the rest is 0 too */
    bool is_ready, reaches_majority, has_space, is_ahead, has_backlog, is_sick;
    unsigned n_reached; /* including itself */
    uint32_t priority;
    bool priority_counts;
    uint32_t commit_us;
};

/* The times that affect this node's own rank, by the monotonic clock. */
struct successor_state {
    uint64_t backlog_until_ms;
    uint64_t priority_ms; /* its priority counts from this time on; 0: unset */
    /* The current period of measuring, and apply.work_us at its start. */
    uint64_t period_ms, work_us;
    bool has_caught_up;
    bool is_saturated, applies_easily; /* in the last period */
};

/* Compare by the criteria from `first` through `last`. Returns more than 0 if a
 * ranks higher, and less than 0 if b does. Pure. */
int successor_compare(const struct successor *a, const struct successor *b,
                      enum successor_criterion first,
                      enum successor_criterion last);
/* As leader: the connected voter of the highest rank that has persisted the log
 * through `index`. This node, the voter `except` and loading voters are left
 * out. */
struct successor successor_find(struct replica *r, uint64_t index,
                                uint64_t except);
struct successor successor_self(struct replica *r);
/* As leader whose entry `index` has waited for wait_ms: whether another voter
 * reaches a majority that would have stored it in a quarter of that time.
 * is_own_disk: the entry waits for the disk of this node. */
bool successor_is_faster(struct replica *r, uint64_t index, uint64_t wait_ms,
                         bool is_own_disk);
/* Whether this node is neither full nor sick, and has no backlog. */
bool successor_is_fit(struct replica *r);

/* Call regularly. */
void successor_tick(struct replica *r);
/* This node has lost the leadership by a fault of its own. */
void successor_forced_out(struct replica *r);
/* Set the fields of this node's report that the other voters rank it by. */
void successor_describe(const struct replica *r, struct wire_fitness *out);

#endif
