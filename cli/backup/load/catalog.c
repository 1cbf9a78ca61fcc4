/* Scans a backup, and reads more of it on demand; see catalog.h. */
#include "cli/backup/load/catalog.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/archive.h"
#include "cli/backup/layout.h"
#include "node/snapshots/restore.h"
#include "snapshot/format.h"
#include "util/array.h"
#include "util/number.h"

enum { HEAD_BYTES = 2048 }; /* holds the header of any usual snapshot file */

/* ---- states ---- */

void catalog_record_damage(struct catalog_history *h, size_t chain,
                           unsigned file, const struct err_info *why)
{
    for (size_t i = 0; i < h->n_states; i++) {
        struct catalog_state *s = &h->states[i];
        s->is_damaged |= s->chain == chain && s->file >= file;
    }
    if (h->chains[chain].damage.code == 0) {
        h->chains[chain].damage = *why;
    }
    if (h->damage.code == 0) {
        h->damage = *why;
    }
}

static int state_path(char out[FILE_PATH_MAX], const struct catalog_history *h,
                      size_t chain, unsigned file)
{
    return file_path(out, h->chains[chain].path,
                     h->chains[chain].manifest.files[file].name);
}

uint64_t catalog_clock(struct catalog *c, struct catalog_history *h, size_t i)
{
    struct catalog_state *s = &h->states[i];
    size_t size = (size_t)number_min(catalog_file(h, s)->size, HEAD_BYTES);
    struct snapshot_meta meta = {.clock_ms = 0};
    uint8_t head[HEAD_BYTES] = {0};
    char path[FILE_PATH_MAX] = "";
    struct err_info why;
    uint64_t sum;
    if (s->has_clock) {
        return s->clock_ms;
    }
    if (state_path(path, h, s->chain, s->file) != 0 ||
        download_read_head(&c->source, path, head, size) != 0 ||
        snapshot_header_size(head, &size) != 0 || size > sizeof head ||
        snapshot_header_decode(head, size, &meta, &sum) != 0) {
        /* The reader takes any header, and describes the damage. */
        struct snapshot_manifest m = h->chains[s->chain].manifest;
        m.n_files = s->file + 1;
        catalog_want_state(c, h, i);
        (void)download_fetch(&c->source);
        if (restore_meta(h->chains[s->chain].path, &m, &meta, &why) != 0) {
            meta.clock_ms = 0;
            catalog_record_damage(h, s->chain, s->file, &why);
        }
    }
    s->has_clock = true;
    return s->clock_ms = meta.clock_ms;
}

static int check_size(const struct catalog *c, const struct catalog_history *h,
                      size_t chain, unsigned file, struct err_info *info)
{
    uint64_t size = 0, expected = h->chains[chain].manifest.files[file].size;
    char path[FILE_PATH_MAX] = "";
    int rv = state_path(path, h, chain, file);
    rv = rv == 0 ? download_size(&c->source, path, &size) : rv;
    if (rv != 0) {
        return err_set(info, rv, "cannot read snapshot file %.300s: %s", path,
                       err_text(rv));
    }
    return size == expected
               ? 0
               : err_set(info, ERR_CORRUPT,
                         "snapshot file %.300s is damaged: it has %" PRIu64
                         " bytes instead of %" PRIu64,
                         path, size, expected);
}

static int add_chain(struct catalog *c, struct catalog_history *h,
                     const char *path, unsigned number)
{
    if (array_reserve(&h->chains, &h->chains_capacity, h->n_chains + 1,
                      sizeof *h->chains) != 0 ||
        array_reserve(&h->states, &h->states_capacity,
                      h->n_states + SNAPSHOT_FILES_MAX,
                      sizeof *h->states) != 0) {
        return ERR_NOMEM;
    }
    size_t at = h->n_chains++;
    struct catalog_chain *chain = memset(&h->chains[at], 0, sizeof *chain);
    struct err_info why;
    chain->number = number;
    (void)snprintf(chain->path, sizeof chain->path, "%s", path);
    int rv = archive_read_manifest(path, &chain->manifest, &why);
    chain->has_saved_manifest =
        rv != 0 && archive_advise_saved_manifest(path, &why);
    for (unsigned i = 0; i < chain->manifest.n_files; i++) {
        rv = rv == 0 ? check_size(c, h, at, i, &why) : rv;
        h->states[h->n_states++] =
            (struct catalog_state){.index = chain->manifest.files[i].to,
                                   .chain = at,
                                   .file = i,
                                   .has_clock = rv != 0,
                                   .is_damaged = rv != 0,
                                   .is_missing = rv != 0};
    }
    if (rv != 0) {
        catalog_record_damage(h, at, SNAPSHOT_FILES_MAX, &why);
    }
    chain->max_index_in_names = archive_max_index_in_names(path);
    return 0;
}

