/* A client: its input and its output. */
#include "gateway/logic/private.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    AHEAD_BYTES = 1024 * 1024, /* see caller_wants_input */
    AHEAD_MS = 100,
    OUTAGE_MS = 500, /* see has_given_up */
    SHORT_PATIENCE_TICKS = 3,
    PATIENCE_TICKS = 21,
    IDLE_BUFFER_BYTES = 2048
};

struct caller *caller_open(struct gateway *g, const char *address, void *ctx)
{
    struct caller *c = calloc(1, sizeof *c);

    if (c == NULL) {
        return NULL;
    }
    c->gateway = g;
    c->ctx = ctx;
    (void)snprintf(c->address, sizeof c->address, "%s", address);
    resp_parser_init(&c->parser, &resp_client_limits);
    c->parser.limits.n_args_max--; /* for the head of its frame */
    list_append(&g->callers, &c->link);
    g->stats.n_clients++;
    g->stats.n_clients_total++;
    caller_wake(c);
    return c;
}

/* The newest courier runs first, which restores the order of a list. */
struct caller *caller_new_courier(struct gateway *g)
{
    struct caller *c = calloc(1, sizeof *c);

    if (c != NULL) {
        c->gateway = g;
        c->is_courier = c->input_ended = g->wakes_all = true;
        c->change = g->lease.n_changes;
        resp_parser_init(&c->parser, &resp_client_limits);
        list_prepend(&g->callers, &c->link);
        g->stats.n_returning++;
    }
    return c;
}

void caller_wake(struct caller *c)
{
    if (!c->is_dirty) {
        c->is_dirty = true;
        list_append(&c->gateway->dirty, &c->dirty_link);
    }
}

void caller_set_state(struct caller *c, struct call *call, enum call_state to)
{
    struct gateway *g = c->gateway;

    assert(to != CALL_SENT ||
           (call->state == CALL_WAITING && call == c->unsent &&
            c->stage == CALLER_RESTORED));
    assert(to != CALL_IN_DOUBT || call->sequence != 0 || call->is_single_try);
    if (call->state == CALL_SENT) {
        assert(c->n_sent > 0 && c->sent_bytes >= call->size);
        c->n_sent--;
        c->n_sent_writes -= call->is_write;
        c->n_holding -= call->holds_writes;
        c->sent_bytes -= call->size;
        g->n_sent--;
        gather_remove(c, call);
        gateway_release_window(g, call->size);
    }
    c->n_in_doubt -= call->state == CALL_IN_DOUBT;
    c->n_in_doubt += to == CALL_IN_DOUBT;
    call->state = to;
    if (to == CALL_SENT) {
        c->unsent = call_after(call);
        c->n_sent++;
        c->n_sent_writes += call->is_write;
        c->n_holding += call->holds_writes;
        c->sent_bytes += call->size;
        g->n_sent++;
        gather_add(c, call);
        g->sent_bytes += call->size;
    } else if (to == CALL_WAITING) {
        lease_release_slot(g, call);
    }
}

void caller_insert(struct caller *c, struct call *after, struct call *call)
{
    list_insert(&c->calls, after != NULL ? &after->link : NULL, &call->link);
    assert(call->state == CALL_WAITING &&
           (call_after(call) == NULL || call_after(call)->state != CALL_SENT));
    c->unsent = c->unsent == call_after(call) ? call : c->unsent;
    c->call_bytes += call_memory(call);
}

struct call *caller_pop(struct caller *c)
{
    struct call *call = LIST_ITEM(list_pop(&c->calls), struct call, link);

    caller_set_state(c, call, CALL_WAITING);
    c->unsent = c->unsent == call ? caller_first(c) : c->unsent;
    c->call_bytes -= call_memory(call);
    return call;
}

void caller_finish(struct caller *c, const char *reason)
{
    if (reason != NULL && !c->is_finished && !c->is_courier) {
        c->gateway->stats.n_closed++;
        node_io_event(&c->gateway->io.base, EVENT_WARN,
                      "client_closed address=%s reason=%s", c->address, reason);
    }
    c->is_finished = c->input_ended = true;
    cached_clear(c);
    dispatch_detach(c, true);
    while (!list_is_empty(&c->calls)) {
        returns_abandon(c);
        if (caller_first(c)->role == CALL_BATCH) {
            (void)batch_dissolve(c);
        } else {
            call_free(caller_pop(c));
        }
    }
    assert(c->n_sent == 0 && c->n_in_doubt == 0 && c->unsent == NULL);
    if (list_is_empty(&c->taken)) {
        settings_clear(&c->settings); /* else a courier may need the login */
    }
    caller_wake(c);
}

