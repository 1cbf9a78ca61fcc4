/* Finds the chains of a backup directory; see archive.h. */
#include "cli/backup/archive.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/layout.h"
#include "cli/backup/log_dir.h"
#include "cli/inspect/inspect.h"

struct search {
    const char *dir;
    unsigned before;
    unsigned found;
};

static int take_name(void *ctx, const char *name)
{
    static const char prefix[] = "chain-";
    struct search *s = ctx;
    char *end;
    if (strncmp(name, prefix, strlen(prefix)) == 0) {
        unsigned long n = strtoul(name + strlen(prefix), &end, 10);
        if (*end == '\0' && n < s->before && n > s->found &&
            !layout_is_link(s->dir, name)) {
            s->found = (unsigned)n;
        }
    }
    return 0;
}

/* The highest number of a chain below `before`; 0: there is none. */
static int find_number(const char *dir, unsigned before, unsigned *out)
{
    struct search s = {dir, before, 0};
    int rv = file_list(dir, take_name, &s);
    *out = rv == 0 ? s.found : 0;
    return rv;
}

int archive_chain_path(char out[FILE_PATH_MAX], const char *dir,
                       unsigned number)
{
    char name[32];
    (void)snprintf(name, sizeof name, "chain-%04u", number);
    return file_path(out, dir, name);
}

static int refuse_file(void *ctx, const char *name)
{
    (void)ctx;
    return strcmp(name, "incoming") == 0 ? 0 : ERR_EXISTS;
}

/* In format 1, a chain can have its number before it has a state. */
static bool has_no_state(const char *chain)
{
    return file_list(chain, refuse_file, NULL) == 0;
}

void archive_walk_init(struct archive_walk *w, const char *dir)
{
    w->dir = dir;
    w->number = UINT_MAX;
    w->status = 0;
}

/* Also to a chain without a state. */
static bool walk_any(struct archive_walk *w)
{
    w->status = find_number(w->dir, w->number, &w->number);
    if (w->number > 0) {
        w->status = archive_chain_path(w->path, w->dir, w->number);
    }
    return w->status == 0 && w->number > 0;
}

bool archive_walk_next(struct archive_walk *w)
{
    while (walk_any(w)) {
        if (!has_no_state(w->path)) {
            return true;
        }
    }
    return false;
}

bool archive_is_chain(const char *dir)
{
    char path[FILE_PATH_MAX];
    bool exists = false;
    return file_path(path, dir, "MANIFEST") == 0 &&
           file_exists(path, &exists) == 0 && exists && !inspect_is_dir(path);
}

static int read_manifest(const char *dir, const char *name,
                         struct snapshot_manifest *out, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv = file_path(path, dir, name);
    rv =
        rv == 0 ? file_read_all(path, SNAPSHOT_MANIFEST_MAX, &data, &size) : rv;
    if (rv != 0) {
        return err_set(info, rv == ERR_TOOBIG ? ERR_CORRUPT : rv,
                       "cannot read %s: %s", path, err_text(rv));
    }
    rv = snapshot_manifest_decode(data, size, out, info);
    free(data);
    return rv;
}

static const char saved_prefix[] = "MANIFEST-";

static uint64_t last_index(const struct snapshot_manifest *m)
{
    return m->n_files > 0 ? m->files[m->n_files - 1].to : 0;
}

enum { SAVED_SIZE = sizeof saved_prefix + 20 + 1 + 16 };

static int take_saved(void *latest, const char *name)
{
    if (strncmp(name, saved_prefix, strlen(saved_prefix)) == 0 &&
        strlen(name) == SAVED_SIZE - 1 && strcmp(name, latest) > 0) {
        memcpy(latest, name, SAVED_SIZE);
    }
    return 0;
}

static int read_latest(const char *dir, struct snapshot_manifest *out,
                       bool *is_stale, struct err_info *info)
{
    char latest[SAVED_SIZE] = "";
    int rv = read_manifest(dir, "MANIFEST", out, info);
    if (rv == 0 && (rv = file_list(dir, take_saved, latest)) != 0) {
        snapshot_manifest_clear(out);
        err_set(info, rv, "cannot read %s: %s", dir, err_text(rv));
    }
    *is_stale = rv == 0 && strtoull(latest + strlen(saved_prefix), NULL, 10) >
                               last_index(out);
    if (*is_stale) {
        snapshot_manifest_clear(out);
        rv = read_manifest(dir, latest, out, info);
    }
    return rv;
}

