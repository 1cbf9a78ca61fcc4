/* The unanswered calls of a client, in its order, and their states.
 *
 * Invariants:
 * - The calls before `unsent` are CALL_SENT, and no others are.
 * - While a write is in doubt, no call is on the link.
 * - Only the first call can be a CALL_BATCH; else `batched` is empty.
 * - Each count is the sum over the calls.
 *
 * A function that adds a call takes ownership of it. */
#ifndef GATEWAY_LOGIC_QUEUE_H
#define GATEWAY_LOGIC_QUEUE_H

#include "gateway/logic/gateway.h"
#include "util/list.h"

struct call;

enum call_state {
    CALL_WAITING, /* it has had no effect, and has no slot */
    CALL_SENT,    /* on the active link */
    CALL_IN_DOUBT /* it may have run, and no reply will arrive */
};

struct queue_entry {
    enum call_state state;
    bool was_sent;
    uint64_t first_ms;   /* real time at which it began to block */
    uint64_t waiting_ms; /* when its time limit of wait_ms began */
    uint64_t reserved;   /* bytes for the subscriptions that it adds */
};

/* Time on a link does not count toward wait_ms, unless a client has lost this
 * many links without a reply. So a call that ends every link does fail. */
enum { QUEUE_LOST_LINKS_MAX = 3 };

struct queue {
    struct list calls;
    /* the calls that the CALL_BATCH sends as one write */
    struct list batched;
    uint64_t bytes;        /* the memory of both lists */
    uint64_t pubsub_bytes; /* the part of calls that change subscriptions */
    uint64_t reserved;
    struct call *unsent; /* the first call not on the link; or NULL */
    unsigned n_in_doubt;
    uint64_t n_writes; /* in both lists */
    /* n_holding: sent calls for whose reply later writes must wait. */
    uint64_t n_sent, n_sent_writes, n_sent_stamps, n_holding, sent_bytes;
    uint64_t session;      /* of the sent stamps */
    uint64_t progress_ms;  /* when a node last served the client */
    uint64_t retry_ms;     /* it sends nothing before this time; 0: no delay */
    unsigned n_lost_links; /* since its last reply */
};

/* Insert a call after another, or else first. No later call may be on the link.
 */
void queue_insert(struct caller *c, struct call *after, struct call *call,
                  uint64_t waiting_ms);
/* Remove the first call, which the function's caller then owns. */
struct call *queue_pop(struct caller *c);
/* Change the state of a call, with its slot and all counts. */
void queue_set_state(struct caller *c, struct call *call, enum call_state to);
/* Unlike n_in_doubt, this omits the calls with is_unrepeatable, which are never
 * repeated. */
bool queue_has_write_in_doubt(const struct caller *c);
/* Replace a waiting call by a refusal. False: out of memory. */
bool queue_refuse(struct caller *c, struct call *old, const char *error);
/* Set the bytes that are reserved until the call leaves the queue. */
void queue_reserve(struct caller *c, struct call *call, uint64_t bytes);
/* Replace the first call, which is sent, by a result of call_copy_with. */
void queue_rewrite(struct caller *c, struct call *call);
/* Replace the first call by the result of call_unfold. The last new call gets
 * its state and slot. */
void queue_unfold(struct caller *c, struct list *parts);
void queue_add_part(struct caller *c, struct call *part);
/* Replace the first call, a CALL_BATCH, by its parts. Returns their number. */
unsigned queue_split_batch(struct caller *c);

/* For how long the first call has had no service; 0: there is none. */
uint64_t queue_waited_ms(const struct caller *c);
/* A node has answered a call, directly or from its slot. */
void queue_note_reply(struct caller *c);
/* The node begins the first call only now, if that call blocks. */
void queue_note_first_begins(struct caller *c);
/* The active link is lost. served_ms: when its node was last known to serve. */
void queue_note_lost_link(struct caller *c, uint64_t served_ms);
/* Send nothing before this time; 0 ends the delay. */
void queue_delay(struct caller *c, uint64_t until_ms);

#endif
