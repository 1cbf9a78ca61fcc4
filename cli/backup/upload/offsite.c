/* Copies a backup off-site, with rclone (--copy-to) or a command of the user
 * (--exec); see offsite.h. */
#include "cli/backup/upload/offsite.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/archive.h"
#include "cli/backup/follow_job.h"
#include "cli/backup/history.h"
#include "cli/backup/intact.h"
#include "cli/backup/layout.h"
#include "cli/backup/load/doubt.h"
#include "cli/backup/log_dir.h"
#include "cli/backup/upload/neighbor.h"
#include "cli/backup/owner.h"
#include "cli/backup/upload/repair.h"
#include "cli/backup/upload/rollback.h"
#include "cli/backup/upload/trim.h"
#include "cli/output/clock.h"
#include "cli/output/scratch.h"
#include "cli/verb/source_kind.h"
#include "util/array.h"
#include "util/number.h"

/* New writes wait for the trim of a continuous backup. */
enum { TRIM_MS = 10 * 1000 };
/* More than the time between two runs with checks_end. */
enum { RECENT_MS = 15 * 60 * 1000 };
enum { READS_MAX = 2 };

static const char *const folders[] = {"chain-*[0-9]", "log", "log/*T??", NULL};
static const char *const files[] = {
    "chain-*/*.lz4", "chain-*/MANIFEST", "chain-*/MANIFEST-*[0-9a-f]",
    "log/END-*",     "log/*/*.lz4",      NULL};

static bool matches(const char *const *patterns, const char *path)
{
    while (*patterns != NULL && fnmatch(*patterns, path, FNM_PATHNAME) != 0) {
        patterns++;
    }
    return *patterns != NULL;
}

static const char *below(const char *dir, const char *path)
{
    path += strlen(dir);
    return path + strspn(path, "/");
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool has(const struct offsite_paths *p, const char *path)
{
    return p->n > 0 &&
           bsearch(&path, p->items, p->n, sizeof path, by_text) != NULL;
}

static void clear(struct offsite_paths *p)
{
    while (p->n > 0) {
        free(p->items[--p->n]);
    }
    free(p->items);
    *p = (struct offsite_paths){.n = 0};
}

static int add(struct offsite_paths *p, const char *path)
{
    if (array_reserve(&p->items, &p->capacity, p->n + 1, sizeof *p->items) !=
            0 ||
        (p->items[p->n] = strdup(path)) == NULL) {
        return ERR_NOMEM;
    }
    p->n++;
    return 0;
}

static void sort(struct offsite_paths *p)
{
    if (p->n > 0) {
        qsort(p->items, p->n, sizeof *p->items, by_text);
    }
}

bool offsite_is_wanted(const struct invocation *in)
{
    return in->options.exec != NULL || in->options.copy_to != NULL;
}

static bool is_same_directory(const char *a, const char *b)
{
    struct stat x, y;
    return strcmp(a, b) == 0 || (stat(a, &x) == 0 && stat(b, &y) == 0 &&
                                 x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

int offsite_check(const struct invocation *in)
{
    const char *to = in->options.copy_to;
    const struct options *o = &in->options;
    if (o->repair && (to == NULL || o->follow)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "--repair needs --copy-to, and no --follow; a "
                         "continuous backup can keep running during it");
    }
    if (o->trim_copy && (to == NULL || o->keep == NULL)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "--trim-copy needs --copy-to and --keep");
    }
    /* A remote without its colon would silently become a local folder. */
    if (to != NULL && !source_kind_is_remote(to) &&
        (to[0] != '/' || is_same_directory(to, in->args[0]))) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "--copy-to needs a remote of rclone, such as s3:bucket, or the "
            "absolute path of another directory");
    }
    return EXIT_CODE_OK;
}

void offsite_init(struct offsite *o, const struct invocation *in,
                  const char *history)
{
    *o = (struct offsite){.command = in->options.exec,
                          .compares = true,
                          .is_continuous = in->options.follow,
                          .endpoints = &in->endpoints,
                          .dir = in->args[0],
                          .history = history};
    o->remote.name = in->options.copy_to;
    o->remote.history = below(o->dir, history);
    o->remote.is_quiet = in->options.quiet || in->options.follow;
    o->trims = in->options.trim_copy && in->options.follow &&
               retention_parse(in->options.keep, &o->keep, NULL) == 0;
    o->keep.keeps_clusters = in->options.any_cluster;
    o->lists = o->command != NULL ? scratch_dir("/tmp", NULL) : NULL;
}

