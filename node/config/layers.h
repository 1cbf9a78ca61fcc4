/* Makes the options of the service and of the replica. Each result is a copy of
 * a struct in struct config, with the values that follow from other options or
 * from `memory`, the bytes that the process may use. The results point to
 * strings of c.
 *
 * The functions have no side effects. */
#ifndef NODE_CONFIG_LAYERS_H
#define NODE_CONFIG_LAYERS_H

#include "node/config/config.h"

/* The caller adds client_address. */
struct service_options config_service_options(const struct config *c,
                                              uint64_t memory);
/* The caller adds the identity of the cluster and its first members. */
struct replica_options config_replica_options(const struct config *c,
                                              uint64_t memory);
/* The port of --listen-sentinel, or with `external` that of
 * --listen-external-sentinel, and its distance from the matching client
 * port. */
struct sentinel_port config_sentinel_port(const struct config *c,
                                          bool external);

#endif
