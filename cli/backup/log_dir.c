/* The log of a backup directory; see log_dir.h. */
#include "cli/backup/log_dir.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/layout.h"
#include "cli/backup/log_pack.h"
#include "cli/verb/moment.h"
#include "util/array.h"

enum { NAME_SIZE = 128 };

static const char incoming[] = "log/incoming.tmp";
static const char kept_end[] = "END-";

static void name_file(char out[NAME_SIZE], const struct log_name *n)
{
    char times[NAME_SIZE / 2] = "";
    if (n->until_ms != 0) {
        (void)snprintf(times, sizeof times, "-%" PRIu64 "-%" PRIu64,
                       n->since_ms, n->until_ms);
    }
    (void)snprintf(out, NAME_SIZE, "%016" PRIu64 "-%016" PRIu64 "%s%s.lz4",
                   n->first, n->last, times, n->is_pack ? ".pack" : "");
}

bool log_name_parse(const char *text, struct log_name *out)
{
    char expected[NAME_SIZE], *rest;
    out->first = strtoull(text, &rest, 10);
    out->last = *rest == '-' ? strtoull(rest + 1, &rest, 10) : 0;
    out->since_ms = *rest == '-' ? strtoull(rest + 1, &rest, 10) : 0;
    out->until_ms = *rest == '-' ? strtoull(rest + 1, &rest, 10) : 0;
    out->is_pack = strcmp(rest, ".lz4") != 0;
    name_file(expected, out);
    return strcmp(text, expected) == 0 && out->first != 0 &&
           out->first <= out->last && out->last <= INT64_MAX;
}

int log_dir_path(char out[FILE_PATH_MAX], const char *log,
                 const struct log_dir_file *f)
{
    char hour[FILE_PATH_MAX], name[NAME_SIZE];
    int rv = file_path(hour, log, f->hour);
    name_file(name, &f->name);
    return rv == 0 ? file_path(out, hour, name) : rv;
}

/* ---- reading ---- */

struct search {
    struct log_dir *dir;
    struct log_dir_file file;
};

int log_dir_add(struct log_dir *d, const struct log_dir_file *f)
{
    if (array_reserve(&d->files, &d->capacity, d->n_files + 1,
                      sizeof *d->files) != 0) {
        return ERR_NOMEM;
    }
    d->files[d->n_files++] = *f;
    return 0;
}

/* Copy a name without the suffix of a stub, and return whether it had one. */
static bool strip_stub(char out[NAME_SIZE], const char *name)
{
    (void)snprintf(out, NAME_SIZE, "%s", name);
    char *suffix = strrchr(out, '.');
    if (suffix == NULL || strcmp(suffix, LOG_DIR_STUB) != 0) {
        return false;
    }
    *suffix = '\0';
    return true;
}

static int take_file(void *ctx, const char *name)
{
    struct search *s = ctx;
    struct log_dir_file *f = &s->file;
    char plain[NAME_SIZE];
    f->is_absent = strip_stub(plain, name);
    if (!log_name_parse(plain, &f->name)) {
        return 0;
    }
    f->first = f->name.first;
    f->last = f->name.last;
    f->since_ms = f->name.since_ms;
    f->until_ms = f->name.until_ms;
    /* An unreadable pack is listed as one file, which then fails to open. */
    return f->name.is_pack && log_pack_list(s->dir, f) == 0
               ? 0
               : log_dir_add(s->dir, f);
}

static int take_hour(void *ctx, const char *name)
{
    struct search s = {.dir = ctx};
    char path[FILE_PATH_MAX];
    if (strlen(name) != LOG_DIR_HOUR_SIZE - 1 ||
        name[strspn(name, "0123456789-T")] != '\0') {
        return 0;
    }
    memcpy(s.file.hour, name, LOG_DIR_HOUR_SIZE);
    int rv = file_path(path, s.dir->path, name);
    rv = rv == 0 ? file_list(path, take_file, &s) : rv;
    return rv == ERR_NOTFOUND ? 0 : rv; /* --keep has just deleted the folder */
}

static int by_index(const void *x, const void *y)
{
    const struct log_dir_file *a = x, *b = y;
    if (a->first != b->first) {
        return a->first > b->first ? 1 : -1;
    }
    return a->last != b->last ? (a->last > b->last) - (a->last < b->last)
                              : a->name.is_pack - b->name.is_pack;
}

