/* Keeps the results of writes that changed nothing and got no log entry, until
 * their origin confirms them; see receipts.h. */
#include "node/leader/receipts.h"

#include <assert.h>
#include <stdlib.h>

#include "node/leader/private.h"
#include "util/array.h"
#include "util/block.h"

/* Remove the confirmed results from the array. */
static void close_gaps(struct receipts *all)
{
    size_t n = 0;

    for (size_t i = all->first; i < all->end; i++) {
        if (all->results[i].block != NULL) {
            all->results[n++] = all->results[i];
        }
    }
    all->first = 0;
    all->end = n;
}

void receipts_expect(struct leader *l, const struct queued_write *result)
{
    struct receipts *all = &l->receipts;
    size_t n_wanted = all->end + 1;

    assert(result->state == WRITE_UNCHANGED && result->origin != l->id);
    if (all->end == all->capacity) {
        close_gaps(all);
        n_wanted = 2 * all->end + 1;
    }
    if (array_reserve(&all->results, &all->capacity, n_wanted,
                      sizeof *all->results) != 0) {
        replica_fail(l->replica, ERR_NOMEM,
                     "no memory for the reply to a write");
        return;
    }
    if (all->bytes == 0) {
        all->due_ms = replica_now(l->replica) + RECEIPTS_WAIT_MS;
    }
    all->results[all->end++] = *result;
    all->bytes += result->size;
    (void)block_ref(result->block);
}

static void release(struct leader *l, size_t i)
{
    struct receipts *all = &l->receipts;

    all->bytes -= all->results[i].size;
    block_unref(all->results[i].block);
    all->results[i].block = NULL;
    /* The time limit applies to the oldest result, so restart it when that
     * result is confirmed. */
    if (i == all->first && all->due_ms != 0) {
        all->due_ms = replica_now(l->replica) + RECEIPTS_WAIT_MS;
    }
    while (all->first < all->end && all->results[all->first].block == NULL) {
        all->first++;
    }
}

void receipts_message(struct leader *l, const struct wire_message *m)
{
    struct receipts *all = &l->receipts;

    /* A receipt uses the fields of `as.stop`. A status other than 0 asks for a
     * log entry instead of the result. */
    if (m->as.stop.term != replica_term(l->replica)) {
        return;
    }
    for (size_t i = all->first; i < all->end; i++) {
        const struct queued_write *result = &all->results[i];

        if (result->block == NULL || result->origin != m->from ||
            result->request_id != m->as.stop.request_id) {
            continue;
        }
        if (m->as.stop.status == 0) {
            release(l, i);
        } else {
            all->due_ms = 0;
        }
        return;
    }
}

uint64_t receipts_deadline_ms(const struct leader *l)
{
    return l->receipts.bytes > 0 ? l->receipts.due_ms : UINT64_MAX;
}

void receipts_stage(struct leader *l)
{
    struct receipts *all = &l->receipts;

    close_gaps(all);
    for (size_t i = 0; i < all->end; i++) {
        replica_stage(l->replica, all->results[i].block, all->results[i].size);
        all->bytes -= all->results[i].size;
    }
    assert(all->bytes == 0);
    all->end = 0;
}

void receipts_reset(struct leader *l)
{
    for (size_t i = l->receipts.first; i < l->receipts.end; i++) {
        block_unref(l->receipts.results[i].block);
    }
    free(l->receipts.results);
    l->receipts = (struct receipts){.results = NULL};
}
