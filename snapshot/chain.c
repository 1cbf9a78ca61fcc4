/* Opens and replaces the chain on disk.
 *
 * Adopting a chain: check it; move its new files, which are synced, from
 * incoming/ into dir; sync both directories; replace MANIFEST (temporary file,
 * sync, rename, sync); delete the files that it does not name.
 *
 * Crash: before the rename of MANIFEST the old chain is valid and complete,
 * because files with different content never share a name. After the rename the
 * new chain is. The next open deletes the files that only the other chain
 * names. A failure to delete a file is ignored, because the manifest does not
 * name it. */
#include "snapshot/snapshot.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/file.h"
#include "snapshot/format.h"

enum { ORPHANS_MAX = 4096, ORPHAN_NAME_MAX = 128 };

static const char manifest_name[] = "MANIFEST";

static int failed(struct err_info *info, int rv, const char *what,
                  const char *path)
{
    return err_set(info, rv, "cannot %s %.300s: %s", what, path, err_text(rv));
}

/* ---- orphan removal -------------------------------------------------------*/

/* Names in a directory, collected before any file is deleted: the directory
 * must not change while it is listed. */
struct names {
    char (*names)[ORPHAN_NAME_MAX];
    size_t n;
    size_t capacity;
};

static int add_name(void *ctx, const char *name)
{
    struct names *s = ctx;
    size_t size = strlen(name) + 1;

    if (size > ORPHAN_NAME_MAX || s->n == ORPHANS_MAX) {
        return 0; /* not a snapshot file, or deleted by the next call */
    }
    if (array_reserve(&s->names, &s->capacity, s->n + 1, ORPHAN_NAME_MAX) !=
        0) {
        return ERR_NOMEM;
    }
    memcpy(s->names[s->n++], name, size);
    return 0;
}

static bool begins(const char *name, const char *with)
{
    return strncmp(name, with, strlen(with)) == 0;
}

bool snapshot_name_is_valid(const char *name)
{
    int end = 0;

    (void)sscanf(name, "base-%*[0-9]-%*8[0-9a-f].lz4%n", &end);
    (void)sscanf(name, "delta-%*[0-9]-%*[0-9]-%*8[0-9a-f].lz4%n", &end);
    return end > 0 && name[end] == '\0' &&
           strlen(strrchr(name, '-')) == strlen("-01234567.lz4");
}

