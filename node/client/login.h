/* AUTH, HELLO and RESET, logins by certificate, and the effect of changed users
 * on sessions. access.h states the guarantees.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_LOGIN_H
#define NODE_CLIENT_LOGIN_H

#include "node/session/request.h"

extern const struct handler login_handler;       /* AUTH and HELLO */
extern const struct handler login_reset_handler; /* RESET */

/* Before a request: queue the login by a certificate if it is due. */
void login_use_certificate(struct session *session, uint32_t argc,
                           const struct bytes *argv);
/* Apply changes of the store's users to the sessions. replaced: as for
 * access_update_users. */
void login_users_changed(struct core *s, bool replaced);

#endif
