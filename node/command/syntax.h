/* The syntax of each command, for COMMAND DOCS and docs/COMMANDS.md. It is only
 * a description: each command parses its own arguments. Pure.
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
    const char *summary;   /* of a subcommand; list.h has those of commands */
};

/* Of a command, or of its subcommand unless that is NULL. NULL if the table
 * lacks it. */
const struct syntax *syntax_find(const struct command *c,
                                 const struct command_subcommand *sub);
/* Write the value of "arguments" in COMMAND DOCS. */
void syntax_reply(const struct syntax *syntax, bool resp3,
                  struct buffer *reply);
/* The least number of words of a call, with the names. */
unsigned syntax_count_required(const struct syntax *syntax);

#endif
