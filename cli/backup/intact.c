/* Checks one file of a history; see intact.h. */
#include "cli/backup/intact.h"

#include <fnmatch.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/backup/history.h"
#include "cli/backup/log_pack.h"

static bool is_intact_manifest(const char *path)
{
    struct snapshot_manifest m = {.n_files = 0};
    void *data = NULL;
    size_t size;
    bool ok = file_read_all(path, SNAPSHOT_MANIFEST_MAX, &data, &size) == 0 &&
              snapshot_manifest_decode(data, size, &m, NULL) == 0;
    snapshot_manifest_clear(&m);
    free(data);
    return ok;
}

static bool is_intact_snapshot(const char *path, const char *name)
{
    struct snapshot_manifest m = {.n_files = 0};
    char chain[FILE_PATH_MAX];
    bool ok = false;
    memcpy(chain, path, strlen(path) + 1);
    (void)archive_read_manifest(dirname(chain), &m, NULL);
    for (unsigned i = 0; i < m.n_files; i++) {
        ok |= strcmp(m.files[i].name, name) == 0 &&
              snapshot_file_verify(path, &m.files[i], m.cluster_id, NULL) == 0;
    }
    snapshot_manifest_clear(&m);
    return ok;
}

static bool is_intact_end(const char *path)
{
    struct log_reader r;
    int rv = log_reader_open(&r, path, NULL);
    log_reader_close(&r);
    return rv == 0;
}

/* name is log/<hour>/<file>. */
static bool is_intact_log(const char *history, const char *name)
{
    struct log_dir d = {.n_files = 0};
    struct log_dir_file f = {.first = 0};
    char path[FILE_PATH_MAX];
    (void)snprintf(f.hour, sizeof f.hour, "%.13s", name + strlen("log/"));
    bool ok = log_name_parse(strrchr(name, '/') + 1, &f.name) &&
              file_path(d.path, history, "log") == 0;
    f.first = f.name.first;
    f.last = f.name.last;
    ok = ok && (f.name.is_pack ? log_pack_list : log_dir_add)(&d, &f) == 0;
    for (size_t i = 0; ok && i < d.n_files; i++) {
        ok = log_dir_check_file(&d, i, path, NULL) == 0;
    }
    log_dir_close(&d);
    return ok;
}

bool intact_file(const char *history, const char *name)
{
    char path[FILE_PATH_MAX];
    if (file_path(path, history, name) != 0) {
        return false;
    }
    if (history_is_mark(name)) {
        return true;
    }
    if (fnmatch("log/*/*.lz4", name, FNM_PATHNAME) == 0) {
        return is_intact_log(history, name);
    }
    if (fnmatch("log/END-*", name, FNM_PATHNAME) == 0) {
        return is_intact_end(path);
    }
    return fnmatch("chain-*/MANIFEST*", name, FNM_PATHNAME) == 0
               ? is_intact_manifest(path)
               : is_intact_snapshot(path, strrchr(path, '/') + 1);
}
