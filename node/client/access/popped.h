/* Lets a user who may only pop return the elements of that pop.
 *
 * A gateway pushes undelivered elements back with the login of their client
 * (LINK_RESTORES). Any client can pose as a gateway, so that flag alone must
 * give no right. Instead, each node records a hash of the push that undoes each
 * pop of a gateway. Only such a push, in the same session of the gateway, needs
 * no right to its command. Applying the push deletes the record.
 *
 * The records are not replicated. A node has those of the last POPPED_MAX pops
 * that it has applied, and none while the cluster has only the default user.
 * Pops in a batch are not recorded; see popped_needs_record.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_ACCESS_POPPED_H
#define NODE_CLIENT_ACCESS_POPPED_H

#include "node/command/proposal.h"
#include "node/command/rights.h"

enum { POPPED_MAX = 64 * 1024 };

struct core;
struct session;

/* Zeroed at first. */
struct popped {
    uint64_t *hashes; /* a ring; 0: deleted */
    uint64_t n_added;
    uint64_t seed; /* secret, so that no client can compute a collision */
};

/* Record a pop, or delete the record of a push. p may be NULL. */
void popped_applied(struct core *s, uint64_t index, const struct proposal *p,
                    const struct buffer *reply);
/* Whether this request of a user undoes a recorded pop from one of its keys. */
bool popped_allows(const struct session *session, const struct rights *rights,
                   const struct command *c, uint32_t argc,
                   const struct bytes *argv);
/* Whether the request is a pop that these rights alone cannot undo. */
bool popped_needs_record(const struct rights *rights, const struct command *c,
                         uint32_t argc, const struct bytes *argv);
void popped_close(struct core *s);

#endif
