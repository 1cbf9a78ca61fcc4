#include "cli/backup/load/state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/backup/load/replay.h"
#include "cli/output/clock.h"
#include "cli/output/progress.h"
#include "cli/verb/moment.h"
#include "cli/verb/source_kind.h"
#include "cli/verb/verb.h"
#include "node/snapshots/restore.h"
#include "raftlog/identity.h"

enum { HALTED_SIZE_MAX = 64 * 1024, PROGRESS_WRITES = 256 };

static struct progress progress = {.quiet = true};

void state_show_progress(bool is_quiet)
{
    progress_init(&progress, stderr, "loading", "writes", clock_now_ms());
    progress.quiet = is_quiet;
    progress.tty = false; /* a bar would share its line with other output */
}

void state_count_write(void *ctx, unsigned db, const struct bytes *key,
                       bool present)
{
    (void)ctx, (void)db, (void)key, (void)present;
    if (++progress.n_items % PROGRESS_WRITES == 0) {
        progress_update(&progress, clock_now_ms());
    }
}

void state_close(struct state *s)
{
    store_free(s->store);
    memset(s, 0, sizeof *s);
}

bool state_is_node(const char *source)
{
    char path[FILE_PATH_MAX];
    bool exists = false;
    return !source_kind_is_remote(source) &&
           file_path(path, source, "identity") == 0 &&
           file_exists(path, &exists) == 0 && exists;
}

/* ERR_NOTFOUND would mean that the backup has no such moment. */
static int missing_is_damage(int rv, struct err_info *info)
{
    if (rv == ERR_NOTFOUND) {
        rv = info->code = ERR_CORRUPT;
        err_add(info, "; 'concordctl verify' lists the valid states");
    }
    return rv;
}

/* Leave out the files that end after a time. Errors: ERR_NOTFOUND all do. */
static int cut_at_time(const char *dir, uint64_t clock_ms,
                       struct snapshot_manifest *m, struct err_info *info)
{
    char time[MOMENT_TEXT_MAX];
    struct snapshot_meta meta = {.clock_ms = 0};
    for (; m->n_files > 0; m->n_files--) {
        int rv = missing_is_damage(restore_meta(dir, m, &meta, info), info);
        if (rv != 0 || meta.clock_ms <= clock_ms) {
            return rv;
        }
    }
    return err_set(info, ERR_NOTFOUND, "%s has no state before %s", dir,
                   moment_format(time, meta.clock_ms));
}

static struct state_limit limit_of(uint64_t index)
{
    return (struct state_limit){index, UINT64_MAX, 0};
}

int state_of_chain(const char *dir, const struct snapshot_manifest *m,
                   struct store *store, struct state *out,
                   struct err_info *info)
{
    struct snapshot_meta meta;
    int rv = restore_meta(dir, m, &meta, info);
    if (rv == 0) {
        out->store = store;
        memcpy(out->cluster_id, m->cluster_id, sizeof out->cluster_id);
        out->index = meta.to;
        out->term = meta.to_term;
        out->clock_ms = meta.clock_ms;
        (void)snprintf(out->chain, sizeof out->chain, "%s", dir);
    }
    return rv;
}

/* Load the files of a chain that end at or before the limit. */
static int load_chain(const char *dir, struct state_limit limit,
                      struct state *out, struct err_info *info)
{
    uint64_t at = limit.index;
    struct snapshot_manifest m = {.n_files = 0};
    int rv = archive_read_manifest(dir, &m, info);
    if (rv != 0) {
        return missing_is_damage(rv, info);
    }
    while (m.n_files > 0 && m.files[m.n_files - 1].to > at) {
        m.n_files--;
    }
    rv = m.n_files == 0
             ? err_set(info, ERR_NOTFOUND,
                       "%s has no state at or before index %" PRIu64, dir, at)
         : limit.clock_ms != UINT64_MAX
             ? cut_at_time(dir, limit.clock_ms, &m, info)
             : 0;
    struct store *store = NULL;
    if (rv == 0 && store_new(&store) != 0) {
        rv = err_set(info, ERR_NOMEM, "no memory for a store");
    } else if (rv == 0) {
        store_on_touch(store, state_count_write, NULL);
        rv = restore_files(dir, &m, 0, m.n_files, store, NULL, info);
        rv = missing_is_damage(
            rv == 0 ? state_of_chain(dir, &m, store, out, info) : rv, info);
    }
    if (rv != 0) {
        store_free(store);
    }
    snapshot_manifest_clear(&m);
    return rv;
}