static int by_index(const void *x, const void *y)
{
    const struct catalog_state *a = x, *b = y;
    return a->index != b->index ? (a->index > b->index) - (a->index < b->index)
                                : (a->chain < b->chain) - (a->chain > b->chain);
}

/* ---- the log ---- */

static void list_log(struct catalog_history *h)
{
    log_dir_close(&h->log);
    (void)log_dir_open(&h->log, h->path, &h->unreadable);
}

static void want_file(struct catalog *c, const struct log_dir *log, size_t i)
{
    char path[FILE_PATH_MAX];
    if (log->files[i].is_absent &&
        log_dir_path(path, log->path, &log->files[i]) == 0) {
        download_want(&c->source, path);
    }
}

void catalog_fetch_trailer(struct catalog *c, const struct catalog_history *h,
                           size_t i)
{
    char path[FILE_PATH_MAX];
    struct log_reader r = {.file = NULL};
    if (h->log.files[i].is_absent &&
        log_dir_open_file(&h->log, i, path, &r, NULL) != 0 &&
        log_dir_path(path, h->log.path, &h->log.files[i]) == 0) {
        download_fetch_tail(&c->source, path, LOG_FILE_TRAILER_SIZE);
    }
    log_reader_close(&r);
}

void catalog_want_state(struct catalog *c, const struct catalog_history *h,
                        size_t i)
{
    char path[FILE_PATH_MAX];
    for (unsigned file = 0; file <= h->states[i].file; file++) {
        if (state_path(path, h, h->states[i].chain, file) == 0) {
            download_want(&c->source, path);
        }
    }
}

void catalog_want_log(struct catalog *c, const struct catalog_history *h,
                      uint64_t from, uint64_t to)
{
    const struct log_dir *log = &h->log;
    char path[FILE_PATH_MAX];
    uint64_t reached = from;
    for (size_t i = 0; i < log->n_files && log->files[i].first - 1 <= reached &&
                       log->files[i].first <= to;
         i++) {
        const struct log_dir_file *f = &log->files[i];
        bool is_redundant = f->last <= reached ||
                            (i + 1 < log->n_files &&
                             f[1].first <= reached + 1 && f[1].last >= f->last);
        if (from < to && !is_redundant) {
            want_file(c, log, i);
            reached = number_max(reached, f->last);
        }
    }
    if (log_dir_mark_prefix(path, log, reached) == 0) {
        download_want_all(&c->source, path);
    }
}

void catalog_want_range(struct catalog *c, const struct catalog_history *h,
                        uint64_t first, uint64_t last)
{
    for (size_t i = 0; i < h->log.n_files; i++) {
        if (h->log.files[i].last >= first && h->log.files[i].first <= last) {
            want_file(c, &h->log, i);
        }
    }
}

bool catalog_fetch(struct catalog *c, struct catalog_history *h)
{
    bool has_fetched = download_fetch(&c->source);
    if (has_fetched) {
        list_log(h);
    }
    return has_fetched;
}

int catalog_find_time(struct catalog *c, struct catalog_history *h, uint64_t ms,
                      struct err_info *info)
{
    int rv;
    do {
        rv = log_time_find(&h->log, ms, &h->time, info);
        /* The search can need each file that may have begun by the moment. */
        for (size_t i = h->time.absent; rv == ERR_AGAIN && i < h->log.n_files;
             i++) {
            want_file(c, &h->log, i);
            if (h->log.files[i].since_ms > ms || h->log.files[i].name.is_pack) {
                break;
            }
        }
    } while (rv == ERR_AGAIN && catalog_fetch(c, h));
    h->has_time = rv == 0;
    return rv;
}

/* That the stored log never had earlier entries is recognized by two signs: the
 * log records no clock before its first entry, and a backup was taken at or
 * after it. */
void catalog_read_start(struct catalog *c, struct catalog_history *h)
{
    uint64_t clock_ms = h->log.end.clock_ms;
    if (h->log.n_files > 0) {
        char path[FILE_PATH_MAX];
        struct log_reader file;
        want_file(c, &h->log, 0);
        (void)catalog_fetch(c, h);
        (void)log_dir_open_file(&h->log, 0, path, &file, NULL);
        clock_ms = file.meta.previous_clock_ms;
        log_reader_close(&file);
    }
    h->log_has_start =
        clock_ms == 0 && h->n_states > 0 &&
        h->states[h->n_states - 1].index >= log_dir_start(&h->log);
}

/* ---- histories ---- */

static void clear(struct catalog_history *h)
{
    while (h->n_chains > 0) {
        snapshot_manifest_clear(&h->chains[--h->n_chains].manifest);
    }
    h->n_states = 0;
    h->unreadable.code = h->damage.code = 0;
    h->has_time = h->has_damaged_log = false;
    log_dir_close(&h->log);
}

