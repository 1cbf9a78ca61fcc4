/* Finds the writes that may wake waiters, and sends their attempts right after
 * such a write, before its commit. A write is "foreseen" if each waiter that it
 * wakes gets such an early attempt. */
#include "node/client/blocking/blocked_early.h"

#include "node/client/blocking/blocked_serve.h"
#include "node/client/client.h"
#include "node/command/category.h"
#include "util/ascii.h"
#include "util/number.h"

/* A larger write is not decoded, and counts as one that wakes a client. */
enum { EXAMINED_BYTES_MAX = 1024 * 1024 };

/* What one request means for the waiters. */
struct scan {
    struct core *core;
    unsigned db;
    /* How often its writes name the key of a waiter, and the last such key. */
    unsigned n_awaited;
    const struct waiter_key *key;
    bool has_other_keys; /* it may also write other keys of waiters */
    bool wakes;          /* see blocked_may_wake */
    uint32_t peers;      /* the set of peers whose waiters it may wake */
    uint64_t key_hash;   /* of the last key that it may fill for a waiter */
    /* It follows a request of the same client, and no unforeseen write. */
    bool is_pipelined;
    bool is_foreseen; /* each waiter that it wakes has an early attempt */
};

/* ---- writes that may wake a waiter ---- */

static uint64_t key_hash(unsigned db, struct bytes key)
{
    return waiter_hash(db, key, BLOCKING_LIST);
}

static bool has_idle_waiter(struct core *s, const struct list *queues)
{
    LIST_FOR_EACH (struct waiter_queue, q, queues, link) {
        LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
            core_charge_work(s, BLOCKED_PLACE_STEPS);
            if (blocked_may_attempt(place->waiter->ctx)) {
                return true;
            }
        }
    }
    return false;
}

/* proposal_visit_cb: find the keys of waiters that a command writes. */
static void examine(void *ctx, const struct command *c, uint32_t argc,
                    const struct bytes *argv)
{
    struct scan *scan = ctx;
    struct command_keys keys = {0};
    uint64_t db = scan->db;
    bool adds =
        (c->flags & (COMMAND_DENYOOM | COMMAND_MOVES)) != 0 ||
        (c->code == COMMAND_CODE_MOVE && ascii_parse_digits(argv[2], &db)) ||
        c->code == COMMAND_CODE_RENAME || c->code == COMMAND_CODE_RENAMENX;

    /* These may reach keys that they do not name, or have too many keys. */
    if (c->code == COMMAND_CODE_SELECT ||
        (c->flags & (COMMAND_TRIAL | COMMAND_REPORTS)) == COMMAND_TRIAL ||
        c->code == COMMAND_CODE_SWAPDB ||
        (c->code == COMMAND_CODE_COPY && argc > 4) ||
        argc > COMMAND_SHORT_KEYS_MAX) {
        scan->wakes = scan->has_other_keys = true;
        scan->peers = turn_peers(scan->core, 0, NULL);
    } else if ((c->flags & COMMAND_WRITE) != 0 &&
               (c->categories & (CATEGORY_STRING | CATEGORY_HASH)) == 0) {
        keys = command_effects(c, argc, argv).keys;
    }
    for (uint32_t i = 0; i < keys.n; i++) {
        const struct bytes *key = &argv[command_key_at(&keys, i)];
        const struct waiter_key *k =
            waiter_find_key(waiters_of(scan->core), (unsigned)db, *key);
        /* The first key of a move only loses elements. */
        bool fills = adds && (i > 0 || (c->flags & COMMAND_MOVES) == 0);
        uint32_t peers = fills ? turn_peers(scan->core, (unsigned)db, key) : 0;

        scan->peers |= peers;
        scan->wakes |= peers != 0;
        if (peers != 0 || (fills && k != NULL)) {
            scan->key_hash = key_hash((unsigned)db, *key);
        }
        if (k == NULL) {
            continue;
        }
        scan->has_other_keys |= scan->n_awaited++ > 0 && k != scan->key;
        scan->key = k;
        if (fills && !scan->wakes) {
            scan->wakes = has_idle_waiter(scan->core, &k->queues) ||
                          has_idle_waiter(scan->core, &k->groups);
        }
    }
}

