/* Expiry of requests, including writes that may have been executed. */
#include "node/session/timeout.h"

#include "node/session/busy.h"
#include "node/session/core.h"
#include "node/session/reads.h"

enum { DISK_WAIT_MS_MAX = 60 * 1000, DISK_CHECK_MS = 1000 };

/* Whether this node leads as the only voter, and its disk has yet to complete a
 * write. No other node can answer instead, so an error would not help. */
static bool is_alone_with_slow_disk(struct core *s)
{
    struct replica_status status;
    struct raftlog_stats log;
    unsigned n_voters = 0;

    if (s->replica == NULL || !replica_is_leader(s->replica)) {
        return false;
    }
    replica_status(s->replica, &status);
    replica_log_stats(s->replica, &log);
    for (unsigned i = 0; i < status.n_servers; i++) {
        n_voters += status.servers[i].role == RAFT_VOTER;
    }
    return n_voters == 1 && !log.no_space &&
           status.persisted_index < status.last_index;
}

/* Extend the limit of an overdue request while the disk delays it, and for the
 * usual time after that, in which the node applies its backlog. */
static bool waits_for_disk(struct request *r)
{
    struct core *s = r->core;
    uint64_t now = core_now_ms(s);

    if (!s->options.waits_for_disk || s->stopping ||
        now >= r->arrived_ms + DISK_WAIT_MS_MAX) {
        return false;
    }
    if (is_alone_with_slow_disk(s)) {
        s->timeout.disk_until_ms = now + s->options.request_timeout_ms;
    }
    if (now >= s->timeout.disk_until_ms) {
        return false;
    }
    request_postpone(r, now + DISK_CHECK_MS);
    return true;
}

static void expire(struct request *r)
{
    struct core *s = r->core;
    if (request_is_own(r) && r->handler->overdue != NULL &&
        r->handler->overdue(r)) {
        request_time(r);
        return;
    }
    if (r->session != NULL && !core_can_serve(s)) {
        session_advise_reconnect(r->session);
    }
    if (intake_holds_back(r)) {
        intake_leave(r->session);
        busy_refuse_overdue(r);
        return;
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
    s->stats.n_unknown += request_n_commands(r);
    if (r->session != NULL) {
        session_refuse_reads_before(r);
    }
    request_error(r,
                  "UNKNOWN the write may or may not have been applied: "
                  "not confirmed within %u ms",
                  s->options.request_timeout_ms);
}

/* Whether an overdue request was postponed, or refused for a slow script. */
static bool is_excused(struct request *r)
{
    return (!intake_holds_back(r) && busy_handle_overdue(r)) ||
           waits_for_disk(r);
}

void request_expire_due(struct core *s)
{
    uint64_t now = core_now_ms(s);
    struct request *r;
    while ((r = request_most_urgent(s)) != NULL && r->deadline_ms <= now) {
        struct request *next = request_after(r);
        if (is_excused(r)) {
            continue;
        }
        expire(r);
        /* Also expire the session's later requests whose deadlines have passed
         * while they waited behind r. */
        for (r = next; r != NULL && (!request_can_expire(r) ||
                                     request_deadline_ms(r) <= now);
             r = request_after(r)) {
            if (request_can_expire(r) && !is_excused(r)) {
                expire(r);
            }
        }
    }
}
