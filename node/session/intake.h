/* Decides when a write begins, and when the node drops waiting requests.
 *
 * Turns. A write that the leader has accepted always runs. So a node begins
 * only the writes that it can apply soon: fewer than machine_window, with less
 * predicted work (scan_work.h) than INTAKE_WORK_MAX. Further writes wait in
 * their sessions, which take turns. Writes with a predicted work have their own
 * queue, so that they do not hold up the others. Each command of a batch counts
 * as a write.
 *
 * Overload. A node is overloaded once reads or writes have been waiting for it
 * for INTAKE_OVERLOAD_MS without a break, and until none waits. The wait for a
 * commit does not count, because the node takes on more work during it. Nor
 * does the wait for a leader or a snapshot, up to INTAKE_OUTAGE_REQUESTS. The
 * wait for a dead leader counts until the node has noticed its death.
 *
 * Dropping. A client "gives up" if it ends its input after waiting in vain. It
 * may still read, or rely on its writes, so its requests keep their place. Only
 * an overloaded node refuses those that have not begun.
 *
 * Order. While clients give up in an overload, the oldest request is the next
 * to be abandoned. Most turns then go to the newest, whose reply comes in time.
 * A retry cannot overtake its first try, which was already refused.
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
    /* While the newest go first, the oldest gets one of this many turns. */
    INTAKE_OLDEST_TURN = 8,
    INTAKE_OVERLOAD_MS = 1000,
    /* A node catches up with this many at once when a leader returns. Without a
     * limit, the retries of its clients would take all its connections. */
    INTAKE_OUTAGE_REQUESTS = 1024
};

struct intake_queue {
    struct list sessions;
    uint64_t n_turns;
};

/* Zeroed at first. */
struct intake {
    struct intake_queue queues[2]; /* as forward.loads */
    uint64_t n_queued;             /* sessions in both */
    struct session *turn;          /* may begin n_turn_writes more; or NULL */
    unsigned n_turn_writes;
    /* When the waiting work becomes an overload; 0: no work waits. */
    uint64_t overload_ms;
    bool is_overloaded;
    uint64_t losing_until_ms; /* see intake_loses_clients */
    uint64_t applied_ms;      /* while sessions wait: the last applied entry */
};

struct intake_session {
    struct intake_queue *queue; /* NULL: it does not wait */
    struct list_link link;
    bool had_turn; /* it waits with the rest of a pipeline */
    bool has_given_up;
};

/* Whether any write may begin without intake_delays. */
bool intake_is_open(const struct core *s);
/* How many commands a new batch may have: at most a window. While writes wait,
 * the waiting sessions share an eighth of the window, so that large batches
 * delay no single write. */
uint64_t intake_share(const struct core *s);
/* Whether the write r, whose `work` is set, must wait. If so, its time limit
 * runs, and its session gets a turn later. */
bool intake_delays(struct request *r);
/* Call `advance` for each session whose turn to write has come. */
void intake_pass_turns(struct core *s, void (*advance)(struct session *));
/* Whether the newest active session runs next, instead of the oldest. */
bool intake_reads_newest(const struct core *s);
/* End the wait of a session, if any. */
void intake_leave(struct session *session);
/* Report that an entry was applied. */
void intake_applied(struct core *s);
/* Whether r waits for its turn although the cluster applies entries. */
bool intake_holds_back(const struct request *r);
/* Begin or end the overload. Call this when all requests have run that can run
 * now. It may answer requests, and so activate sessions. */
void intake_check_load(struct core *s);
/* The client has given up. This may answer its requests. */
void intake_give_up(struct session *session);
/* Whether a client has given up in an overload within INTAKE_OVERLOAD_MS. */
bool intake_loses_clients(const struct core *s);

#endif
