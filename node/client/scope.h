/* The "scope" of a caller: which clients its PUBSUB, CLIENT LIST, CLIENT KILL
 * and CLIENT UNBLOCK cover.
 *
 * These commands always cover the clients of this node. If the caller regards
 * this node as the Redis master, they also cover the "shared" clients of the
 * other nodes: the clients that regard their own node as the master. On a port
 * that acts as a standalone Redis, every client is shared. So are the clients
 * of gateways.
 *
 * On a default port, a client is shared if it connected while its node was the
 * leader. Clients of Sentinel do so, and stay connected when another node
 * becomes leader. A client of Redis Cluster connects to all nodes and adds up
 * their counts, so a follower must leave out what the leader has counted. With
 * --redirect, no client of a default port is shared.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_SCOPE_H
#define NODE_CLIENT_SCOPE_H

#include <stdbool.h>

struct session;

/* The scope of one session. It does not change while the session has
 * subscriptions. */
struct scope {
    bool began_at_leader;
};

/* Record whether this node is the leader when a new session is opened. */
void scope_open(struct session *session);
bool scope_is_shared(const struct session *session);
/* Whether the session's commands cover the shared clients of other nodes. */
bool scope_covers_peers(const struct session *session);
/* Whether the session's counts leave out the shared clients of this node. They
 * do for a READONLY client of a follower: such a client adds the count of the
 * leader, which already includes them. */
bool scope_omits_shared(const struct session *session);

#endif
