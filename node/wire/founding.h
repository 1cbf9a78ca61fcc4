/*
 * How a node without data gets into a cluster: it founds a new cluster with the
 * other initial members, or a member of an existing cluster admits it. The
 * functions do no I/O.
 *
 * Founding takes two rounds of handshakes. In the first, each initial member
 * learns the ids of the others, which identify their data directories. In the
 * second, each member confirms that it is still empty and has the same list of
 * ids. A node that has all confirmations founds the cluster, and the others
 * join when it connects to them. One round is not enough: a member that was
 * empty then may have founded a cluster since, with a disk that is now lost.
 *
 * An admitted node must be in a committed configuration, or among the founders.
 * A node that has met an existing cluster of its name never founds a cluster.
 */
#ifndef NODE_WIRE_FOUNDING_H
#define NODE_WIRE_FOUNDING_H

#include "node/wire/handshake.h"

enum founding_state {
    FOUNDING_POSSIBLE,
    /* The node must not found a cluster, and waits to be admitted. */
    FOUNDING_EXCLUDED,
    /* The node belongs to the cluster in the field `cluster`. */
    FOUNDING_DECIDED
};

struct founding_cluster {
    uint8_t id[RAFTLOG_CLUSTER_ID_SIZE];
    uint64_t restored_ms;
    /* Log index of a configuration in which this node is a member. */
    uint64_t configuration;
    /* The founders; their count n is 0 if this node is not one of them. */
    struct founders founders;
};

struct founding {
    enum founding_state state;
    bool met_cluster;
    /* An existing cluster has a member with this node's number, but with
     * another data directory. */
    bool is_replacement;
    /* The ids of the initial members; a member that was not met yet has a
     * placeholder (member_seat). */
    struct founders seen;
    bool confirmed[CLUSTER_MEMBERS_MAX];
    struct handshake_levels levels[CLUSTER_MEMBERS_MAX];
    struct founding_cluster cluster;
};

/* A checksum of the settings on which all initial members must agree: the name
 * of the cluster and the list of members. members must be sorted by number. */
uint64_t founding_plan(uint64_t name, const struct cluster_member *members,
                       unsigned n);

/* Initialize f with the members of --initial-cluster. The node will not found a
 * cluster if it is not among these members, or if may_found is false. */
void founding_init(struct founding *f, const struct handshake_node *self,
                   const struct cluster_member *members, unsigned n,
                   bool may_found);

/* Record the handshake of another node. `to` is the id that the other node
 * expected here when it connected. It is 0 if this node has connected, and the
 * other node has answered that it is empty. */
void founding_met(struct founding *f, const struct handshake_node *self,
                  const struct handshake_node *other, uint64_t to);
/* Record that another node has refused this node. If the reason shows that a
 * cluster exists already, this node will not found a cluster. */
void founding_refused(struct founding *f, enum handshake_reason reason);

/* The list of founders that this node sends in its handshake. The list is empty
 * until all initial members were met, and if this node must not found a
 * cluster. */
struct founders founding_announce(const struct founding *f);
/* The feature levels that another initial member has announced while it was
 * empty. */
struct handshake_levels founding_levels(const struct founding *f, uint64_t id);
/* The number (--id) of one initial member whose confirmation is missing; 0 if
 * all have confirmed. */
uint64_t founding_missing(const struct founding *f,
                          const struct handshake_node *self);
/* Found the cluster if this node may do so and all initial members have
 * confirmed. */
void founding_try(struct founding *f, const struct handshake_node *self);

/* Refuse a node whose settings would found a cluster of one. The message names
 * the --join that it needs: those of the n members that fit. Returns
 * ERR_INVALID. */
int founding_refuse_alone(uint64_t id, const struct cluster_member *members,
                          unsigned n, struct err_info *info);

#endif
