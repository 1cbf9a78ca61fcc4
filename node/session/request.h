/* A request: one command of a session, from its arrival to the delivery of its
 * reply. node/service/README.md describes its states.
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
#include "util/list.h"

struct core;
struct operation;
struct proposal_trial;

enum {
    REQUEST_SHORT_BYTES = 23, /* an integer fits */
    /* Logins that have ended but are still in the read barrier. At this number,
     * further ones wait outside it. */
    REQUEST_ORPHAN_LOGINS_MAX = 256
};

enum request_kind {
    REQUEST_LOCAL, /* runs when first in its session; later ones wait */
    REQUEST_READ,
    REQUEST_WRITE,
    REQUEST_LATER /* begins when first in its session; later ones wait */
};

enum request_state {
    REQUEST_WAITING, /* not begun: earlier requests come first */
    /* Read: waits until earlier writes are answered or a later write is
     * applied, see reads.c. */
    REQUEST_DEFERRED,
    REQUEST_ASKED,     /* read: barrier requested */
    REQUEST_RETRY,     /* read: barrier must be requested again */
    REQUEST_READY,     /* read: confirmed, runs when first in its session */
    REQUEST_WRITING,   /* write: in the ring of forward.c */
    REQUEST_OPERATING, /* later: its operation will answer it */
    REQUEST_BLOCKED,   /* later: its handler will answer it */
    REQUEST_DONE       /* `reply` is complete */
};

struct request {
    /* In its session, in request order; or an orphan, or free. */
    struct list_link link;
    struct list_link timed_link; /* while `timed` */
    bool reusable;               /* see request_allocate */
    bool timed;
    bool expired;
    bool asked;        /* the read barrier refers to this request */
    bool passed;       /* a later write is about to be applied: run now */
    bool prefetched;   /* read: its key was passed to store_prefetch */
    bool resp3;        /* protocol of the session when it arrived */
    bool readonly;     /* READONLY was set when it arrived */
    bool drops_reply;  /* by CLIENT REPLY, when it arrived */
    uint8_t db;        /* selected when it arrived */
    bool holds_later;  /* later requests begin after its reply is delivered */
    bool awaits_apply; /* see request_await_apply */
    enum request_kind kind;
    enum request_state state;
    struct core *core;
    struct session *session; /* NULL: none, or it has been closed */
    const struct command *command;
    const struct handler *handler; /* NULL: a plain read, write or reply */
    void *ctx;                     /* state of the handler; or NULL */
    struct proposal_trial *trial;  /* owned; NULL: it needs no trial */
    struct operation *operation;   /* NULL unless OPERATING */
    uint64_t arrived_ms;           /* 0: no time limit */
    uint64_t deadline_ms;
    uint64_t started_us; /* for latency statistics; 0: no such clock */
    /* Read: the leader's clock from the read barrier. advance_clock: the next
     * barrier request must advance the state's clock, because the read found a
     * key that has expired by clock_ms only. */
    uint64_t clock_ms;
    bool advance_clock;
    uint64_t advance_until_ms; /* time limit once advance_clock is set */
    uint64_t asked_ms;         /* read: when the barrier was requested */
    struct stamp stamp;        /* from a gateway */
    uint32_t waited_ms;        /* in its tries on other nodes */
    uint64_t write_id;
    /* Write: its block, from leaving the ring until request_end; or NULL. */
    void *payload;
    uint32_t payload_size;
    uint64_t bytes;      /* included in pending_bytes */
    uint64_t cost;       /* included in the session's replies_cost */
    struct buffer reply; /* any file may append to it */
    /* The reply of most writes, which needs no allocation; before `reply`. */
    uint8_t short_reply[REQUEST_SHORT_BYTES];
    uint8_t short_size;
    uint32_t argc;
    struct bytes *argv; /* copy, allocated with the struct; NULL: none */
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
    struct request *last_costed; /* last read included in it; or NULL */
    uint64_t written_max;        /* largest unanswered write, in bytes */
    struct request *first_open;  /* all before it are DONE; NULL: unknown */
    uint64_t bytes;
    /* A login or ACL that is not answered yet, or NULL. No requests are
     * accepted until then, because their rights may depend on it. */
    struct request *gate;
    uint64_t progress_ms; /* last request answered within its limit */
    bool wrote;           /* a write was answered or has timed out */
};

