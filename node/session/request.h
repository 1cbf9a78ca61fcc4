/* A request: one command of a session (client connection), from its arrival to
 * the delivery of its reply. node/service/README.md describes its states.
 *
 * The "read barrier" is Raft's ReadIndex: before a read runs, the leader
 * confirms that this node has applied every acknowledged write. The "ring"
 * holds the unanswered writes of this node (forward.h).
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_REQUEST_H
#define NODE_SESSION_REQUEST_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "node/command/stamp.h"
#include "node/resp/buffer.h"
#include "node/session/handler.h"
#include "node/session/reply_turn.h"
#include "util/list.h"

struct core;
struct operation;
struct proposal_trial;

#define REQUEST_ERROR_STOPPING "CLUSTERDOWN this node is stopping"

enum {
    REQUEST_SHORT_BYTES = 23, /* an integer reply fits */
    /* Limit of logins that have timed out or lost their client, but that the
     * read barrier still refers to. At this number, new logins wait before they
     * request the barrier. */
    REQUEST_ORPHAN_LOGINS_MAX = 256
};

enum request_kind {
    /* Is answered at once when it is first in its session; later requests wait
     * for it. Example: INFO. */
    REQUEST_LOCAL,
    REQUEST_READ,
    REQUEST_WRITE,
    /* Begins when it is first in its session, and may then wait; later requests
     * wait for it. Example: BLPOP. */
    REQUEST_LATER
};

enum request_state {
    REQUEST_WAITING, /* not begun: earlier requests come first */
    /* Read: waits until earlier writes are answered or a later write is
     * applied, see reads.c. */
    REQUEST_DEFERRED,
    /* A read that waits for the read barrier (ReadIndex) to confirm that this
     * node's data are current. */
    REQUEST_ASKED,
    REQUEST_RETRY, /* a read that must ask for the read barrier again */
    /* A read that the barrier has confirmed; it runs when it is the first
     * request of its session. */
    REQUEST_READY,
    REQUEST_WRITING, /* a write that waits for its result (forward.h) */
    /* Waits for an operation that the loop polls, as WAIT does
     * (operation.h). */
    REQUEST_OPERATING,
    REQUEST_BLOCKED, /* waits until its handler answers it, as in BLPOP */
    REQUEST_DONE     /* `reply` is complete */
};

/* The part of a stored user (node/client/access/access.h) that requests need.
 */
struct request_user {
    uint64_t n_requests; /* it must not be freed while there are any */
    uint8_t group;       /* a hash of its name; see user_group */
};

