#include "node/client/blocked_early.h"

#include "node/client/blocked_serve.h"
#include "node/client/client.h"
#include "util/number.h"

struct scan {
    struct core *core;
    unsigned db; /* STORE_DATABASES after a SELECT */
};

/* The kind of the takers that a command supplies; BLOCKING_READ: none. */
static enum blocking_kind supplied_by(const struct command *c)
{
    return c->code == COMMAND_CODE_LPUSH || c->code == COMMAND_CODE_RPUSH
               ? BLOCKING_LIST
           : c->code == COMMAND_CODE_ZADD ? BLOCKING_ZSET
           : c->code == COMMAND_CODE_XADD ? BLOCKING_GROUP
                                          : BLOCKING_READ;
}

/* Send the attempts for n elements. These are not stored yet, so the size of a
 * reply is estimated from all writes in progress. */
static void wake(struct core *s, struct waiter_queue *q, uint64_t n)
{
    struct blocking_supply supply = blocked_supply_of(s, q);
    uint64_t bytes = s->forward.sent_bytes;

    if (supply.n > 0 || supply.state == BLOCKING_OTHER_TYPE) {
        return;
    }
    LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
        struct blocked *b = place->waiter->ctx;

        core_spend(s, BLOCKED_PLACE_STEPS);
        if (b->waiter->claim == q && b->call.count == 1 &&
            attempt_is_unsent(b->attempt)) {
            continue;
        }
        if (n == 0 || !blocked_may_attempt(b) || b->has_token ||
            q->n_claims >= BLOCKED_CLAIMS_MAX || !reply_space_may_wake(s) ||
            !reply_space_admits(s, bytes)) {
            return;
        }
        if (!turn_has_come(s, &b->turn, q, 1)) {
            turn_rest(s, q);
            return;
        }
        blocked_wake_early(place, bytes);
        n = number_excess(n, b->call.count);
    }
}

/* proposal_visit_cb */
static void visit(void *ctx, const struct command *c, uint32_t argc,
                  const struct bytes *argv)
{
    struct scan *scan = ctx;
    struct core *s = scan->core;
    enum blocking_kind kind = supplied_by(c);
    const struct waiter_key *k =
        kind != BLOCKING_READ
            ? waiter_find_key(waiters_of(s), scan->db, argv[1])
            : NULL;

    scan->db = c->code == COMMAND_CODE_SELECT ? STORE_DATABASES : scan->db;
    if (k == NULL) {
        return;
    }
    LIST_FOR_EACH (struct waiter_queue, q,
                   kind == BLOCKING_GROUP ? &k->groups : &k->queues, link) {
        if (core_budget_spent(s)) {
            return;
        }
        if (q->kind == kind) {
            wake(s, q,
                 kind == BLOCKING_LIST   ? argc - 2
                 : kind == BLOCKING_ZSET ? (argc - 2) / 2
                                         : 1);
        }
    }
}

void blocked_early_proposed(struct core *s, const struct write *w)
{
    const struct command *c = w->request->command;
    struct proposal p;

    if ((c->code == COMMAND_CODE_EXEC || supplied_by(c) != BLOCKING_READ) &&
        w->size <= SERVICE_SMALL_BYTES && blocked_may_serve(s) &&
        proposal_decode(w->payload, w->size, &p) == 0) {
        proposal_visit(&p, visit, &(struct scan){s, p.db});
        proposal_clear(&p);
    }
}
