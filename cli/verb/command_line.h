/* Parsing of the command line, and --help. */
#ifndef CLI_VERB_COMMAND_LINE_H
#define CLI_VERB_COMMAND_LINE_H

#include "cli/verb/verb.h"

/* Parse argv, whose words are reordered and borrowed; in->table is set.
 * Returns 0, or ERR_EXISTS if only help or the version was requested (in->verb
 * is then the verb or NULL). Errors: ERR_INVALID; ERR_NOTFOUND if no verb is
 * given. */
int command_line_parse(struct invocation *in, int argc, char **argv,
                       struct err_info *info);
/* The same for a line of the shell: argv[i] is never an option if is_quoted[i].
 */
int command_line_parse_quoted(struct invocation *in, int argc, char **argv,
                              const bool *is_quoted, struct err_info *info);

/* Check options and arguments against in->verb, also with effect.h and
 * ephemeral.h. Errors: ERR_INVALID. */
int command_line_check(const struct invocation *in, struct err_info *info);

/* Whether the verb takes this number of arguments. */
bool command_line_fits(const struct verb *verb, int n_args);

/* The options that a verb takes, including those of every verb. */
struct option_set command_line_options(const struct verb *verb);

/* Check a Redis command for words with the form of an option: "DEL k --dry-run"
 * can mean one key or two, and a wrong guess loses data. Such a word is data
 * only if it is quoted, or follows "--". is_quoted can be NULL. Returns the
 * position of that "--", which must not be sent, or 0. Errors: ERR_INVALID. */
int command_line_check_data(char *const *words, const bool *is_quoted,
                            int n_words, struct err_info *info);

/* Print what was requested: the version, help of the verb, or all verbs. */
void command_line_print_help(FILE *out, const struct invocation *in);

#endif
