/* Replays a directory into the program's store: base and deltas as one sorted
 * stream, then the entries after them.
 *
 * compaction.lock is held throughout, so that no file or entry is deleted;
 * appends continue. */
#include "persist/internal.h"

#include <stdlib.h>
#include <string.h>

#include "persist/compact.h"
#include "persist/error.h"
#include "persist/loaded.h"
#include "persist/merge.h"
#include "persist/unwind.h"
#include "persist/visit.h"
#include "util/array.h"

/* A reusable buffer for a NUL-terminated copy. */
struct text {
    char *data;
    size_t capacity;
};

struct replay {
    struct wal_private *w;
    int (*cb)(void *ctx, const wal_op_t *op);
    void *ctx;
    struct text key;
    struct text value;
};

static int text_set(struct text *t, struct bytes from)
{
    if (array_reserve(&t->data, &t->capacity, from.size + 1, 1) != 0) {
        return ERR_NOMEM;
    }
    if (from.size > 0) {
        memcpy(t->data, from.data, from.size);
    }
    t->data[from.size] = '\0';
    return 0;
}

static int give(struct replay *r, uint8_t op, struct bytes key,
                struct bytes value)
{
    int rv = text_set(&r->key, key);

    if (rv == 0 && op != WAL_OP_DEL) {
        rv = text_set(&r->value, value);
    }
    if (rv != 0) {
        return rv;
    }
    wal_op_t given = {op, r->key.data, key.size,
                      op == WAL_OP_DEL ? NULL : r->value.data, value.size};

    return r->cb(r->ctx, &given) == 0 ? 0 : ERR_STOPPED;
}

static int on_record(void *ctx, const struct snapshot_record *record)
{
    return give(ctx, WAL_OP_SET, record->key, record->value);
}

static int on_entry(void *ctx, uint64_t seq, const struct entry *e)
{
    uint8_t op = e->kind == ENTRY_SET   ? WAL_OP_SET
                 : e->kind == ENTRY_MOD ? WAL_OP_MOD
                                        : WAL_OP_DEL;

    (void)seq;
    return e->kind == ENTRY_NOOP ? 0 : give(ctx, op, e->key, e->value);
}

/* The log is durable through `last`. */
static int replay(struct replay *r, uint64_t last, struct err_info *info)
{
    struct wal_private *w = r->w;
    struct log_reader reader = {.visit = on_entry, .ctx = r};
    int rv = merge_chain(w->snapshot_dir, &w->compaction.chain, 0, on_record, r,
                         info);

    return rv == 0 ? log_read(w, compact_chain_to(w) + 1, last, &reader, info)
                   : rv;
}

static void end_replay(void *replay)
{
    struct replay *r = replay;

    visit_host_leave(r->w);
    free(r->key.data);
    free(r->value.data);
}

/* Refuse a store that has the keys of a snapshot. The callbacks of one store
 * can get different engines. So the first replay is also refused after any load
 * of the snapshot of persist_init. */
static int check_store(struct wal_private *w, const void *engine)
{
    struct streams *s = &w->streams;

    if (loaded_since(engine, s->period) ||
        (__atomic_load_n(&s->is_loaded, __ATOMIC_RELAXED) &&
         !__atomic_load_n(&s->is_replayed, __ATOMIC_RELAXED))) {
        return error_say(
            ERR_INVALID,
            "cannot replay the log over a snapshot: delete the "
            "calls of snapshot_load and snapshot_apply_incremental "
            "before it; the log alone has the complete state");
    }
    __atomic_store_n(&s->is_replayed, true, __ATOMIC_RELAXED);
    return 0;
}

static int recover(wal_t *wal, const void *engine, struct replay r)
{
    struct wal_private *w = wal_inside(wal);
    struct err_info info = {0, ""};
    int rv;

    if (w == NULL) {
        return -1;
    }
    if (r.cb == NULL) {
        return error_say(ERR_INVALID, "the callback is NULL");
    }
    if (check_store(w, engine) != 0) {
        return -1;
    }
    rv = commit_force(w, &info);
    if (rv != 0) {
        return wal_return(w->dir, rv, &info);
    }
    r.w = w;
    visit_host_enter(w);
    visit_allow(w);
    UNWIND_WITH(end_replay, &r, rv = replay(&r, commit_durable_seq(w), &info));
    end_replay(&r);
    if (rv == ERR_STOPPED && commit_failure(w, NULL) == 0) {
        (void)err_set(&info, rv, "the callback stopped the replay");
    } else if (rv == ERR_NOMEM) {
        (void)err_set(&info, rv, "out of memory");
    }
    return wal_return(w->dir, rv, &info);
}

int wal_recover_bytes(wal_t *wal, void *engine,
                      int (*apply)(void *engine, const wal_op_t *op))
{
    return recover(wal, engine, (struct replay){.cb = apply, .ctx = engine});
}

/* ---- as strings -----------------------------------------------------------*/

struct strings {
    int (*cb)(void *ctx, uint8_t op, const char *key, const char *value);
    void *ctx;
    const char *cut; /* the part of an operation that has a zero byte */
};

static int on_strings(void *strings, const wal_op_t *op)
{
    struct strings *s = strings;

    if (strlen(op->key) != op->key_size) {
        s->cut = "key";
    } else if (op->value != NULL && strlen(op->value) != op->value_size) {
        s->cut = "value";
    }
    return s->cut != NULL ? -1 : s->cb(s->ctx, op->op, op->key, op->value);
}

int wal_recover(wal_t *wal, void *engine,
                int (*apply)(void *engine, uint8_t op, const char *key,
                             const char *value))
{
    struct strings s = {apply, engine, NULL};
    int rv = recover(
        wal, engine,
        (struct replay){.cb = apply == NULL ? NULL : on_strings, .ctx = &s});

    return s.cut == NULL
               ? rv
               : error_say(ERR_INVALID,
                           "a %s in %s has a zero byte, which would end its "
                           "string: call wal_recover_bytes instead",
                           s.cut, wal->wal_private->dir);
}
