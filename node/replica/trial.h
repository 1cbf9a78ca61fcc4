/* Turns queued requests with scripts or tokens into entries with their effects.
 *
 * When the whole log is applied, the leader runs its queue through the last
 * such request, undoes all changes, and submits the result before any other
 * command. So an entry is computed from the state after the entry before it. By
 * Log Matching, each node that applies it has that state. If it is not
 * committed, nobody has seen its result.
 *
 * A plain write that may reach a limit (node/command/bound.h) is tried too. It
 * is logged as it is, or else replaced by its error.
 *
 * A request that changes nothing needs no entry (unlogged.h), so the polls at
 * the head of the queue are tried too (polls.h). While entries
 * are not applied, a trial may overtake them with the scripts at the head of
 * the queue. It ends at the first one that needs an entry, takes long or writes
 * to the server log; that one runs again in its turn. None overtakes until
 * then, so at most one script of a batch runs in vain.
 *
 * A trial runs as a task of the machine, which undoes it. */
#ifndef NODE_REPLICA_TRIAL_H
#define NODE_REPLICA_TRIAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/eval/eval.h"

struct replica;

/* The state that applying the effects of a request must give. */
struct trial_result {
    uint64_t term, origin, request_id;
    struct checksum128 hash;
};

struct trial {
    bool overtakes;
    bool awaits_log;   /* the last one could not overtake with all requests */
    bool cancelled;    /* no result is wanted: only the undo is left */
    bool runs_script;  /* the running request has one, and does not overtake */
    bool is_killed;    /* that request gets an error instead of its result */
    bool is_stopped;   /* its script was ended, but not by its time limit */
    size_t n_begun;    /* requests of the queue, including the running one */
    int error;         /* fatal */
    uint64_t clock_ms; /* replicated, after the requests so far */
    uint64_t end_us;   /* of the running request, as machine_pace counts */
    uint64_t retry_ms; /* none begins before it; 0: now */
    uint64_t logged_until_ms;
    struct trial_result last;
    struct eval *eval;   /* NULL until it is needed */
    struct buffer reply; /* of other requests; dropped */
};

bool trial_is_active(const struct replica *r);
/* Whether one can begin. */
bool trial_is_possible(const struct replica *r);
/* Whether one that overtakes can begin. */
bool trial_may_overtake(const struct replica *r);
/* Try the queue of proposals. The trial may be active afterwards. */
void trial_begin(struct replica *r, bool overtakes);
/* A new loop iteration. */
void trial_timer(struct replica *r);
/* A command is applied. It is fatal if its trial gave another state. */
void trial_applied(struct replica *r, uint64_t term, const struct proposal *p);
/* The queue is dropped. */
void trial_cancel(struct replica *r);
/* None may be active. */
void trial_close(struct replica *r);

#endif
