#include "persist/stream_manifest.h"

#include "persist/error.h"
#include "util/file.h"

static const char first_name[] = "incoming/first";
static const char aside_name[] = "damaged";

static int on_name(void *found, const char *name)
{
    *(bool *)found |= snapshot_name_is_valid(name);
    return 0;
}

static int find_files(const char *dir, bool *found)
{
    int rv = file_list(dir, on_name, found);

    return rv == ERR_NOTFOUND ? 0 : rv;
}

int stream_manifest_check_missing(const char *dir, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    bool is_first = false, is_lost = false;
    int rv = find_files(dir, &is_lost);

    (void)file_path(path, dir, first_name);
    rv = rv == 0 && is_lost ? file_exists(path, &is_first) : rv;
    is_lost = is_lost && !is_first;
    (void)file_path(path, dir, aside_name);
    rv = rv == 0 ? find_files(path, &is_lost) : rv;
    if (rv != 0) {
        return err_set(info, rv, "cannot list %s: %s", dir, err_text(rv));
    }
    return is_lost ? err_set(info, ERR_CORRUPT,
                             "%s has snapshot files but no MANIFEST: restore "
                             "that file, or call snapshot_create",
                             dir)
                   : 0;
}

int stream_manifest_read(const char *dir, struct snapshot_manifest *out,
                         struct err_info *info)
{
    const uint8_t *id = (const uint8_t *)STREAM_CLUSTER_ID;
    int rv = snapshot_manifest_read(dir, id, out, info);

    if (rv == 0 && out->n_files == 0) {
        int missing = stream_manifest_check_missing(dir, info);

        /* The first snapshot may have been completed during the check. */
        rv = missing != 0 ? snapshot_manifest_read(dir, id, out, info) : 0;
        rv = rv == 0 && out->n_files == 0 ? missing : rv;
    }
    return rv;
}

int stream_manifest_begin(const char *dir, const struct snapshot_manifest *none,
                          struct err_info *info)
{
    char path[FILE_PATH_MAX];
    struct file *first = NULL;
    int rv;

    (void)file_path(path, dir, aside_name);
    rv = snapshot_chain_set_aside(dir, none, path, info);
    if (rv != 0) {
        return rv;
    }
    (void)file_path(path, dir, first_name);
    rv = file_open(path, FILE_WRITE | FILE_CREATE, &first);
    file_close(first);
    (void)file_path(path, dir, "incoming");
    rv = rv == 0 ? file_sync_dir(path) : rv;
    return error_about(info, rv, "write to", path);
}

void stream_manifest_end(const char *dir)
{
    char path[FILE_PATH_MAX];

    (void)file_path(path, dir, first_name);
    (void)file_unlink(path);
}
