/* Implements the turns of requests and the rule for overload; see intake.h. */
#include "node/session/intake.h"

#include "node/session/core.h"
#include "util/number.h"

/* Whether the begun writes of a queue leave space within n_windows times the
 * usual limit. */
static bool has_space(const struct core *s, const struct intake_queue *q,
                      uint64_t n_windows)
{
    const struct forward_load *l = &s->forward.loads[q - s->intake.queues];

    return l->n < n_windows * machine_window(s->machine) &&
           l->work < n_windows * INTAKE_WORK_MAX &&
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

uint64_t intake_share(const struct core *s)
{
    enum { BATCHES_SHARE = 8 };

    return intake_is_open(s)
               ? machine_window(s->machine)
               : number_max(INTAKE_TURN_WRITES, machine_window(s->machine) /
                                                    BATCHES_SHARE /
                                                    (s->intake.n_queued + 1));
}

/* ---- turns ---- */

static struct session *session_at(struct list_link *link)
{
    return LIST_ITEM(link, struct session, intake.link);
}

static bool has_queued_writes(const struct core *s)
{
    return s->intake.n_queued > 0;
}

void intake_leave(struct session *session)
{
    struct intake_queue *q = session->intake.queue;

    if (q != NULL) {
        list_remove(&q->sessions, &session->intake.link);
        session->intake.queue = NULL;
        session->core->intake.n_queued--;
    }
}

bool intake_delays(struct request *r)
{
    struct session *session = r->session;
    struct core *s = r->core;
    struct intake_queue *q = &s->intake.queues[r->work > 0];

    if (is_open(s, q)) {
        return false;
    }
    /* A turn may exceed the window, so that a short pipeline stays together. */
    if (s->intake.turn == session && s->intake.n_turn_writes > 0 &&
        has_space(s, q, 2)) {
        s->intake.n_turn_writes -= (unsigned)number_min(s->intake.n_turn_writes,
                                                        request_n_commands(r));
        return false;
    }
    request_time_if_first(r);
    if (session->intake.queue != q) {
        intake_leave(session);
        list_append(&q->sessions, &session->intake.link);
        session->intake.queue = q;
        s->intake.n_queued++;
        session->intake.had_turn = s->intake.turn == session;
    }
    return true;
}

/* Whether the turn with this number goes to the newest request. */
static bool is_turn_of_newest(const struct core *s, uint64_t turn)
{
    return s->intake.is_overloaded && turn % INTAKE_OLDEST_TURN != 0 &&
           intake_loses_clients(s);
}

/* Choose the session that writes next. A session with a long pipeline returns
 * to the end of the queue after each turn. It does not count as the newest
 * there, or it would get all turns. */
static struct session *next_in(const struct core *s, struct intake_queue *q)
{
    enum { SKIPPED_MAX = 16 };
    struct list_link *at = q->sessions.last;

    if (is_turn_of_newest(s, ++q->n_turns)) {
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
            s->intake.turn = session;
            s->intake.n_turn_writes = INTAKE_TURN_WRITES;
            advance(session);
            s->intake.turn = NULL;
        }
        if (!list_is_empty(&q->sessions)) {
            /* No event reports the space that a closed session leaves. */
            core_arm_retry(s);
        }
    }
}

/* A turn to read is a loop iteration. During long work, the sessions can only
 * stall again, and must keep their order. */
bool intake_reads_newest(const struct core *s)
{
    return is_turn_of_newest(s, s->n_budgets) && s->replica != NULL &&
           machine_is_committed(s->machine);
}

void intake_applied(struct core *s)
{
    if (has_queued_writes(s)) {
        s->intake.applied_ms = core_now_ms(s);
    }
}

bool intake_holds_back(const struct request *r)
{
    const struct core *s = r->core;

    return r->session != NULL && r->session->intake.queue != NULL &&
           r->state != REQUEST_WRITING && core_can_serve(s) &&
           core_now_ms(s) <
               s->intake.applied_ms + s->options.request_timeout_ms / 2;
}

/* ---- overload ---- */

/* Whether requests wait for this node. A write waits for its turn, or for the
 * leader to accept it. A read waits for long work on the store to end, or for
 * the budget of the next loop iteration. */
static bool has_waiting_work(const struct core *s)
{
    uint64_t n_unsent = s->forward.end_id - s->forward.next_id;

    if (!core_can_serve(s)) {
        return n_unsent + s->intake.n_queued + s->requests.n_retry >
               INTAKE_OUTAGE_REQUESTS;
    }
    return has_queued_writes(s) || n_unsent > 0 ||
           !list_is_empty(&s->sessions.active) ||
           (!list_is_empty(&s->sessions.stalled) &&
            !machine_is_committed(s->machine));
}

static void drop_if_given_up(struct session *session)
{
    struct core *s = session->core;

    if (s->intake.is_overloaded && session->intake.has_given_up) {
        session->intake.has_given_up = false; /* it is dropped only once */
        s->intake.losing_until_ms = core_now_ms(s) + INTAKE_OVERLOAD_MS;
        intake_leave(session);
        busy_refuse_waiting(session);
    }
}

void intake_check_load(struct core *s)
{
    struct intake *in = &s->intake;

    if (!has_waiting_work(s)) {
        in->overload_ms = 0;
        in->is_overloaded = false;
    } else if (in->overload_ms == 0) {
        in->overload_ms = core_now_ms(s) + INTAKE_OVERLOAD_MS;
    } else if (!in->is_overloaded && core_now_ms(s) >= in->overload_ms) {
        in->is_overloaded = true;
        LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
            drop_if_given_up(at);
        }
    }
}

void intake_give_up(struct session *session)
{
    session->intake.has_given_up = true;
    drop_if_given_up(session);
}

bool intake_loses_clients(const struct core *s)
{
    return core_now_ms(s) < s->intake.losing_until_ms;
}
