/* Finds and creates the histories of a backup directory; see history.h. */
#include "cli/backup/history.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "cli/backup/archive.h"
#include "cli/backup/clock_skew.h"
#include "cli/backup/layout.h"
#include "cli/backup/log_dir.h"
#include "cli/verb/moment.h"
#include "util/number.h"

enum {
    NAME_SIZE = HISTORY_NAME_SIZE,
    TAG_OFFSET = NAME_SIZE - sizeof "0123456789abcdef",
    FAMILY_DIGITS = 10,
    AHEAD_MS_MAX = 1000
};

static const char prefix[] = LAYOUT_HISTORY_PREFIX, top[] = HISTORY_TOP;

static int make_name(char out[NAME_SIZE], uint64_t ms)
{
    char time[MOMENT_TEXT_MAX];
    uint64_t tag;
    if (getentropy(&tag, sizeof tag) != 0) {
        return ERR_IO;
    }
    (void)snprintf(out, NAME_SIZE, "%s%.24s-%016" PRIx64, prefix,
                   moment_format(time, ms), tag);
    /* Tools that copy files read a colon as the end of a host name. */
    for (char *colon; (colon = strchr(out, ':')) != NULL;) {
        *colon = '-';
    }
    return 0;
}

/* Visits the histories from the oldest to the newest. */
struct walk {
    const char *dir;
    char name[NAME_SIZE], next[NAME_SIZE];
    int status;
};

static bool is_older(const char *a, const char *b)
{
    return strlen(a) != strlen(b) ? strlen(a) < strlen(b) : strcmp(a, b) < 0;
}

bool history_has_part(const char *name)
{
    return strncmp(name, "chain-", strlen("chain-")) == 0 ||
           strcmp(name, "log") == 0 || strcmp(name, ARCHIVE_UNFINISHED) == 0;
}

static int take_name(void *ctx, const char *name)
{
    struct walk *w = ctx;
    if (history_has_part(name) && !layout_is_link(w->dir, name)) {
        name = top;
    } else if (strncmp(name, prefix, strlen(prefix)) != 0 ||
               strlen(name) != NAME_SIZE - 1) {
        return 0;
    }
    if (is_older(w->name, name) &&
        (w->next[0] == '\0' || is_older(name, w->next))) {
        memcpy(w->next, name, strlen(name) + 1);
    }
    return 0;
}

/* Returns false at the end; w->name then stays the newest, or empty. */
static bool walk_next(struct walk *w, const char *dir)
{
    w->dir = dir;
    w->next[0] = '\0';
    w->status = file_list(dir, take_name, w);
    if (w->status != 0 || w->next[0] == '\0') {
        return false;
    }
    memcpy(w->name, w->next, NAME_SIZE);
    return true;
}

static int path_of(char out[FILE_PATH_MAX], const char *dir, const char *name)
{
    if (is_older(top, name)) {
        return file_path(out, dir, name);
    }
    return snprintf(out, FILE_PATH_MAX, "%s", dir) < FILE_PATH_MAX
               ? 0
               : ERR_INVALID;
}

uint64_t history_began_ms(const char *name)
{
    char time[NAME_SIZE];
    struct err_info ignored;
    uint64_t ms = 1; /* for a name that a user has changed */
    if (strncmp(name, prefix, strlen(prefix)) != 0 ||
        strlen(name) != NAME_SIZE - 1) {
        return 0;
    }
    (void)snprintf(time, sizeof time, "%.24s", name + strlen(prefix));
    time[strlen("2026-12-26T12")] = time[strlen("2026-12-26T12-41")] = ':';
    (void)moment_parse(time, 0, &ms, &ignored);
    return ms;
}

int history_list(const char *dir, history_cb *take, void *ctx)
{
    char path[FILE_PATH_MAX];
    struct walk w = {.status = 0};
    int rv = 0;
    while (rv == 0 && walk_next(&w, dir)) {
        rv = path_of(path, dir, w.name);
        rv = rv == 0 ? take(ctx, w.name, path) : rv;
    }
    return w.name[0] == '\0' ? take(ctx, top, dir) : rv != 0 ? rv : w.status;
}

