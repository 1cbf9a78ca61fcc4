/* Decides whether a command that the user has typed only reads, so that it is
 * safe to repeat. */
#ifndef CLI_CLUSTER_KIND_H
#define CLI_CLUSTER_KIND_H

#include "cli/cluster/client.h"

/* Classify a request. The reads include the subcommands that only report, such
 * as CONFIG GET, and commands that only change the connection. */
enum client_kind kind_of_request(const struct request *command);

#endif
