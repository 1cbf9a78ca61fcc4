/* redis-server --to-redis: writes the files from which Redis starts with the
 * data of the stopped node, or of the cluster behind the stopped gateway.
 *
 * The node keeps its data. If Redis then writes its files, the next start
 * imports them; otherwise the node serves again. If the data had moved to a
 * cluster, the file that records this (growth.h) is deleted, so the next start
 * imports in any case. The writes of that cluster are paused before the export,
 * and stay paused unless the command fails or is interrupted. A failure or a
 * kill changes no data, and the command can be repeated. */
#ifndef DROPIN_HAND_BACK_H
#define DROPIN_HAND_BACK_H

#include "util/err.h"

/* args: the directory, unless it is the current one; options of `concordctl
 * export`; NULL. Blocks, forks, and reports on stderr. Exits after SIGINT or
 * SIGTERM. */
int hand_back_run(char **args, struct err_info *info);

#endif
