/* Reads entries of the log in pieces; blocks the caller.
 *
 * The job thread reads a piece without a lock. Its callback takes references to
 * the entries under `lock`; they are visited without a lock. So neither appends
 * nor the log wait for a reader. */
#include "persist/internal.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "persist/unwind.h"
#include "util/array.h"
#include "util/block.h"

enum { PIECE_BYTES = 4 * 1024 * 1024 }; /* a full frame of the log */
enum { ANNOUNCED_ENTRIES = 8 };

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

static int decode(const struct piece *p, size_t i, struct entry *out)
{
    const struct raftlog_entry *e = &p->entries[i];

    return entry_decode(e->kind, e->data, e->size, out);
}

static int visit(const struct piece *p, uint64_t first,
                 const struct log_reader *r, struct err_info *info)
{
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < p->n; i++) {
        struct entry e, op;

        if (r->announce != NULL && i + ANNOUNCED_ENTRIES < p->n &&
            decode(p, i + ANNOUNCED_ENTRIES, &e) == 0) {
            r->announce(r->ctx, e.key);
        }
        if (decode(p, i, &e) != 0) {
            return err_set(info, ERR_CORRUPT,
                           "entry %" PRIu64 " of the log was not written by "
                           "this library: choose another directory",
                           first + i);
        }
        if (e.kind != ENTRY_BATCH || r->keeps_batches) {
            rv = r->visit(r->ctx, first + i, &e);
            continue;
        }
        while (rv == 0 && entry_next(&e, &op)) {
            rv = r->visit(r->ctx, first + i, &op);
        }
    }
    return rv;
}

int log_read(struct wal_private *w, uint64_t first, uint64_t last,
             const struct log_reader *reader, struct err_info *info)
{
    struct piece p = {0};
    int rv = 0;

    while (rv == 0 && first <= last) {
        rv = read_piece(w, &p, first, last);
        if (rv == 0) {
            assert(p.n > 0);
            UNWIND_WITH(close_piece, &p, rv = visit(&p, first, reader, info));
            first += p.n;
            drop(&p);
        } else if (commit_failure(w, NULL) != 0) {
            rv = commit_failure(w, info);
        } else {
            (void)err_set(info, rv,
                          "cannot read entry %" PRIu64 " of the log in %s: %s",
                          first, w->dir, err_text(rv));
        }
    }
    close_piece(&p);
    return rv;
}
