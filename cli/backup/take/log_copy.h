/* One round of a continuous backup: copies the new entries of one node into the
 * log of a backup directory (log_dir.h). Needs a few MiB of memory, however
 * large the entries are. */
#ifndef CLI_BACKUP_TAKE_LOG_COPY_H
#define CLI_BACKUP_TAKE_LOG_COPY_H

#include "cli/backup/log_dir.h"
#include "cli/backup/source.h"

struct log_copy {
    /* Not copied; the caller must have locked it with log_dir_lock. */
    const char *dir;
    struct log_position end; /* the last stored entry; index 0: none yet */
    bool is_behind; /* the node has more entries than the last round copied */
    /* The functions below set these flags; the caller clears them. */
    bool has_new_members; /* an entry that changes the members was copied */
    /* The last error came from the local disk, not from the node. */
    bool cannot_write;
};

/* Check that the log of a node continues the stored log, and set *head to the
 * node's state. The node must have caught up. Errors: those of source.h;
 * ERR_NOTFOUND the node has released the next entry (*head is still set);
 * ERR_CLUSTER the node belongs to another cluster; ERR_GAP its log contradicts
 * the stored one. */
int log_copy_check(const struct log_copy *c, struct source *s,
                   struct backup_log_head *head, struct err_info *info);
/* Move the end of the stored log to *head without copying entries, at the first
 * start or after a gap. Errors: those of log_dir_write_end. */
int log_copy_skip_to(struct log_copy *c, const struct backup_log_head *head,
                     struct err_info *info);
/* Copy the entries that the node has applied since the last round, up to about
 * 64 MiB. The node must have passed log_copy_check, and must have every write
 * that was acknowledged before the time complete_ms. If all its entries are
 * copied, the backup records that it can restore any moment up to complete_ms.
 * Errors: those of source.h and log_dir.h. */
int log_copy_round(struct log_copy *c, struct source *s, uint64_t complete_ms,
                   struct err_info *info);

#endif