/* A node that has taken no snapshot yet has all entries in its log. */
static int load_first(const char *source, struct state *out,
                      struct err_info *info)
{
    struct identity *found = malloc(sizeof *found);
    int rv = found == NULL ? ERR_NOMEM : identity_read(source, found, info);
    rv = rv == 0 ? store_new(&out->store) : rv;
    if (rv == 0) {
        memcpy(out->cluster_id, found->cluster_id, sizeof out->cluster_id);
    } else if (rv == ERR_NOMEM) {
        err_set(info, rv, "cannot load %s: %s", source, err_text(rv));
    }
    free(found);
    return rv;
}

/* Until its first segment is released, the log has the moments before the base.
 * Errors: ERR_NOTFOUND, which leaves info as it is. */
static int load_before_base(const char *source, struct state_limit limit,
                            struct state *out)
{
    struct err_info ignored;
    return load_first(source, out, &ignored) == 0 &&
                   replay_log(source, limit, out, &ignored) == 0 &&
                   out->index > 0
               ? 0
               : ERR_NOTFOUND;
}

/* A node that a majority has contradicted records that in the file `halted`. */
static int check_not_diverged(const char *source, struct err_info *info)
{
    static const char reason[] = "diverged";
    char path[FILE_PATH_MAX];
    void *text = NULL;
    size_t size = 0;
    int rv = file_path(path, source, "halted");
    rv = rv == 0 ? file_read_all(path, HALTED_SIZE_MAX, &text, &size) : rv;
    if (rv == 0 && strncmp(text, reason, strlen(reason)) == 0) {
        rv = err_set(info, ERR_CORRUPT,
                     "%s has other data than a majority of its cluster had: "
                     "use another node or a backup; to use it anyway, delete "
                     "its file 'halted'",
                     source);
    } else if (rv != 0 && rv != ERR_NOTFOUND) {
        err_set(info, rv, "cannot read %s/halted: %s", source, err_text(rv));
    }
    free(text);
    return rv == ERR_NOTFOUND ? 0 : rv;
}

static int note_damaged(void *state, const char *name)
{
    (void)name;
    ((struct state *)state)->is_under_repair = true;
    return 0;
}

static int read_protection(const char *source, struct state *out,
                           struct err_info *info)
{
    char path[FILE_PATH_MAX];
    void *text = NULL;
    size_t size = 0;
    int rv = file_path(path, source, "protection");
    rv = rv == 0 ? file_read_all(path, STATE_PROTECTION_MAX, &text, &size) : rv;
    if (rv == 0) {
        memcpy(out->protection, text, size);
        free(text);
    }
    return rv == 0 || rv == ERR_NOTFOUND
               ? 0
               : err_set(info, rv, "cannot read %s/protection: %s", source,
                         err_text(rv));
}

static int load_node(const char *source, struct state_limit limit,
                     struct state *out, struct err_info *info)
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
    rv = check_not_diverged(source, info);
    rv = rv == 0 ? read_protection(source, out, info) : rv;
    if (rv != 0) {
        return rv;
    }
    rv = exists ? load_chain(dir, limit, out, info)
                : load_first(source, out, info);
    rv = rv == 0                        ? replay_log(source, limit, out, info)
         : rv == ERR_NOTFOUND && exists ? load_before_base(source, limit, out)
                                        : rv;
    if (rv == 0 && out->index == 0 && limit.index == UINT64_MAX) {
        return err_set(info, ERR_NOTFOUND,
                       "%s has no data: its node waits for a cluster, or has "
                       "discarded its log",
                       source);
    }
    if (file_path(dir, source, "damaged") == 0) {
        (void)file_list(dir, note_damaged, out);
    }
    return rv;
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
    if (rv == ERR_LOCKED && !state_is_node(source)) {
        verb_fail(0, "waiting for another concordctl that uses %s", source);
        while (rv == ERR_LOCKED && !clock_interrupted()) {
            clock_pause(CLOCK_WAIT_MAX_MS, INT64_MAX);
            rv = file_lock(path, out);
        }
    }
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
    return state_load_until(source, limit_of(at), out, info);
}

int state_load_until(const char *source, struct state_limit limit,
                     struct state *out, struct err_info *info)
{
    memset(out, 0, sizeof *out);
    int rv = state_is_node(source) ? load_node(source, limit, out, info)
                                   : load_chain(source, limit, out, info);
    if (rv != 0) {
        state_close(out);
    }
    return rv;
}
