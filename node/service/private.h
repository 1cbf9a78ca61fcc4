/* State and functions shared by the files of node/service.
 *
 * A function is declared in the section of the file that defines it. A request
 * arrives in session_submit.c, is executed in request order by
 * session_advance.c, and is tracked in request.c. Writes go through forward.c,
 * and requests that wait for anything but a read or a write are operations
 * (operation.c).
 *
 * Thread: the loop. */
#ifndef NODE_SERVICE_PRIVATE_H
#define NODE_SERVICE_PRIVATE_H

#include "node/service/access.h"
#include "node/service/service.h"

/* As in Redis. */
#define SERVICE_ERROR_MEMORY                                                   \
    "OOM command not allowed when used memory > 'maxmemory'."

enum {
    SERVICE_SMALL_BYTES = 16 * 1024, /* see service_may_hold */
    REQUEST_SHORT_BYTES = 23,        /* an integer fits */
    SERVICE_RETRY_MS = 20, /* retry interval if no event may follow a refusal */
    SESSION_ADDRESS_MAX = 80,
    SENTINEL_WAIT_MS = 1000, /* SENTINEL waits this long for a leader */
    SESSION_SUBSCRIPTIONS_MAX = 16,
    WAIT_POLL_MS = 10, /* interval at which a WAIT is polled */
    WAIT_ASK_MS = 2,   /* minimum interval of requests to the leader */
    /* Work that reads may do in one loop iteration before other work continues,
     * in steps of a few nanoseconds: about 10 ms. The command that exceeds it
     * is completed, see KEYS_STEPS_MAX. */
    SERVICE_STEP_BUDGET = 4 * 1000 * 1000,
    SERVICE_ARGUMENT_STEPS = 64, /* per argument, which may need a key lookup */
    SERVICE_STEPS_PER_US = 400,  /* for work that is timed, not counted */
    SERVICE_STEP_BYTES = 16,     /* bytes copied per step */
    /* Cost of a command in bytes, see session_command_cost. */
    SESSION_COST_MIN = SERVICE_ARGUMENT_STEPS * SERVICE_STEP_BYTES,
    SESSION_COST_MAX = INT32_MAX, /* unknown */
    COUNT_SLICE_KEYS = 32 * 1024, /* keys visited per poll */
    /* Limits of the window of bytes sent to the leader and not answered. It
     * bounds what must be sent again, and the queue of the transport. */
    FORWARD_WINDOW_MAX = 16 * 1024 * 1024,
    FORWARD_WINDOW_MIN = 64 * 1024,
    /* Largest reply that the leader sends to the origin of a write. For a
     * larger one, the origin replies when it applies the entry. */
    FORWARD_REPLY_MAX = 1024 * 1024,
    FORWARD_ORIGINS_MAX = 2 * CLUSTER_MEMBERS_MAX,
    /* A payload must fit into a frame, also alone in an AppendEntries. */
    FORWARD_PAYLOAD_MAX = WIRE_FRAME_MAX - 1024 * 1024
};

enum request_kind {
    REQUEST_LOCAL,
    REQUEST_READ,
    REQUEST_WRITE,
    REQUEST_LATER /* begins when first in its session; later ones wait */
};

enum request_state {
    REQUEST_WAITING, /* not begun: earlier requests come first */
    /* Read: waits until earlier writes are answered or a later write is
     * applied, see session_reads.c. */
    REQUEST_DEFERRED,
    REQUEST_ASKED,     /* read: barrier requested */
    REQUEST_RETRY,     /* read: barrier must be requested again */
    REQUEST_READY,     /* read: confirmed, runs when first in its session */
    REQUEST_WRITING,   /* write: in the ring of forward.c */
    REQUEST_OPERATING, /* later: its operation will answer it */
    REQUEST_DONE       /* `reply` is complete */
};

