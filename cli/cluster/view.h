/* The state of all nodes of a cluster. Only the functions that ask do I/O. */
#ifndef CLI_CLUSTER_VIEW_H
#define CLI_CLUSTER_VIEW_H

#include <stdbool.h>

#include "cli/cluster/info.h"
#include "cli/output/json_write.h"
#include "cli/verb/endpoint.h"

enum { CLUSTER_NODE_MS = 1000 }; /* usual limit for one node */

struct cluster_node {
    struct endpoint endpoint;
    bool reachable;
    bool is_up;      /* unreachable, but another node is connected to it */
    bool is_loading; /* unreachable, because it loads its snapshots */
    struct node_info info; /* if unreachable, at most its node_id */
    struct err_info error; /* if unreachable */
};

struct cluster_view {
    struct cluster_node nodes[2 * ENDPOINT_LIST_MAX];
    size_t n_nodes;
    int leader; /* index of the leader with the highest term; -1: none */
    /* An address has refused access, even if its entry was merged away. */
    bool has_refusal;
};

/* Whether the node runs, but has refused TLS or the login. */
static inline bool cluster_node_refuses(const struct cluster_node *node)
{
    return !node->reachable && node->error.code == ERR_ACCESS;
}

/* Whether the node has accepted the connection and sent no reply, as it does
 * while it loads. */
bool cluster_node_is_silent(const struct cluster_node *node);

/* Ask all endpoints, and the other members that a reachable node reports. Two
 * endpoints of one node are a single entry, also if it is down. */
void cluster_view_ask(struct cluster_view *view,
                      const struct endpoint_list *endpoints,
                      int64_t node_timeout_ms);
/* The same, but stop once a majority follows one leader. Then only the entry of
 * that leader is valid. */
void cluster_view_ask_leader(struct cluster_view *view,
                             const struct endpoint_list *endpoints);

/* A member as another node reports it. */
struct cluster_reported {
    uint64_t id;
    const char *address; /* for clients; invalid if it is unknown */
    size_t address_size;
    bool is_connected;
};

/* Parse a line of CLUSTER NODES or INFO; false if it describes no member. *out
 * borrows from the line. */
bool cluster_parse_reported(const char *line, struct cluster_reported *out);

/* The reply of a node, borrowed; NULL: it has not answered. */
const struct node_info *cluster_view_info(const struct cluster_view *view,
                                          uint64_t id);

/* Whether all nodes that answered have refused access, so that waiting does not
 * help. If so, why is set. */
bool cluster_view_refused(const struct cluster_view *view,
                          struct err_info *why);

/* Set view->leader. */
void cluster_view_find_leader(struct cluster_view *view);

/* The node whose report on the voters counts: the leader, or without one the
 * node that sees the most healthy voters. Its n_voters is 0 if no node reports
 * them. */
const struct node_info *cluster_view_witness(const struct cluster_view *view);

/* The highest commit index of all nodes. */
uint64_t cluster_view_commit(const struct cluster_view *view);

/* How many entries that the leader has committed a node has not applied. */
uint64_t cluster_view_lag(const struct cluster_view *view,
                          const struct cluster_node *node);

/* Whether all reachable nodes are members of one cluster and follow one leader.
 * A node that knows no leader does not disagree. why names two nodes that do.
 */
bool cluster_view_agrees(const struct cluster_view *view, struct err_info *why);

/* The worst result that a node reports of comparing its data with the voters.
 * Unless that is INFO_AGREES, why names the node. */
enum info_divergence cluster_view_divergence(const struct cluster_view *view,
                                             struct err_info *why);

/* False if the leader reports that its entries are not committed. */
bool cluster_view_commits(const struct cluster_view *view,
                          struct err_info *why);

enum cluster_hash {
    CLUSTER_HASH_SAME,
    CLUSTER_HASH_WAIT, /* the nodes have applied different entries */
    CLUSTER_HASH_DIFFERS
};

/* Compare the state hashes of nodes that have applied the same entry. */
enum cluster_hash cluster_view_hash(const struct cluster_view *view,
                                    struct err_info *why);

/* List the nodes; hash selects the columns of the table that fit with it. */
void cluster_view_print(const struct cluster_view *view,
                        struct json_writer *writer, bool json, bool hash);

#endif
