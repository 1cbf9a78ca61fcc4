/* A copy of a backup at a remote of rclone, such as s3:bucket/concordkv.
 * The functions run rclone, which reports on stderr, and block until it exits
 * or a signal arrives. Thread: main. */
#ifndef CLI_BACKUP_REMOTE_REMOTE_H
#define CLI_BACKUP_REMOTE_REMOTE_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/backup/history.h"

/* Call `take` for each file below source, in no order, with its relative path.
 * Uploads in progress (incoming/) are left out. A result other than 0 ends the
 * listing and is returned. Errors: ERR_NOTFOUND: no such folder, which an
 * object store may report as an empty one; ERR_IO. */
typedef int remote_file_cb(void *ctx, const char *path, uint64_t size);
int remote_list_all(const char *source, remote_file_cb *take, void *ctx);

/* Download files to the same relative paths below dir, in one run. A file that
 * the remote no longer has is skipped without an error. Errors: ERR_IO; the
 * other files can still have arrived. */
int remote_get(const char *source, const char *const *paths, size_t n_paths,
               const char *dir);

/* Read exactly `size` bytes of a file. Errors: ERR_NOTFOUND: the file is
 * missing or shorter; ERR_IO. */
int remote_read(const char *source, const char *path, uint64_t offset,
                void *out, size_t size);

/* Prepare the environment of a child process that may run rclone. If
 * RCLONE_CONFIG is only the default of a service (CONCORDKV_RCLONE_DEFAULT),
 * unset it when its file is missing. With prefers_own, also unset it when
 * rclone would find a file in one of its own places. */
void remote_choose_config(bool prefers_own);

/* The copy of one history. The texts are retained. The
 * functions below return false after a failure. */
struct remote {
    const char *name;
    const char *history; /* its folder; "" for the history "top" */
    bool is_quiet;       /* show no progress */
    bool replaces;       /* upload even if the size there is the same */
    bool is_probed, can_rename;
};

/* Find out what the remote can do, unless that is known. */
bool remote_probe(struct remote *r);
/* Call `take` for each file of the history there. Create its folder or bucket
 * if that is missing, and copy the format number of the backup directory dir.
 */
bool remote_prepare(const struct remote *r, const char *dir,
                    remote_file_cb *take, void *ctx);
/* Download the files that the file `list` names, and call `take` for each that
 * has the same bytes as in the local history. */
bool remote_compare(const struct remote *r, const char *history,
                    const char *list, remote_file_cb *take, void *ctx);
/* Copy the files of the local history that the file `list` names. */
bool remote_put(struct remote *r, const char *history, const char *list);
/* Copy the file `name` of the local history, also if the remote has it. */
bool remote_replace(struct remote *r, const char *history, const char *name);
/* Return 1 if the remote has another history, else 0. Sets `last` to the name
 * of the last one that has replaced r->history there after a rollback, or else
 * to r->history. Errors: ERR_IO. */
int remote_has_others(const struct remote *r, char last[HISTORY_NAME_SIZE]);
/* Call `take`, with size 0, for the END files of the history's log (log_dir.h),
 * and for the files in its first few folders from the time since_ms on. */
bool remote_list_recent(const struct remote *r, uint64_t since_ms,
                        remote_file_cb *take, void *ctx);
bool remote_delete(const struct remote *r, const char *list);
/* Delete files by their paths below the remote `name`, in any order. */
bool remote_delete_paths(const char *name, const char *const *paths,
                         size_t n_paths);
/* Delete the empty folders of a history, if the remote has folders. */
void remote_prune(const struct remote *r, const char *history);

#endif