int history_continue(const char *dir, char out[FILE_PATH_MAX])
{
    struct walk w = {.status = 0};
    struct file *lock = NULL;
    int rv = file_make_dir_durable(dir);
    if (rv == 0 && !walk_next(&w, dir)) {
        /* Two first runs must not create a history each. */
        rv = file_path(out, dir, "LOCK");
        rv = rv == 0 ? file_lock(out, &lock) : rv;
    }
    while (rv == 0 && walk_next(&w, dir)) {
    }
    rv = rv == 0 ? w.status : rv;
    if (rv == 0 && w.name[0] == '\0') {
        rv = make_name(w.name, moment_now_ms());
    }
    rv = rv == 0 ? path_of(out, dir, w.name) : rv;
    rv = rv == 0 ? file_make_dir_durable(out) : rv;
    file_close(lock);
    return rv;
}

/* Leave the newest history in w->name, and return the number of histories. */
static size_t walk_all(struct walk *w, const char *dir)
{
    size_t n = 0;
    while (walk_next(w, dir)) {
        n++;
    }
    return n;
}

bool history_newest(const char *dir, char out[FILE_PATH_MAX])
{
    struct walk w = {.status = 0};
    out[0] = '\0';
    return walk_all(&w, dir) > 0 && w.status == 0 &&
           path_of(out, dir, w.name) == 0;
}

bool history_is_newest(const char *dir, const char *history)
{
    char path[FILE_PATH_MAX];
    return !history_newest(dir, path) || strcmp(path, history) == 0;
}

/* The log of a continuous backup can exist before the first chain. */
int history_check_cluster(const char *history, const uint8_t *cluster_id,
                          struct err_info *info)
{
    struct log_position end;
    return log_dir_read_end(history, &end) && end.index != 0 &&
                   memcmp(end.cluster_id, cluster_id, sizeof end.cluster_id) !=
                       0
               ? err_set(info, ERR_CLUSTER, ARCHIVE_OTHER_CLUSTER, history)
               : archive_check_cluster(history, cluster_id, info);
}

bool history_succeeds(const char *later, const char *earlier)
{
    return strlen(later) == NAME_SIZE - 1 && strlen(earlier) == NAME_SIZE - 1 &&
           memcmp(later + TAG_OFFSET, earlier + TAG_OFFSET, FAMILY_DIGITS) ==
               0 &&
           is_older(earlier, later);
}

int history_begin(const char *dir, const char *left, uint64_t now_ms)
{
    char path[FILE_PATH_MAX];
    struct walk w = {.status = 0};
    (void)walk_all(&w, dir);
    uint64_t ms = number_max(history_began_ms(left), history_began_ms(w.name));
    int rv = w.status == 0 ? make_name(w.name, number_max(now_ms, ms + 1))
                           : w.status;
    if (rv == 0 && history_began_ms(left) != 0) {
        memcpy(w.name + TAG_OFFSET, left + TAG_OFFSET, FAMILY_DIGITS);
    }
    rv = rv == 0 ? path_of(path, dir, w.name) : rv;
    return rv == 0 ? file_make_dir_durable(path) : rv;
}

/* The folder gets its name last, so that no crash leaves it trusted. */
int history_begin_doubtful(const char *dir, char newest[FILE_PATH_MAX],
                           uint64_t now_ms)
{
    char folder[FILE_PATH_MAX], path[FILE_PATH_MAX];
    struct walk w = {.status = 0};
    struct file *lock = NULL;
    int rv = file_make_dir_durable(dir);
    rv = rv == 0 ? file_path(path, dir, "LOCK") : rv;
    rv = rv == 0 ? file_lock(path, &lock) : rv;
    rv = rv == 0 && !history_is_newest(dir, newest) ? ERR_LOCKED : rv;
    rv = rv == 0 ? file_path(folder, dir, "next.tmp") : rv;
    rv = rv == 0 ? file_make_dir(folder) : rv;
    rv = rv == 0 ? history_mark(folder, HISTORY_DOUBT, 0) : rv;
    (void)walk_all(&w, dir);
    now_ms = number_max(now_ms, history_began_ms(w.name) + 1);
    rv = rv == 0 ? make_name(w.name, now_ms) : rv;
    rv = rv == 0 ? path_of(newest, dir, w.name) : rv;
    rv = rv == 0 ? file_rename(folder, newest) : rv;
    rv = rv == 0 ? file_sync_dir(dir) : rv;
    file_close(lock);
    return rv;
}

