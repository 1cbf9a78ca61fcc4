/* The syntax of each command, for COMMAND DOCS and docs/COMMANDS.md. It is only
 * a description: each command parses its own arguments. The functions keep no
 * state.
 *
 *   WORD, name     literal text; a value
 *   [a | b]        at most one of these
 *   <a | b>        one of these
 *   a b [a b ...]  once or more
 *   [a | b]...     any number of these */
#ifndef NODE_COMMAND_SYNTAX_H
#define NODE_COMMAND_SYNTAX_H

#include "node/command/command.h"

struct syntax {
    const char *name;      /* "GET", or "CONFIG GET" */
    const char *arguments; /* may be empty */
    /* Only for subcommands; the summaries of commands are in list.h. */
    const char *summary;
};

/* Find the syntax of a command, or of its subcommand if `sub` is not NULL.
 * Returns NULL if the table has no such row. */
const struct syntax *syntax_find(const struct command *c,
                                 const struct command_subcommand *sub);
/* Write the value of "arguments" in COMMAND DOCS. */
void syntax_reply(const struct syntax *syntax, bool resp3,
                  struct buffer *reply);
/* The fewest words that a valid call has, including the names of the command
 * and subcommand. */
unsigned syntax_count_required(const struct syntax *syntax);

#endif