void caller_drop_input(struct caller *c)
{
    buffer_close(&c->in);
    resp_parser_close(&c->parser);
    resp_parser_init(&c->parser, &resp_client_limits);
}

void caller_close(struct caller *c)
{
    struct gateway *g = c->gateway;

    caller_break(c);
    caller_finish(c, NULL);
    caller_drop_input(c);
    buffer_close(&c->out);
    memory_count(c);
    list_remove(&g->dirty, &c->dirty_link);
    list_remove(&g->callers, &c->link);
    g->stats.memory -= c->memory.bytes;
    g->stats.n_clients -= !c->is_courier;
    g->stats.n_returning -= c->is_courier;
    free(c);
}

void caller_answer(struct caller *c, struct bytes reply)
{
    struct call *call = caller_first(c);
    uint64_t index = call->state == CALL_SENT ? c->position : 0;
    bool is_final = call->role == CALL_FINAL;

    if (call->role == CALL_BATCH) {
        batch_answer(c, reply);
        return;
    }
    if (call->role == CALL_RETURN && returns_retry(c, reply)) {
        return;
    }
    call = caller_pop(c);
    c->n_unbatched -= c->n_unbatched > 0;
    if (call->drops_reply) {
        c->heard_tick = c->gateway->n_ticks;
    } else {
        c->has_write_reply =
            call->is_write || (c->has_write_reply && buffer_size(&c->out) > 0);
        returns_note(c, call, reply);
        caller_write(c, reply);
    }
    if (!list_is_empty(&c->settings.tracking) && !c->is_finished) {
        cached_note(c, call);
    }
    if (!settings_note(&c->settings, call, reply, index)) {
        caller_finish(c, "memory");
    } else if (is_final) {
        caller_finish(c, NULL);
    } else if (c->cached != NULL && list_is_empty(&c->settings.tracking)) {
        cached_clear(c);
    }
    /* The context assumes that MULTI and RESET succeed. The replies correct it.
     */
    if (list_is_empty(&c->calls) &&
        c->context.is_in_multi == list_is_empty(&c->settings.transaction)) {
        c->context.is_in_multi = !c->context.is_in_multi;
        c->context.multi_writes = c->context.multi_holds = false;
    }
    caller_wake(c);
}

/* ---- input ---- */

/* Takes ownership of the call; NULL: there was no memory for it. */
static void add_call(struct caller *c, struct call *call, uint64_t now_ms)
{
    if (call == NULL) {
        caller_finish(c, "memory");
        return;
    }
    if (list_is_empty(&c->calls)) {
        list_remove(&c->gateway->callers, &c->link);
        list_append(&c->gateway->callers, &c->link);
    }
    call->waiting_ms = now_ms;
    caller_insert(c, LIST_ITEM(c->calls.last, struct call, link), call);
    c->input_ended |= call->role == CALL_FINAL;
    c->gateway->stats.n_requests++;
}

static void add_refusal(struct caller *c, const char *error)
{
    struct call_context *x = &c->context;

    add_call(c, call_new_refusal(error, x->is_muted || x->skips_reply),
             gateway_now_ms(c->gateway));
    x->skips_reply = false;
}

/* Returns the number of bytes consumed. */
static size_t take_requests(struct caller *c, struct bytes data)
{
    const struct gateway *g = c->gateway;
    uint64_t now_ms = gateway_now_ms(g);
    char text[sizeof c->parser.error + 4];
    const struct bytes *argv;
    size_t done = 0, used;
    uint32_t argc;

    c->parser.limits.request_max =
        g->request_max > 0 ? g->request_max : g->options.memory_max;
    while (done < data.size && !c->input_ended) {
        enum resp_status status =
            resp_parse(&c->parser, data.data + done, data.size - done, &used,
                       &argc, &argv);

        if (status == RESP_MORE) {
            break;
        }
        if (status == RESP_REFUSED) {
            add_refusal(c, c->parser.error);
        } else if (status == RESP_ERROR) {
            (void)snprintf(text, sizeof text, "-%s\r\n", c->parser.error);
            add_call(c, call_new_text(CALL_FINAL, text), now_ms);
        } else {
            if (argc > 0) {
                add_call(c, call_classify(&c->context, argc, argv), now_ms);
            }
            done += used;
            c->input_ended |= g->is_stopping && !c->context.is_in_multi;
        }
    }
    resp_release(&c->parser);
    return c->input_ended ? data.size : done;
}

static void take_buffered(struct caller *c)
{
    buffer_consume(&c->in, take_requests(c, buffer_bytes(&c->in)));
    buffer_shrink(&c->in);
}

