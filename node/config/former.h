/*
 * The options of release 0.1 that were renamed or have no effect. They are
 * still accepted as flags, as environment variables and by CONFIG SET, but
 * --help does not list them.
 */
#ifndef NODE_CONFIG_FORMER_H
#define NODE_CONFIG_FORMER_H

#include "node/config/config.h"

/* The table of these options. It has at most 64 rows, one for each bit of
 * config.ignored, followed by a row whose name is NULL. */
extern const struct flag former_options[];

/* Release 0.9 started with any value of the present option f. So at a
 * start, record a failed `status` as an ignored option, and return 0. */
int former_ignore_if_invalid(const struct flag *f, struct config *c,
                             int status);

/* Return the name of one option that was set without effect, and remove it from
 * the record in c. Returns NULL when none is left. */
const char *former_take_ignored(struct config *c);

#endif
