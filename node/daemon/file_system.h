/* Whether the file system of the data directory suits the log. */
#ifndef NODE_DAEMON_FILE_SYSTEM_H
#define NODE_DAEMON_FILE_SYSTEM_H

/* Log file_system_unsuitable if overwriting the log needs free space: a full
 * disk then stops the node. Call it after the log was opened. Blocking. */
void file_system_check(const char *data_dir);

#endif