void caller_input(struct caller *c, struct bytes data)
{
    c->input_ended = caller_is_ending(c);
    c->heard_tick = c->gateway->n_ticks;
    if (buffer_size(&c->in) == 0 && !c->in.failed) {
        data = bytes_after(data, take_requests(c, data));
        buffer_append(&c->in, data.data, data.size);
    } else {
        buffer_append(&c->in, data.data, data.size);
        if (!c->in.failed) {
            take_buffered(c);
        }
    }
    memory_enforce(c);
    caller_wake(c);
}

bool caller_refuse_input(struct caller *c, const char *error)
{
    if (c->input_ended || !resp_discard(&c->parser)) {
        return false;
    }
    add_refusal(c, error);
    take_buffered(c);
    return true;
}

uint64_t caller_waited_ms(const struct caller *c)
{
    const struct call *first = caller_first(c);

    return first == NULL
               ? 0
               : gateway_now_ms(c->gateway) -
                     (first->waiting_ms > c->progress_ms ? first->waiting_ms
                                                         : c->progress_ms);
}

static bool has_outage(const struct gateway *g)
{
    return gateway_serving(g) == NULL || node_is_silent(g, g->active);
}

static bool waits_in_outage(const struct caller *c)
{
    return caller_waited_ms(c) >= OUTAGE_MS && has_outage(c->gateway);
}

/* TCP does not show whether a client still reads. A pipe ends its input right
 * after its last request, and a library only after waiting in vain. Each tick
 * follows a read of the sockets, so a busy gateway does not confuse the two. A
 * connection that many tasks share sends until it closes, so only the outage
 * shows its wait. */
static bool has_given_up(const struct caller *c)
{
    const struct gateway *g = c->gateway;
    uint64_t patience = has_outage(g) || returns_awaits_elements(c)
                            ? SHORT_PATIENCE_TICKS
                            : PATIENCE_TICKS;

    return (!c->is_paused && g->n_ticks - c->heard_tick >= patience) ||
           waits_in_outage(c);
}

void caller_end_input(struct caller *c)
{
    if (!c->has_eof && has_given_up(c)) {
        c->has_given_up = true;
        recovery_note_departure(c);
        if (waits_in_outage(c) && !caller_first(c)->is_blocking) {
            timeouts_note(c->gateway, gateway_now_ms(c->gateway) -
                                          caller_first(c)->waiting_ms);
        }
    }
    c->input_ended = c->has_eof = true;
    caller_wake(c);
}

bool caller_is_ending(const struct caller *c)
{
    return c->input_ended ||
           (c->gateway->is_stopping && !c->context.is_in_multi &&
            buffer_size(&c->in) == 0);
}

/* Read beyond AHEAD_BYTES in two cases. A client with unread replies may first
 * send its whole pipeline. And a client that waits may give up, which only the
 * end of its input shows. */
bool caller_wants_input(const struct caller *c)
{
    const struct gateway *g = c->gateway;
    const struct call *first = caller_first(c);

    if (caller_is_ending(c)) {
        return !c->has_eof && !c->is_finished;
    }
    return c->call_bytes < AHEAD_BYTES || buffer_size(&c->out) > 0 ||
           first == NULL || first->is_blocking ||
           c->call_bytes - first->size + buffer_size(&c->in) < AHEAD_BYTES ||
           (caller_waited_ms(c) >= AHEAD_MS &&
            g->stats.memory < g->options.memory_max / 4);
}

/* ---- output ---- */

struct buffer *caller_output(struct caller *c)
{
    return &c->out;
}

void caller_write(struct caller *c, struct bytes data)
{
    buffer_append(&c->out, data.data, data.size);
    c->n_output += data.size;
}

void caller_break(struct caller *c)
{
    returns_discard(c, !c->out.failed);
    buffer_clear(&c->out);
}

void caller_consumed(struct caller *c)
{
    uint64_t n_consumed = c->n_output - buffer_size(&c->out);

    if (c->is_paused || n_consumed != c->n_consumed) {
        c->heard_tick = c->gateway->n_ticks;
    }
    c->n_consumed = n_consumed;
    returns_delivered(c);
    c->is_paused = buffer_size(&c->out) > 0 || !caller_wants_input(c);
    if (buffer_size(&c->out) == 0 && c->out.capacity > IDLE_BUFFER_BYTES) {
        buffer_close(&c->out);
    }
    memory_count(c);
    dispatch_report_read(c);
}

bool caller_is_evicted(const struct caller *c)
{
    return c->is_evicted;
}

bool caller_is_finished(const struct caller *c)
{
    return c->is_finished;
}
