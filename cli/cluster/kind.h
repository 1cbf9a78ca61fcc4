/* Whether a command that the user has typed can be repeated. Pure. */
#ifndef CLI_CLUSTER_KIND_H
#define CLI_CLUSTER_KIND_H

#include "cli/cluster/client.h"

/* As client_kind_of, but also knows the commands and subcommands that only
 * report on a node, such as CONFIG GET. */
enum client_kind kind_of_request(const struct request *command);

#endif
