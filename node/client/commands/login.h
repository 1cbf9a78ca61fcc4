/* AUTH, HELLO and RESET, logins by TLS certificate, and what happens to
 * sessions when their user is changed. access.h states the guarantees.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_LOGIN_H
#define NODE_CLIENT_COMMANDS_LOGIN_H

#include "node/session/request.h"

extern const struct handler login_handler;       /* AUTH and HELLO */
extern const struct handler login_reset_handler; /* RESET */

/* Call this before each request. If the client presented a TLS certificate that
 * has not been used yet, queue a login as the certificate's user ahead of the
 * request. */
void login_use_certificate(struct session *session, uint32_t argc,
                           const struct bytes *argv);
/* Call this right before a request is submitted. False: the session now waits
 * for the read barrier. Only a gateway's client waits: if the request depends
 * on rights that this follower may not know yet, or is a RESET that ends
 * subscriptions. */
bool login_is_current(struct session *session, uint32_t argc,
                      const struct bytes *argv);
/* Update the sessions after the stored users have changed. `replaced`: a
 * snapshot has replaced all users; see access_update_users. */
void login_users_changed(struct core *s, bool replaced);

#endif
