/* Decides whether the history of a new cluster is doubtful (history.h).
 *
 * A new cluster takes the place of an earlier one only if a restore made it:
 *
 *   a restore into a directory   its id has a mark (node/wire/cluster.h)
 *   an online restore, a move    its nodes report that (source_origin)
 *   a salvage                    its id says how far the salvage got, which
 *                                must be as far as the backup
 *
 * A cluster that the backup already has is trusted only if it is the last
 * trusted one. Each judgment ranks the history after all that the backup has,
 * so that no wrong clock can change the order of the clusters.
 *
 * The id of a salvaged cluster: 4 random bytes | the first 3 bytes of the old
 * id | u16 term | u40 index | "sv". A larger term or index is stored as the
 * maximum, which can only cause a doubt. If the old cluster was salvaged too,
 * the backup may never have seen it. So the item STORE_SALVAGED_KEY of the new
 * state has the ids of the earlier salvages, the latest first.
 *
 * All functions block. */
#ifndef CLI_BACKUP_LOAD_DOUBT_H
#define CLI_BACKUP_LOAD_DOUBT_H

#include "cli/backup/load/load.h"
#include "cli/backup/source.h"

/* Turn a random id into that of a cluster which a salvage begins with s, and
 * add the old id to s. Errors: ERR_NOMEM. */
int doubt_mark_salvaged(uint8_t *id, struct state *s, struct err_info *info);

struct doubt {
    /* Its request has the id of the cluster to judge; the caller sets it, and
     * calls load_close. Its history is the last trusted one; NULL: none. */
    struct load earlier;
    uint64_t
        last_ms; /* the latest time or rank in the sources that were read */
    uint64_t filled_index;
    bool is_trusted, was_replaced; /* set by doubt_judge */
};

/* Unless d has a trusted history, read a source; NULL: none. Returns false if
 * the source cannot be read. */
bool doubt_find_earlier(struct doubt *d, const char *source);
void doubt_judge(struct doubt *d, const struct endpoint_list *nodes);
/* Give the history at this path the marks of that judgment, except for
 * HISTORY_DOUBT. Errors of this and the next two: those of file.h. */
int doubt_record(const struct doubt *d, const char *history);
/* Let a history take the place of all in the directory and the copy of `in`. */
int doubt_confirm(const struct invocation *in, const char *history,
                  uint64_t now_ms);
/* End the doubt of a history if its node, of the cluster `id`, reports that a
 * restore or a move has filled it. */
int doubt_check_filled(const char *dir, const char *history,
                       struct source *node, const uint8_t *id, uint64_t now_ms);
/* Whether l has loaded s without --history, although s precedes the restore or
 * move that ended the doubt. */
bool doubt_precedes_filling(const struct load *l, const struct state *s);
/* If the history at this path is doubtful, print how to confirm it. */
void doubt_remind(const char *dir, const char *history);

#endif