static int read_mark(const char *dir, const char *name,
                     struct log_position *out, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    struct log_reader r;
    if (file_path(path, dir, name) != 0) {
        return err_set(info, ERR_INVALID, "the path is too long");
    }
    int rv = log_reader_open(&r, path, info);
    if (rv == 0) {
        *out = r.meta.end;
    }
    log_reader_close(&r);
    return rv;
}

static bool is_later(const struct log_position *a, const struct log_position *b)
{
    return a->index != b->index ? a->index > b->index
                                : a->complete_ms > b->complete_ms;
}

static int take_mark(void *ctx, const char *name)
{
    struct log_dir *d = ctx;
    struct log_position m = {.index = 0};
    char plain[NAME_SIZE], *rest;
    if (strncmp(name, kept_end, strlen(kept_end)) != 0) {
        return 0;
    }
    if (strip_stub(plain, name)) {
        m.index = strtoull(plain + strlen(kept_end), &rest, 10);
        m.complete_ms = *rest == '-' ? strtoull(rest + 1, NULL, 10) : 0;
    } else if (read_mark(d->path, name, &m, NULL) != 0) {
        return 0;
    }
    if (array_reserve(&d->marks, &d->marks_capacity, d->n_marks + 1,
                      sizeof m) != 0) {
        return ERR_NOMEM;
    }
    d->marks[d->n_marks++] = m;
    d->end = is_later(&m, &d->end) ? m : d->end;
    return 0;
}

bool log_dir_read_end(const char *backup, struct log_position *out)
{
    struct log_dir d;
    bool has_log = log_dir_open(&d, backup, NULL) != 0 || !log_dir_is_empty(&d);
    *out = d.end;
    log_dir_close(&d);
    return has_log;
}

bool log_dir_end_at(const struct log_dir *d, uint64_t index,
                    struct log_position *out)
{
    *out = d->end;
    for (size_t i = 0; i < d->n_marks; i++) {
        if (d->marks[i].index == index &&
            (out->index != index || is_later(&d->marks[i], out))) {
            *out = d->marks[i];
        }
    }
    return out->index == index;
}

int log_dir_open_file(const struct log_dir *d, size_t i,
                      char path[FILE_PATH_MAX], struct log_reader *r,
                      struct err_info *info)
{
    const struct log_dir_file *f = &d->files[i];
    if (log_dir_path(path, d->path, f) != 0) {
        path[0] = '\0';
    }
    size_t size = strlen(path);
    (void)snprintf(path + size, FILE_PATH_MAX - size, "%s",
                   f->is_absent ? LOG_DIR_STUB : "");
    int rv = log_reader_open_range(r, path, f->offset, f->size, info);
    if (rv == 0 && ((r->meta.first != f->first && !f->is_absent) ||
                    r->meta.end.index != f->last)) {
        return err_set(info, ERR_CORRUPT,
                       "%.300s has other entries than its name says", path);
    }
    return rv;
}

int log_dir_check_file(const struct log_dir *d, size_t i,
                       char path[FILE_PATH_MAX], struct err_info *info)
{
    struct raftlog_entry e;
    struct log_reader r;
    int rv = log_dir_open_file(d, i, path, &r, info);
    for (bool more = rv == 0; more; more = rv == 1) {
        rv = log_reader_next(&r, &e, info);
    }
    log_reader_close(&r);
    return rv;
}

int log_dir_open(struct log_dir *d, const char *backup, struct err_info *info)
{
    memset(d, 0, sizeof *d);
    if (layout_is_link(backup, "log")) {
        return 0; /* that log belongs to another history */
    }
    /* Read END before listing the files, so that a running writer cannot make
     * END cover a file that the list lacks. */
    (void)read_mark(backup, "log/END", &d->end, &d->end_damage);
    int rv = file_path(d->path, backup, "log");
    rv = rv == 0 ? file_list(d->path, take_mark, d) : rv;
    rv = rv == 0 ? file_list(d->path, take_hour, d) : rv;
    if (rv != 0 && rv != ERR_NOTFOUND) {
        return err_set(info, rv, "cannot read %.300s/log: %s", backup,
                       err_text(rv));
    }
    if (d->end_damage.code == ERR_NOTFOUND &&
        (d->n_files == 0 || d->n_marks > 0)) {
        d->end_damage.code = 0;
    }
    if (d->n_files == 0) {
        return 0;
    }
    qsort(d->files, d->n_files, sizeof *d->files, by_index);
    if (d->files[d->n_files - 1].last > d->end.index) {
        char path[FILE_PATH_MAX];
        struct log_reader r;
        if (log_dir_open_file(d, d->n_files - 1, path, &r, NULL) == 0) {
            d->end = r.meta.end;
        }
        log_reader_close(&r);
    }
    return 0;
}

