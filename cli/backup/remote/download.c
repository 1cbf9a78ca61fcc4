/* Fetches the files of a backup at an rclone remote on demand; see
 * download.h. */
#include "cli/backup/remote/download.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cli/backup/history.h"
#include "cli/backup/log_dir.h"
#include "cli/backup/remote/remote.h"
#include "cli/inspect/inspect.h"
#include "cli/output/clock.h"
#include "cli/output/scratch.h"
#include "cli/verb/source_kind.h"
#include "cli/verb/verb.h"
#include "util/array.h"

enum { TAIL_MAX = 256, MARGIN_BYTES = 1024 * 1024 };

static void fail(struct download *d, int code)
{
    if (code == 0 || d->failure.code != 0) {
        return;
    }
    if (clock_interrupted()) {
        err_set(&d->failure, ERR_STOPPED, "the download was stopped");
    } else if (code == ERR_NOTFOUND) {
        err_set(&d->failure, ERR_AGAIN,
                "files of %.300s were deleted during the download; retry",
                d->name);
    } else {
        err_set(&d->failure, ERR_IO,
                "cannot download %.200s to %.200s: check the remote and "
                "RCLONE_CONFIG, or set TMPDIR for more space",
                d->name, d->dir);
    }
}

static bool is_named(const char *path, const char *pattern)
{
    return fnmatch(pattern, inspect_name(path), 0) == 0;
}

/* remote_file_cb */
static int take_file(void *ctx, const char *path, uint64_t size)
{
    struct download *d = ctx;
    if (strstr(path, "../") != NULL ||
        !(is_named(path, "*.lz4") || is_named(path, "MANIFEST*") ||
          is_named(path, "format-*") || is_named(path, "END*") ||
          is_named(path, "LINKED") || history_is_mark(inspect_name(path)))) {
        return 0;
    }
    struct download_file f = {.path = strdup(path), .size = size};
    if (f.path == NULL ||
        array_reserve(&d->files, &d->capacity, d->n_files + 1, sizeof f) != 0) {
        free(f.path);
        return ERR_NOMEM;
    }
    d->files[d->n_files++] = f;
    return 0;
}

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct download_file *)a)->path,
                  ((const struct download_file *)b)->path);
}

static const char *relative(const struct download *d, const char *path)
{
    path += strlen(d->dir);
    return path + strspn(path, "/");
}

static struct download_file *find(const struct download *d, const char *path)
{
    if (d->n_files == 0) {
        return NULL;
    }
    struct download_file key = {.path = (char *)relative(d, path)};
    return bsearch(&key, d->files, d->n_files, sizeof key, by_path);
}

/* Get the path of a file that is here, or else of its stub. */
static int place(const struct download *d, const struct download_file *f,
                 char out[FILE_PATH_MAX])
{
    return snprintf(out, FILE_PATH_MAX, "%s/%s%s", d->dir, f->path,
                    f->is_here ? "" : LOG_DIR_STUB) < FILE_PATH_MAX
               ? 0
               : ERR_INVALID;
}

static int write_stub(const struct download *d, const struct download_file *f,
                      const void *data, size_t size)
{
    char path[FILE_PATH_MAX];
    struct file *file = NULL;
    int rv = place(d, f, path);
    for (char *at = path + strlen(d->dir);
         rv == 0 && (at = strchr(at + 1, '/')) != NULL; *at = '/') {
        *at = '\0';
        rv = file_make_dir(path);
    }
    rv = rv == 0 ? file_open(path, FILE_WRITE | FILE_CREATE, &file) : rv;
    rv = rv == 0 && size > 0 ? file_write_at(file, data, size, 0) : rv;
    file_close(file);
    return rv == 0 ? 0 : ERR_IO;
}

/* The versions of a manifest, and the END-* files of a log, sort by age. */
static bool is_newest_version(const struct download *d, size_t i)
{
    static const char *const patterns[] = {"MANIFEST-*[0-9a-f]", "END-*[0-9]"};
    const char *path = d->files[i].path;
    size_t folder = (size_t)(inspect_name(path) - path);
    for (size_t k = 0; k < sizeof patterns / sizeof *patterns; k++) {
        if (is_named(path, patterns[k])) {
            return i + 1 == d->n_files ||
                   strncmp(path, d->files[i + 1].path, folder + 1) != 0 ||
                   !is_named(d->files[i + 1].path, patterns[k]);
        }
    }
    return false;
}