/* The commands queued by MULTI. */
struct command_queue {
    struct service *service;
    struct buffer commands;      /* see transaction_put_command */
    struct queued_local *locals; /* until EXEC; see session_local.c */
    uint32_t n, argc_max;
    uint32_t n_keys;    /* with one for each command without keys */
    uint64_t cost;      /* sum of session_command_cost */
    bool writes;        /* contains a write */
    uint8_t db;         /* selected after the last command */
    bool returns_value; /* see session_returns_value */
    bool aborted;       /* a command was refused: EXEC fails */
    uint64_t counted;   /* bytes included in service.transaction_bytes */
};

struct request {
    struct request *next; /* in the session, in request order */
    /* Requests whose time limit is running, earliest deadline first: the first
     * of each session, and writes whose client has disconnected. */
    struct request *older, *newer;
    bool reusable; /* see request_allocate */
    bool timed;
    bool expired;
    bool asked;    /* the read barrier refers to this request */
    bool passed;   /* a later write is about to be applied: run now */
    bool resp3;    /* protocol of the session when it arrived */
    bool readonly; /* READONLY was set when it arrived */
    uint8_t db;    /* selected when it arrived */
    bool selects;  /* an EXEC that selects another database */
    enum request_kind kind;
    enum request_state state;
    struct service *service;
    struct session *session; /* NULL: the client has disconnected */
    const struct command *command;
    struct operation *operation; /* NULL unless OPERATING */
    uint64_t arrived_ms;         /* 0: no time limit */
    uint64_t deadline_ms;
    uint64_t started_us; /* for latency statistics; 0: no such clock */
    /* Read: the leader's clock from the read barrier. advance_clock: the next
     * barrier request must advance the state's clock, because the read found a
     * key that has expired by clock_ms only. */
    uint64_t clock_ms;
    bool advance_clock;
    uint64_t advance_until_ms; /* time limit once advance_clock is set */
    uint64_t asked_ms;         /* read: when the barrier was requested */
    uint64_t write_id;
    /* Write: its block, from leaving the ring until request_end; or NULL. */
    void *payload;
    uint32_t payload_size;
    uint64_t bytes;              /* included in pending_bytes */
    uint64_t cost;               /* included in the session's replies_cost */
    bool changes_watches;        /* when it is answered */
    struct command_queue *queue; /* of an EXEC not begun; or NULL */
    struct queued_local *locals; /* of an EXEC; or NULL */
    struct buffer reply;
    /* The reply of most writes, which needs no allocation; before `reply`. */
    uint8_t short_reply[REQUEST_SHORT_BYTES];
    uint8_t short_size;
    uint32_t argc;
    struct bytes *argv; /* copy, allocated with the struct; NULL: none */
};

/* What a request of kind REQUEST_LATER waits for. */
struct operation;
typedef void (*operation_poll_cb)(struct operation *o);

struct transfer {
    uint64_t id;          /* request id in its messages */
    uint64_t target;      /* 0: any node */
    uint64_t asked, term; /* leader and term it was sent to; 0: none */
    uint64_t deadline_ms;
};

struct member_request {
    uint64_t id; /* request id in its messages */
    struct member_change change;
    char address[ADDRESS_TEXT_MAX + 1];
    uint64_t asked_ms; /* when the leader was asked; 0: it has answered */
    uint64_t deadline_ms;
    char refusal[ERR_MESSAGE_MAX]; /* the last one; "": none */
};

struct wait {
    int64_t n_wanted, n_reached;
    uint64_t index; /* target index; 0: not known yet */
    bool wrote;
    uint64_t after_id; /* use only results of requests with a higher id */
    uint64_t deadline_ms;
};

struct backup {
    struct snapshot_range range; /* size 0: list the files */
    struct backup_job *job;      /* NULL: not started */
};

struct operation {
    struct operation *previous, *next; /* in the service */
    struct request *request;
    operation_poll_cb poll;
    operation_poll_cb cleanup; /* releases what `as` refers to; or NULL */
    uint64_t due_ms;           /* UINT64_MAX: polled on events only */
    union {
        struct transfer transfer;
        struct wait wait;
        struct backup backup;
        struct member_request member;
        struct compact {
            uint64_t index; /* applied index when the command began */
            uint64_t n_failed, n_without_space;
        } compact;
        struct {
            uint64_t deadline_ms;
        } sentinel;
        struct count {
            unsigned slot;
            int64_t n;
            struct store_item *last; /* last visited, a reference; or NULL */
        } count;
    } as;
};

