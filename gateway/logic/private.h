/* The state of the gateway's logic, and what its files call of each other. */
#ifndef GATEWAY_LOGIC_PRIVATE_H
#define GATEWAY_LOGIC_PRIVATE_H

#include "gateway/logic/gateway.h"
#include "node/client/table.h"
#include "node/command/stamp.h"
#include "node/resp/resp.h"
#include "node/session/link_frame.h"

/* ---- call.c: one request of a client ---- */

enum call_role {
    CALL_PLAIN,
    CALL_MULTI,
    CALL_QUEUED,
    CALL_EXEC,
    CALL_DISCARD,
    CALL_WATCH,
    CALL_UNWATCH,
    CALL_REFUSED, /* its argument is the error, which the node returns */
    CALL_LOCAL,   /* its argument is the reply */
    CALL_FINAL    /* likewise, and the connection then ends */
};

struct call {
    struct list_link link;
    const struct command *command; /* NULL: unknown */
    enum call_role role;
    bool is_write; /* it needs a stamp */
    /* Its reply may not be kept, so it can only be repeated if no later write
     * has run. Later writes wait until it is answered. */
    bool holds_writes;
    bool is_blocking;
    bool is_setting;    /* see settings_note */
    bool is_single_try; /* it has no stamp, and must not be repeated */
    bool drops_reply;
    bool was_sent;
    bool is_in_doubt; /* it may have run on a link that is lost */
    bool has_lost_link;
    uint16_t slot;
    uint64_t session, sequence; /* of its stamp; 0: it has no slot */
    uint64_t first_ms;    /* since when it is the first call of its client */
    uint64_t waiting_ms;  /* since when it counts against wait_ms */
    struct buffer stored; /* its reply from the slot; empty: none */
    uint32_t argc;
    size_t size;
    uint8_t args[]; /* as bulk strings of RESP */
};

/* What the requests so far imply for the next one. */
struct call_context {
    bool is_in_multi;
    bool multi_writes, multi_sets;
    bool is_muted, skips_reply; /* by CLIENT REPLY */
};

/* A plain call with a copy of argv; the caller frees it. NULL: out of memory.
 */
struct call *call_new(uint32_t argc, const struct bytes *argv);
/* A call with a role and one argument. */
struct call *call_new_text(enum call_role role, const char *text);
/* The call for the next request of a client. Updates the context. */
struct call *call_classify(struct call_context *context, uint32_t argc,
                           const struct bytes *argv);
/* NULL is allowed. */
void call_free(struct call *call);
/* Whether it subscribes or unsubscribes. */
bool call_is_pubsub(const struct call *call);
/* Take the next argument from what is left of `args`. False: there is none. */
bool call_next_arg(struct bytes *rest, struct bytes *arg);

static inline struct bytes call_args(const struct call *call)
{
    return (struct bytes){call->args, call->size};
}

static inline size_t call_memory(const struct call *call)
{
    return sizeof *call + call->size;
}

/* ---- settings.c: the state of a connection, by its answered calls ---- */

enum setting {
    SETTING_LOGIN,
    SETTING_PROTOCOL,
    SETTING_DATABASE,
    SETTING_NAME,
    SETTING_LIB_NAME,
    SETTING_LIB_VERSION,
    SETTING_READONLY,
    N_SETTINGS
};

/* A zeroed one is that of a new connection. */
struct settings {
    struct call *calls[N_SETTINGS]; /* that restore them; NULL: the default */
    struct table subscriptions;
    struct list subscribed;  /* oldest first */
    struct list transaction; /* MULTI, and the calls that it has queued */
    bool is_aborted, is_watching, is_monitor, resp3, has_written;
    uint64_t memory;
};

struct caller;
struct node;

/* Apply a call with its reply, and take ownership of it. False: out of memory.
 */
bool settings_note(struct settings *s, struct call *call, struct bytes reply);
/* Send all but the login to a node. Returns the number of frames, of which the
 * last *n_optional may fail. */
uint64_t settings_restore(const struct caller *c, struct node *node,
                          uint64_t *n_optional);
void settings_clear(struct settings *s);

/* ---- nodes.c: the links, and the choice of the active one ---- */

struct node {
    char address[ADDRESS_TEXT_MAX + 1]; /* "": this number is free */
    bool is_endpoint;
    bool has_socket; /* the owner's */
    enum { NODE_DOWN, NODE_CONNECTING, NODE_UP } state;
    struct buffer in, out;
    /* Of its last status. */
    uint8_t flags;
    uint64_t term, cluster, request_max;
    uint64_t heard_ms, status_ms;
    bool is_asked; /* it has not answered a ping */
    uint64_t asked_ms;
    uint64_t retry_ms, delay_ms;
    uint64_t n_frames, n_bytes; /* sent on this connection */
    bool has_complained;        /* in the server log, since it was up */
    /* It was left for its silence, and is not chosen again as leader of that
     * term before this time. */
    uint64_t avoided_term, avoided_ms;
};

/* Append a frame whose arguments are encoded, or one with a single argument. */
void node_put(struct node *node, const struct link_head *head, uint32_t argc,
              struct bytes args);
void node_put_text(struct node *node, const struct link_head *head,
                   struct bytes text);
/* Whether the node's limits for connections without a login allow more. */
bool node_has_budget(const struct node *node);
void nodes_timer(struct gateway *g);
/* Open and close connections, and send. */
void nodes_flush(struct gateway *g);

