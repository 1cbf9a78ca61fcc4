/* The state of the gateway's logic, and the functions that its files share.
 * gateway/README.md explains the words. */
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
    CALL_REFUSED, /* the node must answer with the argument as an error */
    CALL_LOCAL,   /* the gateway answers with the argument */
    CALL_FINAL    /* likewise, and the connection then ends */
};

struct call {
    struct list_link link;
    const struct command *command; /* NULL: unknown */
    enum call_role role;
    bool is_write; /* the call needs a stamp */
    /* Later writes wait until this call is answered. The cluster may store no
     * reply for it, and a repetition after a later write would be wrong. */
    bool holds_writes;
    bool is_blocking;
    bool is_setting;    /* it changes the state of the connection */
    bool is_single_try; /* it has no stamp, and must not be repeated */
    bool administers;   /* it changes users, options, members or clients */
    bool drops_reply;
    bool was_sent;
    bool is_in_doubt; /* it may have run on a lost link */
    bool has_lost_link;
    uint16_t slot;
    uint64_t session, sequence; /* of its stamp; 0: it has no slot */
    uint64_t first_ms;    /* when it became the first call of its client */
    uint64_t waiting_ms;  /* when its time limit of wait_ms began */
    struct buffer stored; /* its reply from the slot; empty: none */
    uint32_t argc;
    size_t size;
    uint8_t args[]; /* as bulk strings of RESP */
};

/* The state of a connection after all its requests, also unanswered ones. */
struct call_context {
    bool is_in_multi;
    bool multi_writes, multi_holds; /* for is_write and holds_writes of EXEC */
    bool is_muted, skips_reply;     /* by CLIENT REPLY */
};

/* A plain call with a copy of argv; the caller frees it. NULL: out of memory.
 */
struct call *call_new(uint32_t argc, const struct bytes *argv);
/* The same with a role and one argument. */
struct call *call_new_text(enum call_role role, const char *text);
/* The same for the next request of a client. Updates the context. */
struct call *call_classify(struct call_context *context, uint32_t argc,
                           const struct bytes *argv);
/* The same in place of a request that the gateway refuses. */
struct call *call_new_refusal(const char *error, bool drops_reply);
/* NULL is allowed. */
void call_free(struct call *call);
/* Whether a transaction runs the call from the state of its node, like INFO. */
bool call_runs_after_exec(const struct call *call);
/* Whether the call subscribes or unsubscribes. */
bool call_is_pubsub(const struct call *call);
/* Take the next argument from `rest`, which begins as call_args. False: no
 * argument is left. */
bool call_next_arg(struct bytes *rest, struct bytes *arg);

static inline struct bytes call_args(const struct call *call)
{
    return (struct bytes){call->args, call->size};
}

static inline size_t call_memory(const struct call *call)
{
    return sizeof *call + call->size;
}

/* ---- settings.c: the state of a connection after its answered calls ---- */

enum setting {
    SETTING_LOGIN,
    SETTING_NAME, /* before the protocol, because HELLO 2 may restore it */
    SETTING_PROTOCOL,
    SETTING_DATABASE,
    SETTING_LIB_NAME,
    SETTING_LIB_VERSION,
    SETTING_READONLY,
    N_SETTINGS
};

/* A new connection has zeroed settings. */
struct settings {
    struct call *calls[N_SETTINGS]; /* restores each; NULL: the default */
    struct table subscriptions;
    struct list subscribed;  /* oldest first */
    struct list transaction; /* MULTI, and the calls that it has queued */
    bool is_aborted;         /* on the next link; see also shed.c */
    bool is_watching, is_monitor, resp3, has_written;
    uint64_t memory;
};

struct caller;
struct node;

/* Record the effect of an answered call on the connection. Takes ownership of
 * the call. False: out of memory. */
bool settings_note(struct settings *s, struct call *call, struct bytes reply);
/* Send all settings except the login to a node. Returns the number of frames.
 * An error in reply to one of the last *n_optional does not close the client.
 */
uint64_t settings_restore(const struct caller *c, struct node *node,
                          uint64_t *n_optional);
void settings_clear(struct settings *s);

/* ---- nodes.c: the links, and the choice of the active one ---- */

