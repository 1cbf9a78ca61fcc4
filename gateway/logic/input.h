/* Parses the bytes of a client into calls.
 *
 * Invariant: the buffer holds at most one incomplete request. Without memory it
 * is marked as failed, and memory_enforce closes the client. */
#ifndef GATEWAY_LOGIC_INPUT_H
#define GATEWAY_LOGIC_INPUT_H

#include "gateway/logic/call.h"
#include "node/resp/resp.h"

struct input {
    struct resp_parser parser;
    struct call_context context;
    struct buffer buffer;
};

void input_init(struct caller *c);
/* data is borrowed. It is ignored once the gateway takes no more requests. */
void input_add(struct caller *c, struct bytes data);
/* Answer the incomplete request with an error, and discard the rest of it.
 * False: that is impossible. */
bool input_refuse(struct caller *c, const char *error);
/* Free the input of a finished client. */
void input_drop(struct caller *c);

/* The command of the unfinished request; NULL: none, unknown or not read yet.
 */
const struct command *input_command(const struct caller *c);

#endif
