/* Operations: requests that wait for something other than a read or a write.
 *
 * Such a request begins when it is first in its session, and later requests
 * begin after its reply, so that a client sees its program order. Its operation
 * is polled on events.changed and events.drained, and when it is due. It ends
 * with the reply, or when the client disconnects.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_OPERATION_H
#define NODE_SESSION_OPERATION_H

#include "node/session/request.h"

typedef void (*operation_poll_cb)(struct operation *o);

/* The first member of a struct with the state of its command. */
struct operation {
    struct list_link link; /* in the core, newest first */
    struct request *request;
    operation_poll_cb poll;
    operation_poll_cb cleanup; /* releases what that state refers to; or NULL */
    uint64_t due_ms;           /* UINT64_MAX: polled on events only */
};

struct operation_list {
    struct list all;
    uint64_t due_ms; /* earliest due_ms of all operations */
};

void operation_init(struct core *s);
/* Park r, which becomes REQUEST_OPERATING. Returns a zeroed struct of this size
 * that begins with its operation. NULL: out of memory; r has been answered. */
void *operation_new(struct request *r, size_t size, operation_poll_cb poll,
                    operation_poll_cb cleanup);
/* Free an operation without answering its request. */
void operation_free(struct operation *o);
/* Complete the request, whose reply has been written, and free o. */
void operation_done(struct operation *o);
/* Poll the operation at this time of core_now_ms. */
void operation_due(struct operation *o, uint64_t ms);
/* The first operation with this poll after `after`, or of all if that is NULL.
 * NULL: there is none. */
struct operation *operation_find(const struct core *s,
                                 const struct operation *after,
                                 operation_poll_cb poll);
uint64_t operations_count(const struct core *s);
/* Poll all operations, or only those that are due. */
void operations_poll(struct core *s, bool all);

#endif
