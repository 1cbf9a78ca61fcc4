/* Decides which commands a port offers. That depends on its "face": whether it
 * presents itself as a Sentinel, a standalone Redis, or a member of a cluster
 * (node/session/options.h).
 *
 * The functions keep no state. All pointers are borrowed. */
#ifndef NODE_CLIENT_COMMANDS_FACE_H
#define NODE_CLIENT_COMMANDS_FACE_H

#include "node/session/options.h"

/* Whether every port with data offers this command, whatever its face. */
static inline bool face_is_neutral(const struct command *c)
{
    return c->code != COMMAND_CODE_CLUSTER && c->code != COMMAND_CODE_SENTINEL;
}

/* If a port with this face does not offer the command in argv, write the error
 * that Redis or Sentinel would give, and return true. The number of arguments
 * need not be valid. */
bool face_refuses(enum face face, uint32_t argc, const struct bytes *argv,
                  struct buffer *reply);
/* Edit the reply to COMMAND so that it lists only the commands that the port
 * offers. The reply is the end of `output`, from offset `from` on. Errors: sets
 * output->failed. */
void face_filter_commands(struct audience to, uint32_t argc,
                          const struct bytes *argv, struct buffer *output,
                          size_t from);

#endif
