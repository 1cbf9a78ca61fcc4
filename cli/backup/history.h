/* The histories of a backup directory.
 *
 * A history is a folder history-<time>-<random> with the snapshot chains
 * (archive.h) and the log (log_dir.h) of one cluster. An empty directory gets a
 * new history, so its files never have the names of earlier ones in an off-site
 * copy. Format 1 has its files in the directory itself; that history is the
 * oldest, named "top".
 *
 * If the directory is rolled back to an earlier time, a new history succeeds
 * the old one, and keeps the first digits of its random part. Histories that
 * share these digits are a family, and their names sort in the order in which
 * they began.
 *
 * Marks are empty files, which say how the cluster of a history relates to the
 * earlier ones (load/doubt.h). Unlike a deletion, a new file reaches every kind
 * of copy.
 *
 *   DOUBTFUL        the cluster may lack the data by accident
 *   CONFIRMED       ends that doubt
 *   FILLED-<index>  ends it for the states after an online restore or a move,
 *                   which was complete by that index
 *   REPLACED        the cluster has returned after another took its place, so
 *                   FILLED can be older than the doubt, and does not end it
 *   RANK-<ms>       the cluster came after all that was known up to that time,
 *                   whatever its own clock says; the highest counts */
#ifndef CLI_BACKUP_HISTORY_H
#define CLI_BACKUP_HISTORY_H

#include "util/err.h"
#include "util/file.h"

#define HISTORY_TOP "top"
#define HISTORY_DOUBT "DOUBTFUL"
#define HISTORY_REPLACED "REPLACED"
#define HISTORY_CONFIRMED "CONFIRMED"
#define HISTORY_FILLED "FILLED-"
#define HISTORY_RANK "RANK-"

enum {
    HISTORY_NAME_SIZE =
        sizeof "history-2026-12-26T12-41-07.312Z-0123456789abcdef",
    /* Instead of an exit code: a run must begin again, in a newer history. */
    HISTORY_WAS_LEFT = -1
};

/* Call `take` for each history, in the order in which they began, until it
 * returns an error. A directory without any is itself "top". */
typedef int history_cb(void *ctx, const char *name, const char *path);
int history_list(const char *dir, history_cb *take, void *ctx);
/* Return the time in the name of a history; 0 for "top" and other names. */
uint64_t history_began_ms(const char *name);
/* Whether a history can have a folder of this name. */
bool history_has_part(const char *name);
/* Get the path of the newest history; create dir and a history if there is
 * none. Errors: those of file.h. */
int history_continue(const char *dir, char out[FILE_PATH_MAX]);
/* Get the path of the newest history; false and "" if there is none. */
bool history_newest(const char *dir, char out[FILE_PATH_MAX]);
/* Check that the log and all chains at the path `history` are of this cluster.
 * Errors: ERR_CLUSTER; those of file_list. */
int history_check_cluster(const char *history, const uint8_t *cluster_id,
                          struct err_info *info);
/* Whether the path `history` is the newest in dir, or dir cannot be listed. */
bool history_is_newest(const char *dir, const char *history);
/* Whether two names are of one family, and `later` is the later one. */
bool history_succeeds(const char *later, const char *earlier);
/* Create a history that succeeds the abandoned history named `left`, and is
 * newer than all in dir. Errors: those of file.h. */
int history_begin(const char *dir, const char *left, uint64_t now_ms);
/* Create dir, and a doubtful history after `newest`, which is from
 * history_newest and receives the new path. Errors: ERR_LOCKED another run was
 * quicker; those of file.h. */
int history_begin_doubtful(const char *dir, char newest[FILE_PATH_MAX],
                           uint64_t now_ms);
bool history_is_doubtful(const char *history);
bool history_is_mark(const char *name);
bool history_has_mark(const char *history, const char *mark);
/* Return the highest number of a mark that has one; 0: none. */
uint64_t history_number(const char *history, const char *mark);
/* Durably add a mark, with the number unless that is 0; delete HISTORY_DOUBT,
 * before any copy has it. Errors: those of file.h. */
int history_mark(const char *history, const char *mark, uint64_t number);
int history_trust(const char *history);
/* The first history is named before the cluster's time is known. If that name
 * is wrong and nothing is stored yet, rename the folder, and change the path
 * `history` in place; its length stays. Errors: those of file.h. */
int history_correct_name(const char *dir, char *history, uint64_t now_ms,
                         struct err_info *info);

#endif
