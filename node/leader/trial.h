/* Replaces queued requests that have scripts or ONCE tokens by log entries with
 * their effects.
 *
 * The leader replays the unapplied entries of its log, runs the queued requests
 * up to the last such request, records their effects, and undoes all changes.
 * This is called a trial. The leader submits the recorded effects before any
 * other command. So each entry is computed from the state after the entry
 * before it, and by Log Matching every node applies it to that same state. If
 * the entry is never committed, no client has seen its result.
 *
 * Other writes run in a trial if they may reach a limit (node/command/bound.h).
 * Such a write is logged unchanged, or replaced by its error. A script can
 * create keys of any size, so the bounds of the writes after it are computed
 * only when it has run.
 *
 * A request that changes nothing needs no entry (unlogged.h). So writes at the
 * head of the queue run in a trial if they will probably change nothing
 * (polls.h).
 *
 * A trial runs as a task of the state machine (node/machine/machine.h), which
 * undoes its changes. */
#ifndef NODE_LEADER_TRIAL_H
#define NODE_LEADER_TRIAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/eval/eval.h"

struct leader;

enum { TRIAL_RESULTS_MAX = 16 }; /* trials whose entries are not applied */

/* The state hash that the trial of a request has reached. Applying the
 * logged effects of the request must give the same hash. */
struct trial_result {
    uint64_t term, origin, request_id;
    struct checksum128 hash;
    bool omits_tokens; /* see trial.unkept_ms */
};

struct trial {
    /* Discard the result of the running request; the trial only has to be
     * undone. */
    bool cancelled;
    /* The running request has a script that SCRIPT KILL can end. */
    bool runs_script;
    /* SCRIPT KILL has ended the running request, which gets an error instead of
     * its result. */
    bool is_killed;
    /* The running script was cancelled or killed, as opposed to reaching its
     * time limit. */
    bool is_stopped;
    bool is_slow; /* the trial has run for LEADER_LONG_WORK_US */
    /* How many queued requests the trial has begun, including the running
     * request. */
    size_t n_begun;
    size_t n_unchanged; /* its writes that need no entry */
    int error;          /* an error after which the node must exit */
    /* The replicated clock after the requests that have run so far. */
    uint64_t clock_ms;
    /* A trial does not store the replies for gateways, so the map of
     * tokens is inexact after the first such request. This is the clock of that
     * request; UINT64_MAX: there was none. */
    uint64_t unkept_ms;
    /* The time limit of the running request, as the running time of the trial
     * without its pauses. */
    uint64_t end_us;
    uint64_t retry_ms; /* no trial begins before this time; 0: no delay */
    /* Limits the rate of redis.log: each line moves this time ahead. */
    uint64_t logged_until_ms;
    /* The next trial waits until the whole log is applied. */
    bool awaits_log;
    uint64_t n_replayed; /* see leader_n_replayed_trials */
    /* A ring with the last result of each trial; term 0: it was checked. */
    struct trial_result results[TRIAL_RESULTS_MAX];
    unsigned slot;     /* of the latest trial */
    struct eval *eval; /* NULL until it is needed */
    /* Receives the replies of writes that run without eval_run; cleared after
     * each. */
    struct buffer reply;
};

bool trial_is_active(const struct leader *l);
/* Whether a trial can begin now. */
bool trial_is_possible(const struct leader *l);
/* Run the queued proposals in a trial. A long trial pauses, and is then still
 * active when this function returns. */
void trial_begin(struct leader *l);
/* Allow trials again once the delay in retry_ms has passed, and warn the
 * followers of a large result. Call in each loop iteration. */
void trial_timer(struct leader *l);
/* Call after an entry was applied. If the entry is the last result of a
 * trial of this node, and the state hash differs from that of the trial, the
 * node exits. */
void trial_applied(struct leader *l, uint64_t term, const struct proposal *p);
/* Discard the result of the running trial. Call when the queue of proposals is
 * dropped. */
void trial_cancel(struct leader *l);
/* Free the memory for trials. No trial may be active. */
void trial_close(struct leader *l);

#endif