struct request {
    /* Links the request into its session's list, in request order, or else into
     * request_list.orphans or request_list.free. */
    struct list_link link;
    /* In request_list.timed while `timed` is set. */
    struct list_link timed_link;
    /* Has the standard size, so it can be kept for a later request instead of
     * being freed. */
    bool reusable;
    bool timed;
    bool expired;
    bool asked;       /* the read barrier refers to this request */
    bool passed;      /* read: must run now, before a later write is applied */
    bool prefetched;  /* read: its key was passed to store_prefetch */
    bool resp3;       /* protocol of the session when it arrived */
    bool readonly;    /* a direct client had set READONLY before it */
    bool drops_reply; /* CLIENT REPLY OFF or SKIP applied when it arrived */
    uint8_t db;       /* database selected when the request arrived */
    bool holds_later; /* later requests begin after its reply is delivered */
    /* Answer this write only when this node has applied its entry, even if the
     * leader's result arrives earlier. */
    bool awaits_apply;
    bool has_popped;  /* its script or EXEC has popped (holder.h) */
    bool has_run;     /* as a read on this node */
    bool is_recorded; /* its commands are timed already (timing.h) */
    bool must_split;  /* a batch: it is sent only as single writes */
    /* A blocking pop that may share the attempt of the request before it. */
    bool repeats_previous;
    bool meets_waiters; /* it must follow the pops that its client has caused */
    bool is_foreseen;   /* write: see wake_queued */
    /* A read that is logged like a write, so that its reply is stored for a
     * gateway (node/link/stored_read.h). */
    bool is_stored_read;
    enum request_kind kind;
    enum request_state state;
    struct core *core;
    struct session *session; /* NULL: no session, or a closed session */
    struct request_user
        *user; /* whose rights it needs; NULL: the default user */
    const struct command *command;
    /* Of a request that only carries a reply: the command that it answers, for
     * the statistics; or NULL. */
    const struct command *answered;
    /* The callbacks of a command with special handling, such as WAIT or BLPOP.
     * NULL for an ordinary read or write, and for a request that only carries a
     * finished reply. */
    const struct handler *handler;
    void *ctx; /* state of the handler; or NULL */
    /* Owned. Set for a script or a write with ONCE, which the leader runs
     * before it logs the effects; else NULL. */
    struct proposal_trial *trial;
    uint64_t paused_ms; /* with `trial`: node_io_paused_ms at arrival */
    /* What the request waits for in the state REQUEST_OPERATING; else NULL. */
    struct operation *operation;
    uint64_t arrived_ms; /* when the request arrived; 0 if it never times out */
    uint64_t deadline_ms;
    /* The arrival time for latency statistics; 0 if there is no clock with
     * microseconds. */
    uint64_t started_us;
    /* For a read. clock_ms: the leader's clock, as the read barrier reported
     * it. advance_clock: the read found a key that has expired by clock_ms, but
     * not by the clock in the applied log. The next barrier request therefore
     * asks the leader to log a newer clock. */
    uint64_t clock_ms;
    bool advance_clock;
    uint64_t advance_until_ms; /* time limit once advance_clock is set */
    uint64_t asked_ms;         /* read: when the barrier was requested */
    uint64_t asked_round;      /* replica_read_round at that time */
    /* Later reads that share its barrier, as records of struct attached_read.
     */
    struct buffer attached;
    uint32_t n_more;    /* see request_count_more */
    struct stamp stamp; /* identifies a gateway's write, so that it runs once */
    /* Time already waited on other nodes, before a gateway repeated it here. */
    uint32_t waited_ms;
    uint64_t write_id;
    uint64_t work; /* of a write, as scan_work.h predicts it */
    /* An EXEC without a read barrier: no watched key has changed through this
     * log index, and the leader must check the later entries. Otherwise 0. */
    uint64_t watch_index;
    uint64_t run_us; /* with has_run: the time for which it has executed */
    /* This request's part of stats.pending_bytes, the memory of all waiting
     * requests. */
    uint64_t bytes;
    /* The estimated bytes of the reply, as counted in the session's
     * replies_cost. */
    uint64_t cost;
    struct reply_turn turn; /* its wait for memory for a large reply */
    struct buffer reply;    /* any file may append to it */
    /* Holds a short reply, as most writes have, without an allocation. It is
     * delivered before the contents of `reply`. */
    uint8_t short_reply[REQUEST_SHORT_BYTES];
    uint8_t short_size;
    uint32_t argc;
    /* A copy of the command's arguments, allocated with this struct; NULL:
     * none. */
    struct bytes *argv;
};

/* A plain read without a request of its own. In request.attached, the bytes of
 * its arguments follow argv. */
struct attached_read {
    const struct command *command;
    uint32_t size; /* of the record */
    uint32_t argc;
    struct bytes argv[];
};

/* The requests of one session. */
struct request_queue {
    struct list list;
    struct request *unstarted; /* first that has not begun; or NULL */
    uint64_t n;
    uint64_t n_reads, n_writes; /* begun, not answered */
    uint64_t n_deferred;        /* reads in REQUEST_DEFERRED */
    /* Estimated bytes of the unanswered replies that contain values. */
    uint64_t replies_cost;
    /* Last request counted in replies_cost; or NULL. */
    struct request *last_costed;
    uint64_t written_max; /* largest unanswered write, in bytes */
    /* Cache for request_first_open: all earlier requests are REQUEST_DONE.
     * NULL: unknown. */
    struct request *first_open;
    uint64_t bytes;
    /* A request that must be answered before the session accepts another, or
     * NULL. For example, a login decides the rights of later requests. */
    struct request *blocking;
    /* When a request was last answered without timing out. */
    uint64_t progress_ms;
    bool wrote; /* a write was answered or has timed out */
};