/* ---- lease.c: the session in the cluster, and its slots ---- */

struct lease {
    uint64_t session; /* 0: none */
    uint32_t epoch;
    uint64_t last_sequence;
    bool is_wanted;
    bool is_current; /* the active link has this epoch */
    int change;      /* in progress, as in struct stamp_change; 0: none */
    uint64_t asked_ms, renewed_ms;
    uint64_t large_bytes; /* of replies that slots have kept since then */
    /* The last change has failed with this error, and is repeated then. */
    struct buffer refusal;
    uint64_t retry_ms;
    bool lacks_slots;
    unsigned n_used; /* slots from here on were never taken */
    unsigned n_free;
    uint16_t free[STAMP_SLOTS];
    struct call *calls[STAMP_SLOTS];
};

/* Whether writes can be sent. If not, all callers are woken when they can. */
bool lease_is_ready(struct gateway *g);
/* Give a call a stamp. False: no slot is free; all callers are woken later. */
bool lease_take_slot(struct gateway *g, struct call *call);
void lease_release_slot(struct gateway *g, struct call *call);
/* Whether a reply says that the session of its call has ended. */
bool lease_note_reply(struct gateway *g, const struct call *call,
                      struct bytes reply);
void lease_link_lost(struct gateway *g);
/* LINK_STORED or LINK_CHANGED. */
void lease_frame(struct gateway *g, const struct link_head *head,
                 struct bytes body);
/* Send a change if one is due. */
void lease_flush(struct gateway *g);

/* ---- caller.c: a client; dispatch.c: its calls on the active link ---- */

struct caller {
    struct gateway *gateway;
    void *ctx;
    struct list_link link, dirty_link;
    bool is_dirty;
    bool input_ended, is_finished, is_evicted;
    char address[64];
    struct resp_parser parser;
    struct call_context context;
    struct buffer in, out;
    struct list calls; /* unanswered */
    uint64_t call_bytes;
    uint64_t counted;     /* part of the gateway's memory */
    uint64_t progress_ms; /* of the last reply of a node */
    struct settings settings;
    uint64_t position; /* it has all messages through this entry */
    unsigned n_in_doubt;
    /* On the active link. */
    enum { CALLER_DETACHED, CALLER_OPENED, CALLER_RESTORED } stage;
    struct table_link by_id; /* the hash is its id; unless detached */
    struct call *unsent;     /* the first such call; or NULL */
    uint64_t n_sent, n_sent_writes, n_holding, sent_bytes;
    uint64_t n_restoring, n_optional; /* see settings_restore */
    uint64_t n_unreported;            /* bytes for LINK_READ */
    bool has_sent_end;
};

void caller_wake(struct caller *c);
/* Drop its calls, and end it after its present output. reason: for the server
 * log; NULL: the client expects it. */
void caller_finish(struct caller *c, const char *reason);
/* Whether no further request of it is accepted. */
bool caller_is_ending(const struct caller *c);
/* Answer the first call, which is not on the link. */
void caller_answer(struct caller *c, struct bytes reply);
/* Update the memory of the gateway, and enforce its limit. */
void caller_count(struct caller *c);

/* Send what can be sent, and answer what needs no node. */
void dispatch_run(struct caller *c);
/* A frame about a client, from the active link. */
void dispatch_frame(struct gateway *g, const struct link_head *head,
                    struct bytes body);
/* Take the client off the active link, if it is on it. */
void dispatch_detach(struct caller *c);
/* The active link is lost; it was last heard at this time. */
void dispatch_link_lost(struct caller *c, uint64_t heard_ms);
/* No earlier try can run any more, and the calls have their stored replies. */
void dispatch_resolve(struct caller *c);
/* Fail the calls that have waited for wait_ms. */
void dispatch_expire(struct caller *c);
/* Tell the node how much the client has read, if that is due. */
void dispatch_report_read(struct caller *c);

/* ---- gateway.c ---- */

struct gateway {
    struct gateway_options options;
    struct gateway_io io;
    struct gateway_stats stats;
    bool is_stopping;
    bool wakes_all;
    uint64_t tick_ms, expiry_ms; /* the next ones */
    struct list callers, dirty;
    struct table by_id;
    uint64_t last_id;
    uint64_t n_sent, sent_bytes; /* unanswered on the active link */
    bool lacks_window;
    struct node nodes[GATEWAY_NODES_MAX];
    struct node *active;                   /* or NULL */
    uint64_t served_ms;                    /* when it was last ready */
    uint64_t silence_ms, silence_until_ms; /* see silence_limit_ms */
    uint64_t cluster, request_max;         /* 0: unknown */
    struct lease lease;
};

static inline uint64_t gateway_now_ms(const struct gateway *g)
{
    return g->io.base.now_ms(g->io.base.ctx);
}

/* The active node if it takes requests; else NULL. */
static inline struct node *gateway_serving(const struct gateway *g)
{
    return g->active != NULL && (g->active->flags & LINK_READY) != 0 ? g->active
                                                                     : NULL;
}

static inline struct call *caller_first(const struct caller *c)
{
    return LIST_ITEM(c->calls.first, struct call, link);
}

static inline struct call *call_after(const struct call *call)
{
    return LIST_ITEM(call->link.next, struct call, link);
}

#endif