int archive_read_manifest(const char *dir, struct snapshot_manifest *out,
                          struct err_info *info)
{
    bool is_stale;
    return read_latest(dir, out, &is_stale, info);
}

/* Read the latest saved version of a chain's MANIFEST, and set its name. */
static int read_saved(const char *chain, char name[SAVED_SIZE],
                      struct snapshot_manifest *out)
{
    name[0] = '\0';
    int rv = file_list(chain, take_saved, name);
    rv = rv == 0 && name[0] == '\0' ? ERR_NOTFOUND : rv;
    return rv == 0 ? read_manifest(chain, name, out, NULL) : rv;
}

struct saved_search {
    const char *chain;
    /* The latest version, and the latest that is not known to be damaged. */
    char latest[SAVED_SIZE], usable[SAVED_SIZE];
};

/* Of a remote, only the latest version is downloaded; the others are stubs. */
static int take_usable(void *ctx, const char *file)
{
    struct saved_search *s = ctx;
    struct snapshot_manifest m = {.n_files = 0};
    char name[SAVED_SIZE];
    (void)snprintf(name, sizeof name, "%s", file);
    if (strncmp(name, saved_prefix, strlen(saved_prefix)) == 0 &&
        (strcmp(file + strlen(name), LOG_DIR_STUB) == 0 ||
         read_manifest(s->chain, name, &m, NULL) == 0)) {
        (void)take_saved(s->usable, name);
    }
    snapshot_manifest_clear(&m);
    return take_saved(s->latest, file);
}

bool archive_advise_saved_manifest(const char *chain, struct err_info *info)
{
    struct saved_search s = {.chain = chain};
    char loss[96] = "";
    if ((info->code != ERR_NOTFOUND && info->code != ERR_CORRUPT) ||
        file_list(chain, take_usable, &s) != 0 || s.usable[0] == '\0') {
        return false;
    }
    uint64_t index = strtoull(s.usable + strlen(saved_prefix), NULL, 10);
    if (index < archive_max_index_in_names(chain)) {
        (void)snprintf(loss, sizeof loss,
                       "to give up its states after index %" PRIu64 ", ",
                       index);
    }
    err_set(info, info->code,
            "%.250s/MANIFEST is %s; %sreplace it by a copy of %s%s", chain,
            info->code == ERR_NOTFOUND ? "missing" : "damaged", loss, s.usable,
            strcmp(s.latest, s.usable) > 0 ? " and delete later MANIFEST-*"
                                           : "");
    return true;
}

static int take_index(void *ctx, const char *name)
{
    uint64_t *last = ctx;
    const char *dash = strchr(name, '-');
    if (strncmp(name, "delta-", strlen("delta-")) == 0) {
        dash = strchr(dash + 1, '-');
    }
    uint64_t index = dash != NULL ? strtoull(dash + 1, NULL, 10) : 0;
    *last = index > *last ? index : *last;
    return 0;
}

uint64_t archive_max_index_in_names(const char *chain)
{
    uint64_t last = 0;
    return file_list(chain, take_index, &last) == 0 ? last : 0;
}

bool archive_contradicts(const struct snapshot_file *a,
                         const struct snapshot_file *b)
{
    if (a->to != b->to) {
        return a->to < b->to ? a->to_term > b->to_term
                             : a->to_term < b->to_term;
    }
    return a->to_term != b->to_term ||
           memcmp(&a->state_hash, &b->state_hash, sizeof a->state_hash) != 0;
}

bool archive_is_complete(const char *chain, time_t *begun)
{
    struct snapshot_manifest m = {.n_files = 0};
    char path[FILE_PATH_MAX];
    struct stat st;
    bool ok = archive_read_manifest(chain, &m, NULL) == 0 && m.n_files > 0;
    for (unsigned i = m.n_files; ok && i-- > 0;) {
        ok = file_path(path, chain, m.files[i].name) == 0 &&
             stat(path, &st) == 0 && (uint64_t)st.st_size == m.files[i].size;
        *begun = ok ? st.st_mtime : 0;
    }
    snapshot_manifest_clear(&m);
    return ok;
}

/* ---- writing ---- */

/* A transfer writes its manifest into incoming/ before any data, and it stays
 * there. So it also identifies a chain whose own manifest is damaged. */
