/* The commands about the state of a connection.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_CONNECTION_H
#define NODE_CLIENT_COMMANDS_CONNECTION_H

#include "node/session/request.h"

/* Answers SELECT, QUIT, READONLY and READWRITE as soon as they arrive. */
extern const struct handler connection_handler;

/* Execute HELLO, RESET, QUIT, SELECT, READONLY, READWRITE or CLIENT, already
 * checked. */
void session_client(struct session *session, const struct command *command,
                    uint32_t argc, const struct bytes *argv,
                    struct buffer *reply);
/* Whether a CLIENT subcommand looks through all clients, as LIST, KILL and
 * UNBLOCK do. */
bool session_client_searches(const struct bytes *argv);

/* Run a checked CLIENT LIST, KILL or UNBLOCK on the clients of this node.
 * `caller` is NULL if the command came from another node; it then covers only
 * the clients that regard this node as the Redis master (scope.h). The last two
 * functions return the number of clients affected. */
void connection_list(struct core *s, const struct session *caller,
                     uint32_t argc, const struct bytes *argv,
                     struct buffer *text);
uint64_t connection_kill(struct core *s, const struct session *caller,
                         uint32_t argc, const struct bytes *argv);
uint64_t connection_unblock(struct core *s, const struct session *caller,
                            uint32_t argc, const struct bytes *argv);
/* Check the filters of CLIENT KILL. If they name an unknown user, write an
 * error reply and return false. */
bool connection_may_kill(struct core *s, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply);
/* Write the replies of LIST and KILL. */
void connection_reply_text(const struct buffer *text, struct buffer *reply);
void connection_reply_killed(uint32_t argc, uint64_t n, struct buffer *reply);

#endif
