/* Which clients PUBSUB, CLIENT LIST, CLIENT KILL and CLIENT UNBLOCK cover.
 *
 * They cover the clients of this node. For a client that takes the node for
 * the master, they also cover the shared clients of the other nodes: those that
 * have connected to a master. With the standalone face, that is everybody.
 *
 * With the default face it is the clients of Sentinel, which connect to the
 * leader and stay when another node leads. A client of Redis Cluster connects
 * to all nodes and adds their counts, so the followers must not repeat what the
 * leader has counted. With --redirect, no client is shared.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_SCOPE_H
#define NODE_CLIENT_SCOPE_H

#include <stdbool.h>

struct session;

/* Of a session. It does not change while the session has subscriptions. */
struct scope {
    bool began_at_leader;
};

/* Call it for a new session. */
void scope_open(struct session *session);
bool scope_is_shared(const struct session *session);
/* Whether the session's commands cover the shared clients of other nodes. */
bool scope_is_wide(const struct session *session);
/* Whether its counts omit the shared clients of this node, because it reads
 * from a replica of a cluster, whose master counts them. */
bool scope_omits_shared(const struct session *session);

#endif
