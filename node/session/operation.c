/* Operations: requests that wait for something other than a read or a write.
 *
 * Such a request begins when it is first in its session, and later requests
 * begin after its reply, so that a client sees its program order. Its operation
 * is polled on events.changed and events.drained, and when it is due. It ends
 * with the reply, or when the client disconnects. */
#include "node/service/private.h"

#include <stdlib.h>

void operation_init(struct service *s)
{
    s->operations.due_ms = UINT64_MAX;
}

int operation_new(struct request *r, operation_poll_cb poll,
                  struct operation **out)
{
    struct service *s = r->service;
    struct operation *o = calloc(1, sizeof *o);
    if (o == NULL) {
        return ERR_NOMEM;
    }
    o->request = r;
    o->poll = poll;
    o->due_ms = UINT64_MAX;
    o->next = s->operations.first;
    if (s->operations.first != NULL) {
        s->operations.first->previous = o;
    }
    s->operations.first = o;
    r->operation = o;
    r->state = REQUEST_OPERATING;
    request_untime(r); /* operations have their own limits */
    *out = o;
    return 0;
}

void operation_free(struct operation *o)
{
    struct service *s = o->request->service;
    if (o->previous != NULL) {
        o->previous->next = o->next;
    } else {
        s->operations.first = o->next;
    }
    if (o->next != NULL) {
        o->next->previous = o->previous;
    }
    if (o->cleanup != NULL) {
        o->cleanup(o);
    }
    o->request->operation = NULL;
    free(o);
}

uint64_t operations_count(const struct service *s)
{
    uint64_t n = 0;
    for (const struct operation *o = s->operations.first; o != NULL;
         o = o->next) {
        n++;
    }
    return n;
}

void operation_due(struct operation *o, uint64_t ms)
{
    struct service *s = o->request->service;
    o->due_ms = ms;
    if (ms < s->operations.due_ms) {
        s->operations.due_ms = ms;
    }
}

void operation_done(struct operation *o)
{
    struct request *r = o->request;
    operation_free(o);
    request_done(r);
}

void operations_poll(struct service *s, bool all)
{
    uint64_t now = service_now_ms(s);
    struct operation *next;
    for (struct operation *o = s->operations.first; o != NULL; o = next) {
        next = o->next;
        if (all || o->due_ms <= now) {
            o->poll(o);
        }
    }
    s->operations.due_ms = UINT64_MAX;
    for (struct operation *o = s->operations.first; o != NULL; o = o->next) {
        if (o->due_ms < s->operations.due_ms) {
            s->operations.due_ms = o->due_ms;
        }
    }
}