void log_dir_close(struct log_dir *d)
{
    free(d->files);
    free(d->marks);
    memset(d, 0, sizeof *d);
}

bool log_dir_is_empty(const struct log_dir *d)
{
    return d->n_files == 0 && d->end.index == 0 && d->end_damage.code == 0;
}

uint64_t log_dir_start(const struct log_dir *d)
{
    return d->n_files > 0 ? d->files[0].first - 1 : d->end.index;
}

int log_dir_mark_prefix(char out[FILE_PATH_MAX], const struct log_dir *d,
                        uint64_t index)
{
    char name[NAME_SIZE];
    (void)snprintf(name, sizeof name, "%s%016" PRIu64 "-", kept_end, index);
    return file_path(out, d->path, name);
}

uint64_t log_dir_last_gap(const struct log_dir *d)
{
    uint64_t index = d->end.index;
    for (size_t i = d->n_files; i-- > 0;) {
        if (d->files[i].first <= index && d->files[i].last >= index) {
            index = d->files[i].first - 1;
        }
    }
    return index;
}

/* ---- writing ---- */

static int fail_write(const char *backup, int rv, struct err_info *info)
{
    return rv == 0
               ? 0
               : err_set(info, rv, "cannot write to %.300s/log: %s", backup,
                         rv == ERR_LOCKED ? "another 'backup --follow' uses it"
                                          : err_text(rv));
}

/* Sync the folder of the newest log file. A killed writer may have renamed that
 * file without a sync, and END must not become durable before it. */
static int sync_last_hour(const char *backup, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    struct log_dir d;
    int rv = log_dir_open(&d, backup, info);
    if (rv == 0 && d.n_files > 0) {
        rv = file_path(path, d.path, d.files[d.n_files - 1].hour);
        rv = fail_write(backup, rv == 0 ? file_sync_dir(path) : rv, info);
    }
    log_dir_close(&d);
    return rv;
}

int log_dir_lock(const char *backup, struct file **lock, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    int rv = file_make_dir_durable(backup);
    rv = rv == 0 ? file_path(path, backup, "log") : rv;
    rv = rv == 0 ? file_make_dir_durable(path) : rv;
    rv = rv == 0 ? file_path(path, backup, "log/LOCK") : rv;
    rv = fail_write(backup, rv == 0 ? file_lock(path, lock) : rv, info);
    return rv == 0 ? sync_last_hour(backup, info) : rv;
}

void log_dir_begin(const char *backup, const struct log_position *before,
                   struct log_writer *w)
{
    char path[FILE_PATH_MAX];
    log_writer_open(w, file_path(path, backup, incoming) == 0 ? path : "",
                    before);
}

/* Finish the incoming file, and rename it to `to` in the folder `dir`. */
static int place(const char *backup, struct log_writer *w,
                 const struct log_position *end, const char *dir,
                 const char *to)
{
    char from[FILE_PATH_MAX];
    int rv = log_writer_finish(w, end);
    rv = rv == 0 ? file_path(from, backup, incoming) : rv;
    rv = rv == 0 ? file_rename(from, to) : rv;
    return rv == 0 ? file_sync_dir(dir) : rv;
}

int log_dir_commit(const char *backup, struct log_writer *w,
                   const struct log_position *end, uint64_t now_ms,
                   struct err_info *info)
{
    struct log_dir_file f = {.name = {w->before.index + 1, end->index,
                                      w->before.complete_ms, now_ms, false}};
    char log[FILE_PATH_MAX], hour[FILE_PATH_MAX], path[FILE_PATH_MAX];
    char now[MOMENT_TEXT_MAX] = "";
    memcpy(f.hour, moment_format(now, now_ms), sizeof f.hour - 1);
    int rv = file_path(log, backup, "log");
    rv = rv == 0 ? file_path(hour, log, f.hour) : rv;
    rv = rv == 0 ? log_dir_path(path, log, &f) : rv;
    rv = rv == 0 ? file_make_dir_durable(hour) : rv;
    rv = rv == 0 ? place(backup, w, end, hour, path) : rv;
    return fail_write(backup, rv, info);
}

