/* Decides whether two nodes may exchange messages, from their handshake
 * (handshake.h). Pure.
 *
 * Only nodes of one cluster are accepted. A node that is not in this node's
 * configuration is accepted too if this node may lack the change that added it.
 * A node must support the cluster's feature level, or is refused with VERSION.
 * Some refusals oblige a node to act:
 *
 *   EMPTY       this node is empty. It records the other one (founding.h)
 *   UNKNOWN,    the other node is no member: it waits to be added, or it was
 *   INSTANCE    removed
 *   HISTORY     this node must stop: a working cluster with another history
 *               counts its number and address as a member
 *   SUPERSEDED  the other node must stop: its cluster was replaced by a restore
 *   CLONE       the other node must stop: it has this node's id, and has asked
 *               at the address that the configuration records for it
 *   AGAIN       none; the other node connects again */
#ifndef NODE_WIRE_ADMISSION_H
#define NODE_WIRE_ADMISSION_H

#include "node/wire/handshake.h"

/* The node that decides. */
struct admission_self {
    struct handshake_node node;
    bool serves;      /* it is not waiting, removed or halted */
    bool leads_alone; /* it is the leader and the only voter */
    bool halted;
    unsigned level; /* the feature level of its state */
};

/* What it has recorded about the other node. */
struct admission_known {
    bool member;
    uint64_t with_number; /* the member with its number; 0: none */
    uint64_t at_address;  /* the member with its peer address; 0: none */
    /* Of a member with a plain id, borrowed; NULL: unknown. */
    const uint8_t *instance;
};

/* Whether to accept the other node, which has asked for the id `to`. A refusal
 * fills text, of HANDSHAKE_TEXT_MAX + 1 bytes. */
enum handshake_reason admission_check(const struct admission_self *self,
                                      const struct handshake_node *other,
                                      uint64_t to,
                                      const struct admission_known *known,
                                      char *text);

/* Whether a node that asks for `to` expects the machine with this node's number
 * here, with whatever disk. */
bool admission_means(const struct handshake_node *self, uint64_t to);

#endif
