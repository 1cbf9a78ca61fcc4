/* Predicts which plain writes will change nothing, such as LPOP on an empty
 * queue or SET NX on a lock that is taken. Such a write is called a poll.
 *
 * The leader runs a predicted poll in a trial, and answers it without an entry
 * if the prediction holds (unlogged.h). The prediction uses the last 16 writes
 * of the same command. So a command that always changes data never pays for a
 * trial, and a wrong prediction costs only time.
 *
 * Thread: the loop. */
#ifndef NODE_REPLICA_POLLS_H
#define NODE_REPLICA_POLLS_H

#include "node/command/proposal.h"

enum poll_chance {
    POLL_UNLIKELY, /* log the write without a trial */
    POLL_POSSIBLE, /* try it if a trial can begin at once */
    POLL_LIKELY    /* also wait until a trial can begin */
};

struct polls {
    /* By command code: one bit for each write, set if it changed nothing. All
     * transactions count as EXEC. */
    uint16_t history[COMMAND_CODES];
};

/* Record the outcome of a decoded proposal, from its entry or its trial. */
void polls_note(struct polls *polls, const struct proposal *p,
                bool has_changed);
/* size: of the encoded proposal. Changes p->argv unless it is a command. */
enum poll_chance polls_predict(const struct polls *polls,
                               const struct proposal *p, uint32_t size);

#endif
