/* Wakes blocked clients. A "reader" waits in XREAD; a "taker" removes elements
 * with an attempt. */
#include "node/client/blocking/blocked_serve.h"

#include "node/client/client.h"
#include "node/client/blocking/groups.h"

enum { LATE_MS = 50 }; /* see is_about_to_wake */

/* ---- serving ---- */

enum outcome {
    SERVED,
    INTERRUPTED, /* the work budget of this loop iteration is used up */
    DELAYED      /* there is no memory for a reply yet */
};

static enum outcome serve_readers(struct core *s, struct waiter_queue *q)
{
    struct stream_id last = blocked_supply_of(s, q).last_id,
                     lowest = STREAM_ID_MAX;

    if (stream_id_compare(last, q->lowest) <= 0) {
        return SERVED;
    }
    if (q->is_delayed && !reply_space_is_open(s)) {
        return DELAYED;
    }
    LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
        core_charge_work(s, BLOCKED_PLACE_STEPS);
        if (!blocked_is_idle(place->waiter->ctx)) {
            continue;
        }
        if (stream_id_compare(last, place->after) > 0) {
            if (!blocked_wake_reader(place)) {
                return DELAYED;
            }
            if (core_budget_spent(s)) {
                return INTERRUPTED;
            }
        } else if (stream_id_compare(place->after, lowest) < 0) {
            lowest = place->after;
        }
    }
    waiter_set_lowest(q, lowest);
    return SERVED;
}

static void end_with_group(struct request *r, bool has_key)
{
    request_error(r, has_key ? "NOGROUP the consumer group this client was "
                               "blocked on no longer exists"
                             : "UNBLOCKED the stream key no longer exists");
}

static enum outcome serve_takers(struct core *s, struct waiter_queue *q)
{
    struct blocking_supply supply = blocked_supply_of(s, q);
    bool is_gone =
        q->kind == BLOCKING_GROUP && supply.state != BLOCKING_PRESENT;

    if (q->kind == BLOCKING_GROUP && !is_gone) {
        waiter_set_served(q, &supply);
    }
    if (supply.n == 0) {
        turn_stop_time_limits(s, q);
    }
    LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
        struct blocked *b = place->waiter->ctx;
        uint64_t bytes;

        if (!is_gone && !blocked_may_claim(q, supply.n)) {
            break;
        }
        core_charge_work(s, BLOCKED_PLACE_STEPS);
        if (!blocked_may_attempt(b)) {
            continue;
        }
        if (is_gone) {
            end_with_group(b->request, supply.state == BLOCKING_NO_GROUP);
        } else if (blocked_has_turn(b, q, supply.n)) {
            bytes = blocked_estimate_reply(b, q, supply.n);
            if (!reply_space_admits(s, bytes)) {
                return DELAYED;
            }
            blocked_wake_taker(place, bytes);
        } else {
            break;
        }
        if (core_budget_spent(s)) {
            return INTERRUPTED;
        }
    }
    return SERVED;
}

static void serve_queue(struct core *s, struct waiter_queue *q)
{
    enum outcome outcome =
        q->kind == BLOCKING_READ ? serve_readers(s, q) : serve_takers(s, q);

    if (outcome == INTERRUPTED) {
        waiter_mark_queue(waiters_of(s), q);
    }
    waiter_set_delayed(waiters_of(s), q, outcome == DELAYED);
}

/* The queue that has waited longest for reply memory, if it is time to try
 * again; else NULL. */
static struct waiter_queue *next_delayed(const struct core *s)
{
    return reply_space_is_open(s) ? LIST_ITEM(waiters_of(s)->delayed.first,
                                              struct waiter_queue, delayed_link)
                                  : NULL;
}

bool blocked_may_serve(const struct core *s)
{
    return !s->stopping && machine_is_committed(s->machine) &&
           forward_has_ids(s);
}

static bool has_work(const struct core *s)
{
    return (waiter_any_marked(waiters_of(s)) || next_delayed(s) != NULL ||
            !list_is_empty(&s->clients->blocked.answered)) &&
           blocked_may_serve(s);
}

/* Send an attempt for each waiter whose ONCE token may have a stored reply; the
 * attempt returns that reply. A waiter whose attempt is already in progress
 * needs no other: that attempt runs after the token was stored. */
