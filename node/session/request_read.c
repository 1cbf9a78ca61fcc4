/* How a read gets permission to run: from the read barrier, from a later write
 * of its session, or as a stale read. */
#include "node/session/request.h"

#include <assert.h>

#include "node/session/core.h"

static void orphan_free(struct request *r)
{
    struct core *s = r->core;
    s->requests.n_orphan_logins -= request_is_login(r);
    list_remove(&s->requests.orphans, &r->link);
    request_free(r);
}

static void ask_later(struct request *r)
{
    request_set_state(r, REQUEST_RETRY);
    core_arm_retry(r->core);
}

static void read_confirmed(void *ctx, int status, uint64_t clock_ms)
{
    struct request *r = ctx;
    struct core *s = r->core;
    r->asked = false;
    if (r->session == NULL) {
        orphan_free(r);
        return;
    }
    if (r->state != REQUEST_ASKED) {
        return; /* already answered, by its time limit */
    }
    if (status == 0 &&
        (!s->requests.fresh || r->asked_ms > s->requests.fresh_ms)) {
        s->requests.fresh = true;
        s->requests.fresh_ms = r->asked_ms;
        s->requests.fresh_clock_ms = clock_ms;
    }
    if (status == 0) {
        request_set_state(r, REQUEST_READY);
        r->clock_ms = clock_ms;
        request_untime(r);
        session_activate(r->session);
    } else if (status == ERR_STOPPED) {
        core_set_stopping(s);
        request_error(r, REQUEST_ERROR_STOPPING);
    } else {
        ask_later(r);
    }
    s->advance(s);
}

void request_await_read_barrier(struct request *r)
{
    struct core *s = r->core;
    r->asked_ms = core_real_ms(s);
    r->asked_round = replica_read_round(s->replica);
    if (s->refusal[0] == '\0' &&
        (s->requests.n_orphan_logins < REQUEST_ORPHAN_LOGINS_MAX ||
         !request_is_login(r)) &&
        replica_read(s->replica, r->advance_clock, read_confirmed, r) == 0) {
        request_set_state(r, REQUEST_ASKED);
        r->asked = true;
    } else {
        ask_later(r);
    }
}

/* Whether a read may use the state without the read barrier. The age of the
 * state is at most the time since the last confirmed read was requested, by the
 * clock of this node only. A leader does not serve stale reads. */
static bool may_be_stale(const struct request *r)
{
    const struct core *s = r->core;
    return r->readonly && s->requests.fresh && !replica_is_leader(s->replica) &&
           core_real_ms(s) - s->requests.fresh_ms <
               s->options.stale_read_max_ms;
}

void session_start_read(struct request *r)
{
    struct core *s = r->core;
    /* A stale read would be older than its bound after the snapshot. */
    if (may_be_stale(r) && !replica_is_loading(s->replica)) {
        request_set_state(r, REQUEST_READY);
        /* A key that has expired only by this clock needs the barrier. */
        r->clock_ms = s->requests.fresh_clock_ms;
        request_untime(r);
        s->stats.n_stale++;
    } else {
        request_await_read_barrier(r);
    }
}

void request_begin_read(struct request *r)
{
    r->session->requests.n_reads++;
    if (r->session->requests.n_writes > 0) {
        request_set_state(r, REQUEST_DEFERRED);
    } else {
        session_start_read(r);
    }
}

void request_prefetch(struct request *r, struct store *store)
{
    struct bytes keys[STORE_PREFETCH_MAX];
    unsigned db = r->db, n = 0;
    for (; r != NULL && n < STORE_PREFETCH_MAX && r->state == REQUEST_READY &&
           r->handler == NULL && r->command->first_key == 1 && r->db == db;
         r = request_after(r)) {
        r->prefetched = true;
        keys[n++] = r->argv[1];
    }
    store_prefetch(store, db, keys, n);
}

void request_set_running(struct core *s, struct request *r)
{
    s->requests.running = r;
}

void request_skip_barrier(struct request *r)
{
    request_set_state(r, REQUEST_READY);
    request_untime(r);
}

void request_repeat(struct request *r, bool is_current)
{
    assert(r->kind == REQUEST_LATER && r->state == REQUEST_WRITING);
    reply_turn_end(r);
    r->watch_index = 0;
    if (is_current) {
        request_skip_barrier(r);
        session_activate(r->session);
    } else {
        request_await_read_barrier(r);
    }
}

void request_read_instead(struct request *r)
{
    struct request_queue *q = &r->session->requests;

    assert(r->is_stored_read && r->state == REQUEST_WRITING);
    reply_turn_end(r);
    q->n_writes--;
    r->kind = REQUEST_READ;
    r->is_stored_read = false;
    r->handler = r->handler->read != NULL ? r->handler : NULL;
    request_begin_read(r);
    session_activate(r->session);
}

void request_await_newer_clock(struct request *r)
{
    struct core *s = r->core;
    uint64_t now = core_now_ms(s);
    request_time(r);
    if (!r->advance_clock) {
        r->advance_clock = true;
        r->advance_until_ms = now + s->options.request_timeout_ms;
        request_await_read_barrier(r);
    } else if (now >= r->advance_until_ms) {
        request_expire(r);
    } else {
        /* The leader could not write an entry, or has changed. An immediate
         * retry would loop. */
        ask_later(r);
    }
}

void request_confirm(struct request *r, uint64_t clock_ms)
{
    request_set_state(r, REQUEST_READY);
    r->clock_ms = clock_ms;
    r->passed = true;
    request_untime(r);
}

void request_retry_all(struct core *s)
{
    uint64_t n = s->requests.n_retry;
    if (n == 0 || s->replica == NULL || s->stopping) {
        return;
    }
    if (!replica_is_leader(s->replica) && replica_leader(s->replica) == 0) {
        return; /* events.changed follows when there is a leader */
    }
    for (struct session *session = session_newest(s); session != NULL && n > 0;
         session = session_older(session)) {
        for (struct request *r = session_first(session); r != NULL && n > 0;
             r = request_after(r)) {
            if (r->state == REQUEST_RETRY) {
                n--;
                s->stats.n_retried++;
                request_await_read_barrier(r);
            }
        }
    }
}
