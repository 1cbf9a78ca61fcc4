/* The part of --repair for the files of a backup that only its off-site copy
 * still has. They have no original, so most of their damage can only be
 * reported. Blocking. */
#ifndef CLI_BACKUP_UPLOAD_REPAIR_H
#define CLI_BACKUP_UPLOAD_REPAIR_H

#include "cli/backup/remote/remote.h"

/* Download and check the files that the local folder `history` (history.h)
 * lacks, and replace a damaged MANIFEST by its saved version. Returns an exit
 * code, after naming the remaining damage on stderr. */
int repair_expired(struct remote *r, const char *history);

#endif
