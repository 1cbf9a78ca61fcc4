/* Keeps a node whose settings would found a cluster of one out of every larger
 * cluster. After the loss of its disk, such a node could not know that it had
 * other members, and would serve an empty database. Learners and seats count.
 *
 * The node refuses to start while it still has its data, and adds no member
 * (node/admin/member.c). */
#ifndef NODE_DAEMON_ALONE_H
#define NODE_DAEMON_ALONE_H

#include <stdbool.h>

#include "util/err.h"

struct config;
struct daemon;

/* Whether the settings would found a cluster of one. Call it before the data
 * directory completes them. */
bool daemon_founds_alone(const struct config *c);
/* Check the file `members`, before the log is opened. Errors: ERR_INVALID. */
int daemon_alone_check(const struct daemon *d, struct err_info *info);
/* End the process if the node learns of other members later: that file was
 * missing, or a cluster has called the empty node. Call it regularly. */
void daemon_alone_watch(struct daemon *d);

#endif
