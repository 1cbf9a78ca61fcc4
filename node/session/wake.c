/* Lets a gateway's client that has pushed wait for the pops of the blocked
 * clients that it wakes; see wake.h. */
#include "node/session/wake.h"

#include "node/session/core.h"

static void set(struct wake *w, enum wake_awaited awaited, uint64_t id)
{
    *w = (struct wake){awaited, id};
}

void wake_await_round(struct session *session, uint32_t peers)
{
    struct wake_rounds *x = &session->core->wakes;

    x->peers |= peers;
    x->n_wanted = x->n_begun + 1;
    set(&session->wake, WAKE_ROUND, x->n_wanted);
}

uint32_t wake_begin_round(struct core *s)
{
    uint32_t peers = s->wakes.peers;

    s->wakes.peers = 0;
    s->wakes.n_begun++;
    return peers;
}

void wake_end_round(struct core *s)
{
    s->wakes.n_ended++;
    session_activate_stalled(s);
}

/* The pops of this node for the awaited push are queued. */
static void await_pops(struct session *session)
{
    const struct forward *f = &session->core->forward;

    if (f->waking_id > session->wake.id) {
        wake_await_round(session, 0);
    } else {
        set(&session->wake, WAKE_POPS, f->own_id);
    }
}

void wake_begin(const struct request *r)
{
    if (r->session != NULL && r->session->relay != NULL) {
        set(&r->session->wake, WAKE_PUSH, r->write_id);
    }
}

bool wake_is_awaited(const struct request *r)
{
    return r->session != NULL && r->session->wake.awaited == WAKE_PUSH &&
           r->session->wake.id == r->write_id;
}

void wake_cancel(const struct request *r)
{
    set(&r->session->wake, WAKE_NONE, 0);
}

void wake_queued(const struct request *r)
{
    if (wake_is_awaited(r)) {
        await_pops(r->session);
        session_activate(r->session);
    }
}

bool wake_delays(struct session *session, bool is_write)
{
    struct core *s = session->core;
    struct wake *w = &session->wake;

    /* advance_all serves the blocked clients before any session. */
    if (w->awaited == WAKE_PUSH && forward_find(s, w->id) == NULL) {
        await_pops(session);
    }
    if (w->awaited == WAKE_ROUND ? s->wakes.n_ended < w->id
                                 : w->awaited == WAKE_POPS && !is_write &&
                                       forward_find(s, w->id) != NULL) {
        session_await_store(s);
        session_set_stalled(session, true);
        core_arm_retry(s);
        return true;
    }
    return w->awaited == WAKE_PUSH;
}
