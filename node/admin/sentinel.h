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

/* What subscribers were last told about a member. */
struct sentinel_member {
    uint64_t id;
    bool is_down;         /* as a replica */
    bool is_disconnected; /* as a Sentinel */
};

struct sentinel_state {
    uint64_t wait_until_ms; /* while there is no leader; else 0 */
    uint64_t led_term;      /* if this node was the last leader; else 0 */
    uint64_t lost_id;       /* a leader that has disconnected; or 0 */
    /* The master that subscribers know; 0: none. */
    uint64_t leader_id;
    struct address addresses[2]; /* its internal and its external one */
    bool is_master_down;
    unsigned n_members;
    struct sentinel_member members[CLUSTER_MEMBERS_MAX];
};

extern const struct handler sentinel_handler;

/* Publish a change of the leader, if there is one, to the subscribers. */
void sentinel_leader_changed(struct core *s);
/* The same, after a peer has connected or disconnected. */
void sentinel_peer(struct core *s, uint64_t id, bool connected);
/* Publish what else has changed since the last call. f is borrowed. */
void sentinel_observe(struct core *s, const struct cluster_facts *f);

#endif
