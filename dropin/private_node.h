/* Fills a data directory from a file of Redis, with concordctl and a node that
 * has a random password and a free port on loopback. */
#ifndef DROPIN_PRIVATE_NODE_H
#define DROPIN_PRIVATE_NODE_H

#include "util/err.h"

/* options are up to three for `concordctl import`,
 * and then NULL. Both programs report on stderr, and have exited when this
 * returns. They are killed if this process exits. The next start there needs
 * --allow-unprotected. Errors: ERR_IO. */
int private_node_import(const char *data_dir, const char *path,
                        const char *const *options, struct err_info *info);

#endif
