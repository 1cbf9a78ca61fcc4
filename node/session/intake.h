/* Lets a node begin no more writes than it can apply soon. A write that is in
 * the log cannot be dropped. So the others wait in their sessions, where they
 * can still be refused, and the sessions take turns.
 *
 * Writes with a predicted work (scan_work.h) have their own queue, so they do
 * not hold up the others. A queue advances while its begun writes are fewer
 * than machine_window, and have less than INTAKE_WORK_MAX.
 *
 * A client "gives up" if it closes its side after waiting in vain. It may be a
 * pipe that still reads, so its requests are refused only under pressure: while
 * its write waits among more than a few, or once many clients have kept giving
 * up for INTAKE_PRESSURE_MS. One stall or failover is no pressure.
 *
 * A client that sends its writes and disconnects at once does not wait for
 * turns: without pressure, they all begin before its session ends. They also do
 * in a burst of such clients, until INTAKE_BURST_WINDOWS have begun.
 *
 * While clients give up, the one that has waited longest is the next to do so.
 * Most turns then go to the newest, whose reply still comes in time. All that
 * have given up are refused by then, so no retry passes its first try.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_INTAKE_H
#define NODE_SESSION_INTAKE_H

#include "node/machine/machine.h"
#include "util/list.h"

struct core;
struct request;
struct session;

enum {
    INTAKE_WORK_MAX = MACHINE_WINDOW_US * 20, /* in the units of store_pace */
    /* A prediction may be too low, so only this many such writes begin. */
    INTAKE_PREDICTED_MAX = 1024,
    INTAKE_TURN_WRITES = 4,
    INTAKE_OLDEST_TURN = 8, /* one of this many, while clients give up */
    INTAKE_FEW = 16,        /* sessions in a queue */
    INTAKE_CROWD = 64,      /* "many" clients in a second */
    INTAKE_PRESSURE_MS = 2000,
    INTAKE_BURST_WINDOWS = 8 /* about a second */
};

struct intake_queue {
    struct list sessions;
    uint64_t n_sessions, n_turns;
    uint64_t newest_until_ms;
};

/* Zeroed at first. */
struct intake {
    struct intake_queue queues[2]; /* as forward.loads */
    struct session *turn;          /* may begin n_turn_writes more; or NULL */
    unsigned n_turn_writes;
    uint64_t second, n_gave_up; /* clients in that second */
    uint64_t crowd_since_ms, crowd_until_ms;
    uint64_t applied_ms; /* while sessions wait: the last applied entry */
};

struct intake_session {
    struct intake_queue *queue; /* NULL: it does not wait */
    struct list_link link;
    bool had_turn; /* it waits for the rest of a pipeline */
    bool has_given_up;
    bool is_exempt; /* see intake_exempt */
};

/* Whether any write may begin without intake_delays. */
bool intake_is_open(const struct core *s);
/* Whether the write r, whose `work` is set, must wait. If so, its time limit
 * runs, and its session gets a turn later. */
bool intake_delays(struct request *r);
/* Call `advance` for each session whose turn has come. */
void intake_pass_turns(struct core *s, void (*advance)(struct session *));
void intake_applied(struct core *s);
/* Whether r waits here although the cluster applies entries. */
bool intake_is_overloaded(const struct request *r);
/* The client has given up. This may answer its requests. */
void intake_give_up(struct session *session);
/* Whether many clients keep giving up. */
bool intake_loses_clients(const struct core *s);
/* The session is being closed. Returns whether its waiting writes may begin. */
bool intake_exempt(struct session *session);
/* End the wait of a session, if any. */
void intake_leave(struct session *session);

#endif
