/* Decides whether a line of the shell is a verb or a Redis command. Has no side
 * effects.
 *
 * Some words are both: get, del, incr, scan, watch, exec and config. Such a
 * line counts as the verb if it has an option (option_has_form), or if only the
 * verb accepts its arguments. `config get`, `config set` and `subscribe` count
 * as verbs too. A name in capitals always means the Redis command, and so does
 * a line without an option inside a transaction. */
#ifndef CLI_SHELL_MEANING_H
#define CLI_SHELL_MEANING_H

#include "cli/verb/verb.h"
#include "cli/verb/words.h"

/* w has at least one word. */
bool meaning_is_verb(const struct verb_table *table, const struct words *w,
                     bool in_transaction);

#endif
