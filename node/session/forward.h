/* The unanswered writes of this node, from proposal or forwarding to their
 * result.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_FORWARD_H
#define NODE_SESSION_FORWARD_H

#include "node/replica/replica.h"
#include "node/session/busy.h"
#include "node/session/request.h"

enum {
    /* Limits of the window of bytes sent to the leader and not answered. It
     * bounds what must be sent again, and the queue of the transport. */
    FORWARD_WINDOW_MAX = 16 * 1024 * 1024,
    FORWARD_WINDOW_MIN = 64 * 1024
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
    uint64_t index_min; /* of its entry, while n_out is not 0 */
    bool withdrawn;     /* see forward_withdraw */
    bool recalled; /* the leader was asked to drop it, over this connection */
    bool follows_reads; /* of its session, unanswered when it was added */
    bool shared; /* payload may have other references: do not modify it */
};

/* Complete the reply of a PUBLISH that is REQUEST_DONE, before it is delivered.
 * False, only if may_wait: it must wait for other nodes. */
typedef bool forward_settle_cb(struct request *r, bool may_wait);

/* The writes first_id .. end_id - 1. Those below next_id were sent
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
    uint64_t orphan_id;     /* see forward_orphan; 0: none may still run */
    bool id_wait;           /* low half of the ids used up: drain first */
    struct busy busy;       /* changed by busy.c */
    forward_settle_cb *settle;
};

void forward_init(struct core *s, forward_settle_cb *settle);
void forward_close(struct core *s);
/* Queue a write. p is borrowed; its origin and request_id are set. Sets
 * request->write_id. Errors: ERR_NOMEM; ERR_TOOBIG; ERR_AGAIN no ids are free,
 * retry when forward_has_ids. */
int forward_add(struct core *s, struct request *request, struct proposal *p);
/* Queue a command of this node itself, with the time limit of a write. Its
 * request has the handler, which needs `answered`, and ctx. Errors: as above.
 */
int forward_add_own(struct core *s, struct proposal *p,
                    const struct handler *handler, void *ctx,
                    struct request **out);
/* Refuse a write as soon as it cannot be executed without sending it again,
 * which may be during this call. */
void forward_withdraw(struct core *s, uint64_t id);
bool forward_has_ids(const struct core *s);
/* Whether a write waited for ids and some are free again; true only once. */
bool forward_ids_returned(struct core *s);
/* Send without delay, because the reason for a refusal may be gone. */
void forward_resume(struct core *s);
/* Remove a write. Returns whether it may have been or may yet be executed. */
bool forward_remove(struct core *s, uint64_t id);
/* Remove a write if it is certain never to be executed; the caller answers it.
 * False: it stays. If another node leads, that node is asked to drop the write,
 * and may reply with WIRE_RECALL_RESULT. */
bool forward_recall(struct core *s, uint64_t id);
/* Remove the write that such a reply names, and return its request; or NULL. */
struct request *forward_recalled(struct core *s, const struct wire_message *m);
/* NULL: it is answered, or was never added. */
const struct write *forward_find(const struct core *s, uint64_t id);
bool forward_may_run(const struct core *s, uint64_t id);
/* No client waits for this write any more, but it may yet be executed. */
void forward_orphan(struct core *s, uint64_t id);
/* Whether the reply of r, if it has one, needs nothing from other nodes. */
static inline bool forward_is_settled(const struct forward *f,
                                      struct request *r, bool may_wait)
{
    return r->state != REQUEST_DONE || r->kind != REQUEST_WRITE ||
           (r->command->flags & COMMAND_PUBLISHES) == 0 ||
           f->settle(r, may_wait);
}
void forward_dispatch(struct core *s);
void forward_applying(struct core *s, const struct proposal *p);
void forward_applied(struct core *s, uint64_t index, uint64_t term,
                     const struct proposal *p, struct buffer *reply);
bool forward_may_skip_log(const struct core *s, const struct proposal *p,
                          bool overtakes);
void forward_unlogged(struct core *s, const struct proposal *p);
/* Whether an unanswered write may have an entry through this index. */
bool forward_awaits(const struct core *s, uint64_t index);
void forward_snapshot_installed(struct core *s, uint64_t index, uint64_t term);
void forward_message(struct core *s, const struct wire_message *m);
void forward_peer(struct core *s, uint64_t id);

#endif
