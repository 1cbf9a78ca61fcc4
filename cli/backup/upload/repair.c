/* Checks the files that only the off-site copy of a backup has; see
 * repair.h. */
#include "cli/backup/upload/repair.h"

#include <string.h>
#include <unistd.h>

#include "cli/backup/archive.h"
#include "cli/backup/intact.h"
#include "cli/backup/load/load.h"
#include "cli/backup/upload/neighbor.h"
#include "cli/output/clock.h"

enum { BATCH_BYTES = 1 << 30 }; /* of downloads that are on disk at a time */

struct repair {
    struct remote *remote;
    const char *history; /* the local path */
    struct catalog catalog;
    const struct catalog_history *copy;
    unsigned n_damaged;
};

/* Return the name in the history of a path of the catalog. */
static const char *name_of(const struct repair *r, const char *path)
{
    path += strlen(r->copy->path);
    return path + strspn(path, "/");
}

static bool is_local(const struct repair *r, const char *path)
{
    char local[FILE_PATH_MAX];
    return file_path(local, r->history, name_of(r, path)) == 0 &&
           access(local, F_OK) == 0;
}

static void report(struct repair *r, const char *path, const char *problem)
{
    char text[FILE_PATH_MAX];
    (void)snprintf(text, sizeof text, "%s", path);
    download_name_source(&r->catalog.source, text, sizeof text);
    verb_fail(0, "%s %s", text, problem);
    r->n_damaged++;
}

static int open_copy(struct repair *r, struct err_info *info)
{
    catalog_close(&r->catalog);
    int rv = catalog_open(&r->catalog, r->remote->name, info);
    r->copy = neighbor_find_own(&r->catalog, r->remote);
    return rv != 0 || r->copy != NULL
               ? rv
               : err_set(info, ERR_NOTFOUND, "its history has vanished");
}

/* Returns whether any manifest was replaced. A MANIFEST that is missing is the
 * leftover of --trim-copy, and stays missing. */
static bool replace_manifests(struct repair *r)
{
    bool has_replaced = false;
    for (size_t i = 0; i < r->copy->n_chains; i++) {
        const struct catalog_chain *chain = &r->copy->chains[i];
        char path[FILE_PATH_MAX];
        if (chain->manifest.n_files == 0 && archive_is_chain(chain->path) &&
            file_path(path, chain->path, "MANIFEST") == 0 &&
            !is_local(r, path) && archive_restore_manifest(chain->path) == 0 &&
            (!r->catalog.source.is_remote ||
             remote_replace(r->remote, r->copy->path, name_of(r, path)))) {
            verb_fail(0, "replaced %s by its saved version", name_of(r, path));
            has_replaced = true;
        }
    }
    return has_replaced;
}

/* Get the path of state or log file i, which are counted together. Returns
 * false if that file needs no check. */
static bool get_path(const struct repair *r, size_t i, char path[FILE_PATH_MAX])
{
    const struct catalog_history *h = r->copy;
    if (i < h->n_states) {
        const struct catalog_state *s = &h->states[i];
        return !s->is_missing &&
               file_path(path, h->chains[s->chain].path,
                         catalog_file(h, s)->name) == 0 &&
               !is_local(r, path);
    }
    const struct log_dir_file *f = &h->log.files[i - h->n_states];
    return f->last == f->name.last && /* a pack counts once */
           log_dir_path(path, h->log.path, f) == 0 && !is_local(r, path);
}

static void check_files(struct repair *r)
{
    struct download *d = &r->catalog.source;
    size_t n = r->copy->n_states + r->copy->log.n_files, next = 0;
    char path[FILE_PATH_MAX];
    for (size_t i = 0; i < n && !clock_interrupted(); i++) {
        if (!get_path(r, i, path)) {
            continue;
        }
        if (i >= next) {
            char wanted[FILE_PATH_MAX];
            uint64_t bytes = 0, size;
            for (next = i; next < n && bytes < BATCH_BYTES; next++) {
                if (get_path(r, next, wanted) &&
                    download_size(d, wanted, &size) == 0) {
                    download_want(d, wanted);
                    bytes += size;
                }
            }
            (void)download_fetch(d);
        }
        if (d->failure.code != 0) {
            return;
        }
        if (!intact_file(r->copy->path, name_of(r, path))) {
            report(r, path, "is damaged");
        }
        if (d->is_remote) {
            (void)unlink(path);
        }
    }
}

int repair_expired(struct remote *remote, const char *history)
{
    struct repair r = {.remote = remote, .history = history};
    struct err_info info = {0, "interrupted"};
    int rv = open_copy(&r, &info);
    rv = rv == 0 && replace_manifests(&r) ? open_copy(&r, &info) : rv;
    for (size_t i = 0; rv == 0 && i < r.copy->n_chains; i++) {
        if (r.copy->chains[i].damage.code != 0) {
            report(&r, r.copy->chains[i].path, "is incomplete");
        }
    }
    if (rv == 0) {
        check_files(&r);
    }
    rv = load_check(&r.catalog, clock_interrupted() ? ERR_STOPPED : rv, &info);
    catalog_close(&r.catalog);
    if (rv != 0) {
        return verb_fail(clock_interrupted() ? EXIT_CODE_INTERRUPTED
                                             : EXIT_CODE_REFUSED,
                         "cannot check %s: %s", remote->name, info.message);
    }
    return r.n_damaged == 0
               ? EXIT_CODE_OK
               : verb_fail(EXIT_CODE_REFUSED,
                           "cannot repair these files, because %s lacks them; "
                           "'verify --since' skips their period, and "
                           "--trim-copy deletes them when they expire",
                           history);
}
