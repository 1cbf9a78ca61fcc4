/* Builds the data that the leader needs to run a script or a write with ONCE as
 * a trial (node/leader/trial.h): the user, whose rights apply to the commands
 * of a script, and the ONCE token.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_ONCE_H
#define NODE_CLIENT_COMMANDS_ONCE_H

#include "node/command/once.h"
#include "node/command/proposal.h"

struct session;

/* Create the trial data for a request. Call it when the request arrives,
 * because RESET may end the login before the request begins. once is NULL if
 * there is no token. The caller frees the result. If out of memory, the session
 * fails and NULL is returned. */
struct proposal_trial *once_trial_new(struct session *session,
                                      const struct once_call *once);
/* Add a command of the request to trial->fingerprint, a checksum that detects a
 * token being reused for a different request. Fingerprints are stored with the
 * tokens, so their calculation must never change. */
void once_add_command(struct proposal_trial *trial, const struct command *c,
                      uint32_t argc, const struct bytes *argv);

#endif
