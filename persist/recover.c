/* Replays a directory into the program's store: base and deltas as one sorted
 * stream, then the entries after them.
 *
 * compaction.lock is held throughout, so that no file or entry is deleted;
 * appends continue. */
#include "persist/internal.h"

#include <stdlib.h>
#include <string.h>

#include "persist/compact.h"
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
    recover_bytes_cb cb;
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

static int replay_chain(struct replay *r, struct err_info *info)
{
    const struct snapshot_manifest *chain = &r->w->compaction.chain;

    return chain->n_files == 0
               ? 0
               : merge_chain(r->w->snapshot_dir, chain, 0, on_record, r, info);
}

static int on_entry(void *ctx, uint64_t seq, const struct entry *e)
{
    (void)seq;
    switch (e->kind) {
    case ENTRY_SET:
        return give(ctx, WAL_OP_SET, e->key, e->value);
    case ENTRY_MOD:
        return give(ctx, WAL_OP_MOD, e->key, e->value);
    case ENTRY_DEL:
        return give(ctx, WAL_OP_DEL, e->key, e->value);
    case ENTRY_BATCH: /* log_read gives its operations */
    case ENTRY_NOOP:
        break;
    }
    return 0;
}

static void end_replay(void *replay)
{
    struct replay *r = replay;

    visit_host_leave(r->w);
    free(r->key.data);
    free(r->value.data);
}

int recover_replay_bytes(struct wal_private *w, recover_bytes_cb cb, void *ctx,
                         struct err_info *info)
{
    struct replay r;
    uint64_t last;
    int rv = commit_force(w, info);

    if (rv != 0) {
        return rv;
    }
    memset(&r, 0, sizeof r);
    r.cb = cb;
    r.w = w;
    r.ctx = ctx;
    visit_host_enter(w);
    visit_allow(w);
    last = commit_durable_seq(w);
    UNWIND_WITH(end_replay, &r, rv = replay_chain(&r, info));
    if (rv == 0) {
        UNWIND_WITH(end_replay, &r,
                    rv = log_read(w, compact_chain_to(w) + 1, last, on_entry,
                                  &r, info));
    }
    end_replay(&r);
    if (rv == ERR_STOPPED && commit_failure(w, NULL) == 0) {
        (void)err_set(info, rv, "the callback stopped the replay");
    } else if (rv == ERR_NOMEM) {
        (void)err_set(info, rv, "out of memory");
    }
    return rv;
}

/* ---- as strings -----------------------------------------------------------*/

struct strings {
    recover_cb cb;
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

int recover_replay(struct wal_private *w, recover_cb cb, void *ctx,
                   struct err_info *info)
{
    struct strings s = {cb, ctx, NULL};
    int rv = recover_replay_bytes(w, on_strings, &s, info);

    return s.cut == NULL
               ? rv
               : err_set(info, ERR_INVALID,
                         "a %s in %s has a zero byte, which would end its "
                         "string: call wal_recover_bytes instead",
                         s.cut, w->dir);
}