/* The requests of all sessions. */
struct request_list {
    /* Requests whose time limit is running, earliest deadline first: the first
     * of each session, and writes whose client has disconnected. */
    struct list timed;
    struct list orphans; /* left to the read barrier */
    unsigned n_orphan_logins;
    struct request *running; /* see request_set_running */
    struct list free;        /* for new requests */
    uint64_t n, n_free;
    uint64_t n_retry; /* reads in REQUEST_RETRY */
    /* The store contains every write that any node acknowledged before
     * fresh_ms, because a read requested at that time was confirmed. */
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

/* Copy argv, followed by its bytes, to memory of request_args_size bytes. */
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
/* Append a request that consists of a copy of this reply. handler may be NULL.
 * Returns as request_new. */
struct request *request_new_reply(struct session *session,
                                  const struct handler *handler,
                                  const void *reply, size_t size);
/* A write of this node itself, without a session. NULL: out of memory. */
struct request *request_new_own(struct core *s, const struct command *command,
                                const struct handler *handler, bool resp3);
static inline bool request_is_own(const struct request *r)
{
    return r->handler != NULL && r->handler->answered != NULL;
}
/* Give r the state of its handler, whose `release` frees it. */
void request_set_ctx(struct request *r, void *ctx, bool holds_later);
/* Give r ownership of memory from malloc, or NULL. */
void request_set_trial(struct request *r, struct proposal_trial *trial);
/* Accept no requests in the session until the reply of r is delivered. */
void request_set_gate(struct request *r);
/* Add bytes to the memory that r is charged for. */
void request_count(struct request *r, uint64_t bytes);
/* Let a new request begin in request order, and activate its session. */
void request_line_up(struct request *r);
/* Let the request after r, which is `unstarted`, begin. */
void request_started(struct request *r);

/* ---- time limit ---- */

/* Start the time limit. It does not run while earlier requests of the session
 * are being answered. */
void request_time(struct request *r);
void request_untime(struct request *r);
/* Move the deadline of a request whose limit is running. */
void request_postpone(struct request *r, uint64_t deadline_ms);
/* Apply a lower time limit to waiting requests. */
void request_limit_all(struct core *s);
/* The request with the earliest deadline; or NULL. */
struct request *request_most_urgent(const struct core *s);
/* Whether r has a time limit and waits for other nodes. */
bool request_can_expire(const struct request *r);
/* The deadline of a request that is first in its session, or has none. */
uint64_t request_deadline_ms(const struct request *r);
/* Do not count the answer of r as progress of its session. */
void request_set_expired(struct request *r);
/* Refuse a request that was not executed and is not in the ring of writes. */
void request_expire(struct request *r);

/* ---- reads ---- */

/* Begin a read. It is deferred while earlier writes are unanswered. */
void request_begin_read(struct request *r);
/* Run a read on the local state if it may be stale, or request the barrier. */
void session_start_read(struct request *r);
/* Read: request the read barrier. */
void request_ask(struct request *r);
/* Read: request the barrier again, because a key has expired by the leader's
 * clock but not by the state's clock. */
void request_ask_to_advance(struct request *r);
/* Read: allow it to run with this clock. The caller runs it at once. */
void request_confirm(struct request *r, uint64_t clock_ms);
/* Prefetch the keys of a confirmed read and of those that follow it. */
void request_prefetch(struct request *r, struct store *store);
/* Name the read that long_read.c runs, until it is answered or canceled. */
void request_set_running(struct core *s, struct request *r);
/* Make a REQUEST_LATER ready without the read barrier. */
void request_skip_barrier(struct request *r);
/* Request the barrier again for all reads in REQUEST_RETRY. */
void request_retry_all(struct core *s);
/* Include r, which follows last_costed, in the replies_cost of its session. */
void request_costed(struct request *r, uint64_t cost);
/* The first request that is not REQUEST_DONE. There must be one. */
struct request *request_first_open(struct session *session);

/* ---- writes and operations ---- */

/* Record that forward_add has accepted r. cost: see session_reply_cost. */
void request_begin_write(struct request *r, uint64_t cost);
void request_begin_operation(struct request *r, struct operation *o);
/* Let a REQUEST_LATER wait without a time limit, and at no cost. */
void request_block(struct request *r);

/* Answer a write only when this node has applied its entry, with the reply of
 * this node. Call it before the write is sent, as in handler.propose. */
static inline void request_await_apply(struct request *r)
{
    r->awaits_apply = true;
}

static inline void request_set_write_id(struct request *r, uint64_t id)
{
    r->write_id = id;
}

/* Takes ownership of a reference to the block. */
static inline void request_keep_payload(struct request *r, void *payload,
                                        uint32_t size)
{
    r->payload = payload;
    r->payload_size = size;
}

/* size: at most REQUEST_SHORT_BYTES. */
static inline void request_set_short_reply(struct request *r, const void *reply,
                                           size_t size)
{
    memcpy(r->short_reply, reply, size);
    r->short_size = (uint8_t)size;
}

/* Record that the client of a session has written before it had the session. */
void request_set_wrote(struct session *session);

/* ---- the end ---- */

/* Count the duration of r for its command, and for SLOWLOG. */
void request_took(const struct request *r, uint64_t us);
/* Set r, which has its reply, to REQUEST_DONE, and record its latency. */
void request_answered(struct request *r);
/* Complete r, whose reply is in r->reply. Frees r if it has no session. */
void request_done(struct request *r);
void request_error(struct request *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Remove the first request, whose reply is in the output, and start the time
 * limit of the next. r is freed now, or when the read barrier calls back. */
void request_delivered(struct request *r);
/* Likewise for a request of a session that is being closed. Neither the ring of
 * writes nor an operation may refer to it. */
void request_cancel(struct request *r);
/* Leave a write of such a session to the ring. Its time limit applies. */
void request_abandon(struct request *r);
/* Free a request that nothing but the list of time limits refers to. */
void request_free(struct request *r);
void request_close(struct core *s);

#endif
