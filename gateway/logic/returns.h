/* Pushes back the elements that a pop has taken for a client which does not get
 * them.
 *
 * A push-back client does that: an internal client (struct caller) without a
 * socket, with the login of the client. Its pushes are ordinary writes, so they
 * run once through any failover. A push-back client also takes over a pop in
 * doubt. The cluster has stored its reply in a slot of the gateway's session,
 * and sends it when the session is renewed (lease.h). The reply then goes to
 * the push-back client's output, which is discarded like that of a broken
 * client.
 *
 * Failure cases, which n_elements_lost counts:
 * - The result of a pop or a push stays unknown.
 * - The pop was part of a transaction, which must not be undone in part.
 * - A part of the reply has left the output, or the gateway has no memory for
 *   it.
 * - The push is refused for its user or the type of its key, or for
 *   RETURN_MAX_MS. */
#ifndef GATEWAY_LOGIC_RETURNS_H
#define GATEWAY_LOGIC_RETURNS_H

#include "gateway/logic/gateway.h"
#include "util/list.h"

struct call;

/* Invariant: the replies of `taken` are in the output or among the n_unsent
 * bytes before it, in this order. */
struct returns {
    struct list taken; /* pops whose reply has not left completely */
    uint64_t bytes;    /* their memory */
    size_t n_unsent;   /* see caller_set_unsent */
    /* Of a push-back client: lease.n_changes when it began to wait for a stored
     * reply */
    uint64_t change;
};

struct returns_total {
    bool awaits_stored_replies; /* a push-back client waits for the stored
                                   replies */
    uint64_t n_unlogged;        /* lost elements */
    const char *loss_reason;    /* of the last loss */
};

/* Whether the client waits for the reply to a pop or a blocking command. */
bool returns_awaits_elements(const struct caller *c);
/* Note the elements in a reply that is about to be written. */
void returns_note(struct caller *c, const struct call *call,
                  struct bytes reply);
void returns_set_unsent(struct caller *c, size_t n_bytes);
/* Drop the records of the pops whose reply has left. */
void returns_delivered(struct caller *c);
/* Push back the elements in the output, which is about to be discarded. Without
 * memory, or if the output has failed, only count them. */
void returns_discard(struct caller *c, bool has_memory);
/* Cut the output before the first unsent reply of a pop, or only of a blocking
 * pop, and push back all elements from there on. False: there is no such reply.
 */
bool returns_intercept(struct caller *c, bool only_blocking);
/* The first call is about to end without its reply. If it may have taken
 * elements, a push-back client gets its slot. */
void returns_abandon(struct caller *c);

/* Ask for the stored replies, if this push-back client has a call in doubt. */
void returns_await_renewal(struct caller *c);
/* The stored replies have arrived. Call returns_needs_renewal for each caller
 * next. */
void returns_note_renewal(struct gateway *g);
/* Whether a push-back client must wait for a later renewal, which is then
 * requested. */
bool returns_needs_renewal(struct caller *c);

/* Count the final reply to the first call, a CALL_RETURN. */
void returns_count_push(const struct caller *c, struct bytes reply);
/* Count what the first call loses, whose result stays unknown. */
void returns_count_unknown(const struct caller *c);
/* Log the elements that were lost since the last call. */
void returns_log(struct gateway *g);

#endif
