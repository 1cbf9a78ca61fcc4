/* Session lists, and the interface for the owner of a session. */
#include "node/service/private.h"

#include <assert.h>
#include <stdlib.h>

/* ---- lists ---- */

void session_init(struct service *s)
{
    s->sessions.active_last = &s->sessions.active;
    s->sessions.dirty_last = &s->sessions.dirty;
}

struct session *session_pop_active(struct service *s)
{
    struct session *session = s->sessions.active;
    if (session != NULL) {
        s->sessions.active = session->next_active;
        if (s->sessions.active == NULL) {
            s->sessions.active_last = &s->sessions.active;
        }
        session->active = false;
    }
    return session;
}

struct session *session_pop_dirty(struct service *s)
{
    struct session *session = s->sessions.dirty;
    if (session != NULL) {
        s->sessions.dirty = session->next_dirty;
        if (s->sessions.dirty == NULL) {
            s->sessions.dirty_last = &s->sessions.dirty;
        }
        session->dirty = false;
    }
    return session;
}

void session_set_stalled(struct session *session, bool stalled)
{
    if (session->stalled != stalled) {
        session->stalled = stalled;
        session->service->sessions.n_stalled += stalled ? 1 : UINT64_MAX;
    }
}

void session_activate(struct session *session)
{
    struct service *s = session->service;
    if (!session->active) {
        session->active = true;
        session->next_active = NULL;
        *s->sessions.active_last = session;
        s->sessions.active_last = &session->next_active;
    }
}

void session_mark_dirty(struct session *session)
{
    struct service *s = session->service;
    if (!session->dirty) {
        session->dirty = true;
        session->next_dirty = NULL;
        *s->sessions.dirty_last = session;
        s->sessions.dirty_last = &session->next_dirty;
    }
}

void session_output_added(struct session *session)
{
    if (session->output.failed) {
        session->failed = true;
    }
    session_mark_dirty(session);
}

static void unlink_active(struct session *session)
{
    struct service *s = session->service;
    struct session **at = &s->sessions.active;
    while (*at != session) {
        at = &(*at)->next_active;
    }
    *at = session->next_active;
    if (s->sessions.active_last == &session->next_active) {
        s->sessions.active_last = at;
    }
}

static void unlink_dirty(struct session *session)
{
    struct service *s = session->service;
    struct session **at = &s->sessions.dirty;
    while (*at != session) {
        at = &(*at)->next_dirty;
    }
    *at = session->next_dirty;
    if (s->sessions.dirty_last == &session->next_dirty) {
        s->sessions.dirty_last = at;
    }
}

/* ---- interface for the owner ---- */

int session_open(struct service *s, session_output_cb output, void *ctx,
                 struct session **out)
{
    struct session *session = calloc(1, sizeof *session);
    if (session == NULL) {
        return ERR_NOMEM;
    }
    session->service = s;
    session->output_cb = output;
    session->ctx = ctx;
    buffer_init(&session->output);
    session->last = &session->first;
    session->next = s->sessions.first;
    if (s->sessions.first != NULL) {
        s->sessions.first->previous = session;
    }
    s->sessions.first = session;
    s->stats.n_sessions++;
    s->stats.n_sessions_total++;
    session->id = ++s->sessions.last_id;
    session->opened_ms = session->used_ms = service_now_ms(s);
    access_reset(session);
    *out = session;
    return 0;
}

void session_end(struct session *session)
{
    session->ending = true;
}

bool session_ready(const struct session *session)
{
    const struct service *s = session->service;
    const struct service_options *o = &s->options;
    uint64_t more = session->next_bytes;
    if (session->queue != NULL) {
        more += session->queue->counted; /* waits after EXEC */
    }
    return !session->ending && !session->failed && session->gate == NULL &&
           session->next_db == session->db && !access_must_wait(session) &&
           session->n_requests < o->session_pending_max &&
           session->bytes + buffer_size(&session->output) <
               o->session_bytes_max &&
           service_may_hold(session->bytes, more, s->stats.pending_bytes,
                            o->total_pending_bytes);
}

bool session_admit(struct session *session, size_t size, uint32_t argc,
                   const struct bytes *argv)
{
    bool ready;
    access_use_certificate(session, argc, argv);
    session->next_bytes = size;
    ready = session_ready(session);
    if (ready) {
        session->next_bytes = 0;
    }
    return ready;
}

bool session_failed(const struct session *session)
{
    return session->failed;
}

bool session_is_idle(const struct session *session)
{
    return session->first == NULL;
}

bool session_finished(const struct session *session)
{
    return session->failed || (session->ending && session->first == NULL);
}

struct buffer *session_output(struct session *session)
{
    return &session->output;
}

void session_resume(struct session *session)
{
    if (session->stalled) {
        session_activate(session);
        service_run_ready(session->service);
    }
}

/* Release a request whose session is being closed. */
static void request_drop(struct request *r)
{
    struct service *s = r->service;
    struct session *session = r->session;
    if (r->state == REQUEST_WRITING && forward_may_run(s, r->write_id)) {
        /* Complete the write and drop its reply. Its time limit applies. */
        session->bytes -= r->bytes;
        session->n_requests--;
        r->session = NULL;
        if (!r->timed) {
            request_time(r);
        }
        return;
    }
    if (r->state == REQUEST_WRITING) {
        (void)forward_remove(s, r->write_id);
    }
    if (r->operation != NULL) {
        operation_free(r->operation);
    }
    if (r->state != REQUEST_DONE) {
        request_end(r);
    }
    request_release(r);
}

void session_close(struct session *session)
{
    struct service *s = session->service;
    struct request *r = session->first;
    while (r != NULL) {
        struct request *next = r->next;
        r->next = NULL;
        request_drop(r);
        r = next;
    }
    assert(session->bytes == 0 && session->n_requests == 0);
    session_set_stalled(session, false);
    if (session->active) {
        unlink_active(session);
    }
    if (session->dirty) {
        unlink_dirty(session);
    }
    if (session->previous != NULL) {
        session->previous->next = session->next;
    } else {
        s->sessions.first = session->next;
    }
    if (session->next != NULL) {
        session->next->previous = session->previous;
    }
    s->stats.n_sessions--;
    buffer_close(&session->output);
    access_close(session);
    session_client_close(session);
    session_subscribe_close(session);
    session_transaction_close(session);
    free(session);
}
