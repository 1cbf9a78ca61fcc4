/* Compares the clock of this machine with the cluster's.
 *
 * If they differ by more than CLOCK_SKEW_TOLERANCE_MS, either can be wrong. A
 * backup then deletes nothing, and takes the times in its names from the
 * cluster, whose clock is that of a majority. While the nodes disagree about
 * the time, only this machine's clock is available. A reading is valid only for
 * its moment, because each clock can jump. */
#ifndef CLI_BACKUP_CLOCK_SKEW_H
#define CLI_BACKUP_CLOCK_SKEW_H

#include "cli/backup/source.h"

/* The `effect` that a backup passes to clock_skew_warn. */
#define CLOCK_SKEW_KEEPS_ALL "--keep deletes nothing until they agree"

enum { CLOCK_SKEW_TOLERANCE_MS = 60 * 1000 };

/* Times since 1970. Without the cluster's time, both are this machine's. */
struct clock_skew {
    uint64_t own_ms, cluster_ms;
    bool differs;      /* also if the nodes disagree about the time */
    bool is_unchecked; /* the node does not tell its time */
};

/* Read both clocks. A node of release 0.7 or older may refuse the user its
 * time; the clocks then count as equal. Errors: those of conn_call. */
int clock_skew_read(struct clock_skew *d, struct source *s,
                    struct err_info *info);

/* Return the time to record in the names and contents of backup files. */
uint64_t clock_skew_now_ms(const struct clock_skew *d);
/* Return the present time for the retention of --keep; 0: nothing may be
 * deleted. */
uint64_t clock_skew_expiry_ms(const struct clock_skew *d);
/* Give the file dir/name the later of the two times, so that it expires early
 * by neither clock. If the file system refuses, the file keeps its time. */
void clock_skew_set_mtime(const struct clock_skew *d, const char *dir,
                          const char *name);
/* If the clocks differ, print a warning that ends with `effect`. If they
 * are unchecked, warn once in a process. */
void clock_skew_warn(const struct clock_skew *d, const char *effect);

#endif
