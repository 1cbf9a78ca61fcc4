/* The top level of a backup directory: its format number, and its symbolic
 * links.
 *
 * The number is in the name of a file, MANIFEST/format-<number>, so that it
 * reaches an off-site copy that only adds files. Releases 0.4 and 0.5 check no
 * number, but cannot read a directory whose MANIFEST is a folder. See
 * docs/reference/BACKUP.md.
 *
 * The links `log` and chain-* lead into the newest history (history.h), for
 * programs that use the paths of format 1. No restore needs them. All functions
 * block. */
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

enum layout_links { LAYOUT_AS_BEFORE, LAYOUT_WITH_LINKS, LAYOUT_WITHOUT_LINKS };

/* Record whether a history in dir has links, and make them match its folders.
 * A failure is only a warning, because some file systems have no links. */
void layout_link(const char *dir, const char *history,
                 enum layout_links choice);
/* Whether dir/name is such a link, and not a folder or a link of the user. */
bool layout_is_link(const char *dir, const char *name);
/* Whether dir/log is such a link, or a copy that was made through one. */
bool layout_has_linked_log(const char *dir);

#endif
