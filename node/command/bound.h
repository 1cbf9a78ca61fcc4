/* Decides whether a plain write can reach a limit.
 *
 * An entry of version 3 is applied without limits, so that all nodes apply it
 * alike, whatever their memory and options. The leader must therefore refuse a
 * request before it is logged. It bounds what the request can return, create
 * and visit by the largest key and value that may exist. Most requests are far
 * below all limits, and are logged at once. The others run in a trial first.
 *
 * A bound that is too high costs only that trial. Pure: no state. */
#ifndef NODE_COMMAND_BOUND_H
#define NODE_COMMAND_BOUND_H

#include "node/command/proposal.h"

/* The state that the request will find, with all writes before it. */
struct bound_state {
    struct store_largest largest;
    uint64_t all_bytes;  /* of all keys, counted like the largest */
    uint64_t free_bytes; /* by which the data may grow */
    bool is_unknown;     /* writes before it may have made anything larger */
    bool has_copies;     /* writes before it may still copy a key */
};

/* Whether a decoded proposal of this size is far below all limits, in any
 * state. *growth is then its proposal_growth. This spares most writes the rest.
 */
bool bound_is_small(const struct proposal *p, uint32_t size,
                    struct command_growth *growth);
/* p: decoded, and without needs_trial. Changes its argv unless it is a
 * command. */
bool bound_may_exceed(const struct proposal *p, const struct bound_state *state,
                      const struct command_limits *limits);

#endif
