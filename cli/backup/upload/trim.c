/* Deletes the files of a backup's off-site copy that are too old for --keep;
 * see trim.h. */
#include "cli/backup/upload/trim.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/load/load.h"
#include "cli/backup/upload/neighbor.h"
#include "cli/output/clock.h"
#include "cli/verb/verb.h"
#include "util/array.h"

enum { BATCH_FILES = 500 };

struct trim {
    const struct remote *remote;
    const char *history; /* the local path */
    const struct retention *keep;
    struct retention_cover local;
    char **paths; /* at the remote, of the files to delete; owned */
    size_t n_paths, capacity;
};

/* Set `name` to the history of a path, and return the path within it. */
static const char *split(const char *path, char name[HISTORY_NAME_SIZE])
{
    size_t size = strcspn(path, "/");
    (void)snprintf(name, HISTORY_NAME_SIZE, "%.*s", (int)size, path);
    if (size == HISTORY_NAME_SIZE - 1 && history_began_ms(name) != 0) {
        return path + size + (path[size] == '/');
    }
    memcpy(name, HISTORY_TOP, sizeof HISTORY_TOP);
    return path;
}

static bool is_own(const struct trim *t, const char *name)
{
    const char *own = t->remote->history;
    return strcmp(name, own[0] != '\0' ? own : HISTORY_TOP) == 0;
}

static bool is_of_a_backup(const char *path)
{
    static const char *const patterns[] = {
        "chain-*/*.lz4", "chain-*/MANIFEST*", "log/*/*.lz4",    "log/END*",
        "log/LINKED",    "chain-*/LAST-RUN",  "chain-*/PAUSE_*"};
    bool matches = history_is_mark(path);
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        matches |= fnmatch(patterns[i], path, FNM_PATHNAME) == 0;
    }
    return matches;
}

/* Whether a window needs a path within its history. */
static bool window_needs(struct plan_window w, const char *path)
{
    static const char chain[] = "chain-", mark[] = "log/END-";
    const char *name = strrchr(path, '/');
    struct log_name file;
    if (strncmp(path, chain, strlen(chain)) == 0) {
        return strtoul(path + strlen(chain), NULL, 10) >= w.first_chain;
    }
    if (strncmp(path, mark, strlen(mark)) == 0) {
        return strtoull(path + strlen(mark), NULL, 10) >= w.index;
    }
    /* The file that ends at the state proves that the state belongs to this
     * log. */
    return name == NULL || !log_name_parse(name + 1, &file) ||
           file.last >= w.index;
}

/* Collect the files that have expired as far as the local history can show. */
static int take_expired(void *ctx, const char *path, uint64_t size)
{
    struct trim *t = ctx;
    struct plan_window w = {t->local.first_chain, t->local.index};
    char name[HISTORY_NAME_SIZE], local[FILE_PATH_MAX];
    const char *part = split(path, name);
    (void)size;
    bool has_expired = is_own(t, name)
                           ? !window_needs(w, part) &&
                                 file_path(local, t->history, part) == 0 &&
                                 access(local, F_OK) != 0
                           : t->keep->age_ms != 0 &&
                                 history_began_ms(name) < t->local.begun_ms;
    if (!has_expired || !is_of_a_backup(part)) {
        return 0;
    }
    if (array_reserve(&t->paths, &t->capacity, t->n_paths + 1,
                      sizeof *t->paths) != 0 ||
        (t->paths[t->n_paths] = strdup(path)) == NULL) {
        return ERR_NOMEM;
    }
    t->n_paths++;
    return 0;
}

/* Whether the copy of another history can lose a path within it. */
static bool has_ended(const struct trim *t, struct catalog *c,
                      const struct catalog_history *own, const char *name,
                      const char *path)
{
    for (size_t i = 0; i < c->n_histories; i++) {
        const struct catalog_history *h = &c->histories[i];
        if (strcmp(h->name, name) == 0) {
            bool keeps_clusters =
                t->keep->keeps_clusters || plan_is_doubtful(c, own);
            return (!keeps_clusters || plan_is_same_cluster(h, own)) &&
                   neighbor_active_ms(c, h) < t->local.begun_ms &&
                   (!neighbor_is_concurrent(c, h, own) ||
                    !window_needs(load_window(c, h, UINT64_MAX), path));
        }
    }
    return false;
}

