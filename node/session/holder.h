/*
 * Recognizes "holders": clients that hold a job of a queue. Such a client has
 * just received an element that its request removed, as BLPOP does. The job
 * then exists only in the client, so its next writes are admitted above the
 * memory limit (node/machine/oom.h).
 *
 * The node of the client counts these writes and sets a flag in their
 * proposals, so a change of leader loses nothing. Thread: the loop. */
#ifndef NODE_SESSION_HOLDER_H
#define NODE_SESSION_HOLDER_H

#include "node/command/proposal.h"
#include "node/session/session.h"

enum {
    /* A pop admits HOLDER_WRITES writes, plus HOLDER_STRING_WRITES for each
     * string in its reply. Of earlier pops, at most HOLDER_KEPT_WRITES
     * remain. */
    HOLDER_WRITES = 32,
    HOLDER_STRING_WRITES = 2,
    HOLDER_KEPT_WRITES = 1024
};

/* Whether a follower must apply the entry of r before it answers with the
 * leader's reply. Only the entry shows what a script has removed. */
bool holder_needs_entry(const struct request *r, struct bytes reply);
/* Call before r is answered with the reply of its entry p. */
void holder_applied(struct request *r, const struct proposal *p,
                    struct bytes reply);
/* Call when the reply of r is delivered. */
void holder_delivered(const struct request *r, struct bytes reply);
/* Admit the writes for a pop that has returned n_strings. */
void holder_grant(struct session *session, uint32_t n_strings);
/* Whether a gateway sends p to push back elements that its client did not
 * get. */
bool holder_restores(const struct session *session, const struct proposal *p);
/* Count n writes. Returns how many of them, from the first on, are those of a
 * holder. session may be NULL. */
uint32_t holder_spend(struct session *session, uint32_t n);

#endif
