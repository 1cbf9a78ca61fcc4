/* How an empty node gets into a cluster: it founds one with the other initial
 * members, or a member of an existing one admits it. Pure.
 *
 * Founding takes two rounds of handshakes. In the first, each initial member
 * learns the ids of the others, which name their disks. In the second, each
 * confirms that it is still empty and has the same list. A node that has all
 * confirmations founds the cluster, and the others follow when it greets them.
 * One round would not do: a member that was empty may have founded a cluster
 * since, with a disk that is now lost.
 *
 * An admitted node must be in a committed configuration, or among the founders.
 * A node that has met a cluster of its name never founds one. */
#ifndef NODE_WIRE_FOUNDING_H
#define NODE_WIRE_FOUNDING_H

#include "node/wire/handshake.h"

enum founding_state {
    FOUNDING_POSSIBLE,
    FOUNDING_EXCLUDED, /* it waits to be admitted */
    FOUNDING_DECIDED   /* it belongs to `cluster` */
};

struct founding_cluster {
    uint8_t id[RAFTLOG_CLUSTER_ID_SIZE];
    uint64_t restored_ms;
    uint64_t configuration;   /* an index at which this node is a member */
    struct founders founders; /* n 0: this node is none of them */
};

struct founding {
    enum founding_state state;
    bool met_cluster;
    bool is_replacement;  /* a cluster has its number with another disk */
    struct founders seen; /* with seats for members that were not met yet */
    bool confirmed[CLUSTER_MEMBERS_MAX];
    struct handshake_levels levels[CLUSTER_MEMBERS_MAX];
    struct founding_cluster cluster;
};

/* What initial members must have in common. members: by number. */
uint64_t founding_plan(uint64_t name, const struct cluster_member *members,
                       unsigned n);

/* members: --initial-cluster. Founding is excluded if it lacks this node, or if
 * may_found is false. */
void founding_init(struct founding *f, const struct handshake_node *self,
                   const struct cluster_member *members, unsigned n,
                   bool may_found);

/* Another node has greeted this one as `to`, or has answered as an empty node
 * (to 0). */
void founding_met(struct founding *f, const struct handshake_node *self,
                  const struct handshake_node *other, uint64_t to);
/* Another node has refused this one. */
void founding_refused(struct founding *f, enum handshake_reason reason);

/* What this node announces in its handshake. */
struct founders founding_announce(const struct founding *f);
/* What another initial member has announced while it was empty. */
struct handshake_levels founding_levels(const struct founding *f, uint64_t id);
/* The number of an initial member that has not confirmed; 0: all have. */
uint64_t founding_missing(const struct founding *f,
                          const struct handshake_node *self);
/* Found the cluster if that is possible and none is missing. */
void founding_try(struct founding *f, const struct handshake_node *self);

#endif