struct scan {
    struct offsite *offsite;
    const char *folder;
};

static int take_name(void *ctx, const char *name)
{
    const struct scan *s = ctx;
    struct offsite *o = s->offsite;
    char path[FILE_PATH_MAX];
    int rv = file_path(path, s->folder, name);
    if (rv == 0 && matches(folders, below(o->history, path))) {
        rv = file_list(path, take_name, &(struct scan){o, path});
    } else if (rv == 0 && (matches(files, below(o->history, path)) ||
                           history_is_mark(below(o->history, path)))) {
        rv = add(&o->found, path);
    }
    return rv == ERR_NOTFOUND ? 0 : rv; /* --keep has just deleted the folder */
}

int offsite_scan(struct offsite *o)
{
    char format[FILE_PATH_MAX];
    clear(&o->found);
    int rv = file_list(o->history, take_name, &(struct scan){o, o->history});
    rv = rv == 0 ? file_path(format, o->dir, LAYOUT_FORMAT_FILE) : rv;
    rv = rv == 0 ? add(&o->found, format) : rv;
    sort(&o->found);
    for (size_t i = 0; rv == 0 && i < o->found.n; i++) {
        rv = !has(&o->copied, o->found.items[i]);
    }
    return rv;
}

static bool is_new(const struct offsite *o, const char *path)
{
    return !has(&o->copied, path);
}

/* Whether path is an END-<index>-<time>, and a later one has the same index. */
static bool has_later_end(const struct offsite *o, const char *path)
{
    if (fnmatch("END-*-*", strrchr(path, '/') + 1, 0) != 0) {
        return false;
    }
    size_t time = (size_t)(strrchr(path, '-') + 1 - path);
    for (size_t i = 0; i < o->found.n; i++) {
        const char *other = o->found.items[i];
        if (strncmp(other, path, time) == 0 && strcmp(other, path) > 0) {
            return true;
        }
    }
    return false;
}

/* Whether a pack or a later END-* has replaced the file. A file that is missing
 * for another reason must stay in the copy. */
static bool is_packed(const struct offsite *o, const char *path)
{
    size_t name = (size_t)(strrchr(path, '/') + 1 - path);
    struct log_name file, pack;
    if (has(&o->found, path)) {
        return false;
    }
    if (!log_name_parse(path + name, &file)) {
        return has_later_end(o, path);
    }
    for (size_t i = 0; i < o->found.n; i++) {
        const char *other = o->found.items[i];
        if (strncmp(other, path, name) == 0 &&
            log_name_parse(other + name, &pack) && pack.is_pack &&
            pack.first <= file.first && file.last <= pack.last) {
            return true;
        }
    }
    return false;
}

typedef bool takes_cb(const struct offsite *o, const char *path);

/* Write paths relative to dir. Returns their number, or -1 after a failure. */
static int write_list(const struct offsite *o, int fd, const char *dir,
                      takes_cb *takes)
{
    const struct offsite_paths *p = takes == is_packed ? &o->copied : &o->found;
    int n = fd >= 0 ? 0 : -1;
    for (size_t i = 0; n >= 0 && i < p->n; i++) {
        if (takes(o, p->items[i])) {
            n = dprintf(fd, "%s\n", below(dir, p->items[i])) > 0 ? n + 1 : -1;
        }
    }
    return n;
}

/* A list in memory also works with full disks. It stays open until the exit. */
static int open_in_memory(char path[FILE_PATH_MAX])
{
    int fd = memfd_create("list", 0);
    (void)snprintf(path, FILE_PATH_MAX, "/dev/fd/%d", fd);
    return fd;
}

/* Prefer a real file, because some tools cannot open a list in memory. */
static bool export_list(const struct offsite *o, const char *variable,
                        takes_cb *takes)
{
    char path[FILE_PATH_MAX];
    int flags = O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW;
    int fd = o->lists != NULL && file_path(path, o->lists, variable) == 0
                 ? open(path, flags, S_IRUSR | S_IWUSR)
                 : -1;
    return (write_list(o, fd, o->dir, takes) >= 0 ||
            write_list(o, open_in_memory(path), o->dir, takes) >= 0) &&
           setenv(variable, path, 1) == 0;
}