/* The requests of all sessions. */
struct request_list {
    /* Requests whose time limit is running, earliest deadline first: the first
     * of each session, and writes whose client has disconnected. */
    struct list timed;
    /* Requests that have left their session, but that the read barrier will
     * still call back. */
    struct list orphans;
    unsigned n_orphan_logins;
    /* The request that long_read.c is executing; NULL: none. */
    struct request *running;
    struct list free; /* unused structs, kept for reuse */
    uint64_t n, n_free;
    uint64_t n_retry; /* reads in REQUEST_RETRY */
    /* For READONLY clients: the store contains every write that any node
     * acknowledged before fresh_ms, because a read barrier that was requested
     * at that time has been confirmed. */
    bool fresh; /* fresh_ms is valid */
    uint64_t fresh_ms;
    uint64_t fresh_clock_ms; /* the leader's clock from that confirmation */
};

/* The next request of the same session; or NULL. */
static inline struct request *request_after(const struct request *r)
{
    return LIST_ITEM(r->link.next, struct request, link);
}

/* ---- creation ---- */

/* Copy the array argv and then the bytes of its arguments to `to`, which must
 * have request_args_size bytes. */
void request_copy_args(struct bytes *to, uint32_t argc,
                       const struct bytes *argv);
size_t request_args_size(uint32_t argc, const struct bytes *argv);
/* Append a request to the session, with a copy of argv unless that is NULL.
 * Returns NULL if out of memory; the session has then failed. */
struct request *request_new(struct session *session,
                            const struct command *command,
                            enum request_kind kind,
                            const struct handler *handler, uint32_t argc,
                            const struct bytes *argv);
/* Append a request that is already answered, with a copy of this reply. handler
 * may be NULL. Returns NULL if out of memory, like request_new. */
struct request *request_new_reply(struct session *session,
                                  const struct handler *handler,
                                  const void *reply, size_t size);
/* Create a write that this node issues itself, without a session. Returns NULL
 * if out of memory. */
struct request *request_new_own(struct core *s, const struct command *command,
                                const struct handler *handler, bool resp3);
/* Create a begun write for a command of the begun batch r, and insert it before
 * r. NULL: out of memory; the session, if any, has then failed. */
struct request *request_new_part(struct request *r,
                                 const struct command *command, size_t size);
/* Free such a batch, which has left the ring, after its last part was made. */
void request_end_split(struct request *r);
static inline bool request_can_split(const struct request *r)
{
    return r->handler != NULL && r->handler->split != NULL;
}
static inline void request_set_split(struct request *r)
{
    r->must_split = true;
}
static inline void request_set_repeats(struct request *r)
{
    r->repeats_previous = true;
}
static inline void request_set_meets_waiters(struct request *r, bool meets)
{
    r->meets_waiters = meets;
}
static inline void request_set_foreseen(struct request *r)
{
    r->is_foreseen = true;
}
static inline void request_set_stored_read(struct request *r)
{
    r->is_stored_read = true;
}
static inline bool request_is_own(const struct request *r)
{
    return r->handler != NULL && r->handler->answered != NULL;
}
/* Attach the handler's state to r; handler->release frees it. holds_later:
 * later requests of the session begin only after r's reply is delivered. */
void request_set_ctx(struct request *r, void *ctx, bool holds_later);
/* Set r->trial. Takes ownership of `trial`, which is from malloc or NULL. */
void request_set_trial(struct request *r, struct proposal_trial *trial);
/* Initialize the user with this name, which is borrowed. */
void request_user_init(struct request_user *user, struct bytes name);
/* user may be NULL. */
void request_set_user(struct request *r, struct request_user *user);
void request_set_popped(struct request *r);
/* Accept no requests in the session until the reply of r is delivered. */
void request_set_exclusive(struct request *r);
/* Add bytes to the memory that r is charged for. */
void request_count(struct request *r, uint64_t bytes);
/* Count one more command (sign 1) or one fewer (-1) of this size in r. For all
 * limits, it counts as a request. */
