/* Decides whether a command that the user has typed only reads, so that it is
 * safe to repeat. */
#ifndef CLI_CLUSTER_KIND_H
#define CLI_CLUSTER_KIND_H

#include "cli/cluster/client.h"

/* Like client_kind_of, but also counts as reads the subcommands that only
 * report, such as CONFIG GET, and commands that only change the connection. */
enum client_kind kind_of_request(const struct request *command);

#endif