static int take_equal(void *offsite, const char *name, uint64_t size)
{
    struct offsite *o = offsite;
    char path[FILE_PATH_MAX];
    (void)size;
    return file_path(path, o->history, name) == 0 ? add(&o->copied, path) : 0;
}

/* A file of the remote counts as copied, unless it is truncated. If it is the
 * local file that has the wrong size, that must not replace the copy. */
static int take_listed(void *offsite, const char *name, uint64_t size)
{
    const struct offsite *o = offsite;
    char path[FILE_PATH_MAX];
    struct stat st;
    bool is_cut = file_path(path, o->history, name) == 0 &&
                  stat(path, &st) == 0 && size < (uint64_t)st.st_size &&
                  intact_file(o->history, name);
    return is_cut ? 0 : take_equal(offsite, name, size);
}

/* Begin a new history, because the directory was rolled back. `foreign` is a
 * path at the remote that it never had, and `last` is from
 * remote_has_others. */
static void leave_history(const struct offsite *o, const char *foreign,
                          const char *last)
{
    verb_fail(0,
              "warning: %s has returned to an earlier time: it never had %s of "
              "%s; a new history begins",
              o->dir, foreign, o->remote.name);
    /* Another run can have noticed it first. */
    int rv = history_is_newest(o->dir, o->history)
                 ? history_begin(o->dir, last, o->clock_skew.cluster_ms)
                 : 0;
    if (rv != 0) {
        verb_fail(0, "cannot begin a history in %s: %s", o->dir, err_text(rv));
    }
}

/* Set o->copied to the files of the remote. Returns whether the history can be
 * continued there: a restore would prefer one that has replaced it after a
 * rollback. */
static bool compare(struct offsite *o, bool *has_neighbors)
{
    char last[HISTORY_NAME_SIZE];
    bool ok = remote_prepare(&o->remote, o->dir, take_listed, o);
    (void)snprintf(last, sizeof last, "%s", o->remote.history);
    *has_neighbors = ok && remote_has_others(&o->remote, last) != 0;
    sort(&o->copied);
    const char *foreign =
        rollback_find(o->history, o->copied.items, o->copied.n);
    foreign = foreign != NULL ? below(o->dir, foreign)
              : history_succeeds(last, o->remote.history) ? last
                                                          : NULL;
    if (foreign != NULL) {
        leave_history(o, foreign, last);
    }
    return ok && foreign == NULL;
}

/* Like compare, but only for the end of the log, which takes few requests. */
static bool check_end(struct offsite o)
{
    char last[HISTORY_NAME_SIZE];
    uint64_t since_ms =
        number_excess(clock_skew_now_ms(&o.clock_skew), RECENT_MS);
    o.copied = (struct offsite_paths){.n = 0};
    bool ok = remote_list_recent(&o.remote, since_ms, take_equal, &o);
    const char *foreign = rollback_find(o.history, o.copied.items, o.copied.n);
    if (foreign != NULL) {
        (void)remote_has_others(&o.remote, last);
        leave_history(&o, below(o.dir, foreign), last);
        ok = false;
    }
    clear(&o.copied);
    return ok;
}

static bool is_mark(const struct offsite *o, const char *path)
{
    (void)o;
    return history_is_mark(strrchr(path, '/') + 1);
}

static bool is_new_data(const struct offsite *o, const char *path)
{
    return is_new(o, path) &&
           (fnmatch("*.lz4", path, 0) == 0 || is_mark(o, path));
}

static bool is_new_in_history(const struct offsite *o, const char *path)
{
    return is_new(o, path) &&
           strcmp(below(o->dir, path), LAYOUT_FORMAT_FILE) != 0;
}

/* A MANIFEST or an END refers to data, so it is copied after them. */
static bool is_new_reference(const struct offsite *o, const char *path)
{
    return is_new_in_history(o, path) && !is_new_data(o, path);
}

static bool put(struct offsite *o, takes_cb *takes)
{
    char list[FILE_PATH_MAX];
    int n = write_list(o, open_in_memory(list), o->history, takes);
    return n == 0 || (n > 0 && remote_put(&o->remote, o->history, list));
}

/* One run must not rename a file that another is still uploading. The caller
 * closes the result. */
