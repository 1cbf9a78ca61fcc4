/* Completes the stored reply of a transaction that contains INFO or another
 * command that a node answers from its own state.
 *
 * The stored reply has PONG in the place of such a command
 * (node/client/local.c). The gateway cuts the reply at these places, and sends
 * each command to the next node. The client gets the pieces and the new replies
 * in order, which together are the reply of its EXEC. */
#include "gateway/logic/private.h"

#include <string.h>

/* A call whose reply is these bytes. NULL: out of memory. */
static struct call *piece_new(struct bytes text)
{
    struct call *call = call_new(1, &text);

    if (call != NULL) {
        call->role = CALL_LOCAL;
    }
    return call;
}

/* The call for the place of a queued command. NULL: out of memory. */
static struct call *substitute_new(const struct caller *c,
                                   const struct call *queued)
{
    struct call *call;

    /* A subscriber could get a message between two pieces. */
    if (queued->administers || !list_is_empty(&c->settings.subscribed)) {
        return piece_new(bytes_of("-UNKNOWN the transaction was applied, but "
                                  "the reply of this command is lost\r\n"));
    }
    call = call_copy(queued);
    if (call != NULL) {
        call->role = CALL_PLAIN;
        call->holds_writes = true;
        call->is_setting = call->drops_reply = false;
    }
    return call;
}

static bool add(struct list *calls, struct call *call)
{
    if (call != NULL) {
        list_append(calls, &call->link);
    }
    return call != NULL;
}

/* Append no call if the reply is complete. False: out of memory. */
static bool split(const struct caller *c, struct bytes reply, struct list *out)
{
    size_t size =
        reply.size - resp_elements(reply).size; /* of the next piece */
    bool is_done = true;

    if (size == reply.size) {
        return true;
    }
    LIST_FOR_EACH (struct call, call, &c->settings.transaction, link) {
        size_t n =
            resp_skip(bytes_after(reply, size), call->role != CALL_MULTI);

        if (call_runs_after_exec(call)) {
            is_done &= add(out, piece_new((struct bytes){reply.data, size})) &&
                       add(out, substitute_new(c, call));
            reply = bytes_after(reply, size + n);
            size = 0;
        } else {
            size += n;
        }
    }
    return is_done && (list_is_empty(out) || add(out, piece_new(reply)));
}

void locals_answer(struct caller *c, struct bytes reply)
{
    struct call *exec = caller_first(c);
    struct list calls = {NULL, NULL};
    bool is_done = exec->drops_reply || split(c, reply, &calls);

    exec->drops_reply |= !list_is_empty(&calls) || !is_done;
    caller_answer(c, reply);
    while (!list_is_empty(&calls)) {
        struct call *call = LIST_ITEM(calls.last, struct call, link);

        list_remove(&calls, &call->link);
        call->waiting_ms = gateway_now_ms(c->gateway);
        caller_insert(c, NULL, call);
    }
    if (!is_done || c->is_finished) {
        caller_finish(c, "memory");
    }
}
