/* Implements the API of the log, and of log and snapshots together: checks
 * arguments, and converts error codes to -1, errno and a message. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "persist/compact.h"
#include "persist/error.h"
#include "persist/loaded.h"

/* Incremented in the child by each fork. A child has the memory of the handles
 * that its parent opened, but not their threads, so it cannot use them.
 * Atomic. */
static unsigned n_forks;

static void on_fork(void)
{
    __atomic_add_fetch(&n_forks, 1, __ATOMIC_RELAXED);
}

static void watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, on_fork);
}

bool wal_is_forked(const struct wal_private *w)
{
    return w->n_forks != __atomic_load_n(&n_forks, __ATOMIC_RELAXED);
}

/* A program may clear the field with a plain store, which cannot be
 * synchronized with. The next read returns the new value. */
__attribute__((noinline, no_sanitize("thread"))) static bool
is_set(const int *field)
{
    return *(const volatile int *)field != 0;
}

static void copy_field(bool *copy, const int *field)
{
    if (__atomic_load_n(copy, __ATOMIC_RELAXED) != is_set(field)) {
        __atomic_store_n(copy, is_set(field), __ATOMIC_RELAXED);
    }
}

struct wal_private *wal_inside(wal_t *wal)
{
    struct wal_private *w;

    if (wal == NULL) {
        (void)error_say(ERR_INVALID, "the log handle is NULL");
        return NULL;
    }
    if (wal->wal_private == NULL) {
        (void)error_say(ERR_INVALID, "the log is not open");
        return NULL;
    }
    if (wal_is_forked(wal->wal_private)) {
        (void)error_say(ERR_INVALID, "the log was opened before fork; open it "
                                     "in this process");
        return NULL;
    }
    w = wal->wal_private;
    copy_field(&w->compact_running, &wal->compact_running);
    copy_field(&w->incremental_running, &wal->incremental_running);
    return w;
}

void wal_add_remedy(const char *dir, struct err_info *info)
{
    if (strstr(info->message, "`concordctl salvage ") == NULL) {
        err_add(info, "; restore the directory from a backup, or run "
                      "`concordctl salvage ");
        err_add(info, dir);
        err_add(info, "`");
    }
}

void wal_add_rescue(const char *dir, struct err_info *info)
{
    err_add(info, "; append the store in memory to a log on another volume, or "
                  "else restore a backup or run `concordctl salvage ");
    err_add(info, dir);
    err_add(info, "`");
}

int wal_return(const char *dir, int code, struct err_info *info)
{
    if (code == ERR_CORRUPT) {
        wal_add_remedy(dir, info);
    }
    return error_return(code, info);
}

int wal_init(wal_t *wal, const char *dir, int sync_write)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct err_info info = {0, ""};
    int rv;

    if (wal == NULL) {
        return error_say(ERR_INVALID, "the log handle is NULL");
    }
    memset(wal, 0, sizeof *wal);
    if (dir == NULL) {
        return error_say(ERR_INVALID, "the directory is NULL");
    }
    (void)pthread_once(&once, watch_forks);
    wal->incremental_running = sync_write == 0;
    rv = wal_private_open(wal, dir, sync_write != 0, &wal_environment_default,
                          &wal->wal_private, &info);
    if (rv != 0) {
        memset(wal, 0, sizeof *wal);
    } else {
        wal->wal_private->n_forks = __atomic_load_n(&n_forks, __ATOMIC_RELAXED);
    }
    return wal_return(dir, rv, &info);
}

int wal_destroy(wal_t *wal)
{
    struct err_info info = {0, ""};
    int rv = 0;

    if (wal != NULL && wal->wal_private != NULL) {
        /* wal_inside reads whether the compaction is still on. */
        if (!wal_is_forked(wal->wal_private) && wal_inside(wal) != NULL) {
            rv = wal_private_close_within(wal->wal_private, WAL_CLOSE_MS_MAX,
                                          &info);
            loaded_end_period();
        }
        memset(wal, 0, sizeof *wal);
    }
    return error_return(rv, &info);
}

int wal_force_sync(wal_t *wal)
{
    struct wal_private *w = wal_inside(wal);
    struct err_info info = {0, ""};

    return w == NULL ? -1 : error_return(commit_force(w, &info), &info);
}

int wal_incremental_sync(wal_t *wal, void *engine)
{
    (void)engine;
    return wal_force_sync(wal);
}

int wal_start_incremental_sync(wal_t *wal, void *engine)
{
    struct wal_private *w = wal_inside(wal);

    (void)engine;
    if (w == NULL) {
        return -1;
    }
    __atomic_store_n(&wal->incremental_running, 1, __ATOMIC_RELAXED);
    copy_field(&w->incremental_running, &wal->incremental_running);
    pthread_mutex_lock(&w->lock);
    service_tick(w);
    service_wake(w);
    pthread_mutex_unlock(&w->lock);
    return 0;
}

uint64_t wal_last_seq(wal_t *wal)
{
    struct wal_private *w = wal_inside(wal);
    uint64_t last;

    if (w == NULL) {
        return 0;
    }
    pthread_mutex_lock(&w->lock);
    last = raftlog_last_index(w->log);
    pthread_mutex_unlock(&w->lock);
    return last;
}

uint64_t wal_durable_seq(wal_t *wal)
{
    struct wal_private *w = wal_inside(wal);

    return w == NULL ? 0 : commit_durable_seq(w);
}

/* ---- log and snapshots of one data directory ------------------------------*/

int persist_init(persist_state_t *state, const char *data_dir, int sync_write)
{
    struct err_info info = {0, ""};
    char path[WAL_PATH_MAX + 16];
    int rv;

    if (state == NULL) {
        return error_say(ERR_INVALID, "the state handle is NULL");
    }
    memset(state, 0, sizeof *state);
    if (wal_init(&state->wal, data_dir, sync_write) != 0) {
        return -1;
    }
    (void)snprintf(path, sizeof path, "%s/" WAL_STREAMS, data_dir);
    rv = snapshot_init(&state->snap, path);
    if (rv == 0) {
        snapshots_attach(&state->snap, state->wal.wal_private);
        rv = error_return(compact_auto_start(&state->wal, &info), &info);
    } else if (errno == EBADMSG) {
        rv = err_set(&info, ERR_CORRUPT, "%s", persist_errmsg());
        rv = wal_return(data_dir, rv, &info);
    }
    if (rv != 0) {
        int saved = errno;
        (void)persist_destroy(state);
        errno = saved;
    }
    return rv;
}

int persist_destroy(persist_state_t *state)
{
    if (state == NULL) {
        return 0;
    }
    snapshot_destroy(&state->snap);
    return wal_destroy(&state->wal);
}

int persist_get_stats(persist_state_t *state, persist_stats_t *out)
{
    return wal_get_stats(state == NULL ? NULL : &state->wal, out);
}

void persist_reset_stats(persist_state_t *state)
{
    wal_reset_stats(state == NULL ? NULL : &state->wal);
}