static int lock_uploads(const struct offsite *o)
{
    int fd = open(o->history, O_RDONLY | O_CLOEXEC);
    (void)flock(fd, LOCK_EX);
    return fd;
}

/* Show the other backups at the remote that this history is still continued. */
static void renew_manifest(struct offsite *o)
{
    char path[FILE_PATH_MAX];
    struct archive_walk w;
    archive_walk_init(&w, o->history);
    if (archive_walk_next(&w) && file_path(path, w.path, "MANIFEST") == 0 &&
        !is_new(o, path)) {
        (void)remote_replace(&o->remote, o->history, below(o->history, path));
    }
}

/* Read the copy into d. Returns 1 if it has another history with data, else 0.
 * One that the remote lists, but repeatedly does not deliver, may have data.
 * Errors: ERR_IO the remote is down, which shows nothing. */
static int find_rival(const struct offsite *o, struct doubt *d)
{
    const struct catalog *c = &d->earlier.catalog;
    int rv = 1;
    for (int i = 0; i < READS_MAX && rv == 1; i++) {
        if (doubt_find_earlier(d, o->remote.name)) {
            bool has_data = false;
            for (size_t k = 0; k < c->n_histories; k++) {
                has_data |= plan_newest_index(&c->histories[k]) > 0;
            }
            return has_data;
        }
        rv = remote_has_others(&o->remote, (char[HISTORY_NAME_SIZE]){0});
    }
    return rv;
}

/* Compare a history with those of the copy, which the directory may lack.
 * Errors: ERR_STOPPED by a signal or an outage; those of file.h. */
static int judge_history(const struct offsite *o)
{
    struct doubt d = {.filled_index =
                          history_number(o->history, HISTORY_FILLED)};
    struct catalog *c = &d.earlier.catalog;
    struct err_info ignored;
    bool was_doubtful = history_is_doubtful(o->history);
    if (catalog_open(c, o->history, &ignored) == 0) {
        memcpy(d.earlier.request.cluster_id, c->histories[0].cluster_id,
               sizeof d.earlier.request.cluster_id);
    }
    int rival = find_rival(o, &d), rv = rival < 0 ? ERR_STOPPED : 0;
    if (rival == 1) {
        doubt_judge(&d, o->endpoints);
        rv = clock_interrupted() ? ERR_STOPPED : 0;
        if (rv == 0 && !d.is_trusted) {
            rv = history_mark(o->history, HISTORY_DOUBT, 0);
        }
        rv = rv == 0 ? doubt_record(&d, o->history) : rv;
    }
    if (!was_doubtful) {
        doubt_remind(o->dir, o->history);
    }
    load_close(&d.earlier);
    return rv;
}

/* Judge a history before its first upload, and copy its marks before any data.
 * Works on a copy of the struct, because the last scan lacks those marks. */
static bool put_judgment(struct offsite o)
{
    int rv = judge_history(&o);
    if (rv != 0 && rv != ERR_STOPPED) {
        verb_fail(0, "cannot write to %s: %s", o.history, err_text(rv));
    }
    o.found = (struct offsite_paths){.n = 0};
    bool ok = rv == 0 && offsite_scan(&o) >= 0 && put(&o, is_mark);
    clear(&o.found);
    return ok;
}

/* Works on a copy of the struct, so that the lists of --exec stay the same. */
static bool copy_to_remote(struct offsite o)
{
    char list[FILE_PATH_MAX];
    int64_t began_ms = clock_now_ms();
    int lock = lock_uploads(&o);
    o.copied = o.compares ? (struct offsite_paths){.n = 0} : o.copied;
    bool has_neighbors = false;
    bool ok = o.compares ? compare(&o, &has_neighbors)
                         : !o.checks_end || check_end(o);
    if (ok && has_neighbors && o.copied.n == 0 && o.remote.history[0] != '\0') {
        ok = put_judgment(o);
    }
    ok = ok && put(&o, is_new_data) && put(&o, is_new_reference);
    if (ok && write_list(&o, open_in_memory(list), o.history, is_packed) > 0) {
        (void)remote_delete(&o.remote, list); /* this only saves space */
    }
    has_neighbors &= ok;
    if (has_neighbors && !o.is_continuous) {
        renew_manifest(&o);
    }
    if (o.compares) {
        clear(&o.copied);
    }
    (void)close(lock);
    if (has_neighbors) {
        neighbor_warn(&o.remote, clock_skew_now_ms(&o.clock_skew) +
                                     (uint64_t)(clock_now_ms() - began_ms));
    }
    return ok;
}

