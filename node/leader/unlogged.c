/* Answers writes that have changed nothing, without a log entry. */
#include "node/leader/unlogged.h"

#include <assert.h>
#include <stdlib.h>

#include "node/leader/private.h"
#include "util/block.h"

struct result {
    struct list_link link;
    /* Log index of the entry whose commit confirms this result. */
    uint64_t index;
    void *block;
    uint32_t size;
};

/* A result waits for the commit of the entry before it in its batch, or else
 * for that of the next entry. In the second case, a round of the read barrier
 * would confirm it sooner, but would delay the commit. */
void unlogged_add(struct leader *l, void *block, uint32_t size, bool is_batched)
{
    struct unlogged *u = &l->unlogged;
    struct unlogged_queue *q = is_batched ? &u->batched : &u->reads;
    struct result *result = malloc(sizeof *result);
    size_t place = replica_n_staged(l->replica);

    assert(is_batched || place == 0);
    assert(u->term == replica_term(l->replica) ||
           u->reads.n + u->batched.n == 0);
    if (result == NULL) {
        block_unref(block);
        replica_fail(l->replica, ERR_NOMEM,
                     "no memory for the reply to a write");
        return;
    }
    *result = (struct result){.index = replica_last_index(l->replica) +
                                       (place > 0 ? place : 1),
                              .block = block,
                              .size = size};
    list_append(&q->results, &result->link);
    q->n++;
    u->term = replica_term(l->replica);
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

static void answer_first(struct leader *l, struct unlogged_queue *q,
                         bool is_applying)
{
    struct result *result = take_first(&l->unlogged, q);
    struct proposal p;
    int rv = proposal_decode(result->block, result->size, &p);

    if (rv == 0) {
        assert(p.kind == PROPOSAL_EFFECTS && p.effects.list.size == 0);
        l->events.unlogged(l->events.ctx, &p, is_applying);
        proposal_clear(&p);
    } else {
        replica_fail(l->replica, rv, "cannot decode the reply to a write");
    }
    result_free(result);
}

static bool still_leads(const struct leader *l)
{
    return replica_check_term(l->replica, l->unlogged.term) != ERR_NOTLEADER;
}

/* read_barrier_cb. Send the confirmed replies only if this node still leads in
 * the same term. Otherwise the next leader may have answered the round, which
 * does not prove that the requests saw the current data. */
static void round_ended(void *ctx, int status, uint64_t clock_ms)
{
    struct leader *l = ctx;
    struct unlogged *u = &l->unlogged;

    (void)clock_ms;
    while (u->n_asked > 0 && status == 0 && still_leads(l)) {
        answer_first(l, &u->reads, false);
    }
    u->n_asked = 0;
    u->is_asking = false;
}

void unlogged_flush(struct leader *l)
{
    struct unlogged *u = &l->unlogged;

    /* No round is needed if the log has an entry after the last result: the
     * commit of that entry confirms all results. */
    if (u->reads.n == 0 || u->is_asking || !still_leads(l) ||
        index_of(u->reads.results.last) <= replica_last_index(l->replica)) {
        return;
    }
    /* The requests may have seen entries that are not applied yet, and a round
     * does not prove that those are committed. */
    if (replica_applied(l->replica) < replica_last_index(l->replica)) {
        return;
    }
    if (replica_read(l->replica, false, round_ended, l) == 0) {
        u->n_asked = u->reads.n;
        u->is_asking = true;
        replica_flush_reads(l->replica);
    }
}

static void answer_through(struct leader *l, struct unlogged_queue *q,
                           uint64_t index)
{
    while (q->n > 0 && index_of(q->results.first) <= index) {
        answer_first(l, q, true);
    }
}

void unlogged_applying(struct leader *l, uint64_t index, uint64_t term)
{
    struct unlogged *u = &l->unlogged;

    if (term != u->term) {
        drop_all(u);
    }
    answer_through(l, &u->reads, index);
    answer_through(l, &u->batched, index);
}

void unlogged_close(struct leader *l)
{
    drop_all(&l->unlogged);
}