static void serve_answered(struct core *s)
{
    const struct list *answered = &s->clients->blocked.answered;

    while (!list_is_empty(answered) && blocked_may_serve(s) &&
           !core_budget_spent(s)) {
        struct blocked *b =
            LIST_ITEM(answered->first, struct blocked, answered_link);

        blocked_set_answered(b, false);
        if (blocked_is_idle(b)) {
            blocked_wake_taker(&b->waiter->places[0], 0);
        }
    }
}

void blocked_serve(struct core *s)
{
    struct waiter_index *x = waiters_of(s);

    attempt_flush(s);
    serve_answered(s);
    while (has_work(s) && reply_space_may_wake(s)) {
        struct waiter_key *k = waiter_take_marked_key(x);
        struct waiter_queue *q = next_delayed(s);

        if (k != NULL) {
            groups_check(s, k);
        } else if (q != NULL) {
            /* If the queue is delayed again, it goes to the end of the list. */
            waiter_set_delayed(x, q, false);
            serve_queue(s, q);
        } else if ((q = waiter_take_marked(x)) != NULL) {
            serve_queue(s, q);
        } else {
            break;
        }
    }
}

/* ---- time ---- */

uint64_t blocked_deadline_ms(const struct core *s)
{
    const struct blocked_clients *all = &s->clients->blocked;
    uint64_t deadline =
        has_work(s) ? 0 : core_due_ms(s, waiter_due_ms(&all->waiters));

    if (blocked_retry_ms(s) < deadline) {
        deadline = blocked_retry_ms(s);
    }
    if (reply_space_deadline_ms(s) < deadline) {
        deadline = reply_space_deadline_ms(s);
    }
    return attempt_deadline_ms(s) < deadline ? attempt_deadline_ms(s)
                                             : deadline;
}

/* Whether the key already has data for this waiter, which has not been woken
 * only for lack of reply memory or of time in the loop. Such a waiter must not
 * time out: after a null reply, the next XREAD with "$" would skip those
 * entries. */
static bool is_about_to_wake(struct core *s, const struct waiter_place *place)
{
    const struct waiter_queue *q = place->queue;

    if (q == NULL || !(q->is_delayed || q->is_marked)) {
        return false;
    }
    if (!blocked_may_serve(s)) {
        return q->is_delayed;
    }
    if (q->kind != BLOCKING_READ) {
        return blocked_may_claim(q, blocked_supply_of(s, q).n);
    }
    return stream_id_compare(blocked_supply_of(s, q).last_id, place->after) > 0;
}

/* At the timeout, send an attempt even if an older waiter of another node has
 * the turn. A client must not get null while its key has an unclaimed
 * element. */
static void attempt_out_of_turn(struct blocked *b)
{
    for (uint32_t i = 0; i < b->waiter->n_places && blocked_may_attempt(b);
         i++) {
        const struct waiter_place *place = &b->waiter->places[i];
        const struct waiter_queue *q = place->queue;
        uint64_t n = q != NULL ? blocked_supply_of(b->request->core, q).n : 0;

        if (q != NULL && blocked_may_claim(q, n)) {
            blocked_wake_taker(place, blocked_estimate_reply(b, q, n));
        }
    }
}

static void time_out(struct core *s, struct blocked *b)
{
    for (uint32_t i = 0; i < b->waiter->n_places && blocked_may_attempt(b);
         i++) {
        if (is_about_to_wake(s, &b->waiter->places[i])) {
            waiter_time(waiters_of(s), b->waiter, core_real_ms(s) + LATE_MS);
            return;
        }
    }
    blocked_set_timed_out(b);
    if (turn_is_awaited(s) && blocked_may_serve(s)) {
        attempt_out_of_turn(b);
    }
    blocked_end_if_due(b);
}

void blocked_timer(struct core *s)
{
    uint64_t now_ms = core_real_ms(s);

    /* Ending a wait for many keys blocks the loop, and can happen at any time,
     * so keep the election timeout of the followers extended. While a client
     * waits, this runs every SERVICE_FOLLOW_CHECK_MS. */
    if (s->clients->blocked.n_many_keys > 0) {
        replica_expect_bytes(s->replica, s->clients->blocked.n_many_keys *
                                             BLOCKED_KEY_BYTES);
    }
    reply_space_timer(s);
    blocked_retry(s);
    blocked_serve(s); /* deliver available elements before timing out */
    while (waiter_due_ms(waiters_of(s)) <= now_ms) {
        time_out(s, waiter_take_due(waiters_of(s))->ctx);
    }
}
