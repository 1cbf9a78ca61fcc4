/* The state of the gateway's logic. gateway/README.md explains the words, and
 * lists the layers.
 *
 * Every file may read all of it. Each part is changed only by the source of the
 * header that defines it. Except for `stats`, the other members never change.
 *
 * Thread: that of gateway.h, for all files of this folder. */
#ifndef GATEWAY_LOGIC_STATE_H
#define GATEWAY_LOGIC_STATE_H

#include "gateway/logic/attachment.h"
#include "gateway/logic/batch.h"
#include "gateway/logic/cached.h"
#include "gateway/logic/callers.h"
#include "gateway/logic/ending.h"
#include "gateway/logic/failover.h"
#include "gateway/logic/gate.h"
#include "gateway/logic/gather.h"
#include "gateway/logic/input.h"
#include "gateway/logic/lease.h"
#include "gateway/logic/memory.h"
#include "gateway/logic/nodes.h"
#include "gateway/logic/output.h"
#include "gateway/logic/pieces.h"
#include "gateway/logic/redirect.h"
#include "gateway/logic/returns.h"
#include "gateway/logic/settings.h"
#include "gateway/logic/ticker.h"
#include "gateway/logic/timeouts.h"
#include "gateway/logic/timing.h"
#include "gateway/logic/window.h"

/* A client, or a push-back client (returns.h). */
struct caller {
    struct gateway *gateway;
    void *ctx;
    bool is_push_back_client;
    char address[64], local[64]; /* its end and the gateway's end */
    uint64_t opened_ms;          /* by gateway_real_ms */
    struct callers_entry entry;
    struct ending ending; /* how far its connection has ended */
    struct input input;
    struct gate gate; /* whether it has sent the gateway's password */
    struct queue queue;
    struct batch batch;
    struct gather_share gather;   /* see gateway.gather */
    struct attachment attachment; /* its id and state on the link */
    struct pieces pieces;         /* large frames in transfer */
    struct output output;
    struct returns returns;   /* pops whose reply is not delivered yet */
    struct settings settings; /* login, database, subscriptions, ... */
    struct redirect redirect;
    struct memory_share memory;
    struct tracked_set *cached; /* cached.c */
};

struct gateway {
    struct gateway_options options;
    bool closes_overdue; /* see gateway_options.wait_ms */
    struct gateway_io io;
    struct gateway_stats stats;
    struct ticker ticker; /* the clock and its timer */
    struct callers callers;
    struct ending_total ending;
    struct timeout timeouts[N_TIMEOUTS];
    struct memory_total memory;
    struct returns_total returns;
    struct tracked_index cached; /* cached.c */
    struct redirect_table redirects;
    struct clusters clusters; /* which cluster is the own one */
    struct choice choice;     /* which node is active: gets all calls */
    struct route route;       /* for --route nearest */
    struct failover failover;
    struct attachment_table attachments;
    struct window window; /* what is unanswered on the link */
    struct gather gather; /* delays calls to send them together */
    struct gate_log gate_log;
    struct pieces_link pieces;
    struct lease lease; /* the gateway's session in the cluster */
    struct node nodes[GATEWAY_NODES_MAX];
    struct nodes_total nodes_total;
    struct slots slots; /* where that session stores replies */
};

static inline uint64_t gateway_real_ms(const struct gateway *g)
{
    return g->io.base.now_ms(g->io.base.ctx);
}

/* The clock of all time limits; see ticker.h. */
static inline uint64_t gateway_now_ms(const struct gateway *g)
{
    uint64_t now_ms = gateway_real_ms(g) - g->ticker.paused_ms;
    uint64_t limit_ms = g->ticker.due_ms - g->ticker.skipped_ms + LATE_MS;

    return now_ms < limit_ms ? now_ms : limit_ms;
}

static inline uint64_t gateway_n_ticks(const struct gateway *g)
{
    const struct ticker *t = &g->ticker;

    return t->n_ticks +
           (t->is_asleep ? (gateway_now_ms(g) - t->tick_ms) / TICK_MS : 0);
}

/* The active node if it takes requests; else NULL. */
static inline struct node *gateway_serving(const struct gateway *g)
{
    return g->choice.active != NULL &&
                   (g->choice.active->flags & LINK_READY) != 0
               ? g->choice.active
               : NULL;
}

static inline struct call *caller_first(const struct caller *c)
{
    return LIST_ITEM(c->queue.calls.first, struct call, link);
}

/* The memory of its unanswered calls and undelivered pops. */
static inline uint64_t caller_call_bytes(const struct caller *c)
{
    return c->queue.bytes + c->returns.bytes;
}

/* For how long no bytes have moved in either direction. */
static inline uint64_t caller_quiet_ms(const struct caller *c)
{
    return (gateway_n_ticks(c->gateway) - c->ending.heard_tick) * TICK_MS;
}

/* Whether it is finished or evicted. */
static inline bool caller_has_ended(const struct caller *c)
{
    return c->ending.gateway >= ENDING_FINISHED;
}

/* Whether the node demands a login that the client has not made. */
static inline bool caller_is_anonymous(const struct caller *c,
                                       const struct node *node)
{
    return (node->flags & LINK_NEEDS_LOGIN) != 0 &&
           c->settings.calls[SETTING_LOGIN] == NULL;
}

/* Whether the node has all its settings, so that calls can be sent. */
static inline bool caller_is_attached(const struct caller *c)
{
    return c->attachment.stage == CALLER_RESTORED &&
           c->attachment.n_restoring == 0;
}

#endif
