/* SENTINEL, the forms of CLUSTER that name the leader, and the events that a
 * Sentinel publishes.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_SENTINEL_H
#define NODE_ADMIN_SENTINEL_H

#include "node/report/cluster.h"
#include "node/session/request.h"
#include "node/wire/address.h"

enum { SENTINEL_WAIT_MS = 1000 }; /* the commands wait this long for a leader */

/* The state of a member as last published to the subscribers of Sentinel
 * events. Each member appears to them both as a replica and as a Sentinel. */
struct sentinel_member {
    uint64_t id;
    bool is_down;         /* reported as a replica that is down */
    bool is_disconnected; /* reported as a Sentinel that is down */
};

struct sentinel_state {
    /* While there is no leader: until when the commands wait for a new leader.
     * Otherwise 0. */
    uint64_t wait_until_ms;
    /* The term in which this node led, if it was the last known leader; else
     * 0. */
    uint64_t led_term;
    uint64_t lost_id; /* a leader that has disconnected; or 0 */
    /* The leader that was last announced to subscribers as the master; 0:
     * none. */
    uint64_t leader_id;
    /* That leader's internal and external address. */
    struct address addresses[2];
    bool is_master_down;
    unsigned n_members;
    struct sentinel_member members[CLUSTER_MEMBERS_MAX];
};

extern const struct handler sentinel_handler;

/* If the leader has changed, publish the Sentinel events for that change, such
 * as +switch-master. */
void sentinel_leader_changed(struct core *s);
/* Record that a peer has connected or disconnected, then call
 * sentinel_leader_changed. A disconnected leader counts as no leader. */
void sentinel_peer(struct core *s, uint64_t id, bool connected);
/* Compare the members in f with the previous call, and publish an event for
 * each change, such as +sdown for a member that went down. f is borrowed. */
void sentinel_observe(struct core *s, const struct cluster_facts *f);

#endif
