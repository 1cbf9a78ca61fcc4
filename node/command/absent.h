/* The commands and subcommands of Redis 7.0 that ConcordKV does not have. An
 * ACL rule may name them, while a misspelled name in a rule is an error. The
 * functions keep no state. */
#ifndef NODE_COMMAND_ABSENT_H
#define NODE_COMMAND_ABSENT_H

#include "node/command/command.h"

enum { ABSENT_SEEN_MAX = 128 };

/* The missing commands that clients have called. The caller zeroes it before
 * the first use. */
struct absent_seen {
    unsigned n;
    char names[ABSENT_SEEN_MAX][COMMAND_FULL_NAME_MAX];
};

/* Whether this is the first call of a missing command; false once `seen` is
 * full. `name` is then safe for the server log. A subcommand counts only if
 * Redis has it, because another word could be a secret. */
bool absent_is_first(struct absent_seen *seen, uint32_t argc,
                     const struct bytes *argv,
                     char name[COMMAND_FULL_NAME_MAX]);

/* Whether `name`, such as "debug" or "client|pause" in upper or lower case, is
 * in the list of absent commands. The list may also contain commands that
 * ConcordKV has added since. */
bool absent_has(struct bytes name);
/* Return a text that explains why the command is not supported and what to use
 * instead. Returns NULL if there is no such text for this command. */
const char *absent_reason(struct bytes name);

#endif
