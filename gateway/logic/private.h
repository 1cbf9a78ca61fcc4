/* The state of the gateway's logic, and the functions that its files share.
 * gateway/README.md explains the words. */
#ifndef GATEWAY_LOGIC_PRIVATE_H
#define GATEWAY_LOGIC_PRIVATE_H

#include "gateway/logic/gateway.h"
#include "node/command/tracked.h"
#include "node/command/stamp.h"
#include "node/resp/resp.h"
#include "node/wire/link_frame.h"

/* ---- call.c: one request of a client ---- */

enum call_role {
    CALL_PLAIN,
    CALL_MULTI,
    CALL_QUEUED,
    CALL_EXEC,
    CALL_DISCARD,
    CALL_WATCH,
    CALL_UNWATCH,
    CALL_BATCH,   /* stands for the calls in caller.batched */
    CALL_RETURN,  /* pushes elements back for a courier */
    CALL_REFUSED, /* the node must answer with the argument as an error */
    CALL_LOCAL,   /* the gateway answers with the argument */
    CALL_FINAL    /* likewise, and the connection then ends */
};

enum call_state {
    CALL_WAITING, /* it has had no effect, and has no slot */
    CALL_SENT,    /* on the active link */
    CALL_IN_DOUBT /* it may have run, and no reply will arrive */
};

struct call {
    struct list_link link;
    const struct command *command; /* NULL: unknown */
    enum call_role role;
    enum call_state state; /* see caller_set_state */
    bool is_write;         /* the call needs a stamp */
    /* Later writes wait until this call is answered. The cluster may store no
     * reply for it, and a repetition after a later write would be wrong. */
    bool holds_writes;
    bool is_blocking;
    bool is_setting;    /* it changes the state of the connection */
    bool is_single_try; /* it has no stamp, and must not be repeated */
    bool administers;   /* it changes users, options, members or clients */
    bool kills_script;
    bool drops_reply;
    bool was_sent;
    uint8_t db; /* in caller.taken: its database */
    uint16_t slot;
    uint16_t undo_code; /* of a pop (node/command/undo.h); else 0 */
    /* What CALL_RETURN pushes, or a call in caller.taken has taken. For an
     * unanswered EXEC: the number of its pops. */
    uint32_t n_elements;
    uint64_t session, sequence; /* of its stamp; 0: it has no slot */
    uint64_t first_ms;          /* real time at which it began to block */
    uint64_t waiting_ms;        /* when its time limit of wait_ms began */
    uint64_t reply_begin,
        reply_end;        /* in caller.taken: offsets in all output */
    struct buffer stored; /* its reply from the slot; empty: none */
    uint32_t argc;
    size_t size;
    uint8_t args[]; /* as bulk strings of RESP */
};

