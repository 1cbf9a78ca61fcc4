/* Checks the space that the old files of a recovery leave to the new node.
 * This bypasses file.h, so code that runs in the simulator must not use it. */
#ifndef UTIL_OLD_FILES_H
#define UTIL_OLD_FILES_H

#include <stdint.h>

#include "util/err.h"

enum old_files_space {
    OLD_FILES_FIT,
    OLD_FILES_CROWD, /* the node has less than docs/PRODUCTION.md advises */
    OLD_FILES_STOP_WRITES
};

/* The size of the data is that of the snapshots in data_dir, and at least
 * data_bytes_min. Unless the files fit, info gets a message without a remedy.
 */
enum old_files_space old_files_check_space(const char *data_dir,
                                           uint64_t data_bytes_min,
                                           struct err_info *info);

#endif
