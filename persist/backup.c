/* Implements wal_backup.
 *
 * The call is a visit (visit.h), so the chain and the entries after it stay.
 * Files are verified, and entries are appended to a new log.
 *
 * Crash: the folder `log` is created first and the identity last. Between the
 * two steps, every release refuses the directory. */
#include "persist/compact.h"

#include <errno.h>

#include "persist/error.h"
#include "persist/stream_manifest.h"
#include "persist/visit.h"
#include "raftlog/identity.h"

enum { PIECE_BYTES = 1024 * 1024, TRIES = 16 };

struct backup {
    struct wal_private *w;
    struct wal_private *copy;
    struct err_info *info;
    char dir[WAL_PATH_MAX];
    struct snapshot_manifest streams;
    struct file *sources[SNAPSHOT_FILES_MAX]; /* of the files being copied */
    struct identity identity;
    uint8_t piece[PIECE_BYTES];
};

static int on_name(void *ctx, const char *name)
{
    (void)ctx;
    return strcmp(name, "lost+found") == 0 ? 0 : ERR_EXISTS;
}

static int make_folder(struct backup *b, const char *name,
                       char out[FILE_PATH_MAX])
{
    (void)file_path(out, b->dir, name);
    return error_about(b->info, file_make_dir_durable(out), "create", out);
}

/* Of two calls with the same directory, only one creates its lock file. */
static int claim(struct backup *b)
{
    char path[FILE_PATH_MAX];
    struct file *lock = NULL;
    int rv = file_list(b->dir, on_name, NULL);

    /* With these two folders and no identity, the copy does not open. */
    rv = rv == 0 ? make_folder(b, "snapshots", path) : rv;
    rv = rv == 0 ? make_folder(b, "log", path) : rv;
    (void)file_path(path, b->dir, "LOCK");
    rv = rv == 0
             ? file_open(path, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE, &lock)
             : rv;
    file_close(lock);
    return rv == ERR_EXISTS
               ? err_set(b->info, rv, "%s is not empty: choose a new directory",
                         b->dir)
               : error_about(b->info, rv, "write to", b->dir);
}

/* ---- files ----------------------------------------------------------------*/

static void close_sources(struct backup *b)
{
    for (unsigned i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        file_close(b->sources[i]);
        b->sources[i] = NULL;
    }
}

static int open_sources(struct backup *b, const char *dir,
                        const struct snapshot_file *files, unsigned n)
{
    char path[FILE_PATH_MAX];
    int rv = 0;

    close_sources(b);
    for (unsigned i = 0; rv == 0 && i < n; i++) {
        (void)file_path(path, dir, files[i].name);
        rv = file_open(path, FILE_READ, &b->sources[i]);
    }
    return error_about(b->info, rv, "open", path);
}

static int copy_file(struct backup *b, struct file *from, const char *path)
{
    struct file *to = NULL;
    size_t n = PIECE_BYTES;
    int rv = file_open(path, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE, &to);

    for (uint64_t at = 0; rv == 0 && n == PIECE_BYTES; at += n) {
        rv = file_read_at(from, b->piece, PIECE_BYTES, at, &n);
        rv = rv == 0 && n > 0 ? file_write_at(to, b->piece, n, at) : rv;
    }
    rv = rv == 0 ? file_sync(to) : rv;
    file_close(to);
    return error_about(b->info, rv, "copy to", path);
}

/* The files of the chain are open as sources. */
static int copy_chain(struct backup *b, const char *folder,
                      const struct snapshot_manifest *chain)
{
    char dir[FILE_PATH_MAX], path[FILE_PATH_MAX];
    int rv;

    if (chain->n_files == 0) {
        return 0;
    }
    rv = make_folder(b, folder, dir);
    for (unsigned i = 0; rv == 0 && i < chain->n_files; i++) {
        (void)file_path(path, dir, chain->files[i].name);
        rv = copy_file(b, b->sources[i], path);
        rv = rv == 0 ? snapshot_file_verify(path, &chain->files[i],
                                            chain->cluster_id, b->info)
                     : rv;
    }
    return rv == 0 ? snapshot_chain_adopt(dir, chain, chain, b->info) : rv;
}

