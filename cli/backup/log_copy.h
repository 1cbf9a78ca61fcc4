/* One round of a continuous backup: copies the new entries of one node into the
 * log of a backup directory (log_dir.h). Needs a few MiB of memory, however
 * large the entries are. */
#ifndef CLI_BACKUP_LOG_COPY_H
#define CLI_BACKUP_LOG_COPY_H

#include "cli/backup/log_dir.h"
#include "cli/backup/source.h"

struct log_copy {
    const char *dir;     /* retained; the caller has called log_dir_lock */
    struct log_mark end; /* of what is stored; index 0: nothing yet */
    bool is_behind;      /* the last round has left entries for the next */
    /* Set when they apply; the caller resets them. */
    bool has_new_members; /* a configuration was copied */
    bool cannot_write;    /* the error is one of this machine */
};

/* Check that a node which has caught up continues the stored log. *head becomes
 * its state. Errors: those of source.h; ERR_NOTFOUND the node has released the
 * entries, and *head is set; ERR_CLUSTER it has another cluster; ERR_GAP it has
 * another history. */
int log_copy_check(const struct log_copy *c, struct source *s,
                   struct backup_log_head *head, struct err_info *info);
/* Continue the log after this state, at the first start or after a gap. Errors:
 * those of log_dir_write_end. */
int log_copy_skip_to(struct log_copy *c, const struct backup_log_head *head,
                     struct err_info *info);
/* Store the entries that a checked node has applied, or about 64 MiB of them.
 * The node must have the writes that were acknowledged by complete_ms. Errors:
 * those of source.h and log_dir.h. */
int log_copy_round(struct log_copy *c, struct source *s, uint64_t complete_ms,
                   struct err_info *info);

#endif
