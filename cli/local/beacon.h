/* Finds the server of the image that replaces Redis by its beacon
 * (util/beacon.h), from its own container or from one with the same volume. */
#ifndef CLI_LOCAL_BEACON_H
#define CLI_LOCAL_BEACON_H

#include "cli/verb/verb.h"

/* Whether this process runs in that image. */
bool beacon_is_expected(void);

/* Make the server the only endpoint, and take its login and TLS files where the
 * user has given none. Without a beacon, use port 6379 if it is open, and
 * otherwise wait up to 5 s for a server that is starting.
 * Errors: ERR_NOTFOUND none runs; ERR_INVALID. */
int beacon_use_server(struct invocation *in, struct endpoint_login *login,
                      struct err_info *info);

/* Take only the login and the TLS files, and only if `endpoints` is the address
 * of the server, or the cluster of which it is a gateway. */
void beacon_use_login(struct invocation *in, const char *endpoints,
                      struct endpoint_login *login);

#endif
