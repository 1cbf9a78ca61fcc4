/* The addresses of the host names that this process connects to.
 *
 * A lookup outlives the attempt that has started it, so a later attempt gets
 * its result. Known addresses are used while a slow lookup is in progress.
 * Any thread, except for conn_names_prepare, which must precede the others. */
#ifndef CLI_CLUSTER_CONN_NAMES_H
#define CLI_CLUSTER_CONN_NAMES_H

#include "cli/verb/endpoint.h"
#include "util/lookup.h"

/* Look up all endpoints at once, before the short limits for single nodes
 * begin. Once one has an address, the others get only a moment more.
 * Errors: ERR_AGAIN no lookup has ended by the deadline. */
int conn_names_prepare(const struct endpoint_list *endpoints,
                       int64_t deadline_ms, struct err_info *info);

/* Get at least one address of host. Errors: ERR_AGAIN deadline or Ctrl-C;
 * ERR_IO the lookup has failed. */
int conn_names_get(const char *host, int64_t deadline_ms,
                   struct lookup_result *out, struct err_info *info);

#endif