int download_open(struct download *d, const char *name)
{
    *d = (struct download){.name = name};
    if (!source_kind_is_remote(name)) {
        return snprintf(d->dir, sizeof d->dir, "%s", name) < FILE_PATH_MAX
                   ? 0
                   : err_set(&d->failure, ERR_INVALID, "the path is too long");
    }
    /* /tmp is often in memory, which the loaded backup needs. */
    const char *scratch = scratch_dir("/var/tmp", &d->failure);
    if (scratch == NULL) {
        return d->failure.code = ERR_IO;
    }
    d->is_remote =
        file_path(d->dir, scratch, "XXXXXX") == 0 && mkdtemp(d->dir) != NULL;
    int rv = d->is_remote ? remote_list_all(name, take_file, d) : ERR_IO;
    if (rv == ERR_NOTFOUND) {
        err_set(&d->failure, ERR_IO, "%.300s does not exist at the remote",
                name);
    } else if (rv != 0) {
        fail(d, ERR_IO);
    } else if (d->n_files > 0) {
        qsort(d->files, d->n_files, sizeof *d->files, by_path);
    }
    for (size_t i = 0; i < d->n_files && d->failure.code == 0; i++) {
        struct download_file *f = &d->files[i];
        f->is_here = f->size == 0;
        f->is_wanted = is_named(f->path, "MANIFEST") ||
                       is_named(f->path, "END") || is_newest_version(d, i);
        fail(d, write_stub(d, f, NULL, 0));
    }
    (void)download_fetch(d);
    return d->failure.code;
}

void download_close(struct download *d)
{
    if (d->is_remote && !d->is_kept) {
        (void)scratch_delete_tree(d->dir, NULL);
    }
    while (d->n_files > 0) {
        free(d->files[--d->n_files].path);
    }
    free(d->files);
    memset(d, 0, sizeof *d);
}

void download_want(struct download *d, const char *path)
{
    struct download_file *f = find(d, path);
    if (f != NULL) {
        f->is_wanted = true;
    }
}

void download_want_all(struct download *d, const char *prefix)
{
    const char *start = d->is_remote ? relative(d, prefix) : "";
    size_t size = strlen(start);
    for (size_t i = 0; i < d->n_files; i++) {
        d->files[i].is_wanted |= strncmp(d->files[i].path, start, size) == 0;
    }
}

static bool is_due(const struct download_file *f)
{
    return f->is_wanted && !f->is_here;
}

/* Whether the remote delivers any file now. Only files that it has delivered
 * are tried, and the format number, which each backup has. */
static bool is_up(const struct download *d)
{
    const struct download_file *witness = NULL;
    uint8_t byte;
    for (size_t i = 0; i < d->n_files; i++) {
        const struct download_file *f = &d->files[i];
        if (f->size > 0 && !f->is_refused &&
            (f->is_here ||
             (witness == NULL && is_named(f->path, "format-*")))) {
            witness = f;
        }
    }
    return witness != NULL && !clock_interrupted() &&
           remote_read(d->name, witness->path, 0, &byte, 1) == 0;
}

/* Replace the stub of a file by what has arrived, if that is complete. */
static void receive(struct download *d, struct download_file *f)
{
    struct download_file here = {.path = f->path, .is_here = true};
    char path[FILE_PATH_MAX];
    struct stat st;
    /* END and MANIFEST can have changed since the listing. */
    if (place(d, &here, path) == 0 && stat(path, &st) == 0 &&
        (uint64_t)st.st_size >= f->size && place(d, f, path) == 0) {
        (void)unlink(path);
        f->is_here = true;
    }
}

/* Download the wanted files that are not here yet, once. Returns 0 if all have
 * arrived. */
static int fetch_due(struct download *d)
{
    const char **paths = calloc(d->n_files, sizeof *paths);
    size_t n = 0;
    if (paths == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < d->n_files; i++) {
        if (is_due(&d->files[i])) {
            paths[n++] = d->files[i].path;
        }
    }
    int rv = remote_get(d->name, paths, n, d->dir);
    bool lacks_file = false;
    free(paths);
    for (size_t i = 0; i < d->n_files; i++) {
        if (is_due(&d->files[i])) {
            receive(d, &d->files[i]);
            lacks_file |= is_due(&d->files[i]);
        }
    }
    return rv == 0 && lacks_file ? ERR_NOTFOUND : rv;
}

/* A full disk also fails some files and not others. */
static bool has_space(const struct download *d)
{
    struct statvfs disk;
    uint64_t bytes = MARGIN_BYTES;
    for (size_t i = 0; i < d->n_files; i++) {
        bytes += is_due(&d->files[i]) ? d->files[i].size : 0;
    }
    return statvfs(d->dir, &disk) == 0 &&
           (uint64_t)disk.f_bavail * disk.f_frsize >= bytes;
}

