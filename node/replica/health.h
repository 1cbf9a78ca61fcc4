/*
 * The health report that each node sends to its peers: whether the node is
 * ready for clients and, if its disk is full, how many bytes its log can still
 * store.
 *
 * A report is a hint, and valid until the next report or the end of the
 * connection. No rule of Raft depends on it: the leader uses it only to refuse
 * a write before the write is in the log. Thread: the loop.
 */
#ifndef NODE_REPLICA_HEALTH_H
#define NODE_REPLICA_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

struct replica;
struct wire_message;

/* The last health report of a peer. All fields are 0 until a report arrives. */
struct health {
    bool known; /* the peer has sent a report */
    bool ready;
    bool full;
    /* The bytes that the peer's log can still store; valid only if `full` is
     * set. */
    uint64_t space_bytes;
};

void health_received(struct replica *r, const struct wire_message *m);
/* As leader: whether a majority is connected, but cannot store this many bytes
 * after the commit index because other voters have full disks. */
bool health_lacks_space(const struct replica *r, uint64_t bytes);

#endif
