/* redis-server --restore: replaces the data of a volume (volume.h) by those of
 * a backup or an RDB file.
 *
 * The new node is built in the folder concordkv.restore, also while the old
 * server runs. Its name there is the state of the restore:
 *
 *   partial  It is being built, or is left over. Nothing else has changed.
 *   ready    It is complete, and waits for the next start. A late start is
 *            refused, so that a forgotten restore never replaces the writes of
 *            days. The time of the folder counts.
 *   chosen   The old data are being renamed. No server may start before this
 *            node has taken their place.
 *
 * A lock on that folder excludes other restores. The process may be killed at
 * any moment. All functions block, and report on stderr. */
#ifndef DROPIN_RESTORE_H
#define DROPIN_RESTORE_H

#include "util/err.h"

/* args: the source, its options, NULL. Forks. Cancels a restore that waits. */
int restore_run(char **args, struct err_info *info);

/* Complete a restore in dir, or delete its leftovers. Call it before anything
 * else reads or locks dir. Errors: ERR_LOCKED, ERR_IO; ERR_EXISTS the restore
 * has waited too long, or an empty node would follow an interrupted one. */
int restore_resume(const char *dir, struct err_info *info);

/* redis-server --set-aside: rename the data of a stopped member, which then
 * starts empty. args must be empty. Errors: ERR_INVALID, ERR_LOCKED, ERR_IO. */
int restore_empty_member(char **args, struct err_info *info);

#endif
