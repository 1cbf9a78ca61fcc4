/* Decides whether the requests for the active link wait for more.
 *
 * Each message wakes the node, which costs it more than ten requests do.
 * Clients that were answered together send their next requests one after the
 * other. So while requests keep arriving, the gateway collects them until most
 * of the recently busy clients wait for a reply again. A client that remains
 * alone is delayed only a few times. */
#ifndef GATEWAY_LOGIC_GATHER_H
#define GATEWAY_LOGIC_GATHER_H

#include "gateway/logic/call.h"

struct gather {
    unsigned n_waiting; /* clients with n_nonblocking above 0 */
    unsigned peak;      /* of n_waiting, in 256ths; decays */
    /* The calls in the output of the active link. */
    struct gathered {
        unsigned n_calls;
        unsigned n_seen; /* n_calls at grown_us */
        uint64_t since_us, grown_us;
    } held;
};

struct gather_share {
    uint64_t
        n_nonblocking; /* the calls of a client on the link that cannot block */
};

/* Count a call that has entered CALL_SENT, or left it. */
void gather_add(struct caller *c, const struct call *call);
void gather_remove(struct caller *c, const struct call *call);

#endif
