/* Applies --keep to the copy at a remote, for --trim-copy.
 *
 * Nothing is deleted unless the local history covers the whole retention. A
 * file of that history is deleted only if --keep has deleted it locally, and
 * the listing of the copy shows that no kept moment needs it. So a lost local
 * file or an incomplete upload causes no deletion.
 *
 * If --keep is a time, another history is deleted if its last sign of life
 * (neighbor.h) is before the oldest kept chain began. Another cluster that runs
 * alongside this one keeps its newest snapshot even then, because its backup
 * may only be rare. If --keep is a number, other histories stay, because one
 * backup of an empty cluster would satisfy --keep 1. Those of other clusters
 * also stay with --any-cluster, or if this one is doubtful (history.h).
 *
 * Each MANIFEST is deleted first, the oldest first. After an interruption, the
 * rest of its chain is a leftover that no restore loads, and the next run
 * deletes. */
#ifndef CLI_BACKUP_UPLOAD_TRIM_H
#define CLI_BACKUP_UPLOAD_TRIM_H

#include "cli/backup/remote/remote.h"
#include "cli/backup/retention.h"

/* Trim the copy of the local history at the path `history`. After deadline_ms,
 * leave the rest to a later run. Returns false after reporting a failure. */
bool trim_copy(const struct remote *r, const char *history,
               const struct retention *keep, int64_t deadline_ms);

#endif
