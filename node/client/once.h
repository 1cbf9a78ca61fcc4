/* What the leader needs to try a request (node/replica/trial.h): its user,
 * whose rights apply to the commands of a script, and the token of ONCE.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_ONCE_H
#define NODE_CLIENT_ONCE_H

#include "node/command/once.h"
#include "node/command/proposal.h"

struct session;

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
