/* Completes the reply to an EXEC that was recovered from the cluster after a
 * failover. That reply lacks the results of local commands, such as INFO, which
 * a node answers from its own state.
 *
 * A piece is a part of the reply between two such commands. */
#include "gateway/logic/locals.h"

#include "gateway/logic/answer.h"
#include "gateway/logic/state.h"

/* A call whose reply is these bytes. NULL: out of memory. */
static struct call *piece_new(struct bytes text)
{
    return call_new_text(CALL_LOCAL, text);
}

/* Whether the client could get a message between two pieces. Its pieces must
 * therefore not wait for a node. */
static bool gets_messages(const struct caller *c)
{
    return !list_is_empty(&c->settings.subscribed) ||
           !list_is_empty(&c->settings.tracking) ||
           !list_is_empty(&c->redirect.sources);
}

/* The call for the place of a queued command. NULL: out of memory. */
static struct call *substitute_new(const struct caller *c,
                                   const struct call *queued)
{
    if (queued->administers || gets_messages(c)) {
        return piece_new(bytes_of("-UNKNOWN the transaction was applied, but "
                                  "the reply of this command is lost\r\n"));
    }
    return call_copy_unqueued(queued);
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

/* Write and free the pieces. */
static void write_pieces(struct caller *c, struct list *pieces)
{
    while (!list_is_empty(pieces)) {
        struct call *piece = LIST_ITEM(list_pop(pieces), struct call, link);
        struct bytes rest = call_args(piece), text;

        (void)call_next_arg(&rest, &text);
        output_write_reply(c, text, NULL, true);
        call_free(piece);
    }
}

void locals_answer(struct caller *c, struct bytes reply)
{
    struct call *exec = caller_first(c);
    struct list calls = {NULL, NULL};
    bool is_done = exec->drops_reply || split(c, reply, &calls);

    if (!list_is_empty(&calls) || !is_done) {
        call_drop_reply(exec);
    }
    if (is_done && gets_messages(c)) {
        write_pieces(c, &calls); /* before the invalidations of this reply */
    }
    answer_first(c, reply);
    while (!list_is_empty(&calls)) {
        struct call *call = LIST_ITEM(calls.last, struct call, link);

        list_remove(&calls, &call->link);
        queue_insert(c, NULL, call, gateway_now_ms(c->gateway));
    }
    if (!is_done || caller_has_ended(c)) {
        ending_finish(c, "memory");
    }
}
