/* The commands and subcommands of Redis 7.0 that ConcordKV does not have. An
 * ACL rule may name them, while a misspelled name in a rule is an error. The
 * functions keep no state. */
#ifndef NODE_COMMAND_ABSENT_H
#define NODE_COMMAND_ABSENT_H

#include <stdbool.h>

#include "util/byte.h"

/* Whether `name`, such as "debug" or "client|pause" in upper or lower case, is
 * in the list of absent commands. The list may also contain commands that
 * ConcordKV has added since. */
bool absent_has(struct bytes name);
/* Return a text that explains why the command is not supported and what to use
 * instead. Returns NULL if there is no such text for this command. */
const char *absent_reason(struct bytes name);

#endif
