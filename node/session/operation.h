/* An operation is the state of a request that waits for something other than a
 * read or a write, such as WAIT, SAVE or a change of members.
 *
 * Such a request begins when it is first in its session, and later requests
 * begin after its reply, so commands take effect in the order sent. The
 * operation's `poll` is called when the role, term or leader changes, when this
 * node is about to exit, and at due_ms. The operation ends with the reply, or
 * when the client disconnects.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_OPERATION_H
#define NODE_SESSION_OPERATION_H

#include "node/session/request.h"

typedef void (*operation_poll_cb)(struct operation *o);

/* A command embeds this as the first member of its own state struct. */
struct operation {
    struct list_link link; /* in the list of all operations, newest first */
    struct request *request;
    operation_poll_cb poll;
    /* Releases the resources of the command's state; may be NULL. */
    operation_poll_cb cleanup;
    /* When to poll the operation next; UINT64_MAX: only after an event. */
    uint64_t due_ms;
};

struct operation_list {
    struct list all;
    uint64_t due_ms;    /* earliest due_ms of all operations */
    uint64_t paused_ms; /* node_io_paused_ms at the last operations_timer */
};

void operation_init(struct core *s);
/* Make r wait as an operation (REQUEST_OPERATING). Returns a zeroed struct of
 * `size` bytes whose first member is the struct operation. If out of memory,
 * answers r with an error and returns NULL. */
void *operation_new(struct request *r, size_t size, operation_poll_cb poll,
                    operation_poll_cb cleanup);
/* Free an operation without answering its request. */
void operation_free(struct operation *o);
/* Complete the request, whose reply has been written, and free o. */
void operation_done(struct operation *o);
/* Poll the operation at this time of core_now_ms. */
void operation_due(struct operation *o, uint64_t ms);
/* Find the next operation whose callback is `poll`, starting after `after`, or
 * at the start of the list if `after` is NULL. Returns NULL if there is
 * none. */
struct operation *operation_find(const struct core *s,
                                 const struct operation *after,
                                 operation_poll_cb poll);
uint64_t operations_count(const struct core *s);
/* Poll all operations, or only those that are due. */
void operations_poll(struct core *s, bool all);
/* Poll the operations that are due; after a pause of this process, all. */
void operations_timer(struct core *s);

#endif
