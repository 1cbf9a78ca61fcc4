/* Compares the clock of this machine with the cluster's.
 *
 * If they differ by more than DATING_TOLERANCE_MS, either can be wrong. A
 * backup then deletes nothing, and takes the times in its names from the
 * cluster, whose clock is that of a majority. While the nodes dispute the time,
 * only this machine has one. A reading is valid only for its moment, because
 * each clock can jump. */
#ifndef CLI_BACKUP_DATING_H
#define CLI_BACKUP_DATING_H

#include "cli/backup/source.h"

/* For dating_warn in a backup. */
#define DATING_KEEPS_ALL "--keep deletes nothing until they agree"

enum { DATING_TOLERANCE_MS = 60 * 1000 };

/* Times since 1970. Without the cluster's time, both are this machine's. */
struct dating {
    uint64_t own_ms, cluster_ms;
    bool differs; /* also if the nodes dispute the time */
};

/* Read both clocks. A node of release 0.7 or older may refuse the user its
 * time; the clocks then count as equal. Errors: those of conn_call. */
int dating_read(struct dating *d, struct source *s, struct err_info *info);

/* Return the time for names and marks. */
uint64_t dating_now_ms(const struct dating *d);
/* Return the time from which --keep counts; 0: nothing may be deleted. */
uint64_t dating_expiry_ms(const struct dating *d);
/* Give the file dir/name the later of the two times, so that it expires early
 * by neither clock. If the file system refuses, the file keeps its time. */
void dating_stamp(const struct dating *d, const char *dir, const char *name);
/* If the clocks differ, print a warning that ends with `effect`. */
void dating_warn(const struct dating *d, const char *effect);

#endif
