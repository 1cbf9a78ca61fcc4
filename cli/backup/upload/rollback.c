/* Compares the files of an off-site copy with a local history; see
 * rollback.h. */
#include "cli/backup/upload/rollback.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/archive.h"
#include "cli/backup/log_dir.h"

/* The name of a snapshot file depends on its content. */
static bool is_foreign_snapshot(const char *history, unsigned newest,
                                const char *name)
{
    unsigned long number = strtoul(name + strlen("chain-"), NULL, 10);
    struct snapshot_manifest m = {.n_files = 0};
    char chain[FILE_PATH_MAX];
    if (number > newest) {
        return true;
    }
    bool is_foreign =
        archive_chain_path(chain, history, (unsigned)number) == 0 &&
        archive_read_manifest(chain, &m, NULL) == 0;
    for (unsigned i = 0; i < m.n_files; i++) {
        is_foreign &= strcmp(m.files[i].name, strchr(name, '/') + 1) != 0;
    }
    snapshot_manifest_clear(&m);
    return is_foreign;
}

static uint64_t last_index(const struct log_dir *log)
{
    uint64_t last = log->n_files > 0 ? log->files[log->n_files - 1].last : 0;
    return last > log->end.index ? last : log->end.index;
}

/* A round is identified by its last entry and the time at which it ended. A
 * pack has both from its last round. */
static bool is_foreign_round(const struct log_dir *log,
                             const struct log_name *n)
{
    bool is_foreign = n->last > last_index(log);
    for (size_t i = 0; i < log->n_files && log->files[i].first <= n->last;
         i++) {
        const struct log_dir_file *f = &log->files[i];
        bool is_unreadable_pack = f->name.is_pack && f->size == 0;
        if (f->last == n->last && f->until_ms == n->until_ms) {
            return false;
        }
        is_foreign |= n->last <= f->last && !is_unreadable_pack;
    }
    return is_foreign;
}

const char *rollback_find(const char *history, char *const *paths,
                          size_t n_paths)
{
    const char *found = NULL;
    struct archive_walk w;
    struct log_dir log;
    archive_walk_init(&w, history);
    (void)archive_walk_next(&w);
    bool is_listed = log_dir_open(&log, history, NULL) == 0 && w.status == 0;
    for (size_t i = 0; is_listed && i < n_paths && found == NULL; i++) {
        const char *name = paths[i] + strlen(history);
        bool is_foreign = false;
        struct log_name round;
        name += strspn(name, "/");
        if (access(paths[i], F_OK) == 0) {
            continue;
        }
        if (fnmatch("chain-*/*.lz4", name, FNM_PATHNAME) == 0) {
            is_foreign = is_foreign_snapshot(history, w.number, name);
        } else if (fnmatch("log/END-*", name, FNM_PATHNAME) == 0) {
            is_foreign = strtoull(name + strlen("log/END-"), NULL, 10) >
                         last_index(&log);
        } else if (fnmatch("log/*/*", name, FNM_PATHNAME) == 0 &&
                   log_name_parse(strrchr(name, '/') + 1, &round)) {
            is_foreign = is_foreign_round(&log, &round);
        }
        found = is_foreign ? paths[i] : NULL;
    }
    log_dir_close(&log);
    return found;
}
