/* CLUSTER for clients of Redis Cluster, with the replies of Redis 7. All slots
 * belong to this Raft group: its leader is the master, and the other members
 * are replicas. The replies depend only on struct cluster_facts. */
#ifndef NODE_REPORT_CLUSTER_H
#define NODE_REPORT_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>

#include "node/resp/buffer.h"
#include "node/replica/replica.h"
#include "node/session/options.h"

struct cluster_node {
    uint64_t id;
    const char *client_address; /* "": unknown */
    const char *peer_address;
    bool connected; /* also true for this node itself */
    bool voter;
    uint64_t match; /* last index on its disk; 0: unknown, or this node */
    bool ready;     /* as its /readyz, when it last reported */
};

struct cluster_facts {
    const char *name;          /* --cluster-name, the name of the master */
    const uint8_t *cluster_id; /* RAFTLOG_CLUSTER_ID_SIZE bytes */
    uint64_t self_id;
    uint64_t leader_id; /* 0: unknown */
    uint64_t term, applied_index;
    uint64_t n_sent, n_received; /* frames between nodes */
    unsigned n;
    unsigned n_hidden; /* further nodes, which clients are not offered */
    struct cluster_node nodes[CLUSTER_MEMBERS_MAX];
    uint64_t election_timeout_ms;
    bool resp3; /* reply with maps */
    enum face face;
    int sentinel_distance; /* from a client port to that of its Sentinel */
};

/* Format the id of a node, which is the same on all nodes: 12 bytes of the
 * cluster id, then the Raft id. */
enum { CLUSTER_NODE_ID_SIZE = 41 }; /* 40 hexadecimal digits and NUL */
void cluster_node_id(const struct cluster_facts *f, uint64_t id,
                     char out[CLUSTER_NODE_ID_SIZE]);
/* Whether clients should send commands to a node. */
bool cluster_node_serves(const struct cluster_facts *f,
                         const struct cluster_node *node);
/* Parse an address. An empty or invalid one has an empty host and port 0. */
void cluster_split_address(const char *text, struct address *out,
                           uint64_t *port);

/* Add to the port. It becomes 0 if the sum is no port. */
void cluster_shift_port(struct address *address, int distance);

/* Reply to a validated CLUSTER command, except COUNTKEYSINSLOT, which takes
 * several loop iterations (node/admin/count.c). For RESP3, the caller converts
 * the replies of INFO and NODES to verbatim strings. */
void cluster_command(const struct cluster_facts *f, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply);

#endif
