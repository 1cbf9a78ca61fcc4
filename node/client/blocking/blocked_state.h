/* The state of one blocked client ("waiter"), and every change to that state:
 * joining its queues, sending an attempt to pop, and leaving. blocked.h
 * describes the design.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKING_BLOCKED_STATE_H
#define NODE_CLIENT_BLOCKING_BLOCKED_STATE_H

#include "node/client/blocking/attempt.h"
#include "node/client/blocking/turn.h"
#include "node/client/blocking/waiter.h"
#include "node/session/core.h"

/* The cost of checking one key and one waiter, in the steps of
 * SERVICE_STEP_BUDGET. */
enum {
    BLOCKED_KEY_STEPS = 4 * SERVICE_ARGUMENT_STEPS,
    BLOCKED_PLACE_STEPS = 4
};

#define BLOCKED_ERROR_UNBLOCKED "UNBLOCKED client unblocked via CLIENT UNBLOCK"

enum { BLOCKED_CLAIMS_MAX = 256 }; /* attempts in progress for one queue */
enum { BLOCKED_RETRY_MS = 1000 };  /* after an attempt has got -OOM */
/* Adding a key to the index of waiters takes as long as copying this many
 * bytes. */
enum { BLOCKED_KEY_BYTES = 3 * REPLICA_KEY_BYTES };

struct blocked_clients {
    struct waiter_index waiters;
    uint64_t n;            /* clients in REQUEST_BLOCKED */
    struct table by_token; /* the waiters with ONCE */
    /* Waiters for whose ONCE token another try may have stored a reply. */
    struct list answered;
    /* The clients of blocked_send_unqueued, oldest first, and the most elements
     * that their attempts take together. */
    struct list unqueued;
    uint64_t n_unqueued_elements;
    /* Waiters whose last attempt got -OOM, ordered by retry_ms. */
    struct list refused;
    /* The keys of all calls with blocked_has_many_keys. */
    uint64_t n_many_keys;
    /* The loop iteration (core.n_budgets) by which the message of the last
     * blocked_warn_followers has been sent. */
    uint64_t notice_budget;
    /* The last write that may give elements to a waiter without an early
     * attempt; see blocked_early.h. */
    uint64_t unforeseen_id;
};

/* The state of one blocking command. It is freed with its request, not when the
 * request is answered, so a queue does not change while it is being served. */
struct blocked {
    struct request *request;
    struct blocking_call call;
    struct waiter *waiter;   /* NULL: it is in no queue */
    struct attempt *attempt; /* or NULL */
    uint64_t reserved;       /* reply space reserved for that attempt */
    uint32_t n_pops; /* in it: this command, and equal ones that follow */
    bool is_early;   /* that attempt; see blocked_early.h */
    /* The last write of this node before the client became idle. */
    uint64_t earlier_id;
    struct turn turn;
    struct table_link token_link;   /* while has_token */
    struct list_link answered_link; /* while is_answered */
    struct list_link refused_link;  /* while retry_ms is not 0 */
    struct list_link unqueued_link; /* while found_key is set */
    /* The key of blocked_send_unqueued; NULL once its
     * attempt has ended, or the client is in its queues. */
    const struct bytes *found_key;
    bool has_token, is_answered;
    bool has_left;
    bool was_refused;  /* the refusal of this command has been counted */
    uint64_t retry_ms; /* no attempt before this time; 0: not refused */
    uint64_t due_ms;   /* of core_real_ms; 0: no timeout */
    bool is_counted;   /* in blocked_clients.n */
    /* The client has had to wait, so each attempt names only the key that woke
     * it. */
    bool has_waited;
    /* Whether a timeout (null) or CLIENT UNBLOCK has ended the wait. The reply
     * is sent once no attempt is in progress. */
    enum { BLOCKED_END_NONE, BLOCKED_END_NULL, BLOCKED_END_ERROR } end;
};

/* Allocate the state of the blocking command r. Returns NULL after answering r
 * with an error. */
struct blocked *blocked_new(struct request *r,
                            const struct blocking_call *call);
/* Send the command n_pops times in one attempt, for the elements of this key of
 * the call, without joining a queue. `bytes`: as for blocked_send_attempt. */
