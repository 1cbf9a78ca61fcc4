/*
 * Predicts which writes without a script or token will change nothing, such as
 * LPOP on an empty queue or SET NX on a lock that is taken. Such a write is
 * called a poll.
 *
 * The leader runs a predicted poll in a trial (trial.h). If the write does
 * change nothing, the leader answers it without a log entry (unlogged.h). The
 * prediction uses the last 16 writes of the same command. So a command that
 * always changes data never costs a trial, and a wrong prediction costs only
 * time.
 *
 * Thread: the loop.
 */
#ifndef NODE_REPLICA_POLLS_H
#define NODE_REPLICA_POLLS_H

#include "node/command/proposal.h"

enum poll_chance {
    /* The write probably changes data, so log it without executing it first. */
    POLL_UNLIKELY,
    /* Run the write in a trial if a trial can begin at once; otherwise log
     * it. */
    POLL_POSSIBLE,
    POLL_LIKELY /* wait, if necessary, until the write can run in a trial */
};

struct polls {
    /* For each command code, the outcomes of its last 16 writes: a bit is set
     * if that write changed nothing. All transactions count as EXEC. */
    uint16_t history[COMMAND_CODES];
};

/* Record whether a write has changed data, after it was applied or run in a
 * trial. p must be decoded. */
void polls_note(struct polls *polls, const struct proposal *p,
                bool has_changed);
/* Predict whether a write will change nothing. size is that of the encoded
 * proposal. May overwrite p->argv if p is a transaction. */
enum poll_chance polls_predict(const struct polls *polls,
                               const struct proposal *p, uint32_t size);

#endif