struct session {
    struct service *service;
    struct session *previous, *next; /* in the service */
    /* Work lists; a session is in each at most once. */
    struct session *next_active, *next_dirty;
    bool active, dirty, stalled, ending, failed;
    session_output_cb output_cb;
    void *ctx;
    struct buffer output;
    struct request *first, **last;
    struct request *unstarted; /* first that has not begun; or NULL */
    uint64_t n_requests;
    uint64_t n_reads, n_writes; /* begun, not answered */
    uint64_t n_deferred;        /* reads in REQUEST_DEFERRED */
    /* Estimated bytes of the unanswered replies that contain values. */
    uint64_t replies_cost;
    struct request *last_costed; /* last read included in it; or NULL */
    uint64_t written_max;        /* largest unanswered write, in bytes */
    struct request *first_open;  /* all before it are DONE; NULL: unknown */
    uint64_t bytes;
    uint64_t next_bytes; /* of the request that session_admit refused; or 0 */
    uint8_t db;          /* selected */
    /* Selected by an EXEC that is not answered yet, else db. As the EXEC may
     * have no effect, no requests are accepted until then. */
    uint8_t next_db;
    /* A login or ACL that is not answered yet, or NULL. No requests are
     * accepted until then, because their rights may depend on it. */
    struct request *gate;
    struct access_login login;
    /* Set by HELLO and CLIENT. Never part of a log entry. */
    uint64_t id; /* unique in this process */
    uint64_t opened_ms, used_ms;
    uint64_t progress_ms; /* last request answered within its limit */
    const struct command *last_command;       /* or NULL */
    struct bytes name, lib_name, lib_version; /* allocated with malloc */
    char address[SESSION_ADDRESS_MAX];        /* of the client; "": unknown */
    char local[SESSION_ADDRESS_MAX];          /* of this node; "": unknown */
    bool resp3;
    bool readonly; /* READONLY: reads may be stale */
    bool wrote;    /* a write was answered or has timed out */
    /* Transactions. */
    struct command_queue *queue; /* NULL: not in MULTI */
    struct watch *watches;
    uint32_t n_watches;
    uint64_t watch_bytes; /* size of the watches in a log entry */
    bool watch_broken;    /* a watched key has changed; no watches left */
    struct session *next_broken;
    uint64_t n_watch_changes; /* unanswered requests that change the watches */
    struct subscription *subscriptions; /* NULL: none */
};

/* ---- state of each file ----
 *
 * A struct is changed only by the file that it is named after, and other files
 * call its functions. tests/tidy/owners.sh checks this. */

/* session.c */
struct session_list {
    struct session *first;
    struct session *active, **active_last; /* may have work to do */
    struct session *dirty, **dirty_last;   /* have new output */
    uint64_t n_stalled; /* sessions whose reads wait for output space */
    uint64_t last_id;
};

/* request.c */
struct request_list {
    struct request *oldest, *newest; /* with a running time limit */
    struct request *orphans; /* left to the read barrier; linked by newer */
    unsigned n_orphan_logins;
    struct request *free; /* for new requests; linked by next */
    uint64_t n, n_free;
    uint64_t n_retry; /* reads in REQUEST_RETRY */
    /* The store contains every write that any node acknowledged before
     * fresh_ms, because a read requested at that time was confirmed. */
    bool fresh; /* fresh_ms is valid */
    uint64_t fresh_ms;
    uint64_t fresh_clock_ms; /* the leader's clock from that confirmation */
};

/* watch.c: the watches of all sessions, by key */
struct watch_table {
    struct watch **buckets; /* NULL: no watches */
    uint64_t n_buckets;     /* power of two */
    uint64_t n_watches;
    uint64_t n_sessions; /* with watches */
};

