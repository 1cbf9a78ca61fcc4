/* Implements manual compaction.
 *
 * It reads the log, like the automatic compaction, so it never changes the
 * state. The new base is then compared with the program's store, by sums of
 * hashes, which need no common order. A difference counts only if no append was
 * in progress during the call, because other threads change the log and the
 * store at different times. */
#include "persist/compact.h"

#include <stdlib.h>
#include <string.h>

#include "persist/error.h"
#include "persist/merge.h"
#include "persist/unwind.h"
#include "persist/visit.h"
#include "util/number.h"

/* ---- the comparison -------------------------------------------------------*/

struct digest {
    uint64_t n_keys;
    uint64_t keys, pairs; /* sums of hashes */
};

struct comparison {
    void *engine;
    int (*get_all_keys)(void *engine, char ***keys, int *count);
    int (*get_value)(void *engine, const char *key, char **value);
    struct wal_private *w;
    char **keys; /* of the store */
    int n_keys;
    struct digest log, store;
    bool is_skipped; /* for an append, or a zero byte in the log */
};

static void digest_add(struct digest *d, struct bytes key, struct bytes value)
{
    uint64_t hash = checksum(key.data, key.size, 0);

    d->n_keys++;
    d->keys += hash;
    d->pairs += checksum(value.data, value.size, hash);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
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
    return 0;
}

/* A key that the list repeats counts once if the list is sorted. */
static int read_store(struct comparison *c)
{
    c->store = (struct digest){0, 0, 0};
    for (int i = 0; i < c->n_keys; i++) {
        char *value = NULL;

        if (i > 0 && strcmp(c->keys[i - 1], c->keys[i]) == 0) {
            continue;
        }
        if (c->get_value(c->engine, c->keys[i], &value) != 0) {
            return ERR_STOPPED;
        }
        if (value != NULL) {
            digest_add(&c->store, bytes_of(c->keys[i]), bytes_of(value));
        }
        free(value);
    }
    return 0;
}

static bool has_zero_byte(struct bytes b)
{
    return b.size > 0 && memchr(b.data, 0, b.size) != NULL;
}

static int on_record(void *comparison, const struct snapshot_record *r)
{
    struct comparison *c = comparison;

    c->is_skipped |= has_zero_byte(r->key) || has_zero_byte(r->value);
    digest_add(&c->log, r->key, r->value);
    return 0;
}

static bool is_appending(struct wal_private *w, uint64_t after)
{
    bool is_busy;

    pthread_mutex_lock(&w->lock);
    is_busy = w->commit.n_appending > 0 || raftlog_last_index(w->log) > after;
    pthread_mutex_unlock(&w->lock);
    return is_busy;
}

static int compare(struct comparison *c, struct err_info *info)
{
    struct wal_private *w = c->w;
    uint64_t to = compact_chain_to(w);
    int rv;

    visit_allow(w);
    rv = list_keys(c);
    if (rv == 0 && !c->is_skipped) {
        rv = merge_chain(w->snapshot_dir, &w->compaction.chain, 0, on_record, c,
                         info);
        rv = compact_check_damage(w, rv, info);
    }
    rv = rv == 0 && !c->is_skipped ? read_store(c) : rv;
    if (rv == 0 && c->store.n_keys > c->log.n_keys && !is_appending(w, to)) {
        qsort(c->keys, (size_t)c->n_keys, sizeof *c->keys, by_text);
        rv = read_store(c);
    }
    if (rv == ERR_STOPPED) {
        return err_set(info, rv,
                       "a callback cannot list the keys or read a value; the "
                       "log is compacted and keeps its state");
    }
    if (rv == 0 && c->store.pairs != c->log.pairs && !c->is_skipped &&
        !is_appending(w, to)) {
        return err_set(
            info, ERR_INVALID,
            "the store %s the log in %s, which keeps its state: "
            "fill the store by wal_recover at the start, and append "
            "every change, also each deletion",
            c->store.n_keys > c->log.n_keys ? "has a key that is not in"
            : c->store.keys != c->log.keys  ? "lacks a key of"
                                            : "has another value than",
            w->dir);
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
    int rv;

    if (c.w == NULL) {
        return -1;
    }
    if (get_all_keys == NULL || get_value == NULL) {
        return error_say(ERR_INVALID, "a callback is NULL");
    }
    visit_host_enter(c.w);
    c.is_skipped = is_appending(c.w, UINT64_MAX);
    rv = compact_all(c.w, COMPACT_MANUAL, &info);
    if (rv == 0) {
        UNWIND_WITH(leave, &c, rv = compare(&c, &info));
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
