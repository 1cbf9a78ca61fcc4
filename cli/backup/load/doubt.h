/* Decides whether the history of a new cluster is doubtful (history.h).
 *
 * A new cluster takes the place of an earlier one only if a restore made it:
 *
 *   a restore into a directory   its id has a mark (node/wire/cluster.h)
 *   an online restore, a move    its nodes report that (source_was_filled)
 *   a salvage                    its id says how far the salvage got, which
 *                                must be as far as the backup
 *
 * The id of a salvaged cluster: 4 random bytes | the first 3 bytes of the old
 * id | u16 term | u40 index | "sv". A larger term or index is stored as the
 * maximum, which can only cause a doubt. All functions block. */
#ifndef CLI_BACKUP_LOAD_DOUBT_H
#define CLI_BACKUP_LOAD_DOUBT_H

#include "cli/backup/load/load.h"

/* Turn a random id into that of a cluster which a salvage begins with s. */
void doubt_mark_salvaged(uint8_t *id, const struct state *s);
/* If so, source_was_filled can be about the old cluster, and proves nothing. */
bool doubt_is_salvaged(const uint8_t *id);

/* Unless l has a history, open a source and take its last trusted one. Returns
 * false if the source cannot be read. The caller sets the new cluster's id in
 * l->request, and calls load_close. */
bool doubt_find_earlier(struct load *l, const char *source);
/* Whether the new cluster takes the place of those in l, or is trusted there.
 */
bool doubt_may_replace(const struct load *l, const struct endpoint_list *nodes);
/* If the history at this path is doubtful, print how to confirm it. */
void doubt_remind(const char *dir, const char *history);

#endif