/* An unanswered write. Its id determines its slot in the ring. */
struct write {
    struct request *request; /* NULL: completed out of order */
    void *payload;           /* a block */
    uint32_t size;
    /* Times it was sent in sent_term and not refused. While this is not 0, the
     * write may be executed. */
    uint32_t n_out;
    /* Sends among them that this connection to the leader may still answer. */
    uint32_t n_in_flight;
    bool shared; /* payload may have other references: do not modify it */
};

/* forward.c: the writes first_id .. end_id - 1. Those below next_id were sent
 * in sent_term to sent_to; the others are queued. */
struct forward {
    struct write *ring;
    uint64_t ring_size; /* power of two */
    uint64_t first_id, next_id, end_id;
    uint64_t sent_term, sent_to;
    uint64_t sent_bytes;
    uint64_t window_bytes;
    uint64_t n_live;        /* writes with n_out > 0 */
    uint64_t write_hold_ms; /* send nothing before this time */
    uint64_t applied_term;  /* highest term of an applied entry */
    bool id_wait;           /* low half of the ids used up: drain first */
};

/* The leader's record of the writes that one node forwarded in one term. */
struct origin {
    uint64_t id; /* 0: free */
    uint64_t term;
    uint64_t last; /* highest id proposed; lower ones are duplicates */
    bool seen;     /* last is valid */
    bool gated;    /* refuse higher ids: none may overtake a refused one */
    uint64_t gate; /* highest id refused since then */
    uint64_t epoch;
    int gate_status;
};

/* forward_leader.c */
struct forward_leader {
    struct origin origins[FORWARD_ORIGINS_MAX];
};

/* operation.c */
struct operation_list {
    struct operation *first;
    uint64_t due_ms; /* earliest due_ms of all operations */
};

/* transfer.c */
struct transfer_list {
    uint64_t last_id;
    /* Node that requested the current transfer, and its id there; 0: none. */
    uint64_t from, id;
};

/* member.c */
struct member_requests {
    uint64_t n; /* since the start */
};

/* wait.c: the last request to the leader */
struct wait_list {
    uint64_t last_id, asked_ms;
};

/* sentinel.c: the leader that clients were last notified of; 0: none */
struct sentinel_state {
    uint64_t leader_id;
    struct address address;
};

/* slowlog.c: the n entries before next_id, as SLOWLOG GET returns them */
struct slowlog {
    struct buffer entries[SERVICE_SLOWLOG_MAX];
    uint64_t next_id, n;
    uint64_t burst_ms, burst_us, n_burst; /* see exceeds_burst */
};

struct service {
    struct service_options options;
    struct node_io io;
    struct replica *replica; /* NULL: not attached yet */
    uint64_t self_id;
    service_local_cb local;
    void *local_ctx;
    bool drained, stopping;
    char refusal[ERR_MESSAGE_MAX]; /* see service_refuse_clients */
    uint64_t old_node;             /* see service_set_old_node */
    bool held;           /* between service_hold and service_release */
    uint64_t retry_ms;   /* UINT64_MAX: not armed */
    uint64_t steps_used; /* since service_timer; see SERVICE_STEP_BUDGET */
    uint64_t n_budgets;  /* how often it was reset */

    struct access access;
    struct session_list sessions;
    struct request_list requests;
    struct forward forward;
    struct forward_leader forwarded;
    struct watch_table watches;
    struct operation_list operations;
    struct transfer_list transfers;
    struct member_requests members;
    struct wait_list waits;
    struct sentinel_state sentinel;
    struct slowlog slowlog;

    /* Updated by all files. */
    struct service_stats stats;
    struct histogram read_us, write_us; /* from request to reply */
    struct service_calls *calls;        /* in the order of command_table */
    /* When commands_per_s was computed, and n_commands then. */
    uint64_t rate_ms, rate_from;
    uint64_t transaction_bytes; /* queued commands and watches */
    struct buffer scratch;      /* reply that session_submit is writing */
};

/* ---- service.c ---- */
uint64_t service_now_ms(const struct service *s);
void service_arm_retry(struct service *s);
/* Send a message. body is a borrowed block, or NULL. Returns false if the
 * message was dropped. */
