/* Deletes a directory with its content.
 *
 * This bypasses file.h, so code that runs in the simulator must not use it. */
#ifndef UTIL_TREE_H
#define UTIL_TREE_H

/* What happens to another file system that is mounted below the path. Its mount
 * point cannot be deleted, so the call fails in both cases. */
enum tree_mounts { TREE_SKIP_MOUNTS, TREE_ENTER_MOUNTS };

/* Delete a file, link or directory, without following links and without a sync.
 * Stops at the first error, and leaves errno set for a message.
 * Errors: those of err_from_errno, also if the path does not exist. */
int tree_delete(const char *path, enum tree_mounts mounts);

#endif
