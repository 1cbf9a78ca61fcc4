/* The route "nearest": measures the nodes, and proposes to choice.h when to
 * move the clients from the active node to another.
 *
 * A node's distance is the shortest recent round trip of a ping. Each node also
 * reports its delay (node/link/delay.h). A follower is fit if it is a ready
 * voter of the leader's term, and its delay is not much above the leader's.
 *
 * Both measurements affect only speed. A node that reports none is never
 * preferred to the leader. */
#ifndef GATEWAY_LOGIC_ROUTE_H
#define GATEWAY_LOGIC_ROUTE_H

#include "gateway/logic/frames.h"
#include "gateway/logic/gateway.h"

struct route {
    uint64_t unfit_ms; /* since when the active follower is unfit, or 0 */
    uint64_t move_ms;  /* no move for distance happens before this time */
    uint64_t calm_ms;  /* the least time from the last move to move_ms */
};

/* What the search for the nearest node records about each one. */
struct route_record {
    uint64_t trip_us[2]; /* the shortest of this period, and of the last */
    uint64_t period_end_ms, n_trips;
    uint64_t delay_us; /* see LINK_DELAY */
};

/* Handle LINK_DELAY. */
void route_note_delay(const struct gateway *g, struct node *node,
                      const struct link_head *head);
/* Whether the node should get its next ping soon, to complete its distance. */
bool route_is_measuring(const struct node *node);
/* Whether the active node is a follower that may be used instead of a leader.
 */
bool route_keeps_follower(const struct gateway *g);
/* Whether to leave that follower for `best`, the best other node or NULL. */
bool route_leaves_follower(struct gateway *g, const struct node *best);
/* The node to move to for its distance; NULL: stay. */
struct node *route_nearer(struct gateway *g, struct node *leader);
/* Call it at each move to another node. */
void route_note_move(struct gateway *g);

#endif
