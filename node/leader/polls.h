/* Predicts which writes without a script or token will change nothing, such as
 * LPOP on an empty queue or SET NX on a lock that is taken. Such a write is
 * called a poll.
 *
 * The leader runs a predicted poll in a trial (trial.h). If the write does
 * change nothing, the leader answers it without a log entry (unlogged.h). The
 * prediction uses the last 16 writes of the same command. So a command that
 * always changes data never costs a trial, and a wrong prediction costs only
 * time.
 *
 * Thread: the loop. */
#ifndef NODE_LEADER_POLLS_H
#define NODE_LEADER_POLLS_H

#include "node/leader/writes.h"

struct polls {
    /* For each command code, the outcomes of its last 16 writes: a bit is set
     * if that write changed nothing. All transactions count as EXEC. */
    uint16_t history[COMMAND_CODES];
};

/* Record whether a write has changed data, after it was applied or run in a
 * trial. p must be decoded. */
void polls_record(struct polls *polls, const struct proposal *p,
                  bool has_changed);
/* Predict whether a write will change nothing; if not, it is WRITE_READY. size
 * is that of the encoded proposal. May overwrite p->argv if p is a transaction.
 */
enum write_state polls_predict(const struct polls *polls,
                               const struct proposal *p, uint32_t size);

#endif
