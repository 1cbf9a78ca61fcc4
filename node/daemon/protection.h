/* Keeps a node from serving its data with less protection than before, for
 * example after a start from a terminal that lacks the password.
 *
 * data_dir/protection names the kinds of protection of the last start, one word
 * on each line. It holds no secret. Unknown words are ignored. A missing file
 * means no protection. */
#ifndef NODE_DAEMON_PROTECTION_H
#define NODE_DAEMON_PROTECTION_H

#include "node/config/config.h"
#include "node/wire/io.h"
#include "util/err.h"

/* Compare the protection of this start with that of the last start, and record
 * the new one. The data directory must be locked. With may_drop, less
 * protection is logged instead of refused. Blocks the thread. Errors:
 * ERR_INVALID if protection is missing; those of file_read_all. */
int protection_check(const struct config *config, bool has_password,
                     bool may_drop, struct err_info *info);
/* Add the file, if this start has found or written one. */
void protection_list(struct node_files *files);

#endif
