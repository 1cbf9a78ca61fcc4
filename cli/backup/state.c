#include "cli/backup/state.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/backup/replay.h"
#include "node/snapshots/restore.h"
#include "raftlog/identity.h"

void state_close(struct state *s)
{
    if (s->store != NULL) {
        store_free(s->store);
    }
    memset(s, 0, sizeof *s);
}

bool state_is_node(const char *source)
{
    char path[FILE_PATH_MAX];
    bool exists = false;
    return file_path(path, source, "identity") == 0 &&
           file_exists(path, &exists) == 0 && exists;
}

/* ERR_NOTFOUND would select an older chain. */
static int missing_is_damage(int rv, struct err_info *info)
{
    if (rv == ERR_NOTFOUND) {
        rv = info->code = ERR_CORRUPT;
        err_add(info, "; for an older state, move this chain away");
    }
    return rv;
}

/* Load the files of a chain that end at or before `at`. */
static int load_chain(const char *dir, uint64_t at, struct state *out,
                      struct err_info *info)
{
    struct snapshot_manifest m;
    struct snapshot_meta meta;
    int rv;
    memset(&m, 0, sizeof m);
    rv = archive_read_manifest(dir, &m, info);
    if (rv != 0) {
        return missing_is_damage(rv, info);
    }
    while (m.n_files > 0 && m.files[m.n_files - 1].to > at) {
        m.n_files--;
    }
    rv = m.n_files == 0
             ? err_set(info, ERR_NOTFOUND,
                       "%s has no state at or before index %" PRIu64, dir, at)
             : missing_is_damage(
                   restore_chain(dir, &m, &out->store, &meta, info), info);
    if (rv == 0) {
        memcpy(out->cluster_id, m.cluster_id, sizeof out->cluster_id);
        out->index = meta.to;
        out->term = meta.to_term;
        out->clock_ms = meta.clock_ms;
    }
    snapshot_manifest_clear(&m);
    return rv;
}

/* The newest chain that begins early enough. */
static int load_backup(const char *source, uint64_t at, struct state *out,
                       struct err_info *info)
{
    char dir[FILE_PATH_MAX];
    unsigned number = UINT_MAX;
    int rv = ERR_NOTFOUND;
    while (rv == ERR_NOTFOUND) {
        rv = archive_find(source, number, &number);
        if (rv != 0) {
            return err_set(info, rv, "cannot read %s: %s", source,
                           err_text(rv));
        }
        if (number == 0) {
            return err_set(info, ERR_NOTFOUND,
                           "%s has no state at or before index %" PRIu64
                           "; 'concordctl verify' lists those of a backup",
                           source, at);
        }
        rv = archive_path(dir, source, number);
        rv = rv == 0 && archive_is_unfinished(dir) ? ERR_NOTFOUND : rv;
        rv = rv == 0 ? load_chain(dir, at, out, info) : rv;
    }
    return rv;
}

/* A node that has taken no snapshot yet has all entries in its log. */
static int load_first(const char *source, struct state *out,
                      struct err_info *info)
{
    struct identity *found = malloc(sizeof *found);
    char path[FILE_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv = found == NULL ? ERR_NOMEM : file_path(path, source, "identity");
    rv = rv == 0 ? file_read_all(path, IDENTITY_SIZE_MAX, &data, &size) : rv;
    rv = rv == 0 ? identity_decode(data, size, found) : rv;
    rv = rv == 0 ? store_new(&out->store) : rv;
    if (rv == 0) {
        memcpy(out->cluster_id, found->cluster_id, sizeof out->cluster_id);
    } else {
        err_set(info, rv, "cannot read %s/identity: %s", source, err_text(rv));
    }
    free(found);
    free(data);
    return rv;
}

static int load_node(const char *source, uint64_t at, struct state *out,
                     struct err_info *info)
{
    char dir[FILE_PATH_MAX];
    char path[FILE_PATH_MAX];
    bool exists = false;
    int rv = file_path(dir, source, "snapshots");
    rv = rv == 0 ? file_path(path, dir, "MANIFEST") : rv;
    rv = rv == 0 ? file_exists(path, &exists) : rv;
    if (rv != 0) {
        return err_set(info, rv, "cannot read %s: %s", source, err_text(rv));
    }
    out->is_node = true;
    rv =
        exists ? load_chain(dir, at, out, info) : load_first(source, out, info);
    return rv == 0 ? replay_log(source, at, out, info) : rv;
}

/* A node holds the lock while it runs. */
int state_lock(const char *source, struct file **out, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    bool exists = false;
    int rv = file_path(path, source, "LOCK");
    *out = NULL;
    rv = rv == 0 ? file_exists(path, &exists) : rv;
    rv = rv == 0 && exists ? file_lock(path, out) : rv;
    /* A directory that cannot be written has no running node. */
    if (rv == 0 || rv == ERR_ACCESS || rv == ERR_READONLY) {
        return 0;
    }
    return err_set(info, rv, "cannot read %s: %s", source,
                   rv != ERR_LOCKED ? err_text(rv)
                   : state_is_node(source)
                       ? "stop its node first"
                       : "another concordctl uses it; retry");
}

int state_load(const char *source, uint64_t at, struct state *out,
               struct err_info *info)
{
    int rv;
    memset(out, 0, sizeof *out);
    rv = state_is_node(source) ? load_node(source, at, out, info)
                               : load_backup(source, at, out, info);
    if (rv != 0) {
        state_close(out);
    }
    return rv;
}