bool snapshot_manifest_has_name(const struct snapshot_manifest *m,
                                const char *name)
{
    for (unsigned i = 0; i < m->n_files; i++) {
        if (strcmp(m->files[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Delete snapshot files in dir that m does not name; ignore other files. */
static int remove_orphans(const char *dir, const struct snapshot_manifest *m)
{
    struct names s = {NULL, 0, 0};
    char path[PATH_MAX];
    int rv = file_list(dir, add_name, &s);

    for (size_t i = 0; rv == 0 && i < s.n; i++) {
        const char *name = s.names[i];
        bool is_snapshot =
            snapshot_name_is_valid(name) || strcmp(name, "MANIFEST.tmp") == 0;
        if (is_snapshot && !snapshot_manifest_has_name(m, name) &&
            file_path(path, dir, name) == 0) {
            (void)file_unlink(path);
        }
    }
    free(s.names);
    return rv;
}

/* Delete files in incoming/ that were written here and never adopted. Transfers
 * from a peer remain, because they can be resumed. */
static int remove_orphans_incoming(const char *dir, const char *incoming)
{
    struct names s = {NULL, 0, 0};
    char path[PATH_MAX];
    int rv = file_list(incoming, add_name, &s);

    for (size_t i = 0; rv == 0 && i < s.n; i++) {
        const char *name = s.names[i];
        if ((snapshot_name_is_valid(name) || begins(name, "writing-") ||
             strcmp(name, "MANIFEST.tmp") == 0) &&
            snapshot_incoming_path(path, dir, name) == 0) {
            (void)file_unlink(path);
        }
    }
    free(s.names);
    return rv;
}

/* ---- opening --------------------------------------------------------------*/

int snapshot_manifest_read(const char *dir,
                           const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                           struct snapshot_manifest *m, struct err_info *info)
{
    char path[PATH_MAX];
    void *data;
    size_t size;
    int rv = file_path(path, dir, manifest_name);

    if (rv == 0) {
        rv = file_read_all(path, SNAPSHOT_MANIFEST_MAX, &data, &size);
    }
    if (rv == ERR_NOTFOUND) {
        memset(m, 0, sizeof *m);
        memcpy(m->cluster_id, cluster_id, SNAPSHOT_CLUSTER_ID_SIZE);
        return 0;
    }
    if (rv == ERR_TOOBIG) {
        rv = ERR_CORRUPT;
    }
    if (rv != 0) {
        return failed(info, rv, "read", path);
    }
    rv = snapshot_manifest_decode(data, size, m, info);
    free(data);
    if (rv != 0) {
        return rv;
    }
    if (memcmp(m->cluster_id, cluster_id, SNAPSHOT_CLUSTER_ID_SIZE) != 0) {
        snapshot_manifest_clear(m);
        return err_set(info, ERR_CLUSTER,
                       "%.300s belongs to another cluster; use another data "
                       "directory",
                       path);
    }
    return 0;
}

/* Get the size of the file at path. Errors: as file_open and file_size. */
static int size_of(const char *path, uint64_t *size)
{
    struct file *f;
    int rv = file_open(path, FILE_READ, &f);

    if (rv == 0) {
        rv = file_size(f, size);
        file_close(f);
    }
    return rv;
}

int snapshot_chain_check_sizes(const char *dir,
                               const struct snapshot_manifest *m,
                               struct err_info *info)
{
    for (unsigned i = 0; i < m->n_files; i++) {
        char path[PATH_MAX];
        uint64_t size = 0;
        int rv = file_path(path, dir, m->files[i].name);

        if (rv == 0) {
            rv = size_of(path, &size);
        }
        if (rv == ERR_NOTFOUND || (rv == 0 && size != m->files[i].size)) {
            return err_set(info, ERR_CORRUPT, "snapshot file %.300s %s", path,
                           rv == 0 ? "has another size than in the manifest"
                                   : "is missing");
        }
        if (rv != 0) {
            return failed(info, rv, "open", path);
        }
    }
    return 0;
}

int snapshot_chain_load(const char *dir,
                        const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                        struct snapshot_manifest *out, struct err_info *info)
{
    struct snapshot_manifest *m;
    char incoming[PATH_MAX];
    int rv = file_path(incoming, dir, "incoming");

    if (rv == 0) {
        rv = file_make_dir_durable(dir);
    }
    if (rv == 0) {
        rv = file_make_dir_durable(incoming);
    }
    if (rv != 0) {
        return failed(info, rv, "create the directory", dir);
    }
    m = calloc(1, sizeof *m);
    if (m == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    rv = snapshot_manifest_read(dir, cluster_id, m, info);
    if (rv != 0) {
        goto cleanup;
    }
    rv = snapshot_chain_check_sizes(dir, m, info);
    if (rv == 0) {
        /* If a process was killed after the rename of MANIFEST, a power failure
         * can still undo the rename. So sync the directory before deleting
         * files, or log entries, that only the old manifest needs. */
        rv = file_sync_dir(dir);
        if (rv != 0) {
            failed(info, rv, "sync the directory", dir);
        }
    }
    if (rv != 0) {
        snapshot_manifest_clear(m);
        goto cleanup;
    }
    *out = *m;
cleanup:
    free(m);
    return rv;
}

int snapshot_chain_clean(const char *dir, const struct snapshot_manifest *chain,
                         struct err_info *info)
{
    char incoming[PATH_MAX];
    int rv = file_path(incoming, dir, "incoming");

    rv = rv == 0 ? remove_orphans(dir, chain) : rv;
    rv = rv == 0 ? remove_orphans_incoming(dir, incoming) : rv;
    return rv == 0 ? 0 : failed(info, rv, "list", dir);
}

int snapshot_chain_open(const char *dir,
                        const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                        struct snapshot_manifest *out, struct err_info *info)
{
    struct snapshot_manifest *m = malloc(sizeof *m);
    int rv = m == NULL ? err_set(info, ERR_NOMEM, "out of memory")
                       : snapshot_chain_load(dir, cluster_id, m, info);

    if (m != NULL && rv == 0) {
        rv = snapshot_chain_clean(dir, m, info);
        if (rv == 0) {
            *out = *m;
        } else {
            snapshot_manifest_clear(m);
        }
    }
    free(m);
    return rv;
}

/* ---- changing -------------------------------------------------------------*/

int snapshot_file_find(const char *dir, const struct snapshot_file *file,
                       char *out)
{
    int result = ERR_NOTFOUND;

    for (unsigned i = 0; i < 3; i++) {
        uint64_t size = 0;
        int rv = i == 0 ? snapshot_received_path(out, dir, file->id, ".ok")
                        : (i == 1 ? snapshot_incoming_path(out, dir, file->name)
                                  : file_path(out, dir, file->name));

        if (rv == 0) {
            rv = size_of(out, &size);
        }
        if (rv == 0 && size == file->size) {
            return 0;
        }
        if (rv == 0) {
            result = ERR_CORRUPT; /* another place may have a complete one */
        } else if (rv != ERR_NOTFOUND) {
            return rv;
        }
    }
    return result;
}

/* Find a file of the new chain and move it into dir; *moved is set if it was
 * elsewhere. */
static int place_file(const char *dir, const struct snapshot_file *file,
                      bool *moved, struct err_info *info)
{
    char to[PATH_MAX];
    char from[PATH_MAX];
    int rv = file_path(to, dir, file->name);

    if (rv == 0) {
        rv = snapshot_file_find(dir, file, from);
    }
    if (rv == 0 && strcmp(from, to) != 0) {
        rv = file_rename(from, to);
        *moved = true;
    }
    return rv == 0 ? 0 : failed(info, rv, "adopt the snapshot file", to);
}

static int place_files(const char *dir, const struct snapshot_manifest *next,
                       struct err_info *info)
{
    char incoming[PATH_MAX];
    bool moved = false;
    int rv = file_path(incoming, dir, "incoming");

    for (unsigned i = 0; rv == 0 && i < next->n_files; i++) {
        rv = place_file(dir, &next->files[i], &moved, info);
        if (rv != 0) {
            return rv;
        }
    }
    /* Sync the new name first, so that a crash never leaves a file without a
     * name. */
    if (rv == 0) {
        rv = file_sync_dir(dir);
    }
    if (rv == 0 && moved) {
        rv = file_sync_dir(incoming);
    }
    return rv == 0 ? 0 : failed(info, rv, "sync the directory", dir);
}

static int write_manifest(const char *dir, const struct snapshot_manifest *m,
                          struct err_info *info)
{
    char path[PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv = file_path(path, dir, manifest_name);

    if (rv == 0) {
        rv = snapshot_manifest_encode(m, &data, &size);
    }
    if (rv == 0) {
        rv = file_replace(path, data, size);
    }
    free(data);
    return rv == 0 ? 0 : failed(info, rv, "replace", path);
}

int snapshot_chain_adopt(const char *dir,
                         const struct snapshot_manifest *previous,
                         const struct snapshot_manifest *next,
                         struct err_info *info)
{
    const char *why;
    int rv = snapshot_manifest_check(next, &why);

    if (rv != 0) {
        return err_set(info, rv, "invalid snapshot chain: %s", why);
    }
    if (memcmp(previous->cluster_id, next->cluster_id,
               SNAPSHOT_CLUSTER_ID_SIZE) != 0) {
        return err_set(info, ERR_CLUSTER,
                       "the snapshots belong to another cluster");
    }
    rv = place_files(dir, next, info);
    if (rv == 0) {
        rv = write_manifest(dir, next, info);
    }
    if (rv == 0) {
        (void)remove_orphans(dir, next);
    }
    return rv;
}

/* ---- damage ---------------------------------------------------------------*/

/* Verify the first files of m, at most n_max, and drop the others from it; the
 * configuration becomes that of the last one. */
static int keep_valid(const char *dir, struct snapshot_manifest *m,
                      unsigned n_max, struct err_info *info)
{
    struct snapshot_reader *r = NULL;
    char path[PATH_MAX];
    unsigned n = 0;
    int rv = 0;

    while (rv == 0 && n < m->n_files && n < n_max) {
        rv = file_path(path, dir, m->files[n].name);
        rv = rv == 0
                 ? snapshot_file_verify(path, &m->files[n], m->cluster_id, info)
                 : rv;
        n += rv == 0;
    }
    if (rv != 0 && rv != ERR_CORRUPT && rv != ERR_NOTFOUND &&
        rv != ERR_VERSION && rv != ERR_CLUSTER) {
        return rv;
    }
    m->n_files = n;
    if (n == 0) {
        return 0;
    }
    rv = file_path(path, dir, m->files[n - 1].name);
    rv = rv == 0 ? snapshot_reader_open(path, &r, info) : rv;
    if (rv == 0) {
        const struct snapshot_meta *meta = snapshot_reader_meta(r);
        void *configuration = malloc(meta->configuration_size + 1);
        if (configuration == NULL) {
            rv = err_set(info, ERR_NOMEM, "out of memory");
        } else {
            memcpy(configuration, meta->configuration,
                   meta->configuration_size);
            free(m->configuration);
            m->configuration = configuration;
            m->configuration_size = meta->configuration_size;
            m->configuration_index = meta->configuration_index;
        }
    }
    snapshot_reader_close(r);
    return rv;
}

int snapshot_chain_set_aside(const char *dir,
                             const struct snapshot_manifest *chain,
                             const char *to_dir, struct err_info *info)
{
    struct names s = {NULL, 0, 0};
    bool has_moved = false;
    int rv = file_list(dir, add_name, &s);

    for (size_t i = 0; rv == 0 && i < s.n; i++) {
        const char *name = s.names[i];
        if (snapshot_name_is_valid(name) &&
            !snapshot_manifest_has_name(chain, name)) {
            rv = has_moved ? 0 : file_make_dir_durable(to_dir);
            rv = rv == 0 ? file_move_aside(dir, name, to_dir) : rv;
            has_moved = true;
        }
    }
    free(s.names);
    rv = rv == 0 && has_moved ? file_sync_dir(to_dir) : rv;
    return rv == 0 ? 0 : failed(info, rv, "move snapshots to", to_dir);
}

int snapshot_chain_cut(const char *dir,
                       const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                       unsigned n_max, const char *to_dir,
                       struct err_info *info)
{
    struct snapshot_manifest *m = calloc(1, sizeof *m);
    int rv = m == NULL ? err_set(info, ERR_NOMEM, "out of memory")
                       : snapshot_manifest_read(dir, cluster_id, m, info);

    if (rv == ERR_CORRUPT) {
        memset(m, 0, sizeof *m); /* it names no file */
        rv = 0;
    }
    rv = rv == 0 ? keep_valid(dir, m, n_max, info) : rv;
    if (rv != 0) {
        goto cleanup;
    }
    /* The manifest last: until then, the next open finds the damage again. */
    rv = file_make_dir_durable(to_dir);
    rv = rv == 0 ? snapshot_chain_set_aside(dir, m, to_dir, info) : rv;
    if (rv == 0 && m->n_files > 0) {
        rv = write_manifest(dir, m, info);
        goto cleanup;
    }
    rv = rv == 0 ? file_move_aside(dir, manifest_name, to_dir) : rv;
    rv = rv == ERR_NOTFOUND ? 0 : rv;
    rv = rv == 0 ? file_sync_dir(to_dir) : rv;
    rv = rv == 0 ? file_sync_dir(dir) : rv;
    if (rv != 0) {
        failed(info, rv, "move damaged snapshots to", to_dir);
    }
cleanup:
    if (m != NULL) {
        snapshot_manifest_clear(m);
    }
    free(m);
    return rv;
}
