/* Parses the bytes of a gateway's client into requests. */
#include "gateway/logic/input.h"

#include <assert.h>
#include <stdio.h>

#include "gateway/logic/fold.h"
#include "gateway/logic/state.h"

void input_init(struct caller *c)
{
    resp_parser_init(&c->input.parser, &resp_client_limits);
    c->input.parser.limits.n_args_max--; /* for the head of its frame */
}

void input_drop(struct caller *c)
{
    assert(caller_has_ended(c));
    buffer_close(&c->input.buffer);
    resp_parser_close(&c->input.parser);
    input_init(c);
}

static bool is_serving(const struct caller *c)
{
    return c->ending.gateway == ENDING_SERVING;
}

/* Takes ownership of the call; NULL: there was no memory for it. */
static void add_call(struct caller *c, struct call *call, uint64_t now_ms)
{
    if (call == NULL) {
        ending_finish(c, "memory");
        return;
    }
    if (list_is_empty(&c->queue.calls)) {
        callers_move_last(c);
    }
    queue_insert(c, LIST_ITEM(c->queue.calls.last, struct call, link), call,
                 now_ms);
    if (call->role == CALL_FINAL) {
        ending_drain(c);
    }
    c->gateway->stats.n_requests += 1 + call->n_folded;
}

static void add_refusal(struct caller *c, const char *error)
{
    add_call(c, call_refuse_next(&c->input.context, error),
             gateway_now_ms(c->gateway));
}

static bool is_refused_save(const struct caller *c, struct bytes name)
{
    return c->gateway->options.refuses_save && !gate_is_closed(c) &&
           (command_is(name, "SAVE") || command_is(name, "BGSAVE"));
}

/* False: the data are not one transaction that can be folded now. */
static bool take_folded(struct caller *c, struct bytes data, uint64_t now_ms)
{
    struct call *call =
        fold_may_be_transaction(data) && list_is_empty(&c->queue.calls) &&
                buffer_size(&c->input.buffer) == 0 &&
                ending_takes_requests(c) && !c->input.parser.is_discarding &&
                fold_is_possible(c)
            ? fold_parse(&c->input.parser, &c->input.context, data)
            : NULL;

    if (call != NULL) {
        add_call(c, call, now_ms);
        c->gateway->stats.n_folded++;
    }
    return call != NULL;
}

/* Returns the number of bytes consumed. */
static size_t take_requests(struct caller *c, struct bytes data)
{
    const struct gateway *g = c->gateway;
    uint64_t now_ms = gateway_now_ms(g);
    char text[sizeof c->input.parser.error + 4];
    struct resp_limits limits = c->input.parser.limits;
    const struct bytes *argv;
    size_t done = 0, used;
    uint32_t argc;

    limits.request_max = g->choice.request_max > 0 ? g->choice.request_max
                                                   : g->options.memory_max;
    c->input.parser.limits = limits;
    if (take_folded(c, data, now_ms)) {
        done = data.size;
    }
    while (done < data.size && is_serving(c)) {
        enum resp_status status;

        c->input.parser.limits = gate_is_closed(c) ? resp_login_limits : limits;
        status = resp_parse(&c->input.parser, data.data + done,
                            data.size - done, &used, &argc, &argv);
        if (status == RESP_MORE) {
            break;
        }
        if (status == RESP_REFUSED) {
            add_refusal(c, c->input.parser.error);
        } else if (status == RESP_ERROR) {
            (void)snprintf(text, sizeof text, "-%s\r\n", c->input.parser.error);
            add_call(c, call_new_text(CALL_FINAL, bytes_of(text)), now_ms);
        } else {
            if (argc > 0 && is_refused_save(c, argv[0])) {
                add_refusal(c, "ERR a gateway writes no RDB file; use "
                               "'concordctl backup' or 'concordctl export'");
            } else if (argc > 0) {
                add_call(c,
                         gate_classify(c, &c->input.context, argc, argv,
                                       call_args_in((struct bytes){
                                           data.data + done, used})),
                         now_ms);
            }
            done += used;
            if (g->ending.is_stopping && !c->input.context.is_in_multi) {
                ending_drain(c);
            }
        }
    }
    c->input.parser.limits = limits;
    resp_release(&c->input.parser);
    return is_serving(c) ? done : data.size;
}

static void take_buffered(struct caller *c)
{
    buffer_consume(&c->input.buffer,
                   take_requests(c, buffer_bytes(&c->input.buffer)));
    buffer_shrink(&c->input.buffer);
}

void input_add(struct caller *c, struct bytes data)
{
    if (!ending_takes_requests(c)) {
        ending_drain(c);
    }
    if (buffer_size(&c->input.buffer) == 0 && !c->input.buffer.failed) {
        data = bytes_after(data, take_requests(c, data));
        buffer_append(&c->input.buffer, data.data, data.size);
    } else {
        buffer_append(&c->input.buffer, data.data, data.size);
        if (!c->input.buffer.failed) {
            take_buffered(c);
        }
    }
}

bool input_refuse(struct caller *c, const char *error)
{
    if (!is_serving(c) || !resp_discard(&c->input.parser)) {
        return false;
    }
    add_refusal(c, error);
    take_buffered(c);
    return true;
}

const struct command *input_command(const struct caller *c)
{
    const struct resp_parser *p = &c->input.parser;
    struct bytes data = buffer_bytes(&c->input.buffer);

    if (data.size == 0 || p->is_discarding || p->n_done == 0 ||
        !is_serving(c)) {
        return NULL;
    }
    /* In an unfinished request, an argument has an offset as its address. */
    return command_find((struct bytes){data.data + (uintptr_t)p->argv[0].data,
                                       p->argv[0].size});
}