/* The kind of blocking pop for which a command adds elements; BLOCKING_READ:
 * none. */
static enum blocking_kind supplied_by(const struct command *c)
{
    return c->code == COMMAND_CODE_LPUSH || c->code == COMMAND_CODE_RPUSH
               ? BLOCKING_LIST
           : c->code == COMMAND_CODE_ZADD ? BLOCKING_ZSET
           : c->code == COMMAND_CODE_XADD ? BLOCKING_GROUP
                                          : BLOCKING_READ;
}

static bool has_waiters(const struct core *s)
{
    return waiters_of(s)->n > 0 || turn_peers(s, 0, NULL) != 0;
}

bool blocked_may_wake(struct core *core, unsigned db, const struct command *c,
                      uint32_t argc, const struct bytes *argv)
{
    struct scan scan = {.core = core, .db = db};

    if (has_waiters(core)) {
        examine(&scan, c, argc, argv);
    }
    return scan.wakes;
}

static bool is_awaited(const struct session *session, unsigned db,
                       const struct bytes *key)
{
    /* The waiter may have moved the element to a key whose waiter moves it
     * back. */
    return waiter_find_key(waiters_of(session->core), db, *key) != NULL ||
           turn_peers(session->core, db, key) != 0 ||
           (session->wake.has_woken &&
            session->wake.key_hash == key_hash(db, *key));
}

bool blocked_meets_waiters(const struct session *session, unsigned db,
                           const struct command *c, uint32_t argc,
                           const struct bytes *argv)
{
    struct command_keys keys;

    if ((!session->wake.has_woken && !has_waiters(session->core)) ||
        (c->flags & (COMMAND_READ | COMMAND_WRITE)) == 0 ||
        (c->flags & (COMMAND_TRIAL | COMMAND_PUBLISHES)) != 0 ||
        supplied_by(c) != BLOCKING_READ) {
        return false;
    }
    keys = command_effects(c, argc, argv).keys;
    /* These use keys that are not checked here, as FLUSHDB does. */
    if (keys.n == 0 || keys.n > COMMAND_SHORT_KEYS_MAX ||
        (c->code == COMMAND_CODE_COPY && argc > 4)) {
        return true;
    }
    for (uint32_t i = 0; i < keys.n; i++) {
        if (is_awaited(session, db, &argv[command_key_at(&keys, i)])) {
            return true;
        }
    }
    return c->code == COMMAND_CODE_MOVE &&
           command_parse_db(argv[2], &db, NULL) &&
           is_awaited(session, db, &argv[1]);
}

bool blocked_early_added(struct core *s, const struct write *w,
                         const struct proposal *p)
{
    struct scan scan = {.core = s, .db = p->db};
    /* Wrongly assuming a wake-up costs at most one round. */
    size_t bytes_max =
        p->transaction.is_batch ? SERVICE_SMALL_BYTES : EXAMINED_BYTES_MAX;
    struct proposal decoded;

    if (!has_waiters(s)) {
        return false;
    }
    if (p->kind != PROPOSAL_TRANSACTION) {
        proposal_visit(p, examine, &scan);
    } else if (w->size > bytes_max ||
               proposal_decode(w->payload, w->size, &decoded) != 0) {
        scan.wakes = true;
        scan.peers = turn_peers(s, 0, NULL);
    } else {
        proposal_visit(&decoded, examine, &scan);
        proposal_clear(&decoded);
    }
    if (scan.wakes) {
        wake_begin(w->request, scan.peers, scan.key_hash);
    }
    return scan.wakes;
}

/* ---- early attempts ---- */

/* Whether this write or an earlier one is unanswered. */
static bool is_pending(const struct core *s, uint64_t id)
{
    return id >= s->forward.first_id && id < s->forward.end_id;
}

