/* The files of a backup as local paths, also if the backup is at a remote of
 * rclone.
 *
 * A remote is listed once. It is represented by a temporary folder with a stub
 * (LOG_DIR_STUB) for each file, until that file is fetched. For a local backup,
 * the paths are its own, and fetching does nothing.
 *
 * A remote can list a file and never deliver it: an encrypted one that is
 * damaged, or one in an archive storage class. If a file fails twice, and
 * another is readable after each failure, it is refused: a warning names it,
 * and an empty file takes its place, which each reader reports as damage.
 *
 * Any other failed download is no damage of the backup. It is recorded in
 * `failure`, and the caller must check that before it trusts any finding. All
 * paths begin with `dir`. All functions block. */
#ifndef CLI_BACKUP_REMOTE_DOWNLOAD_H
#define CLI_BACKUP_REMOTE_DOWNLOAD_H

#include "util/err.h"
#include "util/file.h"

struct download_file {
    char *path; /* relative; owned */
    uint64_t size;
    bool is_wanted, is_here, is_refused;
};

struct download {
    const char *name; /* as the user gave it; retained */
    char dir[FILE_PATH_MAX];
    bool is_remote;
    bool is_kept; /* the fetched files stay until the process exits */
    struct download_file *files; /* of a remote; sorted */
    size_t n_files, capacity;
    /* ERR_AGAIN: a listed file has vanished, so the listing is outdated;
     * ERR_STOPPED; ERR_IO. */
    struct err_info failure;
};

/* Also fetches the newest manifest of each snapshot chain, and the newest END-*
 * file (log_dir.h) of each log. Returns failure.code. The caller calls
 * download_close in any case. */
int download_open(struct download *d, const char *name);
void download_close(struct download *d);

/* Choose a file, or all files whose paths begin with `prefix`, for the next
 * download_fetch. */
void download_want(struct download *d, const char *path);
void download_want_all(struct download *d, const char *prefix);
/* Download the chosen files in one run. Returns whether there were any. */
bool download_fetch(struct download *d);
/* Put the last `size` bytes of a file into its stub. */
void download_fetch_tail(struct download *d, const char *path, size_t size);

/* Return the modification time of a file that was fetched; 0: it is missing;
 * UINT64_MAX: it was refused. */
uint64_t download_time_ms(const struct download *d, const char *path);
/* Errors of both: ERR_NOTFOUND; those of file.h. */
int download_size(const struct download *d, const char *path, uint64_t *out);
int download_read_head(struct download *d, const char *path, void *out,
                       size_t size);

/* Replace the temporary folder in a text by the name of the remote. */
void download_name_source(const struct download *d, char *text,
                          size_t capacity);

#endif
