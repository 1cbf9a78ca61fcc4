/* What the leader needs to try a request (node/replica/trial.h): its user,
 * whose rights apply to the commands of a script, and the token of ONCE.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_ONCE_H
#define NODE_CLIENT_ONCE_H

#include "node/command/once.h"
#include "node/command/proposal.h"

struct session;

/* The last time that this process did not run, as when it was frozen. A request
 * may have waited that long in a socket, while its client has repeated it on
 * another node, and its token has ended. */
struct once_freeze {
    uint64_t running_ms; /* the last iteration of the loop; 0: unknown */
    uint64_t length_ms, end_ms;
};

/* The loop runs at this time. Call it at least every REPLICA_TICK_MS. */
void once_note_running(struct once_freeze *f, uint64_t now_ms);
/* Whether a request that arrives now may be older than half of keep_ms. */
bool once_may_be_late(const struct session *session, uint64_t keep_ms);

/* For a request that arrives now; RESET may end the login before it begins.
 * once NULL: it has no token. The caller frees the result. NULL: out of memory;
 * the session has then failed. */
struct proposal_trial *once_trial_new(struct session *session,
                                      const struct once_call *once);
/* Add a command of the request to its fingerprint. Tokens store that, so it
 * must be the same in all releases. */
void once_add_command(struct proposal_trial *trial, const struct command *c,
                      uint32_t argc, const struct bytes *argv);

#endif
