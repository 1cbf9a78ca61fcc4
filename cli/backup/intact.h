/* Checks one file of a backup by its own checksums, before it replaces a file
 * in the off-site copy. Blocking. */
#ifndef CLI_BACKUP_INTACT_H
#define CLI_BACKUP_INTACT_H

#include <stdbool.h>

/* Read the complete file: a snapshot, a manifest, or a file of the stored log
 * (log_dir.h). name is its path in the history. A snapshot that its manifest
 * lacks is not intact. */
bool intact_file(const char *history, const char *name);

#endif
