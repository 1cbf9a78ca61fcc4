/* Keeps the subscribers of a gateway from being counted on two nodes.
 *
 * A gateway that moves subscribes again on its new node. Its old node may
 * notice that much later, for example if it is frozen. So each node lists for
 * its peers the links that have carried a subscriber, in the note
 * PEERS_SUBSCRIBED_LINKS. The body has a u64 session and a u64 epoch for each.
 *
 * A move raises the epoch of the session in the store. While a peer lists a
 * lower one, its counts are outdated, and none of them is used
 * (remote_subscribers.h). That peer ends the link at the latest when it applies
 * the move, and then sends its new counts before its new list.
 *
 * Thread: the loop. */
#ifndef NODE_LINK_MOVES_H
#define NODE_LINK_MOVES_H

#include "node/client/peers.h"

/* A zeroed struct is the initial state. */
struct moves {
    struct buffer lists[PEERS_MAX]; /* the last note of each peer */
    bool needs_check;               /* when the store can be read again */
    bool has_list;                  /* this node has listed a link */
    uint32_t uninformed;            /* the peers that lack this node's list */
    uint64_t retry_ms;
};

/* Call it when a link joins or leaves this node's list, or gets a new stamp. */
void moves_list_changed(struct core *s);
/* Repeat the list, because a peer drops notes while it starts or connects. */
void moves_announce(struct core *s);
/* Find the outdated peers. Call it when the store was replaced. */
void moves_check(struct core *s);
/* Call it right after a change of this session was applied. */
void moves_session_changed(struct core *s, uint64_t session);

/* The events of node/service/features.c. */
uint64_t moves_deadline_ms(const struct core *s);
void moves_timer(struct core *s);
void moves_note(struct core *s, unsigned slot, const struct wire_message *m);
void moves_peer(struct core *s, unsigned slot);
void moves_close(struct core *s);

#endif
