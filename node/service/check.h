/* The checks that a command must pass before it is accepted, on every path.
 *
 * The commands of a gateway's batch are only probed. One that fails is sent
 * again singly, and gets its error then. So a check must change nothing but
 * core.scratch; check_submitted counts and logs the refusals.
 *
 * Thread: the loop. All pointers are borrowed. */
#ifndef NODE_SERVICE_CHECK_H
#define NODE_SERVICE_CHECK_H

#include "node/client/commands/once.h"
#include "node/link/batch.h"

/* A command that has arrived. If ONCE wraps it, the first three members are
 * those of the inner command. */
struct submission {
    const struct command *command; /* NULL: rejected; see CALL_REJECTED */
    uint32_t argc;
    const struct bytes *argv;
    struct once_call once;
};

enum check_result {
    CHECK_PASSED,
    CHECK_REFUSED, /* an open transaction fails too */
    CHECK_ANSWERED /* a subscriber cannot call it, or has sent PING */
};

/* Check the command x->argv, and set the other members of x. Unless it has
 * passed, its reply is in core.scratch. */
enum check_result check_submitted(struct session *session,
                                  struct submission *x);
batch_check_cb check_probe;

#endif
