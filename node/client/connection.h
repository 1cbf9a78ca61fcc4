/* The commands about the state of a connection.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_CONNECTION_H
#define NODE_CLIENT_CONNECTION_H

#include "node/session/request.h"

/* Answers these commands when they arrive. */
extern const struct handler connection_handler;

/* Execute HELLO, RESET, QUIT, SELECT, READONLY, READWRITE or CLIENT, already
 * checked. */
void session_client(struct session *session, const struct command *command,
                    uint32_t argc, const struct bytes *argv,
                    struct buffer *reply);
/* Whether a CLIENT command searches the list of clients. */
bool session_client_searches(const struct bytes *argv);

/* The part of this node in CLIENT LIST, KILL and UNBLOCK, already checked.
 * caller NULL: it is on another node, so only shared clients count (scope.h).
 * The last two return the number of clients. */
void connection_list(struct core *s, const struct session *caller,
                     uint32_t argc, const struct bytes *argv,
                     struct buffer *text);
uint64_t connection_kill(struct core *s, const struct session *caller,
                         uint32_t argc, const struct bytes *argv);
uint64_t connection_unblock(struct core *s, const struct session *caller,
                            uint32_t argc, const struct bytes *argv);
/* False after writing an error reply: CLIENT KILL names an unknown user. */
bool connection_may_kill(struct core *s, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply);
/* Write the replies of LIST and KILL. */
void connection_reply_text(const struct buffer *text, struct buffer *reply);
void connection_reply_killed(uint32_t argc, uint64_t n, struct buffer *reply);

#endif
