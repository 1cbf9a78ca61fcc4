/* A client: its input and its output. */
#include "gateway/logic/private.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    /* Stop reading a client whose calls take this many bytes, except in two
     * cases. A client with unread replies may first send its whole pipeline. A
     * blocked client may close, and must then get no element. */
    AHEAD_BYTES = 1024 * 1024,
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

void caller_wake(struct caller *c)
{
    if (!c->is_dirty) {
        c->is_dirty = true;
        list_append(&c->gateway->dirty, &c->dirty_link);
    }
}

static struct call *pop_call(struct caller *c)
{
    struct call *call = LIST_ITEM(list_pop(&c->calls), struct call, link);

    c->unsent = c->unsent == call ? caller_first(c) : c->unsent;
    c->call_bytes -= call_memory(call);
    c->n_in_doubt -= call->is_in_doubt;
    lease_release_slot(c->gateway, call);
    return call;
}

void caller_finish(struct caller *c, const char *reason)
{
    if (reason != NULL && !c->is_finished) {
        c->gateway->stats.n_closed++;
        node_io_event(&c->gateway->io.base, EVENT_WARN,
                      "client_closed address=%s reason=%s", c->address, reason);
    }
    c->is_finished = c->input_ended = true;
    dispatch_detach(c);
    while (!list_is_empty(&c->calls)) {
        call_free(pop_call(c));
    }
    settings_clear(&c->settings);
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

    caller_finish(c, NULL);
    caller_drop_input(c);
    buffer_close(&c->out);
    memory_count(c);
    list_remove(&g->dirty, &c->dirty_link);
    list_remove(&g->callers, &c->link);
    g->stats.memory -= c->memory.bytes;
    g->stats.n_clients--;
    free(c);
}

void caller_answer(struct caller *c, struct bytes reply)
{
    struct call *call = pop_call(c);
    bool is_final = call->role == CALL_FINAL;

    if (!call->drops_reply) {
        c->has_write_reply =
            call->is_write || (c->has_write_reply && buffer_size(&c->out) > 0);
        buffer_append(&c->out, reply.data, reply.size);
    }
    if (!settings_note(&c->settings, call, reply)) {
        caller_finish(c, "memory");
    } else if (is_final) {
        caller_finish(c, NULL);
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
    call->first_ms = call->waiting_ms = now_ms;
    list_append(&c->calls, &call->link);
    c->unsent = c->unsent != NULL ? c->unsent : call;
    c->call_bytes += call_memory(call);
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

/* Only a new buffer frees the memory of the consumed requests. */
static void take_buffered(struct caller *c)
{
    size_t n = take_requests(c, buffer_bytes(&c->in));
    struct buffer old = c->in;

    if (n > 0) {
        buffer_init(&c->in);
        buffer_append(&c->in, buffer_data(&old) + n, buffer_size(&old) - n);
        buffer_close(&old);
    }
}

void caller_input(struct caller *c, struct bytes data)
{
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

void caller_end_input(struct caller *c)
{
    c->input_ended = c->has_eof = true;
    caller_wake(c);
}

bool caller_is_ending(const struct caller *c)
{
    return c->input_ended ||
           (c->gateway->is_stopping && !c->context.is_in_multi &&
            buffer_size(&c->in) == 0);
}

bool caller_wants_input(const struct caller *c)
{
    return !caller_is_ending(c) &&
           (c->call_bytes < AHEAD_BYTES || buffer_size(&c->out) > 0 ||
            caller_first(c)->is_blocking);
}

/* ---- output ---- */

struct buffer *caller_output(struct caller *c)
{
    return &c->out;
}

void caller_consumed(struct caller *c)
{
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
