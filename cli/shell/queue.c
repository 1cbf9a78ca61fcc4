/* Keeps a copy of the shell's open transaction; see queue.h. */
#include "cli/shell/queue.h"

#include "node/command/command.h"
#include "node/resp/resp.h"

void shell_queue_add(struct shell_queue *q, const struct request *command,
                     const redisReply *reply)
{
    const struct command *c = command_find(bytes_of(command->args[0]));

    /* Stop recording the transaction after a command that cannot be repeated
     * with a token. For example, SELECT would change the connection. */
    if (q->is_incomplete || reply->type != REDIS_REPLY_STATUS || c == NULL ||
        (c->flags & (COMMAND_LOCAL | COMMAND_NO_TRIAL)) != 0) {
        q->is_incomplete = true;
        return;
    }
    resp_array(&q->commands, (uint64_t)command->n_args);
    for (int i = 0; i < command->n_args; i++) {
        resp_bulk(&q->commands, command->args[i], command->sizes[i]);
    }
    q->n_commands++;
    q->has_write |= command_writes(c, (uint32_t)command->n_args);
}

bool shell_queue_takes_token(const struct shell_queue *q)
{
    return q->has_write && !q->is_incomplete && !q->commands.failed;
}

void shell_queue_clear(struct shell_queue *q)
{
    buffer_close(&q->commands);
    *q = (struct shell_queue){0};
}
