/* Detects that a backup directory has returned to an earlier time, as from a
 * snapshot of its machine: its off-site copy then has files that it never had.
 *
 * Continuing that history would mix two versions of the Raft log in the copy.
 * The check also works after the directory has stored further files, because
 * the remote can be down at the start. Files that --keep has deleted, that were
 * merged into larger ones, or that the directory has lost from the middle, are
 * no evidence. Blocking. */
#ifndef CLI_BACKUP_UPLOAD_ROLLBACK_H
#define CLI_BACKUP_UPLOAD_ROLLBACK_H

#include <stddef.h>

/* `paths` are the files of the copy, each below the local path `history`. List
 * them before the call, because a backup may be adding files. Returns one that
 * the history never had, or NULL. */
const char *rollback_find(const char *history, char *const *paths,
                          size_t n_paths);

#endif