bool history_has_mark(const char *history, const char *mark)
{
    char path[FILE_PATH_MAX];
    return file_path(path, history, mark) == 0 && access(path, F_OK) == 0;
}

bool history_is_mark(const char *name)
{
    return strcmp(name, HISTORY_DOUBT) == 0 ||
           strcmp(name, HISTORY_REPLACED) == 0 ||
           strcmp(name, HISTORY_CONFIRMED) == 0 ||
           fnmatch(HISTORY_FILLED "*[0-9]", name, FNM_PATHNAME) == 0 ||
           fnmatch(HISTORY_RANK "*[0-9]", name, FNM_PATHNAME) == 0;
}

struct highest {
    const char *mark;
    uint64_t number;
};

static int take_number(void *ctx, const char *name)
{
    struct highest *h = ctx;
    size_t size = strlen(h->mark);
    if (strncmp(name, h->mark, size) == 0) {
        h->number = number_max(h->number, strtoull(name + size, NULL, 10));
    }
    return 0;
}

uint64_t history_number(const char *history, const char *mark)
{
    struct highest h = {mark, 0};
    (void)file_list(history, take_number, &h);
    return h.number;
}

bool history_is_doubtful(const char *history)
{
    return history_has_mark(history, HISTORY_DOUBT) &&
           !history_has_mark(history, HISTORY_CONFIRMED) &&
           (history_number(history, HISTORY_FILLED) == 0 ||
            history_has_mark(history, HISTORY_REPLACED));
}

int history_mark(const char *history, const char *mark, uint64_t number)
{
    char name[NAME_SIZE], path[FILE_PATH_MAX];
    /* With a precision of 0, the number 0 has no digits. */
    (void)snprintf(name, sizeof name, "%s%.0" PRIu64, mark, number);
    int rv = file_path(path, history, name);
    return rv == 0 ? file_replace(path, "", 0) : rv;
}

int history_trust(const char *history)
{
    char path[FILE_PATH_MAX];
    int rv = file_path(path, history, HISTORY_DOUBT);
    rv = rv == 0 ? file_unlink(path) : rv;
    return rv == 0 ? file_sync_dir(history) : rv;
}

/* A continuous backup creates its folder before it reaches the cluster. */
static int refuse_chain(void *ctx, const char *name)
{
    (void)ctx;
    return history_has_part(name) && strcmp(name, "log") != 0 ? ERR_EXISTS : 0;
}

int history_correct_name(const char *dir, char *history, uint64_t now_ms,
                         struct err_info *info)
{
    char path[FILE_PATH_MAX];
    struct walk w = {.status = 0};
    struct log_position end;
    uint64_t ms = walk_all(&w, dir) == 1 ? history_began_ms(w.name) : 0;
    if (ms == 0 ||
        (ms <= now_ms + AHEAD_MS_MAX &&
         now_ms <= ms + CLOCK_SKEW_TOLERANCE_MS) ||
        file_list(history, refuse_chain, NULL) != 0 ||
        log_dir_read_end(history, &end)) {
        return 0;
    }
    int rv = make_name(w.name, now_ms);
    rv = rv == 0 ? path_of(path, dir, w.name) : rv;
    rv = rv == 0 ? file_rename(history, path) : rv;
    if (rv == 0) {
        memcpy(history, path, strlen(history));
        rv = file_sync_dir(dir);
    }
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot rename %.300s: %s", history,
                             err_text(rv));
}
