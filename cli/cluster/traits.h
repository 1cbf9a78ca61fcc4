/* What decides how long a command is awaited, and how it is repeated. Pure. */
#ifndef CLI_CLUSTER_TRAITS_H
#define CLI_CLUSTER_TRAITS_H

#include "cli/cluster/conn.h"

/* The wait of a command without a limit. Times can be added to it. */
#define TRAITS_FOREVER_MS (INT64_MAX / 4)

struct traits {
    bool takes_token; /* a write that ONCE accepts */
    bool is_script;
    bool reads_from_now; /* it waits at "$", which each try resolves again */
    int64_t wait_ms;     /* for which the node may hold it; 0: not blocking */
};

/* All are false and 0 for a command that this release lacks. */
struct traits traits_of(const struct request *command);

#endif
