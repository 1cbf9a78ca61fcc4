/* Frees the memory of a client's requests, without closing the client. */
#include "gateway/logic/private.h"

#include <stdlib.h>

enum { SHED_BYTES_MIN = 16 * 1024 }; /* of a request that is refused */

static void replace(struct list *list, struct call *old, struct call *call)
{
    list_insert(list, &old->link, &call->link);
    list_remove(list, &old->link);
    call_free(old);
}

/* The node has the queued commands, so only a failover needs their arguments.
 * Those of settings and of commands about the node are also read after EXEC. */
static bool trim_transaction(struct settings *s)
{
    uint64_t before = s->memory;

    for (struct list_link *at = s->transaction.last; at != NULL;) {
        struct call *old = LIST_ITEM(at, struct call, link), *call;

        at = at->previous;
        if (old->size == 0) {
            break; /* the earlier calls are trimmed too */
        }
        if (old->role != CALL_QUEUED || old->is_setting ||
            call_runs_after_exec(old) ||
            (call = malloc(sizeof *call)) == NULL) {
            continue;
        }
        *call = (struct call){.command = old->command, .role = CALL_QUEUED};
        s->memory -= old->size;
        s->is_aborted = true;
        replace(&s->transaction, old, call);
    }
    return s->memory < before;
}

/* Refuse the newest large call that no node has seen. */
static bool refuse_unsent(struct caller *c, const char *error)
{
    struct call *old = LIST_ITEM(c->calls.last, struct call, link);

    while (old != NULL && !old->was_sent &&
           (old->size < SHED_BYTES_MIN ||
            (old->role != CALL_PLAIN && old->role != CALL_QUEUED))) {
        old = LIST_ITEM(old->link.previous, struct call, link);
    }
    return old != NULL && !old->was_sent && shed_call(c, old, error);
}

bool shed_call(struct caller *c, struct call *old, const char *error)
{
    struct call *call = call_new_refusal(error, old->drops_reply);

    if (call == NULL) {
        return false;
    }
    call->waiting_ms = old->waiting_ms;
    c->unsent = c->unsent == old ? call : c->unsent;
    c->call_bytes -= old->size - call->size;
    replace(&c->calls, old, call);
    return true;
}

bool shed_request(struct caller *c, const char *error)
{
    uint64_t input = buffer_size(&c->in);
    bool has_input = input >= SHED_BYTES_MIN;

    caller_wake(c);
    return (c->settings.memory >= SHED_BYTES_MIN &&
            trim_transaction(&c->settings)) ||
           (input < c->call_bytes && refuse_unsent(c, error)) ||
           (has_input && caller_refuse_input(c, error));
}
