/* Commands that a node answers from its own state, such as INFO. Inside MULTI,
 * such a command is not logged: it is queued here, and runs when EXEC is
 * answered.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_LOCAL_H
#define NODE_CLIENT_COMMANDS_LOCAL_H

#include "node/session/request.h"
#include "util/list.h"

/* The handler of every command with COMMAND_LOCAL that has no other handler. */
extern const struct handler local_handler;

/* The memory that queued_local_add needs for a command. */
size_t queued_local_size(uint32_t argc, const struct bytes *argv);
/* Whether such a command would now stay within the limits; when it runs, its
 * transaction can no longer be undone. If not, write into the empty `error`. */
bool queued_local_fits(struct session *session, const struct command *command,
                       uint32_t argc, const struct bytes *argv,
                       struct buffer *error);
/* Append a copy of a command with COMMAND_AFTER_EXEC to `locals`. `position` is
 * the index of its reply in the array that EXEC returns. Returns NULL on
 * success, or the text of an error. */
const char *queued_local_add(struct list *locals, uint32_t position,
                             const struct command *command, uint32_t argc,
                             const struct bytes *argv);
/* Run the queued commands, and put their replies into the array that EXEC has
 * written to the output at offset `from`. */
void queued_locals_run(const struct list *locals, const struct request *exec,
                       size_t from);
void queued_locals_free(struct list *locals);

#endif
