/* The properties of a command that decide how long to wait for its reply, and
 * how to repeat it. No state and no I/O. */
#ifndef CLI_CLUSTER_TRAITS_H
#define CLI_CLUSTER_TRAITS_H

#include "cli/cluster/conn.h"

/* wait_ms of a command that blocks without a timeout. It is small enough that
 * adding a time cannot overflow. */
#define TRAITS_FOREVER_MS (INT64_MAX / 4)

struct traits {
    /* A write that can be made safe to repeat with a token (once.h). */
    bool takes_token;
    bool is_script;
    /* The command reads a stream from "$", so a retry would skip the entries
     * that were added in between. */
    bool reads_from_now;
    int64_t wait_ms; /* how long the command may block; 0: it does not block */
};

/* Return the traits of a command; all are zero if this release does not know
 * it. */
struct traits traits_of(const struct request *command);

#endif
