#include "node/replica/receipts.h"

#include <stdlib.h>

#include "node/replica/state.h"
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

void receipts_expect(struct replica *r, const struct pending_proposal *result)
{
    struct receipts *all = &r->receipts;
    size_t n_wanted = all->end + 1;

    if (all->end == all->capacity) {
        close_gaps(all);
        n_wanted = 2 * all->end + 1;
    }
    if (array_reserve(&all->results, &all->capacity, n_wanted,
                      sizeof *all->results) != 0) {
        driver_fatal(r, ERR_NOMEM, "no memory for the reply to a write");
        return;
    }
    if (all->bytes == 0) {
        all->due_ms = replica_now(r) + RECEIPTS_WAIT_MS;
    }
    all->results[all->end++] = *result;
    all->bytes += result->size;
    (void)block_ref(result->block);
}

static void release(struct replica *r, size_t i)
{
    struct receipts *all = &r->receipts;

    all->bytes -= all->results[i].size;
    block_unref(all->results[i].block);
    all->results[i].block = NULL;
    /* The time limit applies to the oldest result, so restart it when that
     * result is confirmed. */
    if (i == all->first && all->due_ms != 0) {
        all->due_ms = replica_now(r) + RECEIPTS_WAIT_MS;
    }
    while (all->first < all->end && all->results[all->first].block == NULL) {
        all->first++;
    }
}

void receipts_message(struct replica *r, const struct wire_message *m)
{
    struct receipts *all = &r->receipts;

    if (m->as.stop.term != replica_term(r)) {
        return;
    }
    for (size_t i = all->first; i < all->end; i++) {
        const struct pending_proposal *result = &all->results[i];

        if (result->block == NULL || result->origin != m->from ||
            result->request_id != m->as.stop.request_id) {
            continue;
        }
        if (m->as.stop.status == 0) {
            release(r, i);
        } else {
            all->due_ms = 0;
        }
        return;
    }
}

uint64_t receipts_deadline_ms(const struct replica *r)
{
    return r->receipts.bytes > 0 ? r->receipts.due_ms : UINT64_MAX;
}

size_t receipts_take(struct replica *r, struct pending_proposal **out)
{
    size_t n;

    close_gaps(&r->receipts);
    n = r->receipts.end;
    *out = r->receipts.results;
    r->receipts = (struct receipts){.results = NULL};
    return n;
}

void receipts_reset(struct replica *r)
{
    struct pending_proposal *results;
    size_t n = receipts_take(r, &results);

    for (size_t i = 0; i < n; i++) {
        block_unref(results[i].block);
    }
    free(results);
}
