/* The functions of gateway.h for the events of a client's socket. */
#include "gateway/logic/gateway.h"

#include "gateway/logic/state.h"

enum { AHEAD_BYTES = 1024 * 1024 }; /* see caller_wants_input */

struct caller *caller_open(struct gateway *g, const char *address,
                           const char *local, void *ctx)
{
    struct caller *c = callers_add(
        &(struct caller){
            .gateway = g, .ctx = ctx, .opened_ms = gateway_real_ms(g)},
        address, local);

    if (c != NULL) {
        input_init(c);
        ending_note_traffic(c);
    }
    return c;
}

void caller_close(struct caller *c)
{
    caller_break(c);
    ending_finish(c, NULL);
    input_drop(c);
    memory_count(c);
    callers_remove(c);
}

void caller_input(struct caller *c, struct bytes data)
{
    ending_note_traffic(c);
    input_add(c, data);
    memory_enforce(c);
    callers_wake(c);
}

void caller_end_input(struct caller *c)
{
    ending_close_input(c);
    callers_wake(c);
}

/* Read beyond AHEAD_BYTES in two cases. A client with unread replies may first
 * send its whole pipeline. And a client that waits may give up, which only the
 * end of its input shows. */
bool caller_wants_input(const struct caller *c)
{
    const struct gateway *g = c->gateway;
    const struct call *first = caller_first(c);

    if (!ending_takes_requests(c)) {
        return c->ending.client == CLIENT_OPEN && !caller_has_ended(c);
    }
    return caller_call_bytes(c) < AHEAD_BYTES ||
           buffer_size(&c->output.buffer) > 0 || first == NULL ||
           first->is_blocking ||
           caller_call_bytes(c) - first->size + buffer_size(&c->input.buffer) <
               AHEAD_BYTES ||
           (queue_waited_ms(c) >= READ_AHEAD_MS &&
            g->memory.bytes < g->options.memory_max / 4);
}

struct buffer *caller_output(struct caller *c)
{
    return &c->output.buffer;
}

void caller_break(struct caller *c)
{
    returns_discard(c, true);
    output_drop(c);
}

void caller_consumed(struct caller *c)
{
    if (output_note_consumed(c)) {
        ending_note_traffic(c);
    }
    returns_delivered(c);
    ending_set_paused(c, buffer_size(&c->output.buffer) > 0 ||
                             !caller_wants_input(c));
    memory_count(c);
    attachment_report_read(c);
    callers_count_busy(c);
}

void caller_set_unsent(struct caller *c, size_t n_bytes)
{
    returns_set_unsent(c, n_bytes);
}

bool caller_has_elements(const struct caller *c)
{
    return !list_is_empty(&c->returns.taken);
}

bool caller_is_evicted(const struct caller *c)
{
    return c->ending.gateway == ENDING_EVICTED;
}

bool caller_awaits_reply(const struct caller *c)
{
    return caller_first(c) != NULL ? !caller_first(c)->is_blocking
                                   : buffer_size(&c->input.buffer) > 0;
}

bool caller_is_finished(const struct caller *c)
{
    return caller_has_ended(c);
}
