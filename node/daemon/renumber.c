/* Gives a node that has no data another id, because the old one had data.
 *
 * data_dir/identity.next holds the new identity. The next start deletes what
 * was written under the old id, renames the file to identity, and goes on. A
 * crash at any point leaves a directory for which this is repeated. */
#include "node/daemon/data_dir.h"

#include <stdlib.h>
#include <string.h>

#include "raftlog/identity.h"
#include "util/file.h"

static const char next_name[] = "identity.next";

static int load(const char *path, struct identity *out)
{
    size_t size;
    void *data;
    int rc = file_read_all(path, IDENTITY_SIZE_MAX, &data, &size);

    if (rc == 0) {
        rc = identity_decode(data, size, out);
        free(data);
    }
    return rc;
}

static int write_next(const char *data_dir, uint64_t id, struct identity *next)
{
    char path[FILE_PATH_MAX];
    uint8_t *data = malloc(IDENTITY_SIZE_MAX);
    size_t size;
    int rc = data == NULL ? ERR_NOMEM : file_path(path, data_dir, "identity");

    rc = rc == 0 ? load(path, next) : rc;
    rc = rc == 0 ? file_path(path, data_dir, next_name) : rc;
    if (rc == 0) {
        next->node_id = id;
        identity_encode(next, data, &size);
        rc = file_replace(path, data, size);
    }
    free(data);
    return rc;
}

int data_dir_renumber(const char *data_dir, uint64_t id, struct err_info *info)
{
    struct identity *next = malloc(sizeof *next);
    int rc = next == NULL ? ERR_NOMEM : write_next(data_dir, id, next);

    free(next);
    return rc == 0 ? 0
                   : err_set(info, rc, "cannot write %s/%s: %s", data_dir,
                             next_name, err_text(rc));
}

/* file_list_cb; ctx is the directory of the log. Its pool of free files stays.
 */
static int delete_segment(void *ctx, const char *name)
{
    char path[FILE_PATH_MAX];
    int rc = file_path(path, ctx, name);

    return rc == 0 && strcmp(name, "pool") != 0 ? file_unlink(path) : rc;
}

static int delete_log(const char *data_dir)
{
    char path[FILE_PATH_MAX];
    bool exists = false;
    int rc = file_path(path, data_dir, "log");

    rc = rc == 0 ? file_exists(path, &exists) : rc;
    rc = rc == 0 && exists ? file_list(path, delete_segment, path) : rc;
    /* Deleted segments must not return alongside the new identity. */
    return rc == 0 && exists ? file_sync_dir(path) : rc;
}

static int delete_if_there(const char *data_dir, const char *name)
{
    char path[FILE_PATH_MAX];
    bool exists = false;
    int rc = file_path(path, data_dir, name);

    rc = rc == 0 ? file_exists(path, &exists) : rc;
    return rc == 0 && exists ? file_unlink(path) : rc;
}

static int finish(const char *data_dir, const char *path)
{
    static const char *const files[] = {"hardstate.0", "hardstate.1", "peers"};
    char identity[FILE_PATH_MAX];
    int rc = delete_log(data_dir);

    for (size_t i = 0; i < sizeof files / sizeof *files && rc == 0; i++) {
        rc = delete_if_there(data_dir, files[i]);
    }
    rc = rc == 0 ? file_sync_dir(data_dir) : rc;
    rc = rc == 0 ? file_path(identity, data_dir, "identity") : rc;
    rc = rc == 0 ? file_rename(path, identity) : rc;
    return rc == 0 ? file_sync_dir(data_dir) : rc;
}

int data_dir_finish_renumbering(const char *data_dir, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    bool exists = false;
    int rc = file_path(path, data_dir, next_name);

    rc = rc == 0 ? file_exists(path, &exists) : rc;
    if (rc == 0 && exists) {
        rc = finish(data_dir, path);
    }
    return rc == 0 ? 0
                   : err_set(info, rc, "cannot take the identity of %s: %s",
                             path, err_text(rc));
}
