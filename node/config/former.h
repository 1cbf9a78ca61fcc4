/*
 * The options of release 0.1 that were renamed or have no effect. They are
 * still accepted as flags, as environment variables and by CONFIG SET, but
 * --help does not list them.
 */
#ifndef NODE_CONFIG_FORMER_H
#define NODE_CONFIG_FORMER_H

#include "node/config/config.h"

struct former {
    const char *name;
    /* The option's current name; NULL: the option has no effect. */
    const char *successor;
};

/* The table of these options. It has at most 64 rows, one for each bit of
 * config.ignored, followed by a row whose name is NULL. */
extern const struct former former_options[];

/* Find a former option by its name; NULL if there is none. compare is strncmp
 * or strncasecmp. */
const struct former *former_find(const char *name, size_t size,
                                 int (*compare)(const char *a, const char *b,
                                                size_t n));

/* Set the option that has replaced f to `text`. If f has no replacement, record
 * in c that f was ignored. label is the name to use in messages. Errors:
 * ERR_INVALID. */
int former_set(struct config *c, const struct former *f, const char *label,
               const char *text, struct err_info *info);

/* Return the name of one option that former_set has ignored, and remove it from
 * the record in c. Returns NULL when none is left. */
const char *former_take_ignored(struct config *c);

#endif
