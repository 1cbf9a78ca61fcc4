/* Help for a Redis command, from the table that COMMAND DOCS uses too. */
#ifndef CLI_SHELL_COMMAND_HELP_H
#define CLI_SHELL_COMMAND_HELP_H

#include <stdbool.h>
#include <stdio.h>

/* Print the summary and syntax of the command that the words begin with.
 * Without a subcommand, all subcommands are listed. False if there is no such
 * command. */
bool command_help_print(FILE *out, char *const *words, int n_words);

#endif
