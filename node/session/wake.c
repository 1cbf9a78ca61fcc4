/* Lets a client that has pushed wait for the pops of the blocked clients that
 * it wakes; see wake.h. */
#include "node/session/wake.h"

#include "node/session/core.h"
#include "util/number.h"

void wake_await_round(struct session *session, uint32_t peers)
{
    struct wake_rounds *x = &session->core->wakes;

    x->peers |= peers;
    x->n_wanted = x->n_begun + 1;
    x->index = number_max(x->index, session->wake.index);
    session->wake.round = x->n_wanted;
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

void wake_begin(const struct request *r, uint32_t peers, uint64_t key_hash)
{
    struct wake *w = r->session != NULL ? &r->session->wake : NULL;

    if (w == NULL) {
        return;
    }
    if (!w->has_woken) {
        w->has_woken = true;
        w->waking_id = r->core->forward.waking_id;
    }
    w->n_unforeseen++;
    w->peers |= peers;
    w->key_hash = key_hash;
}

void wake_queued(struct request *r)
{
    /* A write is proposed again after a failover. */
    if (r->session != NULL && !r->is_foreseen) {
        request_set_foreseen(r);
        r->session->wake.n_unforeseen--;
        session_activate(r->session);
    }
}

void wake_answered(const struct request *r, uint64_t index)
{
    if (r->session != NULL) {
        r->session->wake.index = index;
    }
}

bool wake_delays(const struct request *r)
{
    struct session *session = r->session;
    struct core *s = r->core;
    struct wake *w = &session->wake;

    if (!r->meets_waiters || !w->has_woken) {
        return false;
    }
    if (w->round == 0) {
        /* A pop such as BLMOVE may wake a further client. */
        if (r->kind == REQUEST_WRITE && w->n_unforeseen == 0 &&
            w->waking_id == s->forward.waking_id) {
            return false;
        }
        if (session->requests.n_writes > 0) {
            return true;
        }
        wake_await_round(session, w->peers);
    }
    if (s->wakes.n_ended < w->round) {
        session_await_store(s);
        session_set_stalled(session, true);
        core_arm_retry(s);
        return true;
    }
    *w = (struct wake){0};
    return false;
}
