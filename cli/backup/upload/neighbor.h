/* Judges the other histories at the remote of a backup: whether they are still
 * continued, and whether their cluster runs alongside that of the backup.
 *
 * A neighbor is another history at the same rclone remote.
 *
 * The backup of an idle cluster stores no new snapshot. So each one-time backup
 * sets the time of its newest MANIFEST, and uploads that file again if the
 * remote has other histories. A continuous backup uploads END-* files
 * (log_dir.h) instead. All functions block. */
#ifndef CLI_BACKUP_UPLOAD_NEIGHBOR_H
#define CLI_BACKUP_UPLOAD_NEIGHBOR_H

#include "cli/backup/load/catalog.h"
#include "cli/backup/remote/remote.h"

/* Return the history of the catalog that r copies to, or NULL. */
const struct catalog_history *neighbor_find_own(const struct catalog *c,
                                                const struct remote *r);
/* Return the time of the last sign of life of a history; UINT64_MAX if that
 * cannot be read. */
uint64_t neighbor_active_ms(struct catalog *c, const struct catalog_history *h);
/* Whether h is of another cluster than `own`, and was active after the first
 * backup of own's cluster. The cluster before a restore was not. */
bool neighbor_is_concurrent(struct catalog *c, const struct catalog_history *h,
                            const struct catalog_history *own);
/* Warn of each concurrent cluster that was active in the day before now_ms, and
 * of each history that is named by a later time. Failures are ignored, because
 * the access key of a backup need not be allowed to read the copy. */
void neighbor_warn(const struct remote *r, uint64_t now_ms);

#endif