static int check_chain(const char *chain, const uint8_t *cluster_id,
                       struct err_info *info)
{
    struct snapshot_manifest m = {.n_files = 0};
    char incoming[FILE_PATH_MAX];
    int rv = snapshot_manifest_read(chain, cluster_id, &m, NULL);
    if (rv != ERR_CLUSTER && m.n_files == 0 &&
        file_path(incoming, chain, "incoming") == 0) {
        snapshot_manifest_clear(&m);
        rv = snapshot_manifest_read(incoming, cluster_id, &m, NULL);
    }
    snapshot_manifest_clear(&m);
    return rv != ERR_CLUSTER ? 0
                             : err_set(info, rv, ARCHIVE_OTHER_CLUSTER, chain);
}

int archive_check_cluster(const char *dir, const uint8_t *cluster_id,
                          struct err_info *info)
{
    struct archive_walk w;
    int rv = 0;
    archive_walk_init(&w, dir);
    while (rv == 0 && walk_any(&w)) {
        rv = check_chain(w.path, cluster_id, info);
    }
    if (w.status != 0) {
        return err_set(info, w.status, "cannot read %s: %s", dir,
                       err_text(w.status));
    }
    return rv == 0 && file_path(w.path, dir, ARCHIVE_UNFINISHED) == 0
               ? check_chain(w.path, cluster_id, info)
               : rv;
}

int archive_begin_chain(const char *dir, const uint8_t *cluster_id,
                        char path[FILE_PATH_MAX],
                        struct snapshot_manifest *empty, struct err_info *info)
{
    char manifest[FILE_PATH_MAX];
    struct archive_walk w;
    int rv = file_path(path, dir, ARCHIVE_UNFINISHED);
    archive_walk_init(&w, dir);
    if (rv == 0 && walk_any(&w) && has_no_state(w.path)) {
        (void)file_rename(w.path, path); /* else its files are received again */
    }
    /* It exists if a backup ended just before archive_finish_chain. */
    rv = rv == 0 ? file_path(manifest, path, "MANIFEST") : rv;
    rv = rv == 0 ? file_unlink(manifest) : rv;
    if (rv != 0 && rv != ERR_NOTFOUND) {
        return err_set(info, rv, "cannot begin a chain in %s: %s", dir,
                       err_text(rv));
    }
    return snapshot_chain_open(path, cluster_id, empty, info);
}

int archive_save_manifest(const char *chain, struct err_info *info)
{
    struct snapshot_manifest m = {.n_files = 0};
    char name[SAVED_SIZE], path[FILE_PATH_MAX];
    bool is_stale, exists = false;
    void *data = NULL;
    size_t size = 0;
    int rv = read_latest(chain, &m, &is_stale, info);
    if (rv != 0) {
        return rv;
    }
    rv = snapshot_manifest_encode(&m, &data, &size);
    if (rv == 0) {
        (void)snprintf(name, sizeof name, "%s%020" PRIu64 "-%016" PRIx64,
                       saved_prefix, last_index(&m), checksum(data, size, 0));
        rv = file_path(path, chain, is_stale ? "MANIFEST" : name);
    }
    rv = rv == 0 && !is_stale ? file_exists(path, &exists) : rv;
    rv = rv == 0 && !exists ? file_replace(path, data, size) : rv;
    free(data);
    snapshot_manifest_clear(&m);
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot write to %s: %s", chain,
                             err_text(rv));
}

int archive_restore_manifest(const char *chain)
{
    struct snapshot_manifest m = {.n_files = 0};
    char latest[SAVED_SIZE], path[FILE_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv = read_saved(chain, latest, &m);
    rv = rv == 0 ? snapshot_manifest_encode(&m, &data, &size) : rv;
    rv = rv == 0 ? file_path(path, chain, "MANIFEST") : rv;
    rv = rv == 0 ? file_replace(path, data, size) : rv;
    free(data);
    snapshot_manifest_clear(&m);
    return rv;
}

int archive_finish_chain(const char *dir, struct err_info *info)
{
    char from[FILE_PATH_MAX], to[FILE_PATH_MAX];
    unsigned number;
    int rv = find_number(dir, UINT_MAX, &number);
    rv = rv == 0 ? file_path(from, dir, ARCHIVE_UNFINISHED) : rv;
    rv = rv == 0 ? archive_chain_path(to, dir, number + 1) : rv;
    rv = rv == 0 ? file_rename(from, to) : rv;
    rv = rv == 0 ? file_sync_dir(dir) : rv;
    return rv == 0 ? archive_save_manifest(to, info)
                   : err_set(info, rv, "cannot add a chain to %s: %s", dir,
                             err_text(rv));
}
