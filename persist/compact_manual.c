/* Implements manual compaction.
 *
 * It reads the log, like the automatic compaction, so it never changes the
 * state. The new base is then compared with the program's store, in key order.
 * A difference counts only if no append was in progress during the call,
 * because other threads change the log and the store at different times. */
#include "persist/compact.h"

#include <stdlib.h>
#include <string.h>

#include "persist/error.h"
#include "persist/merge.h"
#include "persist/unwind.h"
#include "persist/visit.h"
#include "util/number.h"

/* ---- the compaction -------------------------------------------------------*/

/* Write all entries through `to`, and all files of the chain, into one base. */
static int compact(struct wal_private *w, uint64_t *to, struct err_info *info)
{
    uint64_t started = wal_now_ns(w);
    struct raftlog_stats log;
    struct throttle throttle;
    int rv;

    pthread_mutex_lock(&w->lock);
    *to = raftlog_last_index(w->log);
    estimate_cut(&w->estimate);
    pthread_mutex_unlock(&w->lock);
    rv = commit_force(w, info);
    pthread_mutex_lock(&w->lock);
    raftlog_get_stats(w->log, &log);
    pthread_mutex_unlock(&w->lock);
    throttle_start(&throttle, w, false);
    rv = rv == 0 ? compact_range(w, *to, &throttle, info) : rv;
    if (rv == 0 && w->compaction.chain.n_files > 1) {
        rv = compact_merge(w, 0, &throttle, info);
    }
    if (rv == 0) {
        compact_release(w);
        compact_shrink(w, log.written_bytes);
    }
    compact_end(w, rv, started);
    if (w->compaction.keeps_reserve) {
        compact_space_keep(w);
    }
    return rv;
}

/* ---- the comparison -------------------------------------------------------*/

struct comparison {
    void *engine;
    int (*get_all_keys)(void *engine, char ***keys, int *count);
    int (*get_value)(void *engine, const char *key, char **value);
    struct wal_private *w;
    char **keys; /* of the store, sorted */
    int n_keys, next;
    const char *difference; /* the first one, as part of the message */
    bool is_skipped;        /* for an append, or a zero byte in the log */
};

static int by_bytes(const void *a, const void *b)
{
    const char *const *x = a;
    const char *const *y = b;
    return strcmp(*x, *y); /* by unsigned bytes, like snapshot files */
}

static int list_keys(struct comparison *c)
{
    char **keys = NULL;
    int n = 0;

    if (c->get_all_keys(c->engine, &keys, &n) != 0) {
        return ERR_STOPPED;
    }
    c->keys = keys;
    if (n < 0 || (n > 0 && keys == NULL)) {
        return ERR_STOPPED;
    }
    c->n_keys = n;
    for (int i = 0; i < n; i++) {
        if (keys[i] == NULL) {
            return ERR_STOPPED;
        }
    }
    if (n > 1) {
        qsort(keys, (size_t)n, sizeof *keys, by_bytes);
    }
    return 0;
}

/* Compare the next key of the store with its value in the log, which is NULL if
 * the log lacks the key. */
static int compare_next(struct comparison *c, const struct bytes *logged)
{
    const char *key = c->keys[c->next];
    char *value = NULL;

    while (c->next < c->n_keys && strcmp(c->keys[c->next], key) == 0) {
        c->next++;
    }
    if (c->get_value(c->engine, key, &value) != 0) {
        return ERR_STOPPED;
    }
    if (value == NULL || logged == NULL) {
        c->difference = value != NULL    ? "has a key that is not in"
                        : logged != NULL ? "lacks a key of"
                                         : NULL;
    } else if (bytes_compare(bytes_of(value), *logged) != 0) {
        c->difference = "has another value than";
    }
    free(value);
    return 0;
}

static bool has_zero_byte(struct bytes b)
{
    return b.size > 0 && memchr(b.data, 0, b.size) != NULL;
}