bool service_send(struct service *s, uint64_t to, const struct wire_message *m,
                  void *body, uint32_t body_size);
/* Whether a client that holds `held` of the `used` bytes may add more to them.
 * Each may hold as much as is still free, and small amounts are always allowed,
 * so no client can use up the total. One addition may exceed it. */
bool service_may_hold(uint64_t held, uint64_t more, uint64_t used,
                      uint64_t total);
/* Whether this loop iteration has used SERVICE_STEP_BUDGET. Active sessions
 * then wait for service_timer, which is due at once. */
bool service_budget_spent(const struct service *s);
struct service_calls *service_calls(struct service *s,
                                    const struct command *command);
/* Do all work that has become possible, then call the owners of sessions with
 * new output. Must be the last call of a function, because a session may be
 * closed when it returns. */
void service_run_ready(struct service *s);

/* ---- session.c ---- */
void session_init(struct service *s);
/* Remove the next session to advance, or with new output; NULL: none. */
struct session *session_pop_active(struct service *s);
struct session *session_pop_dirty(struct service *s);
/* Set whether reads of the session wait for output space. */
void session_set_stalled(struct session *session, bool stalled);
void session_activate(struct session *session);
void session_mark_dirty(struct session *session);
/* Report that bytes were added to the output. */
void session_output_added(struct session *session);

/* ---- session_advance.c ---- */
/* Execute requests and deliver replies as far as possible. */
void session_advance(struct session *session);
/* Execute a command and append its reply. Returns false if a read found a key
 * that has expired by clock_ms, but not by the state's clock: the reply is then
 * invalid. */
bool session_run_command(struct service *s, const struct command *command,
                         uint32_t argc, const struct bytes *argv, unsigned db,
                         uint64_t clock_ms, bool resp3, struct buffer *reply);
/* Add the steps that the command itself has not counted. */
void session_count_work(const struct request *r, size_t reply_bytes);
/* Begin a read or a write. Returns false if it must wait. */
bool session_start(struct session *session, struct request *r, uint32_t argc,
                   const struct bytes *argv);

/* Run a read on the local state if it may be stale, or request the barrier. */
void session_start_read(struct request *r);
/* Whether the output accepts a further value, and the store can be read. If
 * not, the session is advanced again soon. */
bool session_has_space(struct session *session);
/* Deliver the first reply in order. Returns false if there is none yet. */
bool session_emit_first(struct session *session);

/* ---- session_reads.c ---- */
/* Estimate the cost of a command, in bytes to copy, from the values that its
 * keys hold now. `written` is the size of the largest write that may be applied
 * before it. At least SESSION_COST_MIN. */
uint64_t session_command_cost(struct service *s, const struct command *command,
                              uint32_t argc, const struct bytes *argv,
                              unsigned db, uint64_t written);
/* Whether the reply of a command may contain a value or key. */
bool session_returns_value(const struct command *command, uint32_t argc,
                           const struct bytes *argv);
/* Estimate the size of a reply; 0 if it contains no value. */
uint64_t session_reply_cost(const struct request *r, uint32_t argc,
                            const struct bytes *argv);
/* Whether a write may begin before the requests ahead of it are answered. The
 * reads among them are then answered right before it changes the state. */
bool session_write_may_pass(struct session *session, bool returns_value);
/* Whether the requests and replies of a session exceed what
 * session_write_may_pass and session_ready should have prevented. Its requests
 * alone cannot. */
bool session_is_full(const struct session *session);
/* Request the read barrier for the reads in REQUEST_DEFERRED, because all
 * writes before them are answered. */
void session_confirm_deferred(struct session *session);
/* Answer the reads before a write that is about to be applied. */
void session_answer_reads_before(struct request *write);
/* Refuse the reads before a write whose outcome is unknown: the state that they
 * should have read is unknown too. */
void session_refuse_reads_before(struct request *write);

