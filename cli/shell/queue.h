/* A copy of the commands between MULTI and EXEC, so that the transaction can be
 * sent again with a token. The node bounds its size. Pure. */
#ifndef CLI_SHELL_QUEUE_H
#define CLI_SHELL_QUEUE_H

#include "cli/cluster/conn.h"
#include "node/resp/buffer.h"

/* Zeroed at first. */
struct shell_queue {
    struct buffer commands; /* encoded */
    size_t n_commands;
    bool has_write;
    bool is_incomplete; /* it lacks a command, and takes no more */
};

/* Copy a command, which has sizes, and to which the node has given this reply.
 */
void shell_queue_add(struct shell_queue *q, const struct request *command,
                     const redisReply *reply);
/* Whether it holds a complete transaction that can take a token. */
bool shell_queue_takes_token(const struct shell_queue *q);
void shell_queue_clear(struct shell_queue *q);

#endif
