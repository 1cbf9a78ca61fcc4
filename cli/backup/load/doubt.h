/* Decides whether the history of a new cluster is doubtful (history.h).
 *
 * It is if the cluster started empty, and has fewer than half the keys of an
 * earlier cluster, or if those cannot be counted. Counting needs as much memory
 * as a restore. So the caller marks the history first, and a kill leaves it
 * doubtful. All functions block. */
#ifndef CLI_BACKUP_LOAD_DOUBT_H
#define CLI_BACKUP_LOAD_DOUBT_H

#include "cli/backup/load/load.h"

/* Unless l has a history, open a source and take its last trusted one. A source
 * that is NULL or cannot be read has none. The caller sets the new cluster's id
 * in l->request, and calls load_close. */
void doubt_find_earlier(struct load *l, const char *source);
/* Whether that history is of another cluster, or of an unknown one. */
bool doubt_has_rival(const struct load *l);
/* Count the keys that a restore of l->history would give now. Errors: those of
 * load_state. */
int doubt_count_keys(struct load *l, uint64_t *n, struct err_info *info);
/* Compare n_keys with that history and with the newest. Returns whether they
 * are too few, after a warning. */
bool doubt_compare(struct load *l, uint64_t n_keys);
/* If the history at this path is doubtful, print how to end that. */
void doubt_remind(const char *history);

#endif