/* The state of a connection after all its requests, also unanswered ones. */
struct call_context {
    bool is_in_multi;
    bool may_hold_job; /* the client has sent a command that can take a job */
    bool multi_writes, multi_holds; /* for is_write and holds_writes of EXEC */
    uint32_t n_multi_pops;
    bool is_muted, skips_reply; /* by CLIENT REPLY */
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
/* A copy with no stamp and no stored reply. NULL: out of memory. */
struct call *call_copy(const struct call *call);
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

static inline bool reply_is_null(struct bytes reply)
{
    return bytes_is(reply, "*-1\r\n") || bytes_is(reply, "$-1\r\n") ||
           bytes_is(reply, "_\r\n");
}

static inline bool call_is_local(const struct call *call)
{
    return call->role == CALL_LOCAL || call->role == CALL_FINAL;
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
    SETTING_CACHING, /* for the next command, so it is restored last */
    N_SETTINGS
};

/* A new connection has zeroed settings. */
struct settings {
    struct call *calls[N_SETTINGS]; /* restores each; NULL: the default */
    struct table subscriptions;
    struct list subscribed;  /* oldest first */
    struct list transaction; /* MULTI, and the calls that it has queued */
    bool is_aborted;         /* on the next link; see also shed.c */
    struct list watches;     /* the calls of WATCH */
    uint64_t watch_index;    /* the log index of the first; 0: they are lost */
    struct list tracking;    /* the calls of CLIENT TRACKING ON */
    bool is_bcast, is_optin; /* options of the last of them */
    bool is_watching, is_monitor, resp3, has_written;
    uint8_t db;
    uint64_t memory;
};

struct caller;
struct node;

/* Record the effect of an answered call on the connection. Takes ownership of
 * the call. index: of the log at its reply; 0: unknown. False: out of memory.
 */
bool settings_note(struct settings *s, struct call *call, struct bytes reply,
                   uint64_t index);
/* Give new settings the login of `from`, and a database. False: out of memory.
 */
bool settings_inherit(struct settings *s, const struct settings *from,
                      unsigned db);
/* Send all settings except the login to a node. Returns the number of frames.
 * An error in reply to one of the last *n_optional does not close the client.
 */
uint64_t settings_restore(struct caller *c, struct node *node,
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
    uint64_t ping_ms, settled; /* the time and number of the last ping */
    uint64_t opened_ms;
    uint64_t excused_ms; /* when a follower last reported this leader silent */
    uint64_t retry_ms, delay_ms;
    uint64_t n_frames, n_bytes; /* sent on this connection */
    bool has_complained;        /* its present failure is in the server log */
    /* The gateway has left this node because it was silent. As leader of that
     * term, the node is not preferred before this time. */
    uint64_t avoided_term, avoided_ms;
};

/* Append a frame. args: argc bulk strings of RESP. */
void frame_put(struct buffer *out, const struct link_head *head, uint32_t argc,
               struct bytes args);
/* Queue a frame for a node. */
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
/* Whether the node has not answered for so long that it may have failed. */
bool node_is_silent(const struct gateway *g, const struct node *node);
/* Close the active link if its node does not serve, so that the node forgets
 * the requests that it has not begun. */
void nodes_leave_unready(struct gateway *g);
void nodes_timer(struct gateway *g);
/* Open and close connections, and send the queued frames. */
void nodes_flush(struct gateway *g);

/* ---- lease.c: the session in the cluster, and its slots ---- */

struct lease {
    uint64_t session; /* 0: none */
    uint32_t epoch;
    uint64_t last_sequence;
    bool is_wanted;     /* a client has written or subscribed */
    bool is_open;       /* the cluster has confirmed this session */
    bool is_current;    /* the active link has this epoch */
    int change;         /* the kind of stamp_change in progress; 0: none */
    uint64_t n_changes; /* that were sent */
    bool has_orphans;   /* a courier waits for the stored replies */
    uint64_t asked_ms, renewed_ms; /* real time */
    uint64_t large_bytes;          /* of large replies stored since asked_ms */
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
/* Give the stamp of a call to its copy. */
void lease_move_slot(struct gateway *g, struct call *from, struct call *to);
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
/* Replace a waiting call by a refusal. False: out of memory. */
bool shed_call(struct caller *c, struct call *old, const char *error);

/* ---- caller.c: a client ---- */

struct caller {
    struct gateway *gateway;
    void *ctx;
    struct list_link link, dirty_link;
    bool is_dirty;
    bool input_ended, is_finished, is_evicted;
    bool has_eof;      /* the client has closed its side */
    bool has_given_up; /* it has closed after waiting; see caller_end_input */
    bool is_paused; /* its input is not read, or it does not read its output */
    uint64_t heard_tick;  /* gateway.n_ticks when bytes last moved */
    bool has_write_reply; /* `out` may contain the reply to a write */
    char address[64];
    struct resp_parser parser;
    struct call_context context;
    struct buffer in, out;
    struct list calls; /* unanswered */
    uint64_t call_bytes;
    struct caller_memory memory;
    uint64_t progress_ms; /* when a node last answered one of its calls */
    uint64_t retry_ms;    /* it sends nothing before this time; 0: no delay */
    struct settings settings;
    uint64_t position; /* it has all messages through this log index */
    unsigned n_in_doubt;
    unsigned n_lost_links; /* since its last reply */
    uint64_t n_output;     /* all bytes that were appended to `out` */
    uint64_t n_consumed;
    struct tracked_set *cached; /* cached.c */
    /* batch.c */
    struct list batched;
    unsigned n_unbatched; /* this many calls must be sent singly */
    unsigned n_backoff;   /* what the last batch that hardly ran has set */
    /* returns.c */
    struct list taken; /* pops whose reply is still in `out` */
    bool is_courier;
    uint64_t change; /* of a courier: lease.n_changes when its doubt began */
    /* pieces.c */
    struct buffer upload, download;
    struct list_link upload_link; /* while `upload` is not empty */
    uint64_t n_unconfirmed;       /* bytes for LINK_PIECE_READ */
    /* On the active link. */
    enum { CALLER_DETACHED, CALLER_OPENED, CALLER_RESTORED } stage;
    struct table_link by_id; /* the hash is its id; unless detached */
    struct call *unsent;     /* the first call not on the link; or NULL */
    uint64_t n_sent, n_sent_writes, n_holding, sent_bytes;
    uint64_t session;                 /* of these writes */
    uint64_t n_prompt;                /* the part of n_sent that cannot block */
    uint64_t n_restoring, n_optional; /* see settings_restore */
    uint64_t restoring_bytes; /* of its transaction; in gateway.sent_bytes */
    uint64_t n_unreported;    /* bytes for LINK_READ */
    bool has_sent_end;
    bool node_undoes_pops;      /* the link is not extended */
    enum link_input sent_input; /* in the last LINK_EOF */
};

/* A client without a socket; see returns.c. NULL: out of memory. */
struct caller *caller_new_courier(struct gateway *g);
/* Insert a call after another, or else first. No later call may be on the link.
 * Takes ownership. */
void caller_insert(struct caller *c, struct call *after, struct call *call);
/* Remove the first call, which the function's caller then owns. */
struct call *caller_pop(struct caller *c);
/* Change the state of a call, with all counts that depend on it. */
void caller_set_state(struct caller *c, struct call *call, enum call_state to);
/* Append bytes to the output. */
void caller_write(struct caller *c, struct bytes data);
/* Let the next flush send and serve for this client. */
void caller_wake(struct caller *c);
/* Drop the calls of a client, and close it once its output is sent. reason: for
 * the server log; NULL: the client expects the end, so nothing is logged. */
void caller_finish(struct caller *c, const char *reason);
/* For how long the first call has had no service; 0: there is none. */
uint64_t caller_waited_ms(const struct caller *c);
/* Whether the gateway takes no further requests of this client. */
bool caller_is_ending(const struct caller *c);
/* Answer the first call. */
void caller_answer(struct caller *c, struct bytes reply);
/* Answer the incomplete request with an error, and discard the rest of it.
 * False: that is impossible. */
bool caller_refuse_input(struct caller *c, const char *error);
/* Free the input of a finished client. */
void caller_drop_input(struct caller *c);

/* ---- dispatch.c: the calls on the active link ---- */

/* Send the calls that may be sent, and answer the calls that need no node. */
void dispatch_run(struct caller *c);
/* Handle a frame about a client, from the active link. */
void dispatch_frame(struct gateway *g, const struct link_head *head,
                    struct bytes body);
/* Remove the client from the active link. Its writes there are then in doubt,
 * or else wait again. */
void dispatch_detach(struct caller *c, bool may_have_run);
/* Tell the node how much the client has read, if that is due. */
void dispatch_report_read(struct caller *c);

/* ---- recovery.c: the calls that no node answers ---- */

/* The active link is lost. served_ms: when its node was last known to serve. */
void recovery_link_lost(struct caller *c, uint64_t served_ms);
/* Answer the calls in doubt that have run, and let the others be sent again.
 * Call it when none of them can still run, and the stored replies have arrived.
 */
void recovery_resolve(struct caller *c);
/* A client leaves without its replies. If it has a write in doubt during an
 * outage, its library may repeat that write. So, with closes_overdue, all later
 * requests of that outage close their connection, as a Redis that is down
 * would. */
void recovery_note_departure(const struct caller *c);
/* Answer the first calls that need no node, will never be sent, or have waited
 * for wait_ms. */
void recovery_answer(struct caller *c);

/* ---- timeouts.c: writes whose clients are about to give up ---- */

enum { N_TIMEOUTS = 8 };

struct timeout {
    uint64_t ms, until_ms; /* its length; when it is forgotten */
};

/* A client has given up after waiting this long in an outage. */
void timeouts_note(struct gateway *g, uint64_t waited_ms);
/* For how long after g->tick_ms a write must not be sent; usually 0. */
uint64_t timeouts_delay_ms(const struct gateway *g, const struct call *call);

/* ---- batch.c: reads and writes that commit together ---- */

/* Replace the first calls by a CALL_BATCH, if that saves syncs or processor
 * time. No call may be on the link. */
void batch_form(struct caller *c);
/* Append to caller.batched. Takes ownership. */
void batch_add_part(struct caller *c, struct call *part);
/* Replace the first call, a CALL_BATCH, by its parts. Returns their number. */
unsigned batch_dissolve(struct caller *c);
/* The same, and answer the parts that have run. */
void batch_answer(struct caller *c, struct bytes reply);

/* ---- pieces.c: large frames ---- */

/* Like node_put for the active node, but in the order of the client's frames,
 * and in pieces if it is large. */
void pieces_put(struct caller *c, const struct link_head *head, uint32_t argc,
                struct bytes args);
void pieces_put_text(struct caller *c, const struct link_head *head,
                     const char *text);
/* Send pieces of each client in turn, as far as the link's window allows. */
void pieces_flush(struct gateway *g);
/* Handle LINK_PIECE_TAKEN; LINK_PIECE_DOWN. */
void pieces_taken(struct gateway *g, uint64_t size);
void pieces_receive(struct caller *c, struct bytes piece, uint64_t rest);
/* Let the node send further pieces, if the memory allows it. */
void pieces_confirm(struct caller *c);
/* Take the pieces that were received; the caller closes the buffer. */
struct buffer pieces_take(struct caller *c);
/* Forget the pieces of a client that leaves the link. */
void pieces_drop(struct caller *c);

/* ---- returns.c: elements that did not reach their client ---- */

/* Whether the client waits for the reply to a pop or a blocking call. */
bool returns_awaits_elements(const struct caller *c);
/* Note the elements in a reply that is about to be written. */
void returns_note(struct caller *c, const struct call *call,
                  struct bytes reply);
/* Forget the pops whose reply has left. */
void returns_delivered(struct caller *c);
/* Push back the elements in the output, which is about to be discarded. Without
 * memory, only count them. */
void returns_discard(struct caller *c, bool has_memory);
/* If the output has elements for which the client no longer waits, push them
 * back, and finish the client. */
void returns_intercept(struct caller *c);
/* The first call is about to end without its reply. If it may have taken
 * elements, a courier gets its slot. */
void returns_abandon(struct caller *c);
/* Log the elements that were lost since the last call. */
void returns_log(struct gateway *g);
/* Count what the first call loses, whose result stays unknown. */
void returns_count_unknown(const struct caller *c);
/* Detach a courier that a node has refused or closed, and let it try again
 * later. False: it has tried long enough. */
bool returns_postpone(struct caller *c, bool may_have_run);
/* Handle the reply to a CALL_RETURN. True: the call is sent again later. */
bool returns_retry(struct caller *c, struct bytes reply);

/* ---- cached.c: client-side caching ---- */

/* Record the keys of a call, after its reply and before settings_note. */
void cached_note(struct caller *c, const struct call *call);
/* Invalidate everything that the client may have cached. */
void cached_invalidate(struct caller *c);
/* Free the recorded keys, without a message. */
void cached_clear(struct caller *c);

/* ---- locals.c: INFO and the like in a transaction ---- */

/* Answer the first call, an EXEC, with its stored reply. This may insert calls
 * before the client's other calls, none of which may be on the link. */
void locals_answer(struct caller *c, struct bytes reply);

/* ---- gather.c: sends the requests of many clients together ---- */

struct gather {
    unsigned n_waiting; /* clients with n_prompt above 0 */
    unsigned peak;      /* of n_waiting, in 256ths; decays */
    /* The calls in the output of the active link. */
    struct gathered {
        unsigned n_calls;
        unsigned n_seen; /* n_calls at grown_us */
        uint64_t since_us, grown_us;
    } held;
};

/* Count a call that has entered CALL_SENT, or left it. */
void gather_add(struct caller *c, const struct call *call);
void gather_remove(struct caller *c, const struct call *call);

/* ---- gateway.c ---- */

struct gateway {
    struct gateway_options options;
    struct gateway_io io;
    struct gateway_stats stats;
    struct gather gather;
    bool is_stopping;
    bool closes_overdue; /* see gateway_options.wait_ms */
    uint64_t refuses_ms; /* see recovery_note_departure; 0: it refuses none */
    struct timeout timeouts[N_TIMEOUTS];
    bool wakes_all;
    uint64_t tick_ms,
        expiry_ms; /* the last timer; the next check of time limits */
    uint64_t n_ticks;
    uint64_t paused_ms, limit_ms; /* see gateway_now_ms */
    uint64_t write_reply_bytes;   /* a part of stats.memory */
    uint64_t refusal_log_ms;      /* no refusal is logged before this time */
    uint64_t n_losses_logged;     /* of stats.n_elements_lost */
    const char *loss_reason;      /* of the last loss */
    struct list callers;          /* in the order in which they began to wait */
    struct list dirty;
    struct table by_id;
    uint64_t last_id;
    uint64_t n_sent, sent_bytes; /* unanswered on the active link */
    bool lacks_window;           /* a call waits until sent_bytes falls */
    uint64_t n_restoring;        /* the part of n_sent that restores settings */
    uint64_t moved_ms;           /* when a large frame last made progress */
    struct list uploads;
    uint64_t piece_bytes; /* sent, and not confirmed */
    struct caller
        *downloader;     /* gets pieces even if memory is short; or NULL */
    bool lacks_download; /* another client waits for that */
    /* After a failover, writes wait until all clients are restored, at most
     * until this time. So the oldest write is sent first. 0: none waits. */
    uint64_t resume_ms;
    uint64_t settled; /* the number for LINK_PING */
    struct node nodes[GATEWAY_NODES_MAX];
    struct node *active; /* or NULL */
    uint64_t served_ms;  /* when the active node was last ready */
    uint64_t silence_ms, silence_until_ms; /* see silence_limit_ms */
    uint64_t cluster, request_max;         /* 0: unknown */
    uint64_t cluster_name;                 /* its hash */
    struct tracked_index cached;
    struct lease lease;
};

static inline uint64_t gateway_real_ms(const struct gateway *g)
{
    return g->io.base.now_ms(g->io.base.ctx);
}

/* The clock of all time limits. It stops while the timer is overdue, so a pause
 * of the gateway is not taken for a failure of the nodes. */
static inline uint64_t gateway_now_ms(const struct gateway *g)
{
    uint64_t now_ms = gateway_real_ms(g) - g->paused_ms;

    return now_ms < g->limit_ms ? now_ms : g->limit_ms;
}

/* Give bytes back to the window of the link. */
static inline void gateway_release_window(struct gateway *g, uint64_t bytes)
{
    g->sent_bytes -= bytes;
    g->wakes_all |= g->lacks_window;
    g->lacks_window = false;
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
