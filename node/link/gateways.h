/* The gateways as an operator sees them: CONCORDKV GATEWAY LIST and END, and
 * the table of the status page.
 *
 * The sessions are in the store (stamp.h), but only one node knows the link of
 * each. So every node sends its links to its peers, in the note PEERS_GATEWAYS.
 * The body has one record for each link, in the order of memcmp:
 *   u64 session | u64 ms since its last frame | 80 bytes: address, then NULs
 * The session is 0 if the clients of the link have only read.
 *
 * Thread: the loop. */
#ifndef NODE_LINK_GATEWAYS_H
#define NODE_LINK_GATEWAYS_H

#include "node/client/peers.h"
#include "node/report/overview.h"
#include "node/session/handler.h"

/* The last note of each peer by its index (slot) in node/client/peers.h, then
 * that of this node. Zeroed at first. */
struct gateways {
    struct gateways_note {
        uint64_t node, at_ms;
        struct buffer body;
    } notes[PEERS_MAX + 1];
    uint64_t restored_ms;
};

/* Takes CONCORDKV, and passes other subcommands to operator_handler. */
extern const struct handler gateways_handler;

/* Set when the cluster was restored, by the wall clock; 0: never. */
void gateways_set_restored(struct core *s, uint64_t restored_ms);
/* Send the note, and that of moves.h. Call it every OVERVIEW_SAMPLE_MS. */
void gateways_announce(struct core *s);
/* Keep a copy of a peer's note. */
void gateways_receive(struct core *s, unsigned slot,
                      const struct wire_message *m);
void gateways_close(struct core *s);

/* g is borrowed. */
typedef void gateways_put_cb(struct buffer *out,
                             const struct overview_gateway *g);
/* Call `put` for each session and each gateway that has only read, and return
 * their number. The store must have no uncommitted changes
 * (machine_is_committed). Visits each stored reply. */
size_t gateways_list(struct core *s, gateways_put_cb *put, struct buffer *out);

#endif