/* ---- session_submit.c ---- */
/* Use service.scratch as the reply to the newest request. Returns the request
 * that holds it until earlier ones are answered. NULL: it was delivered, or the
 * session has failed. */
struct request *session_reply_scratch(struct session *session);
/* Start the time limit of a new request, which begins in request order. */
void session_begin_later(struct session *session, struct request *r,
                         enum request_kind kind);
/* Queue a copy of a request as the gate of the session. */
void session_submit_gate(struct session *session, const struct command *command,
                         enum request_kind kind, uint32_t argc,
                         const struct bytes *argv);

/* ---- acl.c ---- */
/* Handle ACL, already checked. Unless it writes, it is a REQUEST_LATER: call
 * begin, and show when it is READY. */
void acl_submit(struct session *session, uint32_t argc,
                const struct bytes *argv);
void acl_begin(struct request *r);
void acl_show(struct request *r);

/* ---- session_client.c ---- */
/* Execute HELLO, RESET, SELECT, READONLY, READWRITE or CLIENT, already checked.
 */
void session_client(struct session *session, const struct command *command,
                    uint32_t argc, const struct bytes *argv,
                    struct buffer *reply);
/* Whether a CLIENT command searches the list of clients. */
bool session_client_searches(const struct bytes *argv);
void session_client_close(struct session *session);

/* ---- sentinel.c ---- */
/* Answer SENTINEL when the leader is known. */
void sentinel_begin(struct request *r);
/* Publish a change of the leader, if there is one, to the subscribers. */
void sentinel_leader_changed(struct service *s);
/* Execute (P)SUBSCRIBE or (P)UNSUBSCRIBE, already checked. */
void session_subscribe(struct session *session, const struct command *command,
                       uint32_t argc, const struct bytes *argv,
                       struct buffer *reply);
/* The number of subscriptions to channels, or to patterns. */
unsigned session_n_subscriptions(const struct session *session,
                                 bool is_pattern);
/* End all subscriptions. */
void session_subscribe_close(struct session *session);
/* Answer a command that has another reply, or is refused, because the client
 * speaks RESP2 and has subscriptions. Returns false for all others. */
bool session_subscribed(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv,
                        struct buffer *reply);

/* ---- session_transaction.c ---- */
/* Handle MULTI, EXEC, DISCARD, WATCH or UNWATCH. The form has been checked. */
void session_transaction(struct session *session, const struct command *command,
                         uint32_t argc, const struct bytes *argv);
/* Whether MULTI queues the command instead of executing it. */
bool session_takes_for_queue(const struct session *session,
                             const struct command *command);
void session_queue(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv);
/* Make the EXEC of an open MULTI fail, and free the queued commands. */
void session_abort_queue(struct session *session);
/* Deliver the error in scratch for a refused command; abort an open MULTI. */
void session_refused(struct session *session, struct bytes name);
/* Drop the queue of MULTI now, and the watches when the newest request, whose
 * reply is in scratch, is answered. */
void session_discard_queue(struct session *session);
/* Propose EXEC as a write that includes the watches. Errors: as forward_add. */
int session_exec_start(struct session *session, struct request *r);
/* Execute an EXEC of kind REQUEST_LATER that is first in its session. Call
 * confirmed after the read barrier: the request is then answered or proposed.
 * Returns false if no ids are free: call it again when forward_has_ids. */
void session_exec_begin(struct session *session, struct request *r);
bool session_exec_confirmed(struct session *session, struct request *r);
/* Execute an EXEC that contains no writes. */
void session_exec_read(struct session *session, const struct request *r,
                       struct command_env *env, struct buffer *reply);
/* Complete a request whose reply begins at this offset of the output: update
 * the watches and the selected database, and run the local commands of EXEC. */
void session_transaction_emitted(struct session *session,
                                 const struct request *r, size_t from);
void session_transaction_close(struct session *session);
void command_queue_free(struct command_queue *q); /* NULL is allowed */

