/* Reads entries of the log in pieces; blocks the caller.
 *
 * The job thread reads a piece without a lock. Its callback takes references to
 * the entries under `lock`; they are visited without a lock. So neither appends
 * nor the log wait for a reader. */
#include "persist/internal.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "persist/unwind.h"
#include "util/array.h"
#include "util/block.h"

enum { PIECE_BYTES = 4 * 1024 * 1024 }; /* a full frame of the log */

struct piece {
    struct raftlog_entry *entries; /* neighbors share a block reference */
    size_t n;
    size_t capacity;
    int status;
    bool arrived;
};

static void on_read(void *ctx, int status, uint64_t first,
                    const struct raftlog_entry *entries, size_t n)
{
    struct piece *p = ctx;

    (void)first;
    p->status = status;
    if (status == 0) {
        p->status =
            array_reserve(&p->entries, &p->capacity, n, sizeof *p->entries);
    }
    for (size_t i = 0; p->status == 0 && i < n; i++) {
        p->entries[i] = entries[i];
        p->entries[i].block = i > 0 && entries[i].block == entries[i - 1].block
                                  ? NULL
                                  : block_ref(entries[i].block);
        p->n++;
    }
    p->arrived = true;
}

static void drop(struct piece *p)
{
    for (size_t i = 0; i < p->n; i++) {
        block_unref(p->entries[i].block);
    }
    p->n = 0;
}

static void close_piece(void *piece)
{
    struct piece *p = piece;

    drop(p);
    free(p->entries);
}

/* Read a piece that starts with entry `first`. */
static int read_piece(struct wal_private *w, struct piece *p, uint64_t first,
                      uint64_t last)
{
    int rv;

    p->arrived = false;
    p->status = 0;
    pthread_mutex_lock(&w->lock);
    rv = raftlog_read(w->log, first, last, PIECE_BYTES, on_read, p);
    while (rv == 0 && !p->arrived) {
        if (w->environment.threads) {
            pthread_cond_wait(&w->commit.progress, &w->lock);
        } else {
            commit_wait(w, 1);
        }
    }
    pthread_mutex_unlock(&w->lock);
    return rv != 0 ? rv : p->status;
}

static int visit(const struct piece *p, uint64_t first, log_read_cb cb,
                 void *ctx, struct err_info *info)
{
    for (size_t i = 0; i < p->n; i++) {
        const struct raftlog_entry *e = &p->entries[i];
        struct entry entry;
        int rv = entry_decode(e->kind, e->data, e->size, &entry);

        if (rv != 0) {
            return err_set(info, rv,
                           "entry %" PRIu64 " of the log was not written by "
                           "this library: choose another directory",
                           first + i);
        }
        rv = cb(ctx, first + i, &entry);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

int log_read_entries(struct wal_private *w, uint64_t first, uint64_t last,
                     log_read_cb cb, void *ctx, struct err_info *info)
{
    struct piece p;
    int rv = 0;

    memset(&p, 0, sizeof p);
    while (rv == 0 && first <= last) {
        rv = read_piece(w, &p, first, last);
        if (rv != 0) {
            int failure = commit_failure(w, info);

            if (failure != 0) {
                rv = failure;
            } else {
                (void)err_set(info, rv,
                              "cannot read entry %" PRIu64 " of the log in "
                              "%s: %s",
                              first, w->dir, err_text(rv));
            }
            break;
        }
        assert(p.n > 0);
        UNWIND_WITH(close_piece, &p, rv = visit(&p, first, cb, ctx, info));
        first += p.n;
        drop(&p);
    }
    close_piece(&p);
    return rv;
}

struct reader {
    log_read_cb cb;
    void *ctx;
};

static int on_entry(void *reader, uint64_t seq, const struct entry *e)
{
    const struct reader *r = reader;
    int rv = 0;

    if (e->kind != ENTRY_BATCH) {
        return r->cb(r->ctx, seq, e);
    }
    for (struct entry rest = *e, op; rv == 0 && entry_next(&rest, &op);) {
        rv = r->cb(r->ctx, seq, &op);
    }
    return rv;
}

int log_read(struct wal_private *w, uint64_t first, uint64_t last,
             log_read_cb cb, void *ctx, struct err_info *info)
{
    return log_read_entries(w, first, last, on_entry, &(struct reader){cb, ctx},
                            info);
}