/* Drop the files from t->paths that the copy still needs. */
static int exclude_needed(struct trim *t, struct err_info *info)
{
    struct catalog c;
    char name[HISTORY_NAME_SIZE];
    size_t n = 0;
    int rv = catalog_open(&c, t->remote->name, info);
    const struct catalog_history *own =
        rv == 0 ? neighbor_find_own(&c, t->remote) : NULL;
    struct plan_window w = own != NULL ? load_window(&c, own, t->local.since_ms)
                                       : (struct plan_window){0, 0};
    for (size_t i = 0; i < t->n_paths; i++) {
        const char *part = split(t->paths[i], name);
        if (w.first_chain != 0 &&
            (is_own(t, name) ? !window_needs(w, part)
                             : has_ended(t, &c, own, name, part))) {
            t->paths[n++] = t->paths[i];
        } else {
            free(t->paths[i]);
        }
    }
    t->n_paths = n;
    if (rv == 0 && c.source.failure.code != 0) {
        rv = err_set(info, ERR_IO, "%s", c.source.failure.message);
    }
    catalog_close(&c);
    return rv;
}

static bool is_manifest(const char *path)
{
    return fnmatch("*/MANIFEST", path, 0) == 0;
}

static int by_deletion_order(const void *x, const void *y)
{
    const char *a = *(char *const *)x, *b = *(char *const *)y;
    return is_manifest(a) != is_manifest(b) ? is_manifest(b) - is_manifest(a)
                                            : strverscmp(a, b);
}

/* rclone deletes the files of one run in any order. */
static bool delete_in_order(struct trim *t, int64_t deadline_ms)
{
    char name[HISTORY_NAME_SIZE], pruned[HISTORY_NAME_SIZE] = HISTORY_TOP;
    size_t done = 0;
    qsort(t->paths, t->n_paths, sizeof *t->paths, by_deletion_order);
    do {
        size_t n = is_manifest(t->paths[done]) ? 1 : t->n_paths - done;
        n = n < BATCH_FILES ? n : BATCH_FILES;
        if (!remote_delete_paths(t->remote->name,
                                 (const char *const *)t->paths + done, n)) {
            return false;
        }
        done += n;
    } while (done < t->n_paths && clock_now_ms() < deadline_ms);
    for (size_t i = 0; i < done; i++) {
        if (split(t->paths[i], name) != t->paths[i] &&
            !is_manifest(t->paths[i]) && strcmp(name, pruned) != 0) {
            remote_prune(t->remote, memcpy(pruned, name, sizeof name));
        }
    }
    if (!t->remote->is_quiet) {
        verb_fail(0, "deleted %zu expired file%s from %s", done,
                  done == 1 ? "" : "s", t->remote->name);
    }
    return true;
}

bool trim_copy(const struct remote *r, const char *history,
               const struct retention *keep, int64_t deadline_ms)
{
    struct trim t = {.remote = r, .history = history, .keep = keep};
    struct err_info info = {0,
                            "check that its files can be listed and deleted"};
    struct err_info unread;
    if (!retention_is_covered(keep, history, &t.local)) {
        return true;
    }
    /* Most runs find nothing, and so need no download for a catalog. */
    bool ok = remote_list_all(r->name, take_expired, &t) == 0;
    if (ok && t.n_paths > 0 && exclude_needed(&t, &unread) != 0) {
        info = unread;
        ok = false;
    }
    ok = ok && (t.n_paths == 0 || delete_in_order(&t, deadline_ms));
    if (!ok) {
        verb_fail(0, "--trim-copy failed at %s: %s", r->name, info.message);
    }
    while (t.n_paths > 0) {
        free(t.paths[--t.n_paths]);
    }
    free(t.paths);
    return ok;
}