static int write_mark(const char *backup, const char *name,
                      const struct log_position *end, struct err_info *info)
{
    char log[FILE_PATH_MAX], path[FILE_PATH_MAX];
    struct log_writer w;
    log_dir_begin(backup, end, &w);
    int rv = file_path(log, backup, "log");
    rv = rv == 0 ? file_path(path, log, name) : rv;
    rv = rv == 0 ? place(backup, &w, end, log, path) : rv;
    log_writer_close(&w);
    return fail_write(backup, rv, info);
}

int log_dir_write_end(const char *backup, const struct log_position *end,
                      struct err_info *info)
{
    return write_mark(backup, "END", end, info);
}

static void name_mark(char out[NAME_SIZE], const struct log_position *m)
{
    (void)snprintf(out, NAME_SIZE, "%s%016" PRIu64 "-%" PRIu64, kept_end,
                   m->index, m->complete_ms);
}

int log_dir_keep_end(const char *backup, const struct log_position *end,
                     struct err_info *info)
{
    char name[NAME_SIZE];
    name_mark(name, end);
    return write_mark(backup, name, end, info);
}

void log_dir_delete_end(const char *backup, const struct log_position *end)
{
    char name[NAME_SIZE], log[FILE_PATH_MAX], path[FILE_PATH_MAX];
    name_mark(name, end);
    if (file_path(log, backup, "log") == 0 && file_path(path, log, name) == 0) {
        (void)file_unlink(path);
    }
}

/* Record that the log begins after m on purpose. incoming.tmp belongs to the
 * writer of the log, so write in place: readers ignore a partial mark. */
static void mark_start(const char *log, const struct log_position *m)
{
    char name[NAME_SIZE], path[FILE_PATH_MAX];
    struct log_writer w;
    bool exists = true;
    name_mark(name, m);
    if (file_path(path, log, name) == 0 && file_exists(path, &exists) == 0 &&
        !exists) {
        log_writer_open(&w, path, m);
        (void)log_writer_finish(&w, m);
        log_writer_close(&w);
    }
}

struct sweep {
    const char *log;
    uint64_t first_kept;
};

static int delete_kept_end(void *ctx, const char *name)
{
    const struct sweep *s = ctx;
    char path[FILE_PATH_MAX];
    if (strncmp(name, kept_end, strlen(kept_end)) != 0 ||
        strtoull(name + strlen(kept_end), NULL, 10) >= s->first_kept) {
        return 0;
    }
    int rv = file_path(path, s->log, name);
    return rv == 0 ? file_unlink(path) : rv;
}

/* Delete the oldest files first, so that an interruption leaves no gap. */
int log_dir_delete_through(const char *backup, uint64_t index,
                           struct err_info *info)
{
    char path[FILE_PATH_MAX];
    struct log_dir d;
    int rv = log_dir_open(&d, backup, info);
    struct log_position start = {.index = 0};
    for (size_t i = 0; rv == 0 && i < d.n_files; i++) {
        const struct log_dir_file *f = &d.files[i];
        if (f->name.last > index ||
            strcmp(f->hour, d.files[d.n_files - 1].hour) == 0) {
            break;
        }
        if (f->last != f->name.last) {
            continue; /* a pack is deleted with its last round */
        }
        struct log_reader r;
        if (log_dir_open_file(&d, i, path, &r, NULL) == 0) {
            start = r.meta.end;
        }
        log_reader_close(&r);
        rv = log_dir_path(path, d.path, f);
        rv = fail_write(backup, rv == 0 ? file_unlink(path) : rv, info);
        if (strcmp(f->hour, f[1].hour) != 0 &&
            file_path(path, d.path, f->hour) == 0) {
            (void)rmdir(path);
        }
    }
    if (rv == 0 && start.index != 0) {
        mark_start(d.path, &start);
        struct sweep s = {d.path, start.index};
        rv = fail_write(backup, file_list(d.path, delete_kept_end, &s), info);
    }
    log_dir_close(&d);
    return rv;
}
