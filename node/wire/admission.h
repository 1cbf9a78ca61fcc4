/*
 * Decides from their handshake (handshake.h) whether two nodes may exchange
 * messages. The functions have no side effects.
 *
 * Only nodes of the same cluster are accepted. A node that is not in this
 * node's configuration is accepted too, if this node may not have the change
 * that added it yet. A node that does not support the cluster's feature level
 * is refused with VERSION. After some refusals, one of the nodes must act:
 *
 *   EMPTY: this node has no data, and records the other node (founding.h).
 *   UNKNOWN, INSTANCE: the other node is not a member. It waits to be added, or
 *     it was removed.
 *   HISTORY: this node must stop. A working cluster with other data counts this
 *     node's number and address as one of its members.
 *   SUPERSEDED: the other node must stop. A restored cluster has replaced its
 *     cluster.
 *   CLONE: the other node must stop. It has this node's id, and has reached
 *     this node at the address that the configuration records for that id.
 *   AGAIN: the other node just connects again.
 */
#ifndef NODE_WIRE_ADMISSION_H
#define NODE_WIRE_ADMISSION_H

#include "node/wire/handshake.h"

/* The state of this node, which accepts or refuses the other node. */
struct admission_self {
    struct handshake_node node;
    /* This node takes part in its cluster: it is not waiting, removed or
     * halted. */
    bool serves;
    bool leads_alone; /* this node is the leader and the only voter */
    bool halted;    /* this node refuses all other nodes; see its server log */
    unsigned level; /* the feature level that the other node must support */
};

/* What this node has recorded about the node that connects. */
struct admission_known {
    bool member;
    /* Id of the member that has the same number (--id) as that node; 0:
     * none. */
    uint64_t with_number;
    /* Id of the member that has the same peer address as that node; 0: none. */
    uint64_t at_address;
    /* The random id of its data directory that was recorded for that node, if
     * it has a plain id. Such an id does not identify the directory
     * (member_id.h). Borrowed; NULL: unknown. */
    const uint8_t *instance;
};

/* Decide whether to accept the other node, which expects to reach the id `to`
 * here. A refusal writes its explanation to text, which must have
 * HANDSHAKE_TEXT_MAX + 1 bytes. */
enum handshake_reason admission_check(const struct admission_self *self,
                                      const struct handshake_node *other,
                                      uint64_t to,
                                      const struct admission_known *known,
                                      char *text);

/* Whether the id `to`, which another node expects at this address, has this
 * node's number (--id). The tag of the data directory is ignored. */
bool admission_is_own_number(const struct handshake_node *self, uint64_t to);

#endif
