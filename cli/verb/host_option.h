/* Decides whether -h before the verb is --help, or -h HOST as in redis-cli.
 *
 * A host can have the name of a verb or command, such as "gateway" or
 * "cluster". So -h asks for help only if the rest of the line is the name of a
 * verb or command, or a call of one whose second word is not itself such a
 * name. */
#ifndef CLI_VERB_HOST_OPTION_H
#define CLI_VERB_HOST_OPTION_H

#include "cli/verb/verb.h"

/* Whether the first of the words that follow -h is a host. That word must not
 * be an option. */
bool host_option_names_host(const struct verb_table *table, char *const *words,
                            int n_words);

#endif
