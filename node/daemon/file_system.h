/* Warns if the file system of the data directory is unsuitable for the log. */
#ifndef NODE_DAEMON_FILE_SYSTEM_H
#define NODE_DAEMON_FILE_SYSTEM_H

#include <stdbool.h>

/* Whether the directory may have a quota that statvfs does not show. */
bool file_system_may_hide_quota(const char *data_dir);

/* Log the warning file_system_unsuitable if the file system copies on write.
 * Overwriting the log then needs free space, so a full disk stops the node.
 * Log file_system_weak if a power failure may lose the name of a new file.
 * Call this after the log was opened; it blocks the thread. */
void file_system_check(const char *data_dir);

/* The reason that was logged with file_system_weak, such as "fuse", or "none".
 * Call it on the thread that has called file_system_check. */
const char *file_system_weakness(void);
/* Whether file_system_check has found a tmpfs or ramfs. */
bool file_system_is_memory(void);

#endif
