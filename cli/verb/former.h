/* The options of release 0.1 that have been renamed or have no effect any more.
 * The former verbs of that release are the last rows of verb_table.c. */
#ifndef CLI_VERB_FORMER_H
#define CLI_VERB_FORMER_H

#include "cli/verb/verb.h"

/* Replace each former option of the verb by its successor, or drop it with a
 * warning on stderr. Call this after parsing, before command_line_check. */
void former_translate(struct invocation *in);

#endif
