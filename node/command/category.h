/* The categories of commands, as in Redis 7.0. Pure. */
#ifndef NODE_COMMAND_CATEGORY_H
#define NODE_COMMAND_CATEGORY_H

#include "node/command/command.h"

/* Names without "@". Category i has the bit 1 << i. Those of
 * Redis that have no command here are included, so that its rules are valid. */
enum { N_CATEGORIES = 21 };
extern const char *const category_names[N_CATEGORIES];

/* The bit of a category, named in any case; 0 if there is none. */
uint32_t category_find(struct bytes name);
/* The bits of a command, or of its subcommand unless that is NULL. */
uint32_t category_of(const struct command *c,
                     const struct command_subcommand *sub);

#endif
