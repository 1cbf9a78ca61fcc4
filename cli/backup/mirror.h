/* The files of a backup as local paths, also if the backup is a remote.
 *
 * A remote is listed once. Its mirror is a temporary folder with a stub
 * (LOG_DIR_STUB) in place of each file, until that file is fetched. For a local
 * backup, the mirror is the backup itself, and fetching does nothing.
 *
 * A failed download is no damage of the backup. It is recorded in `failure`,
 * and the caller must check that before it trusts any finding. All paths begin
 * with `dir`. All functions block. */
#ifndef CLI_BACKUP_MIRROR_H
#define CLI_BACKUP_MIRROR_H

#include "util/err.h"
#include "util/file.h"

struct mirror_file {
    char *path; /* relative; owned */
    uint64_t size;
    bool is_wanted, is_here;
};

struct mirror {
    const char *name; /* as the user gave it; retained */
    char dir[FILE_PATH_MAX];
    bool is_remote;
    bool is_kept; /* the fetched files stay until the process exits */
    struct mirror_file *files; /* of a remote; sorted */
    size_t n_files, capacity;
    /* ERR_AGAIN: a listed file has vanished, so the listing is outdated;
     * ERR_STOPPED; ERR_IO. */
    struct err_info failure;
};

/* Also fetches the newest manifest of each chain, and the newest mark of each
 * log. Returns failure.code. The caller calls mirror_close in any case. */
int mirror_open(struct mirror *m, const char *name);
void mirror_close(struct mirror *m);

/* Choose a file, or all files whose paths begin with `prefix`, for the next
 * mirror_fetch. */
void mirror_want(struct mirror *m, const char *path);
void mirror_want_all(struct mirror *m, const char *prefix);
/* Download the chosen files in one run. Returns whether there were any. */
bool mirror_fetch(struct mirror *m);
/* Put the last `size` bytes of a file into its stub. */
void mirror_fetch_tail(struct mirror *m, const char *path, size_t size);

/* Errors of both: ERR_NOTFOUND; those of file.h. */
int mirror_size(const struct mirror *m, const char *path, uint64_t *out);
int mirror_read_head(struct mirror *m, const char *path, void *out,
                     size_t size);

/* Replace the temporary folder in a text by the name of the remote. */
void mirror_name_source(const struct mirror *m, char *text, size_t capacity);

#endif