struct node {
    char address[ADDRESS_TEXT_MAX + 1]; /* "": this entry is unused */
    bool is_endpoint;
    bool has_socket; /* the owner was told to connect, not yet to disconnect */
    enum { NODE_DOWN, NODE_CONNECTING, NODE_UP } state;
    struct buffer in, out;
    /* From the node's last LINK_STATUS. */
    uint8_t flags;
    uint64_t term, cluster, cluster_name, request_max;
    uint64_t heard_ms, status_ms; /* of its last bytes; of its last status */
    bool is_asked;                /* a ping is unanswered, since asked_ms */
    uint64_t asked_ms;
    uint64_t excused_ms; /* when a follower last reported this leader silent */
    uint64_t retry_ms, delay_ms;
    uint64_t n_frames, n_bytes; /* sent on this connection */
    bool has_complained;        /* its present failure is in the server log */
    /* The gateway has left this node because it was silent. As leader of that
     * term, the node is not preferred before this time. */
    uint64_t avoided_term, avoided_ms;
};

/* Queue a frame for a node. args: argc bulk strings of RESP. */
void node_put(struct node *node, const struct link_head *head, uint32_t argc,
              struct bytes args);
/* Queue a frame with one argument. */
void node_put_text(struct node *node, const struct link_head *head,
                   struct bytes text);
/* Append encoded arguments that the argc of the last node_put has counted. */
void node_put_more(struct node *node, struct bytes args);
/* Whether more frames may be sent. A node limits a link until one of its
 * clients has logged in. */
bool node_has_budget(const struct node *node);
void nodes_timer(struct gateway *g);
/* Open and close connections, and send the queued frames. */
void nodes_flush(struct gateway *g);

/* ---- lease.c: the session in the cluster, and its slots ---- */

struct lease {
    uint64_t session; /* 0: none */
    uint32_t epoch;
    uint64_t last_sequence;
    bool is_wanted;  /* a client has written or subscribed */
    bool is_current; /* the active link has this epoch */
    int change;      /* the kind of stamp_change in progress; 0: none */
    uint64_t asked_ms, renewed_ms;
    uint64_t large_bytes; /* of large replies stored since asked_ms */
    /* The error of the last change, which is repeated at retry_ms. */
    struct buffer refusal;
    uint64_t retry_ms;
    bool lacks_slots; /* a write waits for a free slot */
    unsigned n_used;  /* slots from here on were never taken */
    unsigned n_free;
    uint16_t free[STAMP_SLOTS];
    struct call *calls[STAMP_SLOTS];
};

/* Whether writes can be sent. If not, the session is opened or renewed, and all
 * callers are woken afterwards. */
bool lease_is_ready(struct gateway *g);
/* Give a call a stamp. is_pipelined: its client has another write on the link.
 * False: the call must wait for a slot; its caller is woken later. */
bool lease_take_slot(struct gateway *g, struct call *call, bool is_pipelined);
void lease_release_slot(struct gateway *g, struct call *call);
/* Note the reply to a stamped call. True: the call has not run, because its
 * session has ended. */
bool lease_note_reply(struct gateway *g, const struct call *call,
                      struct bytes reply);
void lease_link_lost(struct gateway *g);
/* Handle LINK_STORED or LINK_CHANGED. */
void lease_frame(struct gateway *g, const struct link_head *head,
                 struct bytes body);
/* Open, renew or close the session if that is due. */
void lease_flush(struct gateway *g);

/* ---- memory.c and shed.c: the limit of all clients ---- */

struct caller_memory {
    uint64_t bytes;             /* in gateway_stats.memory */
    uint64_t write_reply_bytes; /* the part in gateway.write_reply_bytes */
    uint64_t changed_ms;
    bool cannot_shed; /* shed_request has failed since that change */
};

void memory_count(struct caller *c);
/* Count a client. Above the limit, refuse requests or close any clients. */
void memory_enforce(struct caller *c);
/* Free the copy of an open transaction, or refuse one large request with this
 * error. False: the client has neither. */
bool shed_request(struct caller *c, const char *error);

/* ---- caller.c: a client; dispatch.c: its calls on the active link ---- */