void request_count_more(struct request *r, int sign, uint64_t bytes);
/* How many commands get the result of r. Attached reads get their own. */
static inline uint32_t request_n_commands(const struct request *r)
{
    return r->kind == REQUEST_WRITE ? 1 + r->n_more : 1;
}
/* Let a new request begin in request order, and activate its session. */
void request_line_up(struct request *r);
/* Record that r, the session's `unstarted` request, has begun, so that the
 * request after it is the next to begin. */
void request_started(struct request *r);

/* ---- time limit ---- */

/* Start or restart the time limit of r. The limit takes effect only once r is
 * first in its session. */
void request_time(struct request *r);
/* Start that limit if r is first in its session and has no limit yet. */
void request_time_if_first(struct request *r);
void request_untime(struct request *r);
/* Move the deadline of a request whose limit is running. */
void request_postpone(struct request *r, uint64_t deadline_ms);
/* Shorten the deadlines of waiting requests, after request_timeout_ms was
 * lowered. */
void request_limit_all(struct core *s);
/* The request with the earliest deadline; or NULL. */
struct request *request_most_urgent(const struct core *s);
/* Whether r has a time limit and waits for other nodes. */
bool request_can_expire(const struct request *r);
/* Compute the deadline of a request that is first in its session or has no
 * session. */
uint64_t request_deadline_ms(const struct request *r);
/* Whether CLIENT PAUSE keeps r from beginning. It then has no time limit. */
bool request_is_held(struct request *r);
/* Mark r as timed out, so that its error reply does not extend the deadlines of
 * the session's later requests. */
void request_set_expired(struct request *r);
/* Answer a timed-out request with an error that names the cause. It must not
 * have been executed, and must not be in the ring of writes. */
void request_expire(struct request *r);

/* ---- reads ---- */

/* Begin a read. It is deferred while earlier writes are unanswered. */
void request_begin_read(struct request *r);
/* Request the read barrier for r. A read of a READONLY client skips the barrier
 * if this follower's data is recent enough. */
void session_start_read(struct request *r);
/* Read: request the read barrier. */
void request_await_read_barrier(struct request *r);
/* Request the read barrier again, and ask the leader to log its clock. The read
 * r found a key that has expired by the leader's clock, but not by the clock in
 * the applied log. */
void request_await_newer_clock(struct request *r);
/* Mark a read as confirmed without the read barrier, because a later write of
 * its session is about to be applied. The caller must run the read at once. */
void request_confirm(struct request *r, uint64_t clock_ms);
/* Attach a plain read to r, the last request of its session, which must admit
 * it (node/link/group.h). argv is borrowed. False: r is full. */
bool request_attach(struct request *r, const struct command *command,
                    uint32_t argc, const struct bytes *argv);
static inline bool request_has_attached(const struct request *r)
{
    return buffer_size(&r->attached) > 0;
}
/* Call `run` for the reads that are attached to the confirmed read r, and
 * remove them, until it returns false. */
void request_run_attached(struct request *r,
                          bool (*run)(const struct request *r,
                                      const struct attached_read *read));
/* Turn the reads that are attached to r into requests that follow r. Unless
 * is_confirmed, they request the barrier. */
void request_detach(struct request *r, bool is_confirmed);
/* The same for all requests of a session. */
void request_detach_all(struct session *session);
/* Prefetch the keys of a confirmed read and of those that follow it. */
void request_prefetch(struct request *r, struct store *store);
/* Record which request long_read.c is running; NULL: none. The record is
 * cleared when that request is answered or canceled. */