static int on_record(void *comparison, const struct snapshot_record *r)
{
    struct comparison *c = comparison;
    int rv = 0;

    c->is_skipped |= has_zero_byte(r->key) || has_zero_byte(r->value);
    while (rv == 0 && c->difference == NULL && !c->is_skipped) {
        int order = c->next < c->n_keys
                        ? bytes_compare(bytes_of(c->keys[c->next]), r->key)
                        : 1;

        if (order == 0) {
            return compare_next(c, &r->value);
        }
        if (order < 0) {
            rv = compare_next(c, NULL);
        } else {
            c->difference = "lacks a key of";
        }
    }
    return rv;
}

static bool is_appending(struct wal_private *w, uint64_t after)
{
    bool is_busy;

    pthread_mutex_lock(&w->lock);
    is_busy = w->commit.n_appending > 0 || raftlog_last_index(w->log) > after;
    pthread_mutex_unlock(&w->lock);
    return is_busy;
}

/* The chain ends at `to`. */
static int compare(struct comparison *c, uint64_t to, struct err_info *info)
{
    struct wal_private *w = c->w;
    int rv;

    visit_allow(w);
    rv = list_keys(c);
    if (rv == 0 && w->compaction.chain.n_files > 0) {
        rv = merge_chain(w->snapshot_dir, &w->compaction.chain, 0, on_record, c,
                         info);
    }
    while (rv == 0 && c->difference == NULL && !c->is_skipped &&
           c->next < c->n_keys) {
        rv = compare_next(c, NULL);
    }
    if (rv == ERR_STOPPED) {
        return err_set(info, rv,
                       "a callback cannot list the keys or read a value; the "
                       "log is compacted and keeps its state");
    }
    if (rv == 0 && c->difference != NULL && !c->is_skipped &&
        !is_appending(w, to)) {
        return err_set(info, ERR_INVALID,
                       "the store %s the log in %s, which keeps its state: "
                       "fill the store by wal_recover at the start, and append "
                       "every change, also each deletion",
                       c->difference, w->dir);
    }
    return rv;
}

/* ---- the API --------------------------------------------------------------*/

static void leave(void *comparison)
{
    struct comparison *c = comparison;

    for (int i = 0; i < c->n_keys; i++) {
        free(c->keys[i]);
    }
    free(c->keys);
    visit_host_leave(c->w);
}

int wal_compact_logs(wal_t *wal, void *engine,
                     int (*get_all_keys)(void *engine, char ***keys,
                                         int *count),
                     int (*get_value)(void *engine, const char *key,
                                      char **value))
{
    struct comparison c = {.engine = engine,
                           .get_all_keys = get_all_keys,
                           .get_value = get_value,
                           .w = wal_inside(wal)};
    struct err_info info = {0, ""};
    uint64_t to;
    int rv;

    if (c.w == NULL) {
        return -1;
    }
    if (get_all_keys == NULL || get_value == NULL) {
        return error_say(ERR_INVALID, "a callback is NULL");
    }
    visit_host_enter(c.w);
    c.is_skipped = is_appending(c.w, UINT64_MAX);
    rv = compact(c.w, &to, &info);
    if (rv == 0) {
        UNWIND_WITH(leave, &c, rv = compare(&c, to, &info));
    }
    leave(&c);
    return wal_return(c.w->dir, rv, &info);
}

int wal_start_compaction(wal_t *wal, void *engine,
                         int (*get_all_keys)(void *engine, char ***keys,
                                             int *count))
{
    struct wal_private *w = wal_inside(wal);
    struct err_info info = {0, ""};
    int rv;

    (void)engine;
    if (w == NULL) {
        return -1;
    }
    if (get_all_keys == NULL) {
        return error_say(ERR_INVALID, "the callback is NULL");
    }
    rv = compact_auto_start(wal, &info);
    return error_return(rv, &info);
}

/* Nothing reads the entries that the chain covers, so compaction.lock is not
 * needed. */
void wal_cleanup_old_logs(wal_t *wal, uint64_t before_seq)
{
    struct wal_private *w = wal_inside(wal);

    if (w == NULL || before_seq == 0) {
        return;
    }
    pthread_mutex_lock(&w->lock);
    raftlog_release(w->log,
                    number_min(before_seq - 1, w->estimate.covered_seq));
    pthread_mutex_unlock(&w->lock);
}