struct caller {
    struct gateway *gateway;
    void *ctx;
    struct list_link link, dirty_link;
    bool is_dirty;
    bool input_ended, is_finished, is_evicted;
    bool has_eof;         /* the client has closed its side */
    bool has_write_reply; /* `out` may contain the reply to a write */
    char address[64];
    struct resp_parser parser;
    struct call_context context;
    struct buffer in, out;
    struct list calls; /* unanswered */
    uint64_t call_bytes;
    struct caller_memory memory;
    uint64_t progress_ms; /* when a node last answered one of its calls */
    struct settings settings;
    uint64_t position; /* it has all messages through this log index */
    unsigned n_in_doubt;
    /* On the active link. */
    enum { CALLER_DETACHED, CALLER_OPENED, CALLER_RESTORED } stage;
    struct table_link by_id; /* the hash is its id; unless detached */
    struct call *unsent;     /* the first call not on the link; or NULL */
    uint64_t n_sent, n_sent_writes, n_holding, sent_bytes;
    uint64_t n_restoring, n_optional; /* see settings_restore */
    uint64_t restoring_bytes; /* of its transaction; in gateway.sent_bytes */
    uint64_t n_unreported;    /* bytes for LINK_READ */
    bool has_sent_end;
    enum link_input sent_input; /* in the last LINK_EOF */
};

/* Let the next flush send and serve for this client. */
void caller_wake(struct caller *c);
/* Drop the calls of a client, and close it once its output is sent. reason: for
 * the server log; NULL: the client expects the end, so nothing is logged. */
void caller_finish(struct caller *c, const char *reason);
/* Whether the gateway reads no further requests of this client. */
bool caller_is_ending(const struct caller *c);
/* Answer the first call, which is not on the link. */
void caller_answer(struct caller *c, struct bytes reply);
/* Answer the incomplete request with an error, and discard the rest of it.
 * False: that is impossible. */
bool caller_refuse_input(struct caller *c, const char *error);
/* Free the input of a finished client. */
void caller_drop_input(struct caller *c);

/* Send the calls that may be sent, and answer the calls that need no node. */
void dispatch_run(struct caller *c);
/* Handle a frame about a client, from the active link. */
void dispatch_frame(struct gateway *g, const struct link_head *head,
                    struct bytes body);
/* Remove the client from the active link; its calls count as unsent again. */
void dispatch_detach(struct caller *c);
/* The active link is lost. served_ms: when its node was last known to serve. */
void dispatch_link_lost(struct caller *c, uint64_t served_ms);
/* Answer the calls in doubt that have run, and let the others be sent again.
 * Call it when the old epoch has ended and the stored replies have arrived. */
void dispatch_resolve(struct caller *c);
/* Fail the calls that have waited for wait_ms. */
void dispatch_expire(struct caller *c);
/* Tell the node how much the client has read, if that is due. */
void dispatch_report_read(struct caller *c);

/* ---- locals.c: INFO and the like in a transaction ---- */

/* Answer the first call, an EXEC, with its stored reply. This may insert calls
 * before the client's other calls, none of which may be on the link. */
void locals_answer(struct caller *c, struct bytes reply);

/* ---- gateway.c ---- */

struct gateway {
    struct gateway_options options;
    struct gateway_io io;
    struct gateway_stats stats;
    bool is_stopping;
    bool wakes_all;
    uint64_t tick_ms, expiry_ms; /* the last timer; the next dispatch_expire */
    uint64_t write_reply_bytes;  /* a part of stats.memory */
    uint64_t refusal_log_ms;     /* no refusal is logged before this time */
    struct list callers, dirty;
    struct table by_id;
    uint64_t last_id;
    uint64_t n_sent, sent_bytes; /* unanswered on the active link */
    bool lacks_window;           /* a call waits until sent_bytes falls */
    struct node nodes[GATEWAY_NODES_MAX];
    struct node *active; /* or NULL */
    uint64_t served_ms;  /* when the active node was last ready */
    uint64_t silence_ms, silence_until_ms; /* see silence_limit_ms */
    uint64_t cluster, request_max;         /* 0: unknown */
    uint64_t cluster_name;                 /* its hash */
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
