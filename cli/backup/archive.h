/* One history of a backup (history.h). It contains chains, each a directory in
 * the format of a node's snapshots/: chain-0001, chain-0002, ... A backup
 * extends the newest chain if the node still has the deltas for it, else it
 * begins another. Older chains are never changed, so they can be deleted.
 *
 * A new chain is made in the directory ARCHIVE_UNFINISHED and gets its number
 * when it is complete. So an interrupted backup never resembles damage.
 *
 * Each version of a MANIFEST is also saved as MANIFEST-<index>-<checksum>, and
 * readers take the latest. So a copy that only adds files has all states. */
#ifndef CLI_BACKUP_ARCHIVE_H
#define CLI_BACKUP_ARCHIVE_H

#include <stdint.h>
#include <time.h>

#include "snapshot/snapshot.h"
#include "util/err.h"
#include "util/file.h"

#define ARCHIVE_UNFINISHED "unfinished"
/* A message, with the directory as its argument. */
#define ARCHIVE_OTHER_CLUSTER                                                  \
    "%.300s is a backup of another cluster: give --any-cluster, use another "  \
    "directory, or move this one away"

/* Visits the chains from the newest to the oldest. */
struct archive_walk {
    const char *dir; /* borrowed */
    unsigned number; /* of the present chain; 0: there are no more */
    char path[FILE_PATH_MAX];
    int status; /* of file_list, if it has ended the walk */
};
void archive_walk_init(struct archive_walk *w, const char *dir);
/* Go to the next chain. False: there is none. */
bool archive_walk_next(struct archive_walk *w);

/* Errors: those of file_path. */
int archive_chain_path(char out[FILE_PATH_MAX], const char *dir,
                       unsigned number);
/* Whether dir is a single chain. */
bool archive_is_chain(const char *dir);
/* Read the manifest in a directory of snapshots, without changing it; the
 * caller clears *out. Errors: ERR_NOTFOUND, ERR_CORRUPT, ERR_VERSION, ERR_IO,
 * ERR_NOMEM. */
int archive_read_manifest(const char *dir, struct snapshot_manifest *out,
                          struct err_info *info);
/* If a chain's MANIFEST is missing or damaged as *info says, name its latest
 * intact version in *info, and the states that this lacks. False: none. */
bool archive_advise_saved_manifest(const char *chain, struct err_info *info);
/* Return the highest index in the names of a chain's files; 0: unknown. */
uint64_t archive_max_index_in_names(const char *chain);
/* Whether a chain has all its files. *begun is when the first was received: the
 * time in a snapshot is that of its last write, which may be much earlier. */
bool archive_is_complete(const char *chain, time_t *begun);
/* Whether two states of a cluster cannot be part of one history. Uses only
 * `to`, to_term and state_hash. */
bool archive_contradicts(const struct snapshot_file *a,
                         const struct snapshot_file *b);

/* ---- writing; the caller holds the lock of dir ---- */

/* Check that all chains, also unfinished ones, are of this cluster. Errors:
 * ERR_CLUSTER; those of file_list. */
int archive_check_cluster(const char *dir, const uint8_t *cluster_id,
                          struct err_info *info);
/* Open the directory for a new chain, which keeps the files that an interrupted
 * backup has received. *empty is its manifest. Errors: ERR_NOSPACE; ERR_IO. */
int archive_begin_chain(const char *dir, const uint8_t *cluster_id,
                        char path[FILE_PATH_MAX],
                        struct snapshot_manifest *empty, struct err_info *info);
/* Make MANIFEST and its latest saved version equal. Call it before and after a
 * chain is changed. Errors: those of archive_read_manifest and file.h. */
int archive_save_manifest(const char *chain, struct err_info *info);
/* Replace a damaged MANIFEST by its latest saved version. Errors: those of
 * archive_read_manifest and file.h. */
int archive_restore_manifest(const char *chain);
/* Make the new chain the newest, durably. Errors: ERR_NOSPACE; ERR_IO. */
int archive_finish_chain(const char *dir, struct err_info *info);

#endif
