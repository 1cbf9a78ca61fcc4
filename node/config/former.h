/* The options of release 0.1 that have been renamed or have no effect any more.
 * They are accepted as flags, as variables and by CONFIG SET, but --help does
 * not list them. Pure. */
#ifndef NODE_CONFIG_FORMER_H
#define NODE_CONFIG_FORMER_H

#include "node/config/config.h"

struct former {
    const char *name;
    const char *successor; /* NULL: it has no effect */
};

/* At most 64, followed by one whose name is NULL. */
extern const struct former former_options[];

/* NULL: none. compare: strncmp or strncasecmp. */
const struct former *former_find(const char *name, size_t size,
                                 int (*compare)(const char *a, const char *b,
                                                size_t n));

/* Set the successor, or note in c that the option was ignored. label: the name
 * for messages. Errors: ERR_INVALID. */
int former_set(struct config *c, const struct former *f, const char *label,
               const char *text, struct err_info *info);

/* Remove one such note, and return the name of its option; NULL: none. */
const char *former_take_ignored(struct config *c);

#endif