int offsite_run(const void *offsite)
{
    const struct offsite *o = offsite;
    bool is_copied = o->remote.name == NULL || copy_to_remote(*o);
    if (o->trims && o->compares && history_is_newest(o->dir, o->history)) {
        struct retention keep = o->keep;
        keep.now_ms = clock_skew_now_ms(&o->clock_skew);
        /* Also after a failed upload, because the remote may be full. A failed
         * trim must not make the copied writes count as missing. */
        (void)trim_copy(&o->remote, o->history, &keep,
                        clock_now_ms() + TRIM_MS);
    }
    if (!is_copied) {
        return EXIT_CODE_REFUSED;
    }
    if (o->command == NULL) {
        return EXIT_CODE_OK;
    }
    owner_leave(SIGTERM);
    remote_choose_config(true);
    if (setenv("BACKUP_DIR", o->dir, 1) != 0 ||
        !export_list(o, "BACKUP_NEW", is_new) ||
        !export_list(o, "BACKUP_PACKED", is_packed)) {
        return verb_fail(EXIT_CODE_REFUSED, "cannot list the new files: %s",
                         strerror(errno));
    }
    return follow_job_shell(o->command);
}

/* A continuous backup may have replaced the file by a later one. */
static bool may_differ(const struct offsite *o, const char *path)
{
    return is_new_in_history(o, path) && access(path, F_OK) == 0;
}

/* Count the files whose copy has the same bytes as copied. Returns the number
 * of the others, or -1 after a failure. */
static int compare_bytes(struct offsite *o)
{
    char list[FILE_PATH_MAX];
    int n = write_list(o, open_in_memory(list), o->history, may_differ);
    if (n < 0 || (n > 0 && !remote_compare(&o->remote, o->history, list,
                                           take_equal, o))) {
        return -1;
    }
    sort(&o->copied);
    return write_list(o, open_in_memory(list), o->history, may_differ);
}

int offsite_repair(struct offsite *o)
{
    int code = EXIT_CODE_OK;
    for (size_t i = 0; i < o->found.n && !clock_interrupted(); i++) {
        const char *path = o->found.items[i];
        if (may_differ(o, path) &&
            !intact_file(o->history, below(o->history, path)) &&
            may_differ(o, path)) {
            code = verb_fail(EXIT_CODE_REFUSED,
                             "%s is damaged, so it cannot repair its copy; "
                             "check the copy with 'concordctl verify %s'",
                             path, o->remote.name);
            if (add(&o->copied, path) != 0) { /* stays sorted, like o->found */
                return code;
            }
        }
    }
    o->remote.replaces = true;
    int n = compare_bytes(o);
    int lock = lock_uploads(o);
    bool ok = n >= 0 && put(o, is_new_data) && put(o, is_new_reference);
    (void)close(lock);
    if (!ok || compare_bytes(o) != 0) {
        return verb_fail(clock_interrupted() ? EXIT_CODE_INTERRUPTED
                                             : EXIT_CODE_REFUSED,
                         "cannot repair %s; check that its files can be read "
                         "and replaced, and run it again",
                         o->remote.name);
    }
    verb_fail(0, "replaced %d file%s of %s", n, n == 1 ? "" : "s",
              o->remote.name);
    if (remote_has_others(&o->remote, (char[HISTORY_NAME_SIZE]){0}) != 0) {
        verb_fail(0,
                  "warning: the copy has other histories than that of %s, and "
                  "those cannot be repaired",
                  o->history);
    }
    int expired = repair_expired(&o->remote, o->history);
    return expired != EXIT_CODE_OK ? expired : code;
}

bool offsite_confirm(struct offsite *o)
{
    bool is_complete = true;
    for (size_t i = 0; is_complete && i < o->found.n; i++) {
        const char *path = o->found.items[i];
        is_complete = !is_new(o, path) || access(path, F_OK) == 0;
    }
    clear(&o->copied);
    o->copied = o->found;
    o->found = (struct offsite_paths){.n = 0};
    return is_complete;
}

void offsite_close(struct offsite *o)
{
    clear(&o->found);
    clear(&o->copied);
}
