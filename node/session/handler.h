/* A handler is the set of callbacks that implements a command which is not a
 * plain read or write of keys, such as WAIT, AUTH or BLPOP.
 *
 * node/service/submit.c finds the handler of a command and calls `submit`. The
 * request that `submit` creates points to a handler, through which node/session
 * calls the higher layers. Unused callbacks are NULL. node/service/README.md
 * shows how to add a handler.
 *
 * Thread: the loop. No callback may call advance_all. */
#ifndef NODE_SESSION_HANDLER_H
#define NODE_SESSION_HANDLER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/command/command.h"

struct request;
struct session;

struct handler {
    /* Called when the command has arrived and passed its checks; argv is
     * borrowed. Must answer the command or queue it (queue.h). If NULL, the
     * command is queued as a REQUEST_LATER with this handler. */
    void (*submit)(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv);

    /* Called when a REQUEST_LOCAL is first in its session. Must append the
     * reply to the session's output. */
    void (*run)(const struct request *r);

    /* Called when a REQUEST_LATER is first in its session. Must answer the
     * request, make it wait and be polled (operation_new), or call
     * request_await_read_barrier or request_skip_barrier. */
    void (*begin)(struct request *r);
    /* Called for a REQUEST_LATER after request_skip_barrier, or when the read
     * barrier (ReadIndex) of request_await_read_barrier is confirmed. Must
     * answer, propose or block the request. It may return false if
     * forward_has_ids or session_has_space is false, and is then called again
     * later. */
    bool (*confirmed)(struct request *r);

    /* Run a read and append its reply to the output. Called for a confirmed
     * REQUEST_READ that is first in its session, and for a REQUEST_LATER that
     * `confirmed` has left in REQUEST_READY. If the read sets env->due (it met
     * a key that must expire first), the reply is dropped and the read is
     * repeated. Returns true if long_read_begin has taken over the request; the
     * reply is then dropped too. */
    bool (*read)(struct request *r, struct command_env *env);
    /* Called to begin a REQUEST_WRITE. Must call forward_add and return its
     * result. */
    int (*propose)(struct request *r);
    /* Set for a batch of plain writes that forward.c may replace by single
     * requests. Called for each of those before it is sent; may answer it. */
    void (*split)(struct request *part);
    /* Estimate the size of the reply of a read or write, like
     * session_reply_cost. `written` is the size of the largest write that may
     * be applied before r. If NULL, the size is estimated from the
     * arguments. */
    uint64_t (*reply_cost)(const struct request *r, uint64_t written);

    /* The next three are for writes that this node issues itself
     * (forward_add_own). is_final: whether this reply from the leader completes
     * the write, without waiting until this node applies the entry. If NULL,
     * every reply does. */
    bool (*is_final)(struct bytes reply);
    /* Called when the write's time limit has passed. Returns true to restart
     * the limit instead of expiring the write. */
    bool (*overdue)(struct request *r);
    /* Called when the write's reply is in r->reply, just before r is freed.
     * Must not add another write. */
    void (*answered)(struct request *r);
    /* The client for which the node has issued such a write, or NULL. */
    const struct session *(*client)(const struct request *r);

    /* Called when the reply has been appended to the session's output at offset
     * `from`, before it is converted to RESP3. */
    void (*delivered)(const struct request *r, size_t from);
    /* Free r->ctx. The session may be closed already. */
    void (*release)(struct request *r);

    /* Run the command even while this node loads a snapshot. Otherwise a health
     * check would get no answer, and the node might be restarted. */
    bool runs_while_loading;
    /* Run the command even while a script, a log entry or a long read is paused
     * halfway. The callbacks must then not use machine_store. */
    bool runs_during_long_work;
    /* The request stands for several commands; `delivered` counts them. */
    bool has_parts;
    /* The node has added the request, so it has no reply. An error must end the
     * link of the gateway. */
    bool is_silent;
    bool counts_at_reply; /* in INFO, instead of at its arrival */
    bool pushes; /* Send the command's replies even after CLIENT REPLY OFF. */
};

#endif