static void refuse_due(struct download *d)
{
    const char *first = NULL;
    char path[FILE_PATH_MAX];
    size_t n = 0;
    for (size_t i = 0; i < d->n_files; i++) {
        struct download_file *f = &d->files[i];
        if (is_due(f) && place(d, f, path) == 0) {
            (void)unlink(path);
            f->is_here = f->is_refused = true;
            if (place(d, f, path) == 0) {
                (void)unlink(path); /* a part of it can have arrived */
            }
            fail(d, write_stub(d, f, NULL, 0));
            first = n++ == 0 ? f->path : first;
        }
    }
    if (n > 0) {
        verb_fail(0,
                  "warning: %s does not deliver %zu listed file%s %s; such a "
                  "file counts as damaged",
                  d->name, n, n == 1 ? "," : "s, among them", first);
    }
}

bool download_fetch(struct download *d)
{
    bool is_any_due = false;
    for (size_t i = 0; i < d->n_files; i++) {
        is_any_due |= is_due(&d->files[i]);
    }
    if (!is_any_due || d->failure.code != 0) {
        return false;
    }
    int rv = fetch_due(d);
    /* The remote can have been down for a moment. */
    if (rv == ERR_IO && has_space(d) && is_up(d) &&
        (rv = fetch_due(d)) == ERR_IO && is_up(d)) {
        refuse_due(d);
        rv = 0;
    }
    fail(d, rv);
    return d->failure.code == 0;
}

/* Errors: ERR_CORRUPT the remote refuses this part; those of d->failure. */
static int read_part(struct download *d, const struct download_file *f,
                     uint64_t offset, void *out, size_t size)
{
    if (d->failure.code != 0) {
        return d->failure.code;
    }
    int rv = remote_read(d->name, f->path, offset, out, size);
    if (rv == ERR_IO && is_up(d) &&
        (rv = remote_read(d->name, f->path, offset, out, size)) == ERR_IO &&
        is_up(d)) {
        return ERR_CORRUPT;
    }
    fail(d, rv);
    return d->failure.code;
}

void download_fetch_tail(struct download *d, const char *path, size_t size)
{
    const struct download_file *f = find(d, path);
    uint8_t tail[TAIL_MAX];
    if (f != NULL && !f->is_here && size <= f->size && size <= sizeof tail &&
        read_part(d, f, f->size - size, tail, size) == 0) {
        fail(d, write_stub(d, f, tail, size));
    }
}

uint64_t download_time_ms(const struct download *d, const char *path)
{
    const struct download_file *f = find(d, path);
    struct stat st;
    if (f != NULL && f->is_refused) {
        return UINT64_MAX;
    }
    return stat(path, &st) == 0 ? (uint64_t)st.st_mtim.tv_sec * 1000 +
                                      (uint64_t)st.st_mtim.tv_nsec / 1000000
                                : 0;
}

int download_size(const struct download *d, const char *path, uint64_t *out)
{
    const struct download_file *f = find(d, path);
    struct stat st;
    if (f == NULL && stat(path, &st) != 0) {
        return err_from_errno(errno);
    }
    *out = f != NULL ? f->size : (uint64_t)st.st_size;
    return 0;
}

int download_read_head(struct download *d, const char *path, void *out,
                       size_t size)
{
    const struct download_file *f = find(d, path);
    struct file *file = NULL;
    size_t n = 0;
    if (f != NULL && !f->is_here) {
        return read_part(d, f, 0, out, size);
    }
    int rv = file_open(path, FILE_READ, &file);
    rv = rv == 0 ? file_read_at(file, out, size, 0, &n) : rv;
    file_close(file);
    return rv == 0 && n < size ? ERR_CORRUPT : rv;
}

void download_name_source(const struct download *d, char *text, size_t capacity)
{
    char rest[FILE_PATH_MAX];
    size_t size = strlen(d->name);
    bool has_separator = size > 0 && strchr(":/", d->name[size - 1]) != NULL;
    for (char *at = text; d->is_remote && (at = strstr(at, d->dir)) != NULL;
         at += strnlen(at, size)) {
        const char *after = at + strlen(d->dir);
        (void)snprintf(rest, sizeof rest, "%s",
                       after + (has_separator && *after == '/'));
        if (snprintf(at, capacity - (size_t)(at - text), "%s%s", d->name,
                     rest) < 0) {
            return;
        }
    }
}
