/* A cache of the addresses of the host names that this process connects to.
 *
 * A lookup continues after the connection attempt that started it has given up,
 * so a later attempt gets its result. Known addresses are used while a slow
 * lookup is in progress. Any thread may call conn_names_get, but not while
 * conn_names_prepare runs. */
#ifndef CLI_CLUSTER_CONN_NAMES_H
#define CLI_CLUSTER_CONN_NAMES_H

#include "cli/verb/endpoint.h"
#include "util/lookup.h"

/* Look up all endpoints in parallel. Call it before connecting, because the
 * timeout for a single node may be too short for a lookup. Once one endpoint
 * has an address, wait only 250 ms more for the others. Errors: ERR_AGAIN no
 * lookup has ended by the deadline. */
int conn_names_prepare(const struct endpoint_list *endpoints,
                       int64_t deadline_ms, struct err_info *info);

/* Get at least one address of host. Errors: ERR_AGAIN deadline or Ctrl-C;
 * ERR_IO the lookup has failed. */
int conn_names_get(const char *host, int64_t deadline_ms,
                   struct lookup_result *out, struct err_info *info);

#endif
