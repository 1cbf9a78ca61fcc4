/* A backup directory. It contains chains, each a directory in the format of a
 * node's snapshots/: chain-0001, chain-0002, ... A backup extends the newest
 * chain if the node still has the deltas for it, else it begins another. Older
 * chains are never changed, so they can be deleted. */
#ifndef CLI_BACKUP_ARCHIVE_H
#define CLI_BACKUP_ARCHIVE_H

#include <stdint.h>

#include "snapshot/snapshot.h"
#include "util/err.h"
#include "util/file.h"

/* The highest number of a chain below `before`; 0: there is none. Errors: those
 * of file_list. */
int archive_find(const char *dir, unsigned before, unsigned *out);
/* The path of a chain. Errors: ERR_INVALID too long. */
int archive_path(char out[FILE_PATH_MAX], const char *dir, unsigned number);

/* Read the manifest in a directory of snapshots, without changing it; the
 * caller clears *out. Errors: ERR_NOTFOUND, ERR_CORRUPT, ERR_VERSION, ERR_IO,
 * ERR_NOMEM. */
int archive_read_manifest(const char *dir, struct snapshot_manifest *out,
                          struct err_info *info);
/* Whether the first backup into this chain was interrupted: it has no state. */
bool archive_is_unfinished(const char *dir);

#endif