/* Open the files of the program's snapshot, which another thread may replace.
 */
static int open_streams(struct backup *b)
{
    const struct snapshot_manifest *s = &b->streams;
    char dir[FILE_PATH_MAX];
    int rv = ERR_NOTFOUND;

    (void)file_path(dir, b->w->dir, WAL_STREAMS);
    for (int i = 0; rv == ERR_NOTFOUND && i < TRIES; i++) {
        snapshot_manifest_clear(&b->streams);
        errno = 0;
        rv = stream_manifest_read(dir, &b->streams, b->info);
        if (rv == ERR_IO && errno == ENOTDIR) {
            return 0; /* a file of a program that only uses wal_init */
        }
        rv = rv == 0 ? open_sources(b, dir, s->files, s->n_files) : rv;
    }
    return rv;
}

/* ---- the log --------------------------------------------------------------*/

static int on_entry(void *ctx, uint64_t seq, const struct entry *e)
{
    struct backup *b = ctx;

    (void)seq;
    return commit_append(b->copy, e, b->info);
}

static int copy_log(struct backup *b)
{
    struct wal_private *w = b->w;
    struct log_reader reader = {on_entry, b, .keeps_batches = true};
    int rv = commit_force(w, b->info);
    uint64_t last = commit_durable_seq(w);

    rv = rv == 0 ? wal_private_open_copy(w, b->dir, &b->copy, b->info) : rv;
    if (rv == 0) {
        rv = log_read(w, compact_chain_to(w) + 1, last, &reader, b->info);
        rv = rv == 0 ? commit_force(b->copy, b->info) : rv;
        wal_private_close(b->copy);
    }
    return rv;
}

static int copy_all(struct backup *b)
{
    const struct snapshot_manifest *chain = &b->w->compaction.chain;
    int rv = claim(b);

    rv = rv == 0 ? error_about(b->info, file_restrict_dir(b->dir, b->w->dir),
                               "restrict the mode of", b->dir)
                 : rv;
    rv = rv == 0 ? open_streams(b) : rv;
    rv = rv == 0 ? copy_chain(b, WAL_STREAMS, &b->streams) : rv;
    if (rv == 0) {
        rv = open_sources(b, b->w->snapshot_dir, chain->files, chain->n_files);
        rv = rv == 0 ? copy_chain(b, "snapshots", chain) : rv;
        rv = compact_check_damage(b->w, rv, b->info);
    }
    close_sources(b);
    rv = rv == 0 ? copy_log(b) : rv;
    rv = rv == 0 ? identity_read(b->w->dir, &b->identity, b->info) : rv;
    b->identity.has_large_frames = false; /* the new log has none */
    return rv == 0 ? identity_write(b->dir, &b->identity, b->info) : rv;
}

int wal_backup(wal_t *wal, const char *dir)
{
    struct wal_private *w = wal_inside(wal);
    struct err_info info = {0, ""};
    struct backup *b;
    int rv;

    if (w == NULL) {
        return -1;
    }
    if (dir == NULL) {
        return error_say(ERR_INVALID, "the directory is NULL");
    }
    b = calloc(1, sizeof *b);
    if (b == NULL) {
        return error_return(ERR_NOMEM, NULL);
    }
    b->w = w;
    b->info = &info;
    rv = commit_failure(w, &info);
    rv = rv == 0 ? directory_make(dir, b->dir, &info) : rv;
    if (rv == 0) {
        visit_enter(w);
        rv = copy_all(b);
        visit_leave(w);
    }
    if (rv == ERR_NOSPACE && commit_failure(w, NULL) == 0) {
        (void)err_set(&info, rv,
                      "cannot write the backup %s: no space left on the "
                      "device; delete that directory, and free more space",
                      dir);
    }
    snapshot_manifest_clear(&b->streams);
    free(b);
    return error_return(rv, &info);
}
