/* The gateway of a local cluster that has a gateway_port:
 *
 *   <dir>/gateway/log    its stderr and stdout, appended
 *   <dir>/gateway/pid    its process (process.h)
 *
 * The gateway is the program concordkv-gateway, in the same folder as
 * concordkv. The functions of nodes.h accept it under the node number
 * LOCAL_GATEWAY. The functions below report failures on stderr and return exit
 * codes; without a gateway_port they do nothing. */
#ifndef CLI_LOCAL_GATEWAY_H
#define CLI_LOCAL_GATEWAY_H

#include "cli/local/local.h"
#include "cli/verb/verb.h"

/* Set l->config.gateway_port from --gateway-port, if that is given and usable.
 */
int local_gateway_configure(const struct invocation *in, struct local *l);
/* Start the gateway unless it runs, and wait until it listens. It trusts the
 * CAs that this invocation trusts, but gets no login. */
int local_gateway_start(const struct invocation *in, const struct local *l);
/* Stop the gateway if it runs. Do this before stopping the nodes, which the
 * gateway needs to finish its requests. */
int local_gateway_stop(const struct invocation *in, const struct local *l);

#endif
