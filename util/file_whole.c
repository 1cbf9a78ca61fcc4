/* Functions of file.h that combine others of them. They are in a separate file
 * so that the simulator and fault injection can replace the steps. */
#include "util/file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/err.h"

static const char temporary_suffix[] = ".tmp";

/* The directory part of path; "." if there is none. */
static void directory_of(const char *path, char out[PATH_MAX])
{
    const char *slash = strrchr(path, '/');
    size_t n = slash == NULL ? 0 : (size_t)(slash - path);

    if (slash == NULL) {
        strcpy(out, ".");
    } else if (n == 0) {
        strcpy(out, "/");
    } else {
        memcpy(out, path, n);
        out[n] = '\0';
    }
}

/* Here, because the simulator replaces file.c. */
int (*file_guard)(const char *from, const char *to);

int file_path(char out[FILE_PATH_MAX], const char *dir, const char *name)
{
    int n = snprintf(out, FILE_PATH_MAX, "%s/%s", dir, name);

    return n < 0 || n >= FILE_PATH_MAX ? ERR_INVALID : 0;
}

char *file_path_new(const char *dir, const char *name)
{
    size_t size = strlen(dir) + strlen(name) + 2;
    char *path = malloc(size);

    if (path != NULL) {
        (void)snprintf(path, size, "%s/%s", dir, name);
    }
    return path;
}

static int write_synced(const char *path, unsigned flags, const void *data,
                        size_t size)
{
    struct file *f;
    int rv = file_open(path, FILE_WRITE | FILE_CREATE | flags, &f);

    if (rv != 0) {
        return rv;
    }
    /* A crash may have left a longer file. */
    rv = file_truncate(f, 0);
    if (rv == 0) {
        rv = file_write_at(f, data, size, 0);
    }
    if (rv == 0) {
        rv = file_sync(f);
    }
    file_close(f);
    return rv;
}

int file_replace(const char *path, const void *data, size_t size)
{
    bool may_be_new;

    return file_replace_with(path, 0, data, size, &may_be_new);
}

int file_replace_with(const char *path, unsigned flags, const void *data,
                      size_t size, bool *may_be_new)
{
    char temporary[PATH_MAX];
    char directory[PATH_MAX];
    size_t n = strlen(path);
    int saved;
    int rv;

    *may_be_new = false;
    if (n + sizeof temporary_suffix > sizeof temporary) {
        errno = ENAMETOOLONG;
        return ERR_IO;
    }
    memcpy(temporary, path, n);
    memcpy(temporary + n, temporary_suffix, sizeof temporary_suffix);
    directory_of(path, directory);

    rv = write_synced(temporary, flags, data, size);
    if (rv == 0) {
        rv = file_rename(temporary, path);
        *may_be_new = rv == 0 || rv == ERR_IO; /* POSIX leaves EIO open */
    }
    if (rv != 0) {
        saved = errno;
        (void)file_unlink(temporary);
        errno = saved;
        return rv;
    }
    return file_sync_dir(directory);
}

int file_move_aside(const char *dir, const char *name, const char *to_dir)
{
    enum { COPIES_MAX = 99 };
    char from[FILE_PATH_MAX], to[FILE_PATH_MAX + sizeof "~99"];
    bool is_taken = true;
    int rv = file_path(from, dir, name);

    rv = rv == 0 ? file_path(to, to_dir, name) : rv;
    char *suffix = rv == 0 ? to + strlen(to) : to;
    for (unsigned n = 1; rv == 0 && is_taken && n <= COPIES_MAX; n++) {
        rv = file_exists(to, &is_taken);
        if (is_taken) {
            (void)snprintf(suffix, sizeof "~99", "~%u", n);
        }
    }
    return rv == 0 ? file_rename(from, to) : rv;
}

int file_read_all(const char *path, size_t size_max, void **out, size_t *size)
{
    struct file *f;
    uint64_t total;
    size_t n;
    uint8_t *data = NULL;
    int rv = file_open(path, FILE_READ, &f);

    if (rv != 0) {
        return rv;
    }
    rv = file_size(f, &total);
    if (rv != 0) {
        goto cleanup;
    }
    if (total > size_max || total >= SIZE_MAX) {
        rv = ERR_TOOBIG;
        goto cleanup;
    }
    data = malloc((size_t)total + 1);
    if (data == NULL) {
        rv = ERR_NOMEM;
        goto cleanup;
    }
    rv = file_read_at(f, data, (size_t)total, 0, &n);
    if (rv != 0) {
        goto cleanup;
    }
    data[n] = '\0';
    *out = data;
    *size = n;
    data = NULL;
cleanup:
    free(data);
    file_close(f);
    return rv;
}

bool file_is_missing(const char *dir, const char *name)
{
    char path[FILE_PATH_MAX];
    bool exists = true;

    return file_path(path, dir, name) == 0 && file_exists(path, &exists) == 0 &&
           !exists;
}

void file_evict(const char *dir, const char *name)
{
    char path[FILE_PATH_MAX];
    struct file *f;

    if (file_path(path, dir, name) == 0 &&
        file_open(path, FILE_READ, &f) == 0) {
        file_drop_cache(f);
        file_close(f);
    }
}

int file_make_dir_durable(const char *path)
{
    char dir[PATH_MAX];
    char parent[PATH_MAX];
    size_t n = strlen(path);
    bool there = false;
    int rv;

    while (n > 1 && path[n - 1] == '/') {
        n--;
    }
    if (n >= sizeof dir) {
        errno = ENAMETOOLONG;
        return ERR_IO;
    }
    memcpy(dir, path, n);
    dir[n] = '\0';
    directory_of(dir, parent);
    rv = file_exists(dir, &there);
    if (rv == 0) {
        rv = file_make_dir(dir);
    }
    if (rv == 0) {
        rv = file_sync_dir(parent);
        rv = there && (rv == ERR_ACCESS || rv == ERR_READONLY) ? 0 : rv;
    }
    return rv;
}
