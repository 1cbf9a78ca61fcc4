/* The commands and subcommands of Redis 7.0 that do not exist here. Rules of
 * users may name them, while a misspelled name is an error. Pure. */
#ifndef NODE_COMMAND_ABSENT_H
#define NODE_COMMAND_ABSENT_H

#include <stdbool.h>

#include "util/byte.h"

/* Is "debug" or "client|pause", in any case, one of them? A name may stay in
 * this list after its command was added. */
bool absent_has(struct bytes name);
/* Why a command is left out, and what to use instead; NULL if there is no more
 * to say than that it is unknown. */
const char *absent_reason(struct bytes name);

#endif
