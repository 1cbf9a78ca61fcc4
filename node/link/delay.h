/* Measures how long this node delays a request, so that gateways can leave a
 * slow follower (gateway/logic/route.h).
 *
 * The delay is the time of a read barrier plus that of a write to the log. The
 * barrier covers the way to the leader, and the entries that this node has not
 * applied yet. On a sick follower, it counts as at least the commit time of
 * node/replica/sickness.h. The node measures only while gateways ask. Thread:
 * the loop. */
#ifndef NODE_LINK_DELAY_H
#define NODE_LINK_DELAY_H

#include "node/session/core.h"

/* Zeroed at first. */
struct delay {
    bool is_reading, is_voter;
    uint64_t began_us; /* of the last measurement */
    /* The last two results. The lower one counts, which hides one outlier. */
    uint64_t read_us[2], write_us[2];
    uint64_t n_writes, write_us_total; /* of the log, at began_us */
};

/* Return the delay for the frame LINK_DELAY, or 0 if the gateway should use the
 * leader, and measure again if that is due. */
uint64_t delay_report_us(struct core *s);

#endif
