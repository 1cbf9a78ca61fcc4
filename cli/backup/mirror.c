/* Fetches the files of a remote on demand; see mirror.h. */
#include "cli/backup/mirror.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/log_dir.h"
#include "cli/backup/remote.h"
#include "cli/inspect/inspect.h"
#include "cli/output/clock.h"
#include "cli/output/scratch.h"
#include "util/array.h"

enum { TAIL_MAX = 256 };

static void fail(struct mirror *m, int code)
{
    if (code == 0 || m->failure.code != 0) {
        return;
    }
    if (clock_interrupted()) {
        err_set(&m->failure, ERR_STOPPED, "the download was stopped");
    } else if (code == ERR_NOTFOUND) {
        err_set(&m->failure, ERR_AGAIN,
                "files of %.300s were deleted during the download; retry",
                m->name);
    } else {
        err_set(&m->failure, ERR_IO,
                "cannot download %.200s to %.200s: check the remote and "
                "RCLONE_CONFIG, or set TMPDIR for more space",
                m->name, m->dir);
    }
}

static bool is_named(const char *path, const char *pattern)
{
    return fnmatch(pattern, inspect_name(path), 0) == 0;
}

/* remote_file_cb */
static int take_file(void *ctx, const char *path, uint64_t size)
{
    struct mirror *m = ctx;
    if (strstr(path, "../") != NULL ||
        !(is_named(path, "*.lz4") || is_named(path, "MANIFEST*") ||
          is_named(path, "format-*") || is_named(path, "END*") ||
          is_named(path, "LINKED"))) {
        return 0;
    }
    struct mirror_file f = {.path = strdup(path), .size = size};
    if (f.path == NULL ||
        array_reserve(&m->files, &m->capacity, m->n_files + 1, sizeof f) != 0) {
        free(f.path);
        return ERR_NOMEM;
    }
    m->files[m->n_files++] = f;
    return 0;
}

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct mirror_file *)a)->path,
                  ((const struct mirror_file *)b)->path);
}

static const char *relative(const struct mirror *m, const char *path)
{
    path += strlen(m->dir);
    return path + strspn(path, "/");
}

static struct mirror_file *find(const struct mirror *m, const char *path)
{
    if (m->n_files == 0) {
        return NULL;
    }
    struct mirror_file key = {.path = (char *)relative(m, path)};
    return bsearch(&key, m->files, m->n_files, sizeof key, by_path);
}

/* Get the path of a file that is here, or else of its stub. */
static int place(const struct mirror *m, const struct mirror_file *f,
                 char out[FILE_PATH_MAX])
{
    return snprintf(out, FILE_PATH_MAX, "%s/%s%s", m->dir, f->path,
                    f->is_here ? "" : LOG_DIR_STUB) < FILE_PATH_MAX
               ? 0
               : ERR_INVALID;
}

static int write_stub(const struct mirror *m, const struct mirror_file *f,
                      const void *data, size_t size)
{
    char path[FILE_PATH_MAX];
    struct file *file = NULL;
    int rv = place(m, f, path);
    for (char *at = path + strlen(m->dir);
         rv == 0 && (at = strchr(at + 1, '/')) != NULL; *at = '/') {
        *at = '\0';
        rv = file_make_dir(path);
    }
    rv = rv == 0 ? file_open(path, FILE_WRITE | FILE_CREATE, &file) : rv;
    rv = rv == 0 && size > 0 ? file_write_at(file, data, size, 0) : rv;
    file_close(file);
    return rv == 0 ? 0 : ERR_IO;
}

/* The versions of a manifest, and the marks of a log, sort by age. */
static bool is_newest_version(const struct mirror *m, size_t i)
{
    static const char *const patterns[] = {"MANIFEST-*[0-9a-f]", "END-*[0-9]"};
    const char *path = m->files[i].path;
    size_t folder = (size_t)(inspect_name(path) - path);
    for (size_t k = 0; k < sizeof patterns / sizeof *patterns; k++) {
        if (is_named(path, patterns[k])) {
            return i + 1 == m->n_files ||
                   strncmp(path, m->files[i + 1].path, folder + 1) != 0 ||
                   !is_named(m->files[i + 1].path, patterns[k]);
        }
    }
    return false;
}

