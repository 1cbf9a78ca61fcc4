/* The top level of a backup directory: its format number, and its symbolic
 * links.
 *
 * The number is in the name of a file, MANIFEST/format-<number>, so that it
 * reaches an off-site copy that only adds files. MANIFEST is a folder, so that
 * a reader of format 1 or 2 fails. See cli/backup/README.md.
 *
 * A stored backup can have the links `log` and chain-* into a history
 * (history.h). Readers skip them. All functions block. */
#ifndef CLI_BACKUP_LAYOUT_H
#define CLI_BACKUP_LAYOUT_H

#include <stdbool.h>

#include "util/err.h"

#define LAYOUT_FORMAT_FILE "MANIFEST/format-3"
#define LAYOUT_HISTORY_PREFIX "history-"

/* Check that this release knows each format that dir records. Errors:
 * ERR_VERSION; those of file_list. */
int layout_check(const char *dir, struct err_info *info);
/* Record the present format durably. Errors: those of file.h. */
int layout_write_format(const char *dir, struct err_info *info);

/* Delete the links, which would go stale. A failure is ignored. */
void layout_delete_links(const char *dir);
/* Whether dir/name is such a link, and not a folder or a link of the user. */
bool layout_is_link(const char *dir, const char *name);
/* Whether dir/log is such a link, or a copy that was made through one. */
bool layout_has_linked_log(const char *dir);

#endif
