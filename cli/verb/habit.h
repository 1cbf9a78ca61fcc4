/* Habits: the options and subcommands that users know from redis-cli, etcdctl
 * and other tools. Each works, or fails with a message that names the form of
 * concordctl. The parser tries its own words first, so a habit never changes
 * the meaning of a valid line. */
#ifndef CLI_VERB_HABIT_H
#define CLI_VERB_HABIT_H

#include "cli/verb/verb.h"

/* What the options of one line have given; borrowed from argv. */
struct habits {
    const char *host, *port, *url, *password;
    bool is_used;
};

/* The form of concordctl for one or two words, such as "snapshot save" or
 * "get --prefix"; NULL if there is none. second can be NULL. */
const char *habit_advice(const char *first, const char *second);

/* Like option_take, but the options of other tools come first.
 * No message has a password. */
int habit_take(struct habits *h, struct options *o, char **args, int n_args,
               int at, struct err_info *info);

/* Set the endpoint and the password, after the whole line is parsed. Errors:
 * ERR_INVALID. */
int habit_finish(const struct habits *h, struct invocation *in,
                 struct err_info *info);

#endif
