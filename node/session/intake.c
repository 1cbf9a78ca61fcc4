/* Makes writes wait for their turn; see intake.h. */
#include "node/session/intake.h"

#include "node/session/core.h"

static struct intake_queue *queue_for(struct core *s, uint64_t work)
{
    return &s->intake.queues[work > 0];
}

static struct session *session_at(struct list_link *link)
{
    return LIST_ITEM(link, struct session, intake.link);
}

/* Whether the begun writes take less than n_windows. */
static bool has_time(const struct core *s, const struct intake_queue *q,
                     uint64_t n_windows)
{
    const struct forward_load *l = &s->forward.loads[q - s->intake.queues];

    return l->n < n_windows * machine_window(s->machine) &&
           l->work < n_windows * INTAKE_WORK_MAX;
}

static bool has_space(const struct core *s, const struct intake_queue *q,
                      uint64_t n_windows)
{
    const struct forward_load *l = &s->forward.loads[q - s->intake.queues];

    return has_time(s, q, n_windows) &&
           (l->work == 0 || l->n < INTAKE_PREDICTED_MAX);
}

static bool is_open(const struct core *s, const struct intake_queue *q)
{
    return list_is_empty(&q->sessions) && has_space(s, q, 1);
}

bool intake_is_open(const struct core *s)
{
    return is_open(s, &s->intake.queues[0]) && is_open(s, &s->intake.queues[1]);
}

/* ---- waiting ---- */

void intake_leave(struct session *session)
{
    struct intake_queue *q = session->intake.queue;

    if (q != NULL) {
        list_remove(&q->sessions, &session->intake.link);
        q->n_sessions--;
        session->intake.queue = NULL;
    }
}

static bool is_under_pressure(const struct core *s,
                              const struct intake_queue *q)
{
    return q->n_sessions > INTAKE_FEW || core_now_ms(s) < q->newest_until_ms;
}

static void drop_if_given_up(struct session *session)
{
    struct intake_queue *q = session->intake.queue;

    if (session->intake.has_given_up) {
        q->newest_until_ms = core_now_ms(session->core) + INTAKE_PRESSURE_MS;
        intake_leave(session);
        busy_refuse_all(session);
    }
}

/* A queue under pressure has no session that has given up. */
static void join(struct session *session, struct intake_queue *q)
{
    struct core *s = session->core;
    struct list_link *at = &session->intake.link, *next;

    intake_leave(session);
    list_append(&q->sessions, at);
    session->intake.queue = q;
    session->intake.had_turn = s->intake.turn == session;
    if (++q->n_sessions == INTAKE_FEW + 1) {
        at = q->sessions.first;
    }
    for (; at != NULL && is_under_pressure(s, q); at = next) {
        next = at->next;
        drop_if_given_up(session_at(at));
    }
}

bool intake_delays(struct request *r)
{
    struct session *session = r->session;
    struct core *s = r->core;
    struct intake_queue *q = queue_for(s, r->work);

    if (is_open(s, q) || session->intake.is_exempt) {
        return false;
    }
    /* A turn may exceed the window, so that a short pipeline stays together. */
    if (s->intake.turn == session && s->intake.n_turn_writes > 0 &&
        has_space(s, q, 2)) {
        s->intake.n_turn_writes--;
        return false;
    }
    request_time_if_first(r);
    if (session->intake.queue != q) {
        join(session, q);
    }
    return true;
}

/* The rest of a pipeline is never the newest, or it would get all turns. */
static struct session *next_in(const struct core *s, struct intake_queue *q)
{
    enum { SKIPPED_MAX = 16 };
    struct list_link *at = q->sessions.last;

    if (++q->n_turns % INTAKE_OLDEST_TURN != 0 &&
        core_now_ms(s) < q->newest_until_ms) {
        for (unsigned i = 0; at != NULL && i < SKIPPED_MAX; i++) {
            if (!session_at(at)->intake.had_turn) {
                return session_at(at);
            }
            at = at->previous;
        }
    }
    return session_at(q->sessions.first);
}

void intake_pass_turns(struct core *s, void (*advance)(struct session *))
{
    for (unsigned i = 0; i < 2 && s->replica != NULL; i++) {
        struct intake_queue *q = &s->intake.queues[i];

        /* A session returns to the queue only after it has begun a write. */
        while (!list_is_empty(&q->sessions) && has_space(s, q, 1) &&
               !core_budget_spent(s)) {
            struct session *session = next_in(s, q);

            intake_leave(session);
            /* If it has really gone, the reply resets its connection. */
            session->intake.has_given_up = false;
            s->intake.turn = session;
            s->intake.n_turn_writes = INTAKE_TURN_WRITES;
            advance(session);
            s->intake.turn = NULL;
        }
        if (!list_is_empty(&q->sessions)) {
            core_arm_retry(s); /* a session that closes makes space silently */
        }
    }
}

void intake_applied(struct core *s)
{
    if (!list_is_empty(&s->intake.queues[0].sessions) ||
        !list_is_empty(&s->intake.queues[1].sessions)) {
        s->intake.applied_ms = core_now_ms(s);
    }
}

bool intake_is_overloaded(const struct request *r)
{
    const struct core *s = r->core;

    return r->session != NULL && r->session->intake.queue != NULL &&
           r->state != REQUEST_WRITING && core_can_serve(s) &&
           core_now_ms(s) <
               s->intake.applied_ms + s->options.request_timeout_ms / 2;
}

/* ---- clients that give up ---- */

bool intake_loses_clients(const struct core *s)
{
    const struct intake *in = &s->intake;

    return core_now_ms(s) < in->crowd_until_ms &&
           in->crowd_until_ms - INTAKE_PRESSURE_MS >=
               in->crowd_since_ms + INTAKE_PRESSURE_MS;
}

/* Whether many may wait only because they came together. A pipeline can have
 * writes of both queues. */
static bool is_burst(const struct core *s, const struct intake_queue *q)
{
    return core_now_ms(s) >= q->newest_until_ms &&
           has_time(s, &s->intake.queues[0], INTAKE_BURST_WINDOWS) &&
           has_time(s, &s->intake.queues[1], INTAKE_BURST_WINDOWS);
}

/* A gateway itself keeps such a client until its writes are answered. */
bool intake_exempt(struct session *session)
{
    const struct core *s = session->core;
    struct intake_session *in = &session->intake;
    uint64_t ended_ms =
        session->input_ended ? session->ended_ms : core_now_ms(s);

    in->is_exempt =
        in->queue != NULL && session->relay == NULL &&
        ended_ms < session->used_ms + LINK_PATIENCE_MS && !in->has_given_up &&
        (!is_under_pressure(s, in->queue) || is_burst(s, in->queue));
    return in->is_exempt;
}

void intake_give_up(struct session *session)
{
    struct core *s = session->core;
    uint64_t now_ms = core_now_ms(s);

    if (s->intake.second != now_ms / 1000) {
        s->intake.second = now_ms / 1000;
        s->intake.n_gave_up = 0;
    }
    if (++s->intake.n_gave_up >= INTAKE_CROWD) {
        if (now_ms >= s->intake.crowd_until_ms) {
            s->intake.crowd_since_ms = now_ms;
        }
        s->intake.crowd_until_ms = now_ms + INTAKE_PRESSURE_MS;
    }
    session->intake.has_given_up = true;
    if (session->intake.queue != NULL &&
        is_under_pressure(s, session->intake.queue)) {
        drop_if_given_up(session);
    }
    if (intake_loses_clients(s)) {
        busy_refuse_all(session);
    }
}