int mirror_open(struct mirror *m, const char *name)
{
    *m = (struct mirror){.name = name};
    if (!remote_is_named(name)) {
        return snprintf(m->dir, sizeof m->dir, "%s", name) < FILE_PATH_MAX
                   ? 0
                   : err_set(&m->failure, ERR_INVALID, "the path is too long");
    }
    /* /tmp is often in memory, which the loaded backup needs. */
    const char *scratch = scratch_dir("/var/tmp", &m->failure);
    if (scratch == NULL) {
        return m->failure.code = ERR_IO;
    }
    m->is_remote =
        file_path(m->dir, scratch, "XXXXXX") == 0 && mkdtemp(m->dir) != NULL;
    int rv = m->is_remote ? remote_list_all(name, take_file, m) : ERR_IO;
    if (rv == ERR_NOTFOUND) {
        err_set(&m->failure, ERR_IO, "%.300s does not exist at the remote",
                name);
    } else if (rv != 0) {
        fail(m, ERR_IO);
    } else if (m->n_files > 0) {
        qsort(m->files, m->n_files, sizeof *m->files, by_path);
    }
    for (size_t i = 0; i < m->n_files && m->failure.code == 0; i++) {
        struct mirror_file *f = &m->files[i];
        f->is_here = f->size == 0;
        f->is_wanted = is_named(f->path, "MANIFEST") ||
                       is_named(f->path, "END") || is_newest_version(m, i);
        fail(m, write_stub(m, f, NULL, 0));
    }
    (void)mirror_fetch(m);
    return m->failure.code;
}

void mirror_close(struct mirror *m)
{
    if (m->is_remote && !m->is_kept) {
        (void)scratch_delete_tree(m->dir, NULL);
    }
    while (m->n_files > 0) {
        free(m->files[--m->n_files].path);
    }
    free(m->files);
    memset(m, 0, sizeof *m);
}

void mirror_want(struct mirror *m, const char *path)
{
    struct mirror_file *f = find(m, path);
    if (f != NULL) {
        f->is_wanted = true;
    }
}

void mirror_want_all(struct mirror *m, const char *prefix)
{
    const char *start = m->is_remote ? relative(m, prefix) : "";
    size_t size = strlen(start);
    for (size_t i = 0; i < m->n_files; i++) {
        m->files[i].is_wanted |= strncmp(m->files[i].path, start, size) == 0;
    }
}

static bool is_due(const struct mirror_file *f)
{
    return f->is_wanted && !f->is_here;
}

bool mirror_fetch(struct mirror *m)
{
    char path[FILE_PATH_MAX];
    const char **paths = calloc(m->n_files + 1, sizeof *paths);
    size_t n = 0;
    fail(m, paths == NULL ? ERR_NOMEM : 0);
    for (size_t i = 0; paths != NULL && i < m->n_files; i++) {
        if (is_due(&m->files[i])) {
            paths[n++] = m->files[i].path;
        }
    }
    if (n > 0 && m->failure.code == 0) {
        fail(m, remote_get(m->name, paths, n, m->dir));
    }
    free(paths);
    for (size_t i = 0; i < m->n_files && m->failure.code == 0; i++) {
        struct mirror_file *f = &m->files[i];
        if (is_due(f) && place(m, f, path) == 0) {
            (void)unlink(path);
            f->is_here = true;
            if (place(m, f, path) != 0 || access(path, F_OK) != 0) {
                fail(m, ERR_NOTFOUND);
            }
        }
    }
    return n > 0 && m->failure.code == 0;
}

void mirror_fetch_tail(struct mirror *m, const char *path, size_t size)
{
    const struct mirror_file *f = find(m, path);
    uint8_t tail[TAIL_MAX];
    if (f != NULL && !f->is_here && size <= f->size && size <= sizeof tail &&
        m->failure.code == 0) {
        int rv = remote_read(m->name, f->path, f->size - size, tail, size);
        fail(m, rv == 0 ? write_stub(m, f, tail, size) : rv);
    }
}

int mirror_size(const struct mirror *m, const char *path, uint64_t *out)
{
    const struct mirror_file *f = find(m, path);
    struct stat st;
    if (f == NULL && stat(path, &st) != 0) {
        return err_from_errno(errno);
    }
    *out = f != NULL ? f->size : (uint64_t)st.st_size;
    return 0;
}

int mirror_read_head(struct mirror *m, const char *path, void *out, size_t size)
{
    const struct mirror_file *f = find(m, path);
    struct file *file = NULL;
    size_t n = 0;
    if (f != NULL && !f->is_here) {
        if (m->failure.code == 0) {
            fail(m, remote_read(m->name, f->path, 0, out, size));
        }
        return m->failure.code;
    }
    int rv = file_open(path, FILE_READ, &file);
    rv = rv == 0 ? file_read_at(file, out, size, 0, &n) : rv;
    file_close(file);
    return rv == 0 && n < size ? ERR_CORRUPT : rv;
}

void mirror_name_source(const struct mirror *m, char *text, size_t capacity)
{
    char rest[FILE_PATH_MAX];
    size_t size = strlen(m->name);
    bool has_separator = size > 0 && strchr(":/", m->name[size - 1]) != NULL;
    for (char *at = text; m->is_remote && (at = strstr(at, m->dir)) != NULL;
         at += strnlen(at, size)) {
        const char *after = at + strlen(m->dir);
        (void)snprintf(rest, sizeof rest, "%s",
                       after + (has_separator && *after == '/'));
        if (snprintf(at, capacity - (size_t)(at - text), "%s%s", m->name,
                     rest) < 0) {
            return;
        }
    }
}
