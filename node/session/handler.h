/* What a command does that is not a plain read or write.
 *
 * node/service/submit.c finds the handler of a command and calls `submit`. A
 * request that this creates carries a handler, through which node/session calls
 * the layers above. Unused callbacks are NULL. node/service/README.md shows how
 * to add one.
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
    /* The command has arrived and was checked; argv is borrowed. Answer it or
     * queue it (queue.h). NULL: queue it as REQUEST_LATER with this handler. */
    void (*submit)(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv);

    /* REQUEST_LOCAL, first in its session: append the reply to the output. */
    void (*run)(const struct request *r);

    /* REQUEST_LATER, first in its session: answer it, park it (operation_new),
     * or call request_ask or request_skip_barrier. */
    void (*begin)(struct request *r);
    /* REQUEST_LATER, after one of the last two: answer, propose or block it.
     * Returns false to be called again when forward_has_ids, or after
     * session_has_space has failed. */
    bool (*confirmed)(struct request *r);

    /* REQUEST_READ, confirmed and first in its session, or a REQUEST_LATER that
     * `confirmed` leaves REQUEST_READY: append the reply to the output. If
     * env->due is set, it is dropped and the read is repeated. True: it is
     * dropped too, as long_read_begin has taken the request. */
    bool (*read)(struct request *r, struct command_env *env);
    /* REQUEST_WRITE: call forward_add, and return its result. */
    int (*propose)(struct request *r);
    /* REQUEST_READ or REQUEST_WRITE: as session_reply_cost, if a write of this
     * size may come first. NULL: estimated from the arguments. */
    uint64_t (*reply_cost)(const struct request *r, uint64_t written);

    /* A write of forward_add_own. Whether this reply from the leader answers it
     * before it is applied here; NULL: any does. */
    bool (*is_final)(struct bytes reply);
    /* Its time limit has passed. True: the limit starts again. */
    bool (*overdue)(struct request *r);
    /* It has its reply in r->reply, and is freed next. Must not add a write. */
    void (*answered)(struct request *r);

    /* The reply is in the output from this offset on, not yet in RESP3. */
    void (*delivered)(const struct request *r, size_t from);
    /* Free r->ctx. The session may be closed already. */
    void (*release)(struct request *r);

    /* Answer also while a snapshot is loaded, because health checks would end
     * the node. */
    bool passes_snapshot;
    /* Answer also while a script, an entry or a read has paused. The callbacks
     * must not use machine_store. */
    bool passes_work;
    bool pushes; /* its replies are sent also after CLIENT REPLY OFF */
};

#endif
