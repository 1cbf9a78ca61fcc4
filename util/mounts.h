/* Checks that a data directory is on one file system.
 *
 * Repair and salvage rename files across its folders, and the space for a
 * snapshot is counted together with that of the log. */
#ifndef UTIL_MOUNTS_H
#define UTIL_MOUNTS_H

#include "util/err.h"

/* Errors: ERR_INVALID log/ or snapshots/ is a mount point, or leads to another
 * mount or subvolume, or its move is unfinished; the message has the next step.
 */
int mounts_check(const char *data_dir, struct err_info *info);

#endif
