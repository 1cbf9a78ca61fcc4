/* Turns the settings of Redis into the command line of a node or gateway. */
#ifndef DROPIN_LAUNCH_H
#define DROPIN_LAUNCH_H

#include "dropin/settings.h"

enum {
    LAUNCH_WORDS_MAX = 64,
    LAUNCH_ADDRESS_MAX = 300,
    LAUNCH_NUMBER_MAX = 24
};

/* The words point into the settings, the arguments and the struct itself. */
struct launch {
    const char *words[LAUNCH_WORDS_MAX]; /* the program's name first */
    size_t n_words;
    const char *password; /* for `password_variable`; may be "" */
    const char *password_variable, *endpoints;
    bool is_gateway, is_open; /* open: without a password */
    char listen[LAUNCH_ADDRESS_MAX], timeout[LAUNCH_NUMBER_MAX];
    char slowlog_us[LAUNCH_NUMBER_MAX], slowlog_max[LAUNCH_NUMBER_MAX];
};

/* endpoints: of a cluster, or NULL for a node in data_dir. Changes nothing
 * outside *out, but may log. Errors: ERR_INVALID. */
int launch_plan(const struct settings *s, const char *endpoints,
                const char *data_dir, struct launch *out,
                struct err_info *info);

/* The value that the server gets for an option, borrowed, or "". variable_name
 * is that of the option; NULL: ignore it. */
const char *launch_option(const struct launch *l, const char *name,
                          const char *variable_name);

/* Replace this process by the program, from its own folder or else from PATH.
 * Returns only after a failure. */
int launch_run(const struct launch *l, struct err_info *info);

#endif