/* ---- session_local.c ---- */
/* Execute a request of kind REQUEST_LOCAL; append its reply to the output. */
void session_run_local(struct session *session, const struct request *r);
size_t queued_local_size(uint32_t argc, const struct bytes *argv); /* bytes */
/* Queue a command with COMMAND_AFTER_EXEC. Returns NULL, or the error. */
const char *queued_local_add(struct command_queue *q,
                             const struct command *command, uint32_t argc,
                             const struct bytes *argv);
/* Complete the array that exec has appended at this offset of the output. */
void queued_locals_run(const struct request *exec, size_t from);
void queued_locals_free(struct queued_local *first);

/* ---- watch.c ---- */
/* Execute WATCH on the current state. On an error, or if env->due is set, no
 * watch is added. */
void watch_keys(struct session *session, struct command_env *env, uint32_t argc,
                const struct bytes *argv, struct buffer *reply);
/* Drop all watches and clear watch_broken. */
void watch_clear(struct session *session);
/* Break all watches, because a snapshot has replaced the state. */
void watch_snapshot_installed(struct service *s);
/* Describe the watches in t, for a log entry. Their bytes are appended to out,
 * which must outlive t. */
void watch_put(const struct session *session, struct transaction *t,
               struct buffer *out);

/* ---- request.c ---- */
/* Copy argv, followed by its bytes, to memory of request_args_size bytes. */
void request_copy_args(struct bytes *to, uint32_t argc,
                       const struct bytes *argv);
size_t request_args_size(uint32_t argc, const struct bytes *argv);
void request_close(struct service *s);
/* Apply a lower time limit to waiting requests. */
void request_limit_all(struct service *s);
/* Append a request to the session. With copy, the arguments are copied into it.
 * Returns NULL if out of memory; the session has then failed. */
struct request *request_new(struct session *session,
                            const struct command *command, bool copy,
                            uint32_t argc, const struct bytes *argv);
/* Add bytes to the memory that r is charged for. */
void request_count(struct request *r, uint64_t bytes);
/* Start the time limit. It does not run while earlier requests of the session
 * are being answered. */
void request_time(struct request *r);
/* Start the time limit of the next request, which becomes the first of its
 * session. */
void request_next(struct request *answered);
void request_untime(struct request *r);
/* Read: request the read barrier. */
void request_ask(struct request *r);
/* Read: request the barrier again, because a key has expired by the leader's
 * clock but not by the state's clock. */
void request_ask_to_advance(struct request *r);
/* Read: allow it to run with this clock. The caller runs it at once. */
void request_confirm(struct request *r, uint64_t clock_ms);
/* Request the barrier again for all reads in REQUEST_RETRY. */
void request_retry_all(struct service *s);
/* Set r to REQUEST_DONE. It no longer counts as begun in its session, so that
 * requests of the other kind may begin. */
