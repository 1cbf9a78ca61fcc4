/* Turns libraft's messages into frames for the peers.
 *
 * Frames are deferred, in order, while the term or vote is not durable (Raft
 * paper, figure 2: persistent state is updated before responding). Forwarded
 * writes and reads are not: a stalled disk does not block the node's clients.
 * Entries are sent by replication.c. */
#ifndef NODE_REPLICA_OUTBOUND_H
#define NODE_REPLICA_OUTBOUND_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "node/wire/wire.h"

struct replica;

/* Bytes of the messages to one peer, with the headers of their frames. */
struct outbound_link {
    uint64_t raw_bytes; /* before compression */
    uint64_t sent_bytes;
};

struct outbound {
    struct deferred_frame *deferred, **deferred_tail;
    unsigned n_deferred;
    /* The message being stepped has a lower term than this node (B13). */
    bool answering_lower_term;
    bool answering_heartbeat;
    bool muted;
};

void outbound_init(struct replica *r);
void outbound_message(struct replica *r, const struct raft_message *m);
/* Send, or defer until the hard state is durable. Takes ownership of the
 * frame's body. False: dropped. */
bool outbound_send(struct replica *r, uint64_t to, struct wire_frame *frame);
/* The lane for a read or an election: the main one, unless it is busy. A second
 * connection costs system calls. After a partition it may also still wait for a
 * retransmission of TCP when the peer has caught up through the main one. */
enum wire_lane outbound_fastest_lane(struct replica *r, uint64_t to);
/* Encode and send a message without a body. */
bool outbound_send_message(struct replica *r, uint64_t to,
                           const struct wire_message *m);
/* Send what was deferred if the hard state is durable now. */
void outbound_send_deferred(struct replica *r);
/* Drop what is queued for a disconnected peer: nothing from an old connection
 * may arrive over a new one. */
void outbound_peer_lost(struct replica *r, uint64_t id);
/* The message that is processed now; NULL: none. */
void outbound_set_request(struct replica *r, const struct raft_message *m);
/* While muted, the messages of libraft are dropped. */
void outbound_mute(struct replica *r, bool muted);
void outbound_close(struct replica *r);

#endif
