/* A continuous backup writes a small log file every few seconds. A pack joins
 * consecutive ones, unchanged, into one file, after a table of their names and
 * sizes. README.md has the layout. Both functions block. */
#ifndef CLI_BACKUP_LOG_PACK_H
#define CLI_BACKUP_LOG_PACK_H

#include "cli/backup/log_dir.h"

/* Add the log files in a pack to d->files. Errors: ERR_CORRUPT; ERR_VERSION;
 * ERR_NOMEM; those of file.h. */
int log_pack_list(struct log_dir *d, const struct log_dir_file *pack);
/* Replace the valid files of each hour but the newest by packs. A file is
 * deleted only after its copy in a durable pack was read back. The caller holds
 * the lock of the backup; `backup --follow` may write. Errors: as above. */
int log_pack_all(const char *backup);

#endif