static bool may_be_early(const struct core *s, const struct blocked *b)
{
    return blocked_may_attempt(b) && !b->has_token &&
           (b->waiter->n_places == 1 ||
            !(is_pending(s, b->earlier_id) ||
              is_pending(s, s->clients->blocked.unforeseen_id)));
}

/* Send the attempts for n elements. These are not stored yet, so the size of a
 * reply is estimated from all writes in progress. Returns false if a waiter may
 * have to be woken after the commit. */
static bool wake(const struct scan *scan, struct waiter_queue *q, uint64_t n)
{
    struct core *s = scan->core;
    struct blocking_supply supply = blocked_supply_of(s, q);
    uint64_t bytes = s->forward.sent_bytes;

    if (supply.n > 0 || supply.state == BLOCKING_OTHER_TYPE) {
        return false;
    }
    LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
        struct blocked *b = place->waiter->ctx;

        core_charge_work(s, BLOCKED_PLACE_STEPS);
        if ((scan->is_pipelined && b->is_early &&
             !attempt_is_unsent(b->attempt)) ||
            (b->waiter->claim == q && b->call.count == 1 &&
             attempt_is_unsent(b->attempt))) {
            continue;
        }
        if (n == 0 || !may_be_early(s, b) ||
            q->n_claims >= BLOCKED_CLAIMS_MAX || !reply_space_may_wake(s) ||
            !reply_space_admits(s, bytes)) {
            return n == 0;
        }
        if (!turn_has_come(s, &b->turn, q, 1)) {
            turn_stop_time_limits(s, q);
            return false;
        }
        blocked_wake_early(place, bytes);
        n = number_excess(n, b->call.count);
    }
    return true;
}

/* Whether an XADD has the id "*", and no option but a MAXLEN above 0. */
static bool adds_new_id(uint32_t argc, const struct bytes *argv)
{
    uint32_t at =
        command_is(argv[2], "MAXLEN") ? 4u + bytes_is(argv[3], "~") : 2;

    return at < argc && bytes_is(argv[at], "*") && !bytes_is(argv[at - 1], "0");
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

    if (k == NULL) {
        return;
    }
    /* Options or equal members may let ZADD and XADD add fewer elements. */
    scan->is_foreseen =
        scan->n_awaited == 1 &&
        (kind == BLOCKING_LIST ||
         (kind == BLOCKING_ZSET ? argc == 4 : adds_new_id(argc, argv)));
    LIST_FOR_EACH (struct waiter_queue, q,
                   kind == BLOCKING_GROUP ? &k->groups : &k->queues, link) {
        if (core_budget_spent(s)) {
            scan->is_foreseen = false;
            return;
        }
        if (q->kind == kind) {
            scan->is_foreseen &= wake(scan, q,
                                      kind == BLOCKING_LIST   ? argc - 2
                                      : kind == BLOCKING_ZSET ? (argc - 2) / 2
                                                              : 1);
        }
    }
}

void blocked_early_proposed(struct core *s, const struct write *w)
{
    struct request *r = w->request;
    struct scan scan = {
        .core = s,
        .is_pipelined = r->session != NULL && session_first(r->session) != r &&
                        !is_pending(s, s->clients->blocked.unforeseen_id)};
    struct proposal p;

    if (!w->wakes && r->trial == NULL) {
        return;
    }
    if (w->wakes && w->size <= SERVICE_SMALL_BYTES && blocked_may_serve(s) &&
        proposal_decode(w->payload, w->size, &p) == 0) {
        scan.db = p.db;
        proposal_visit(&p, examine, &scan);
        if (!scan.has_other_keys &&
            (p.transaction.flags & COMMAND_TRIAL) == 0) {
            proposal_visit(&p, visit, &scan);
        }
        /* The push does not run if its ONCE token was used before, or a watched
         * key has changed. */
        scan.is_foreseen &=
            scan.peers == 0 && !p.needs_trial && p.transaction.n_watches == 0;
        proposal_clear(&p);
    }
    if (scan.is_foreseen) {
        wake_queued(r);
    } else {
        blocked_set_unforeseen(s, r->write_id);
    }
}
