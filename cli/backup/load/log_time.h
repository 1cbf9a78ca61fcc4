/* Finds the place of a moment in the log of a backup, from two clocks.
 *
 * An entry has the time of the cluster. Its log file has an interval in which
 * the entry was committed, by the clock of the backup's machine. The entry's
 * time counts if it is within 1 s of that interval. Otherwise only the interval
 * counts, and a moment inside it has no known place. */
#ifndef CLI_BACKUP_LOAD_LOG_TIME_H
#define CLI_BACKUP_LOAD_LOG_TIME_H

#include "cli/backup/log_dir.h"

/* The log has no evidence about indexes between `before` and `after`. */
struct log_time {
    uint64_t before; /* the last index at or before the moment; 0: none */
    uint64_t after;  /* the first index after the moment; UINT64_MAX: none */
    /* The two clocks disagree: the entry `after` has a time before the
     * moment. */
    bool is_disputed;
    size_t absent; /* after ERR_AGAIN: the file that must be fetched */
};

/* Blocks. Skips unreadable files, which a replay reports. Errors: ERR_NOTFOUND
 * the clocks do not determine the place; ERR_AGAIN a file is not yet downloaded
 * from the remote. */
int log_time_find(const struct log_dir *log, uint64_t ms, struct log_time *out,
                  struct err_info *info);

#endif
