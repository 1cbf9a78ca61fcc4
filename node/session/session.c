/* The lists of sessions, and the settings of each. */
#include "node/session/session.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/session/core.h"

void session_skip_ids(struct core *s, uint64_t n)
{
    s->sessions.last_id += n;
}

void session_init(struct session *session, struct core *s,
                  session_output_cb output, void *ctx)
{
    session->core = s;
    session->output_cb = output;
    session->ctx = ctx;
    session->face = s->options.face;
    session->fd = -1;
    buffer_init(&session->output);
    list_prepend(&s->sessions.all, &session->link);
    s->stats.n_sessions++;
    s->stats.n_sessions_total++;
    session->id = ++s->sessions.last_id;
    session->opened_ms = session->used_ms = core_now_ms(s);
}

void session_remove(struct session *session)
{
    struct core *s = session->core;
    assert(session->requests.bytes == 0 && session->requests.n == 0);
    session_set_stalled(session, false);
    assert(session->intake.queue == NULL);
    if (session->active) {
        list_remove(&s->sessions.active, &session->active_link);
    }
    if (session->dirty) {
        list_remove(&s->sessions.dirty, &session->dirty_link);
    }
    list_remove(&s->sessions.all, &session->link);
    s->stats.n_sessions--;
    buffer_close(&session->output);
    for (unsigned i = 0; i < SESSION_LABELS; i++) {
        free((void *)(uintptr_t)session->labels[i].data);
    }
}

/* ---- lists ---- */

struct session *session_newest(const struct core *s)
{
    return LIST_ITEM(s->sessions.all.first, struct session, link);
}

struct session *session_older(const struct session *session)
{
    return LIST_ITEM(session->link.next, struct session, link);
}

struct session *session_pop_active(struct core *s, bool takes_newest)
{
    struct list *l = &s->sessions.active;
    struct session *session = LIST_ITEM(takes_newest ? l->last : l->first,
                                        struct session, active_link);
    if (session != NULL) {
        list_remove(l, &session->active_link);
        session->active = false;
    }
    return session;
}

struct session *session_pop_dirty(struct core *s)
{
    struct session *session =
        LIST_ITEM(list_pop(&s->sessions.dirty), struct session, dirty_link);
    if (session != NULL) {
        session->dirty = false;
    }
    return session;
}

void session_set_stalled(struct session *session, bool stalled)
{
    struct list *list = &session->core->sessions.stalled;
    if (session->stalled != stalled) {
        session->stalled = stalled;
        (stalled ? list_append : list_remove)(list, &session->stalled_link);
    }
}

void session_activate(struct session *session)
{
    if (!session->active) {
        session->active = true;
        list_append(&session->core->sessions.active, &session->active_link);
    }
}

void session_activate_stalled(struct core *s)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.stalled, stalled_link) {
        session_activate(at);
    }
}

void session_await_store(struct core *s)
{
    s->sessions.await_store = true;
}

void session_store_returned(struct core *s)
{
    if (s->sessions.await_store) {
        s->sessions.await_store = false;
        session_activate_stalled(s);
    }
}

void session_activate_all(struct core *s)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        session_activate(at);
    }
}

void session_mark_dirty(struct session *session)
{
    if (!session->dirty) {
        session->dirty = true;
        list_append(&session->core->sessions.dirty, &session->dirty_link);
    }
}

void session_delay_output(struct session *session)
{
    if (session->dirty && !session->failed && !session->stranded) {
        session->dirty = false;
        list_remove(&session->core->sessions.dirty, &session->dirty_link);
    }
}

void session_output_added(struct session *session)
{
    if (session->output.failed) {
        session->failed = true;
    }
    session_mark_dirty(session);
}

unsigned session_extend_run(struct session *session)
{
    struct core *s = session->core;
    struct session_run *run = &session->run;
    if (run->arrival_us != core_arrival_us(s) ||
        run->n_commands + 1 != s->stats.n_commands) {
        *run = (struct session_run){s->arrival_us, .n_before = run->n};
    }
    run->n_commands = s->stats.n_commands;
    run->n++;
    return run->n > run->n_before ? run->n : run->n_before;
}

void session_forget_runs(struct session *session)
{
    session->run.n = session->run.n_before = 0;
}

/* ---- the end ---- */

void session_set_ending(struct session *session)
{
    session->ending = true;
}

void session_end_input(struct session *session)
{
    session->ending = session->input_ended = true;
}

enum link_input session_input(const struct session *session)
{
    return session->input_ended     ? LINK_INPUT_COMPLETE
           : session->relay != NULL ? session->relay->input
                                    : LINK_INPUT_OPEN;
}

void session_stop_requests(struct session *session)
{
    session->ending = session->runs_no_more = true;
    session_mark_dirty(session);
}

void session_advise_reconnect(struct session *session)
{
    session->stranded = true;
}

void session_check_cluster_error(struct session *session, struct bytes reply)
{
    if (session->relay != NULL &&
        (bytes_starts(reply, bytes_of("-CLUSTERDOWN ")) ||
         bytes_starts(reply, bytes_of("-UNKNOWN ")))) {
        session->stranded = true;
        session_mark_dirty(session);
    }
}

void session_kill(struct session *session)
{
    session->failed = true;
    session_mark_dirty(session);
}

/* ---- settings ---- */

void session_store_fd(struct session *session, int fd)
{
    session->fd = fd;
}

void session_set_addresses(struct session *session, const char *address,
                           const char *local)
{
    (void)snprintf(session->address, sizeof session->address, "%s", address);
    (void)snprintf(session->local, sizeof session->local, "%s", local);
}

bool session_set_label(struct session *session, enum session_label label,
                       struct bytes to)
{
    struct bytes *text = &session->labels[label];
    uint8_t *copy = NULL;
    if (to.size > 0) {
        copy = malloc(to.size);
        if (copy == NULL) {
            return false;
        }
        memcpy(copy, to.data, to.size);
    }
    free((void *)(uintptr_t)text->data);
    text->data = copy;
    text->size = to.size;
    return true;
}

void session_set_relay(struct session *session, struct relay *relay)
{
    session->relay = relay;
    session->face = FACE_STANDALONE;
}

void session_set_user(struct session *session, struct request_user *user)
{
    session->user = user;
}

void session_set_tracking(struct session *session, session_tracking_cb cb)
{
    session->tracking = cb;
}

void session_set_oom_exempt_writes(struct session *session, uint32_t n)
{
    session->n_oom_exempt_writes = n;
}

void session_set_gateway_link(struct session *session, struct link *link)
{
    session->gateway_link = link;
}

void session_mark_external(struct session *session)
{
    session->external = true;
}

void session_mark_sentinel(struct session *session)
{
    session->face = FACE_SENTINEL;
}

void session_set_resp3(struct session *session, bool resp3)
{
    session->resp3 = resp3;
}

void session_set_readonly(struct session *session, bool readonly)
{
    session->readonly = readonly;
}

void session_set_muted(struct session *session, bool is_muted,
                       uint8_t n_skipped)
{
    session->is_muted = is_muted;
    session->n_skipped = n_skipped;
}

void session_select(struct session *session, unsigned db, unsigned next_db)
{
    session->db = (uint8_t)db;
    session->next_db = (uint8_t)next_db;
}
