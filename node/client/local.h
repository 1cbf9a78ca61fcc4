/* Commands that the node answers from its own state, also in a transaction.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_LOCAL_H
#define NODE_CLIENT_LOCAL_H

#include "node/session/request.h"
#include "util/list.h"

/* For each command with COMMAND_LOCAL that has no other handler. */
extern const struct handler local_handler;

/* The bytes that a queued command takes. */
size_t queued_local_size(uint32_t argc, const struct bytes *argv);
/* Add a copy of a command with COMMAND_AFTER_EXEC to a list. position: of its
 * reply in that of EXEC. Returns NULL, or the error. */
const char *queued_local_add(struct list *locals, uint32_t position,
                             const struct command *command, uint32_t argc,
                             const struct bytes *argv);
/* Complete the array that exec has appended at this offset of the output. */
void queued_locals_run(const struct list *locals, const struct request *exec,
                       size_t from);
void queued_locals_free(struct list *locals);

#endif
