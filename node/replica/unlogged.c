#include "node/replica/unlogged.h"

#include <assert.h>
#include <stdlib.h>

#include "node/replica/state.h"
#include "util/block.h"

struct result {
    struct list_link link;
    /* Log index of the entry whose commit confirms this result. */
    uint64_t index;
    void *block;
    uint32_t size;
};

void unlogged_add(struct replica *r, void *block, uint32_t size, size_t place)
{
    struct unlogged *u = &r->unlogged;
    struct unlogged_queue *q = place > 0 ? &u->batched : &u->reads;
    struct result *result = malloc(sizeof *result);

    assert(u->term == replica_term(r) || u->reads.n + u->batched.n == 0);
    if (result == NULL) {
        block_unref(block);
        driver_fatal(r, ERR_NOMEM, "no memory for the reply to a write");
        return;
    }
    *result = (struct result){.index = raftlog_last_index(r->log) +
                                       (place > 0 ? place : 1),
                              .block = block,
                              .size = size};
    list_append(&q->results, &result->link);
    q->n++;
    u->term = replica_term(r);
    u->bytes += size;
}

static uint64_t index_of(struct list_link *link)
{
    return LIST_ITEM(link, struct result, link)->index;
}

static struct result *take_first(struct unlogged *u, struct unlogged_queue *q)
{
    struct result *result =
        LIST_ITEM(list_pop(&q->results), struct result, link);

    q->n--;
    u->n_asked -= q == &u->reads && u->n_asked > 0;
    u->bytes -= result->size;
    return result;
}

static void result_free(struct result *result)
{
    block_unref(result->block);
    free(result);
}

static void drop_all(struct unlogged *u)
{
    while (u->reads.n > 0) {
        result_free(take_first(u, &u->reads));
    }
    while (u->batched.n > 0) {
        result_free(take_first(u, &u->batched));
    }
}

static void answer_first(struct replica *r, struct unlogged_queue *q,
                         bool is_applying)
{
    struct result *result = take_first(&r->unlogged, q);
    struct proposal p;
    int rv = proposal_decode(result->block, result->size, &p);

    if (rv == 0) {
        r->events.unlogged(r->events.ctx, &p, is_applying);
        proposal_clear(&p);
    } else {
        driver_fatal(r, rv, "cannot decode the reply to a write: %s",
                     err_text(rv));
    }
    result_free(result);
}

static bool still_leads(const struct replica *r)
{
    return !r->failed && replica_is_leader(r) &&
           replica_term(r) == r->unlogged.term;
}

/* read_barrier_cb. Send the confirmed replies only if this node still leads in
 * the same term. Otherwise the next leader may have answered the round, which
 * does not prove that the requests saw the current data. */
static void round_ended(void *ctx, int status, uint64_t clock_ms)
{
    struct replica *r = ctx;
    struct unlogged *u = &r->unlogged;

    (void)clock_ms;
    while (u->n_asked > 0 && status == 0 && still_leads(r)) {
        answer_first(r, &u->reads, false);
    }
    u->n_asked = 0;
    u->is_asking = false;
}

void unlogged_flush(struct replica *r)
{
    struct unlogged *u = &r->unlogged;

    /* No round is needed if the log has an entry after the last result: the
     * commit of that entry confirms all results. */
    if (u->reads.n == 0 || u->is_asking || !still_leads(r) ||
        index_of(u->reads.results.last) <= raftlog_last_index(r->log)) {
        return;
    }
    if (read_barrier_add(r->barrier, false, round_ended, r) == 0) {
        u->n_asked = u->reads.n;
        u->is_asking = true;
        read_barrier_flush(r->barrier);
    }
}

static void answer_through(struct replica *r, struct unlogged_queue *q,
                           uint64_t index)
{
    while (q->n > 0 && index_of(q->results.first) <= index) {
        answer_first(r, q, true);
    }
}

void unlogged_applying(struct replica *r, uint64_t index, uint64_t term)
{
    struct unlogged *u = &r->unlogged;

    if (term != u->term) {
        drop_all(u);
    }
    answer_through(r, &u->reads, index);
    answer_through(r, &u->batched, index);
}

void unlogged_close(struct replica *r)
{
    drop_all(&r->unlogged);
}
