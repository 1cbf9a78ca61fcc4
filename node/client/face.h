/* Which commands a port has, by its face (node/session/options.h).
 *
 * Pure. All pointers are borrowed. */
#ifndef NODE_CLIENT_FACE_H
#define NODE_CLIENT_FACE_H

#include "node/session/options.h"

/* Whether no face refuses this command on a port with data. */
static inline bool face_is_neutral(const struct command *c)
{
    return c->code != COMMAND_CODE_CLUSTER && c->code != COMMAND_CODE_SENTINEL;
}

/* Write the error of Redis or of Sentinel, and return true, if the face lacks
 * the command in argv. Its number of arguments need not be valid. */
bool face_refuses(enum face face, uint32_t argc, const struct bytes *argv,
                  struct buffer *reply);
/* Remove the commands that the face lacks from the reply to COMMAND, which
 * begins at this offset and ends the output. Errors: output->failed. */
void face_filter_commands(struct audience to, uint32_t argc,
                          const struct bytes *argv, struct buffer *output,
                          size_t from);

#endif
