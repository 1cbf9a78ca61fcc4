#include "node/session/wake.h"

#include "node/session/core.h"

void wake_begin(struct request *r)
{
    if (r->session != NULL && r->session->relay != NULL) {
        struct wake *w = &r->session->wake;

        *w = (struct wake){WAKE_PUSH, r->write_id};
        if (!replica_is_leader(r->core->replica)) {
            request_await_apply(r); /* only then does this node send the pops */
        }
    }
}

void wake_queued(const struct request *r)
{
    struct wake *w = r->session != NULL ? &r->session->wake : NULL;

    if (w != NULL && w->awaited == WAKE_PUSH && w->write_id == r->write_id) {
        *w = (struct wake){WAKE_POPS, r->core->forward.own_id};
        session_activate(r->session);
    }
}

bool wake_delays(struct session *session, bool is_write)
{
    struct core *s = session->core;
    struct wake *w = &session->wake;

    /* advance_all serves the blocked clients before any session. */
    while (w->awaited != WAKE_NONE && forward_find(s, w->write_id) == NULL) {
        *w = (struct wake){w->awaited == WAKE_PUSH ? WAKE_POPS : WAKE_NONE,
                           s->forward.own_id};
    }
    if (w->awaited == WAKE_POPS && !is_write) {
        session_await_store(s);
        session_set_stalled(session, true);
        core_arm_retry(s);
        return true;
    }
    return w->awaited == WAKE_PUSH;
}