void request_set_running(struct core *s, struct request *r);
/* Make a REQUEST_LATER ready without the read barrier. */
void request_skip_barrier(struct request *r);
/* Request the barrier again for all reads in REQUEST_RETRY. */
void request_retry_all(struct core *s);
/* Add the estimated reply size of r to its session's replies_cost. r must be
 * the request after last_costed. */
void request_costed(struct request *r, uint64_t cost);
/* The session's first request that is not REQUEST_DONE. The session must have
 * such a request. */
struct request *request_first_open(struct session *session);

/* ---- writes and operations ---- */

/* Record that forward_add has accepted r. cost: see session_reply_cost. */
void request_begin_write(struct request *r, uint64_t cost);
/* The leader has not confirmed the watches of r, which has left the ring. Let r
 * continue at handler.confirmed, after a read barrier. is_current: it needs
 * none, because this node has applied the entry that took its place. */
void request_repeat(struct request *r, bool is_current);
/* The leader has refused the stored read r, which has left the ring. Let it run
 * as an ordinary read. */
void request_read_instead(struct request *r);
void request_begin_operation(struct request *r, struct operation *o);
/* Let a REQUEST_LATER wait until its handler answers it. It has no time limit
 * and, unlike an operation, is not polled. */
void request_block(struct request *r);

/* Answer the write r only when this node has applied its entry, not earlier
 * with the leader's result. Call it before the write is sent, for example in
 * handler.propose. */
static inline void request_await_apply(struct request *r)
{
    r->awaits_apply = true;
}

static inline void request_set_watch_index(struct request *r, uint64_t index)
{
    r->watch_index = index;
}

static inline void request_set_work(struct request *r, uint64_t work)
{
    r->work = work;
}

static inline void request_set_write_id(struct request *r, uint64_t id)
{
    r->write_id = id;
}

/* Add to the time for which a read has executed. It is recorded at the reply.
 */
static inline void request_ran(struct request *r, uint64_t us)
{
    r->has_run = true;
    r->run_us += us;
}

static inline void request_set_recorded(struct request *r)
{
    r->is_recorded = true;
}

/* size: at most REQUEST_SHORT_BYTES. */
static inline void request_set_short_reply(struct request *r, const void *reply,
                                           size_t size)
{
    memcpy(r->short_reply, reply, size);
    r->short_size = (uint8_t)size;
}

/* Record that the client has written before this session began, through a
 * gateway's earlier connection. WAIT then has a write to wait for. */
void request_set_wrote(struct session *session);

/* ---- the end ---- */

/* Record that r has executed here for `us`; see timing.h. */
void request_took(const struct request *r, uint64_t us);
/* The same for a command without a request. session may be NULL. */
void session_took(struct core *s, const struct session *session,
                  const struct command *command, uint32_t argc,
                  const struct bytes *argv, uint64_t us);
/* Set r, which has its reply, to REQUEST_DONE, and record its latency. */
void request_answered(struct request *r);
/* Complete r, whose reply is in r->reply. Frees r if it has no session. */
void request_done(struct request *r);
void request_error(struct request *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Remove the first request, whose reply is in the output, and start the time
 * limit of the next. r is freed now, or when the read barrier calls back. */
void request_delivered(struct request *r);
/* Remove a request from a session that is being closed. r is freed now, or when
 * the read barrier calls back. Neither the ring of writes nor an operation may
 * refer to r. */
void request_cancel(struct request *r);
/* Detach a write from a session that is being closed. It stays in the ring of
 * writes until it is answered or its time limit passes. */
void request_abandon(struct request *r);
/* Free a request that nothing but the list of time limits refers to. */
void request_free(struct request *r);
void request_close(struct core *s);

/* ---- only for request*.c ---- */

/* The only function that changes the state, and the counts of two states. */
void request_set_state(struct request *r, enum request_state to);
/* Add r to request_list.timed, with the deadline of request_deadline_ms. */
void request_start_limit(struct request *r);
/* Give a request that leaves the group `from` the settings of that group. */
void request_inherit(struct request *r, const struct request *from);
bool request_is_login(const struct request *r);

#endif
