/* Expiry of requests, including writes that may have been executed. */
#include "node/session/timeout.h"

#include "node/session/busy.h"
#include "node/session/core.h"
#include "node/session/reads.h"

static void expire(struct request *r)
{
    struct core *s = r->core;
    if (request_is_own(r) && r->handler->overdue != NULL &&
        r->handler->overdue(r)) {
        request_time(r);
        return;
    }
    if (r->session != NULL && !core_can_serve(s)) {
        session_set_stranded(r->session);
    }
    /* A write of a gateway stays in the leader's queue: the later writes of its
     * client must not run without it. */
    if (r->state != REQUEST_WRITING ||
        (r->stamp.session == 0 && forward_recall(s, r->write_id))) {
        request_expire(r);
        return;
    }
    (void)forward_remove(s, r->write_id);
    request_set_expired(r);
    s->stats.n_unknown++;
    if (r->session != NULL) {
        session_refuse_reads_before(r);
    }
    request_error(r,
                  "UNKNOWN the write may or may not have been applied: "
                  "not confirmed within %u ms",
                  s->options.request_timeout_ms);
}

void request_expire_due(struct core *s)
{
    uint64_t now = core_now_ms(s);
    struct request *r;
    while ((r = request_most_urgent(s)) != NULL && r->deadline_ms <= now) {
        struct request *next = request_after(r);
        if (busy_handle_overdue(r)) {
            continue;
        }
        expire(r);
        /* Also expire the session's later requests whose deadlines have passed
         * while they waited behind r. */
        for (r = next; r != NULL && (!request_can_expire(r) ||
                                     request_deadline_ms(r) <= now);
             r = request_after(r)) {
            if (request_can_expire(r) && !busy_handle_overdue(r)) {
                expire(r);
            }
        }
    }
}