void blocked_send_unqueued(struct blocked *b, const struct bytes *key,
                           uint32_t n_pops, uint64_t bytes);
/* Add b to the queues of its keys, after all clients of blocked_send_unqueued.
 * Returns false after answering its request with an error. */
bool blocked_join_queues(struct blocked *b);
/* Let the request wait in REQUEST_BLOCKED, and start its timeout. */
void blocked_start_waiting(struct blocked *b);
/* Remove r from its queues and free its state; the handler's `release`. */
void blocked_release(struct request *r);
/* Whether the beginning and the end of the wait may block the loop. */
bool blocked_has_many_keys(const struct blocking_call *call);
/* Ask the followers to extend their election timeout, before such a call
 * begins. */
void blocked_warn_followers(struct core *s, const struct blocking_call *call);
/* Whether the client still waits, and has no attempt in progress. */
bool blocked_is_idle(const struct blocked *b);
/* Whether an idle client may send an attempt when its key has elements. */
bool blocked_may_attempt(const struct blocked *b);
/* When the next refused waiter may try again; UINT64_MAX: there is none. */
uint64_t blocked_retry_ms(const struct core *s);
/* Let blocked_serve check the queues of the refused waiters whose time to try
 * again has come. */
void blocked_retry(struct core *s);
/* The environment in which to inspect a database of the local store. */
struct command_env blocked_env_for(struct core *s, unsigned db);
/* What the queue's key holds for its waiters in the local store. */
struct blocking_supply blocked_supply_of(struct core *s,
                                         const struct waiter_queue *q);
/* Estimate the size of the reply that b would get from a key with n
 * elements. */
uint64_t blocked_estimate_reply(const struct blocked *b,
                                const struct waiter_queue *q, uint64_t n);
/* Whether another attempt may be sent for a queue whose key has n_elements,
 * given the attempts in progress. */
bool blocked_may_claim(const struct waiter_queue *q, uint64_t n_elements);
/* Whether any unclaimed elements remain for b after the older waiters of other
 * nodes have taken theirs. */
bool blocked_has_turn(struct blocked *b, const struct waiter_queue *q,
                      uint64_t n_elements);
/* Send an attempt for b, and claim elements of q for it, unless q is NULL.
 * `bytes` is the estimated size of the reply, which is reserved until the
 * attempt ends. */
void blocked_send_attempt(struct blocked *b, struct waiter_queue *q,
                          uint64_t bytes, uint32_t argc,
                          const struct bytes *argv);
/* Wake a waiter that takes elements: send its attempt, for the key of this
 * place only. `bytes` is the estimated size of the reply. */
void blocked_wake_taker(const struct waiter_place *place, uint64_t bytes);
/* The same for the elements of a push that is not committed yet. */
void blocked_wake_early(const struct waiter_place *place, uint64_t bytes);
/* Set blocked_clients.unforeseen_id. */
void blocked_set_unforeseen(struct core *s, uint64_t write_id);
/* Answer a waiting XREAD from the local store. Returns false if there is no
 * memory for the reply; the client then keeps waiting. */
bool blocked_wake_reader(const struct waiter_place *place);
/* Add b to the list blocked_clients.answered, or remove it. */
void blocked_set_answered(struct blocked *b, bool is_answered);
/* End a waiter that has timed out or was unblocked, or whose node is shutting
 * down. A waiter with an attempt in progress is left alone until the attempt
 * ends. */
void blocked_end_if_due(struct blocked *b);
/* End the wait for CLIENT UNBLOCK. Returns false if the client is not waiting,
 * or its wait is already ending. */
bool blocked_interrupt(struct blocked *b, bool with_error);
/* Record that the timeout has passed. blocked_end_if_due then replies null. */
void blocked_set_timed_out(struct blocked *b);
/* End the wait of a client that has gone, and put back the elements of an
 * undelivered reply. */
void blocked_disconnect(struct blocked *b);

/* Record that a key has changed, so that blocked_serve checks its waiters. The
 * arguments are those of store_touch_cb. */
void blocked_touched(struct core *s, unsigned db, const struct bytes *key,
                     bool present);

#endif