static void scan(struct catalog *c, struct catalog_history *h)
{
    struct archive_walk w;
    clear(h);
    archive_walk_init(&w, h->path);
    h->is_chain = archive_is_chain(h->path);
    int rv = h->is_chain ? add_chain(c, h, h->path, 0) : 0;
    while (rv == 0 && !h->is_chain && archive_walk_next(&w)) {
        rv = add_chain(c, h, w.path, w.number);
    }
    list_log(h);
    size_t n = h->log.n_files;
    if (n > 0 && h->log.files[n - 1].is_absent &&
        h->log.files[n - 1].last > h->log.end.index) {
        catalog_fetch_trailer(c, h, n - 1);
        list_log(h);
    }
    rv = rv != 0 ? rv : w.status;
    if (rv != 0) {
        err_set(&h->unreadable, rv, "cannot read %.300s: %s", h->path,
                err_text(rv));
    }
    if (h->n_states > 0) {
        qsort(h->states, h->n_states, sizeof *h->states, by_index);
    }
    memcpy(h->cluster_id,
           h->n_states > 0 ? h->chains[h->states[0].chain].manifest.cluster_id
                           : h->log.end.cluster_id,
           sizeof h->cluster_id);
    for (size_t i = 0; i < h->n_states && !c->source.is_remote; i++) {
        (void)catalog_clock(c, h, i);
    }
}

void catalog_rescan(struct catalog *c, struct catalog_history *h)
{
    char path[FILE_PATH_MAX];
    if (c->part[0] != '\0' && file_path(path, h->path, c->part) == 0) {
        memcpy(h->path, path, strlen(path) + 1);
        c->part[0] = '\0';
    }
    if (!c->source.is_remote) {
        scan(c, h);
    }
}

/* history_cb */
static int add_history(void *ctx, const char *name, const char *path)
{
    struct catalog *c = ctx;
    if (array_reserve(&c->histories, &c->capacity, c->n_histories + 1,
                      sizeof *c->histories) != 0) {
        return ERR_NOMEM;
    }
    struct catalog_history *h =
        memset(&c->histories[c->n_histories++], 0, sizeof *h);
    (void)snprintf(h->name, sizeof h->name, "%s", name);
    (void)snprintf(h->path, sizeof h->path, "%s", path);
    h->began_ms = history_began_ms(name);
    h->is_doubtful = history_is_doubtful(path);
    h->rank_ms = history_number(path, HISTORY_RANK);
    h->filled_index = history_number(path, HISTORY_FILLED);
    h->is_duplicate =
        strcmp(name, HISTORY_TOP) == 0 && layout_has_linked_log(path);
    scan(c, h);
    return 0;
}

int catalog_open(struct catalog *c, const char *source, struct err_info *info)
{
    char copy[FILE_PATH_MAX], name[FILE_PATH_MAX];
    memset(c, 0, sizeof *c);
    int rv = download_open(&c->source, source);
    const char *dir = c->source.dir;
    const char *last = basename(memcpy(name, dir, sizeof name));
    const char *parent = dirname(memcpy(copy, dir, sizeof copy));
    if (rv == 0 && history_began_ms(last) != 0) {
        rv = layout_check(parent, info);
    } else if (history_has_part(last) &&
               (access(dir, F_OK) != 0 || layout_is_link(parent, last))) {
        (void)snprintf(c->part, sizeof c->part, "%.40s", last);
        dir = parent;
    }
    rv = rv == 0 ? layout_check(dir, info) : rv;
    if (rv == 0 && (rv = history_list(dir, add_history, c)) != 0) {
        err_set(info, rv, "cannot read %.300s: %s", dir, err_text(rv));
    }
    if (c->source.failure.code != 0) {
        return err_set(info, c->source.failure.code, "%s",
                       c->source.failure.message);
    }
    return rv;
}

uint64_t catalog_log_bytes(const struct catalog *c, const struct log_dir *log,
                           uint64_t after, uint64_t last)
{
    char path[FILE_PATH_MAX];
    uint64_t bytes = 0;
    for (size_t i = 0; i < log->n_files; i++) {
        const struct log_dir_file *f = &log->files[i];
        uint64_t size = 0;
        if (f->last == f->name.last && after < f->last && f->last <= last &&
            log_dir_path(path, log->path, f) == 0) {
            (void)download_size(&c->source, path, &size);
        }
        bytes += size;
    }
    return bytes;
}

uint64_t catalog_bytes(const struct catalog *c, const struct catalog_history *h)
{
    uint64_t bytes = catalog_log_bytes(c, &h->log, 0, UINT64_MAX);
    for (size_t i = 0; i < h->n_states; i++) {
        bytes += catalog_file(h, &h->states[i])->size;
    }
    return bytes;
}

void catalog_close(struct catalog *c)
{
    for (size_t i = 0; i < c->n_histories; i++) {
        clear(&c->histories[i]);
        free(c->histories[i].chains);
        free(c->histories[i].states);
    }
    free(c->histories);
    state_close(&c->loaded);
    download_close(&c->source);
    memset(c, 0, sizeof *c);
}
