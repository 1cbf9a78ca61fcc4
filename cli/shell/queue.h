/* A copy of the commands between MULTI and EXEC, so that the transaction can be
 * sent again with a ONCE token. The copy needs no size limit of its own,
 * because the node limits the size of a transaction. */
#ifndef CLI_SHELL_QUEUE_H
#define CLI_SHELL_QUEUE_H

#include "cli/cluster/conn.h"
#include "node/resp/buffer.h"

/* The caller zeroes this struct. */
struct shell_queue {
    struct buffer commands; /* encoded */
    size_t n_commands;
    bool has_write;
    /* A command could not be copied, so the copy is unusable. */
    bool is_incomplete;
};

/* Add a command to the copy if the node's `reply` shows that it was queued.
 * Otherwise the copy becomes unusable. command->sizes must be set. */
void shell_queue_add(struct shell_queue *q, const struct request *command,
                     const redisReply *reply);
/* Return true if the queue holds a complete transaction with a write, which can
 * be sent with a token. */
bool shell_queue_takes_token(const struct shell_queue *q);
void shell_queue_clear(struct shell_queue *q);

#endif
