/* The directives of Redis and Valkey, and the last value of each. One table
 * decides whether a directive takes effect, stops the start or is ignored;
 * docs/reference/REDIS-SERVER.md lists the same. */
#ifndef DROPIN_SETTINGS_H
#define DROPIN_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "util/err.h"

enum { SETTINGS_MAX = 1024 };

/* Begin with zeroes. */
struct settings {
    struct setting {
        const struct directive *row;
        char *name, *value;
    } given[SETTINGS_MAX];
    size_t n_given;
    size_t n_passwords; /* how often requirepass was given */
    /* The password of a line `user default`, as a SHA-256 in hex, or "". */
    char default_hash[65];
};

/* Check and store a directive; a reader_cb. Errors: ERR_INVALID, ERR_NOMEM. */
int settings_add(void *settings, size_t n_words, char **words,
                 struct err_info *info);
void settings_close(struct settings *s);

/* Call after the last directive, because a later one replaces an earlier one.
 * Errors: ERR_INVALID, with the name and the remedy. */
int settings_check(const struct settings *s, struct err_info *info);
/* Set an environment variable for each directive that is an option of the node
 * or of the gateway. Errors: ERR_NOMEM. */
int settings_export(const struct settings *s, bool is_gateway,
                    struct err_info *info);
/* Name the ignored directives in the server log, grouped by their reason. */
void settings_log_ignored(const struct settings *s, bool is_gateway);

/* The value, or `otherwise` if the directive was not given. Several values are
 * joined by spaces, a choice is in lower case, and a size is in bytes. */
const char *settings_text(const struct settings *s, const char *name,
                          const char *otherwise);
bool settings_is(const struct settings *s, const char *name, const char *value);

#endif
