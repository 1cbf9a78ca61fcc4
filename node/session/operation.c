/* The list of operations, and when each is polled. */
#include "node/session/operation.h"

#include <stdlib.h>

#include "node/session/core.h"

void operation_init(struct core *s)
{
    s->operations.due_ms = UINT64_MAX;
}

static struct operation *operation_of(struct list_link *link)
{
    return LIST_ITEM(link, struct operation, link);
}

void *operation_new(struct request *r, size_t size, operation_poll_cb poll,
                    operation_poll_cb cleanup)
{
    struct operation *o = calloc(1, size);
    if (o == NULL) {
        request_error(r, "ERR out of memory");
        return NULL;
    }
    o->request = r;
    o->poll = poll;
    o->cleanup = cleanup;
    o->due_ms = UINT64_MAX;
    list_prepend(&r->core->operations.all, &o->link);
    request_begin_operation(r, o);
    return o;
}

struct operation *operation_find(const struct core *s,
                                 const struct operation *after,
                                 operation_poll_cb poll)
{
    struct operation *o = operation_of(after != NULL ? after->link.next
                                                     : s->operations.all.first);
    while (o != NULL && o->poll != poll) {
        o = operation_of(o->link.next);
    }
    return o;
}

void operation_free(struct operation *o)
{
    struct core *s = o->request->core;
    list_remove(&s->operations.all, &o->link);
    if (o->cleanup != NULL) {
        o->cleanup(o);
    }
    free(o);
}

uint64_t operations_count(const struct core *s)
{
    uint64_t n = 0;
    LIST_FOR_EACH (struct operation, o, &s->operations.all, link) {
        n++;
    }
    return n;
}

void operation_due(struct operation *o, uint64_t ms)
{
    struct core *s = o->request->core;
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

void operations_poll(struct core *s, bool all)
{
    uint64_t now = core_now_ms(s);
    struct operation *next;
    for (struct operation *o = operation_of(s->operations.all.first); o != NULL;
         o = next) {
        next = operation_of(o->link.next);
        if (all || o->due_ms <= now) {
            o->poll(o);
        }
    }
    s->operations.due_ms = UINT64_MAX;
    LIST_FOR_EACH (struct operation, o, &s->operations.all, link) {
        if (o->due_ms < s->operations.due_ms) {
            s->operations.due_ms = o->due_ms;
        }
    }
}

void operations_timer(struct core *s)
{
    uint64_t paused_ms = node_io_paused_ms(&s->io);
    bool has_paused = paused_ms != s->operations.paused_ms;

    s->operations.paused_ms = paused_ms;
    if (has_paused || core_now_ms(s) >= s->operations.due_ms) {
        operations_poll(s, has_paused);
    }
}
