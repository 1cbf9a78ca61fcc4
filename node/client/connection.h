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

#endif
