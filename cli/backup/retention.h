/* Deletes the old chains (archive.h) of a backup directory, for --keep, and the
 * log files (log_dir.h) that precede all remaining snapshots.
 *
 * A clock that jumps ahead looks like a pause between two runs. So the age of a
 * chain leaves out the longest pause since the chain began. Two kinds of empty
 * files in a chain record the runs while it was the newest:
 *
 *   LAST-RUN    has the time of the last run, even of a failed one
 *   PAUSE_<ms>  a time between two runs; the highest counts
 *
 * A chain is renamed before its files are deleted, so an interruption never
 * leaves a partly deleted chain that looks damaged. */
#ifndef CLI_BACKUP_RETENTION_H
#define CLI_BACKUP_RETENTION_H

#include <stdbool.h>
#include <stdint.h>

#include "cli/backup/clock_skew.h"
#include "util/err.h"

/* At most one of the first two fields is set. If both are 0, everything is
 * kept. */
struct retention {
    /* Keep this many chains; with a log, at least the last hour too. */
    uint64_t n_chains;
    /* Keep all chains back to the first that is at least this old. */
    uint64_t age_ms;
    /* From clock_skew_now_ms. If it is 0, everything is kept. */
    uint64_t now_ms;
    /* In the copy, keep the histories of other and of unknown clusters. */
    bool keeps_clusters;
};

/* Parse a number of chains, or a time with a unit. Errors: ERR_INVALID. */
int retention_parse(const char *text, struct retention *out,
                    struct err_info *info);

/* Record a run before it changes a chain. The caller holds the lock of dir.
 * Errors: those of file.h. */
int retention_record_run(const char *dir, const struct clock_skew *clocks,
                         struct err_info *info);

/* Delete the chains that are older than those to keep. A chain that lacks a
 * file or a valid manifest does not count as kept. The caller holds the lock of
 * dir, and has checked its newest chain. Adds to *n_deleted, also on failure.
 * Errors: those of the file system. */
int retention_apply(const struct retention *r, const char *dir,
                    unsigned *n_deleted, struct err_info *info);

/* What a backup holds, if it reaches back as far as a retention asks. */
struct retention_cover {
    uint64_t since_ms;    /* all moments from then on are kept */
    uint64_t begun_ms;    /* when the oldest chain that must be kept began */
    unsigned first_chain; /* the number of the oldest chain that exists */
    uint64_t index;       /* of the oldest snapshot; 0: unknown */
};
/* Returns false if dir has too few complete chains, or none that is old enough.
 */
bool retention_is_covered(const struct retention *r, const char *dir,
                          struct retention_cover *out);

#endif