void request_end(struct request *r);
/* Count the duration of r for its command, and for SLOWLOG. */
void request_took(const struct request *r, uint64_t us);
/* As request_end, for a request that has its reply: record its latency. */
void request_answered(struct request *r);
/* Complete r, whose reply is in r->reply. Frees r if it has no session. */
void request_done(struct request *r);
void request_error(struct request *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Refuse the requests whose time limit has expired. */
void request_expire_due(struct service *s);
/* Release a request that its session no longer needs. It is freed now, or when
 * the read barrier has called back. */
void request_release(struct request *r);
/* Free a request that nothing but the list of time limits refers to. */
void request_free(struct request *r);

/* ---- forward.c ---- */
void forward_init(struct service *s);
void forward_close(struct service *s);
/* Queue a write. p is borrowed; its origin and request_id are set. Sets
 * request->write_id. Errors: ERR_NOMEM; ERR_TOOBIG; ERR_AGAIN no ids are free,
 * retry when forward_has_ids. */
int forward_add(struct service *s, struct request *request, struct proposal *p);
bool forward_has_ids(const struct service *s);
/* Whether a write waited for ids and some are free again; true only once. */
bool forward_ids_returned(struct service *s);
/* Send without delay, because the reason for a refusal may be gone. */
void forward_resume(struct service *s);
/* Remove a write. Returns whether it may have been or may yet be executed. */
bool forward_remove(struct service *s, uint64_t id);
bool forward_may_run(const struct service *s, uint64_t id);
void forward_dispatch(struct service *s);
void forward_applying(struct service *s, const struct proposal *p);
void forward_applied(struct service *s, uint64_t index, uint64_t term,
                     const struct proposal *p, struct buffer *reply);
void forward_snapshot_installed(struct service *s, uint64_t term);
void forward_message(struct service *s, const struct wire_message *m);
void forward_peer(struct service *s, uint64_t id);
/* Whether a refusal is final: the same write would be refused again, but a
 * later one may be accepted. */
bool forward_is_final(int status);
/* As replica_propose. Errors: also ERR_VERSION, a node could not apply it. */
int forward_propose(struct service *s, uint64_t term, void *payload,
                    uint32_t size);
#define SERVICE_OLD_NODE                                                       \
    "a node runs an older version without this command; upgrade all nodes "    \
    "first"
/* Send a message about the write `id`. body is a borrowed block, or NULL. */
bool forward_send(struct service *s, uint64_t to, enum wire_type type,
                  uint64_t id, uint64_t term, int status, void *body,
                  uint32_t body_size);

/* ---- forward_leader.c ---- */
/* The high half of an id. It changes when the origin restarts. */
static inline uint64_t forward_epoch(uint64_t id)
{
    return id >> 32;
}
/* Send the result of an applied entry to the node that forwarded it. */
void forward_send_result(struct service *s, uint64_t index, uint64_t term,
                         const struct proposal *p, const struct buffer *reply);
/* Handle a write that another node has forwarded. */
void forward_receive(struct service *s, const struct wire_message *m);

/* ---- operation.c ---- */
void operation_init(struct service *s);
/* Create the operation of r, which becomes REQUEST_OPERATING. Errors:
 * ERR_NOMEM. */
int operation_new(struct request *r, operation_poll_cb poll,
                  struct operation **out);
/* Free an operation without answering its request. */
void operation_free(struct operation *o);
/* Complete the request, whose reply has been written, and free o. */
void operation_done(struct operation *o);
/* Poll the operation at this time of service_now_ms. */
void operation_due(struct operation *o, uint64_t ms);
uint64_t operations_count(const struct service *s);
/* Poll all operations, or only those that are due. */
void operations_poll(struct service *s, bool all);

/* ---- operator.c ---- */
/* Begin the CONCORDKV command in r->argv. */
void operator_begin(struct request *r);
void operator_save(struct request *r); /* begin SAVE */

/* ---- backup.c ---- */
void backup_list_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv);
void backup_read_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv);

/* ---- wait.c ---- */
void wait_init(struct service *s);
void wait_begin(struct request *r);
void wait_message(struct service *s, const struct wire_message *m);

/* ---- slowlog.c ---- */
/* Record a request that took at least options.slowlog_us. */
void slowlog_add(const struct request *r, uint64_t us);
/* Keep only the newest n entries. */
void slowlog_trim(struct service *s, uint64_t n);
/* Execute SLOWLOG, already checked. */
void slowlog_command(struct service *s, uint32_t argc, const struct bytes *argv,
                     struct buffer *reply);

/* ---- count.c ---- */
/* Begin CLUSTER COUNTKEYSINSLOT. */
void count_begin(struct request *r);

/* ---- member.c ---- */
void member_add(struct request *r, uint32_t argc, const struct bytes *argv);
void member_promote(struct request *r, uint32_t argc, const struct bytes *argv);
void member_demote(struct request *r, uint32_t argc, const struct bytes *argv);
void member_remove(struct request *r, uint32_t argc, const struct bytes *argv);
void member_message(struct service *s, const struct wire_message *m);

/* ---- transfer.c ---- */
void transfer_init(struct service *s);
void transfer_begin(struct request *r, uint32_t argc, const struct bytes *argv);
void transfer_message(struct service *s, const struct wire_message *m);
/* Handle events.transferred. */
void transfer_ended(struct service *s, bool done);

#endif
