/* What nodes report to each other about their ability to serve: whether clients
 * should use them, and how much their log can still take on a full disk.
 *
 * A report is a hint, and valid until the next one or the end of the
 * connection. No rule of Raft depends on it: the leader uses it only to refuse
 * a write before it is in the log. Thread: the loop. */
#ifndef NODE_REPLICA_HEALTH_H
#define NODE_REPLICA_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

struct replica;
struct wire_message;

/* The last report of a peer. All fields 0: none. */
struct health {
    bool known; /* it has reported */
    bool ready;
    bool full;
    uint64_t space_bytes; /* if full */
};

void health_received(struct replica *r, const struct wire_message *m);
/* As leader: whether full disks of other voters are what keeps a majority from
 * storing this many bytes after the commit index. */
bool health_lacks_space(const struct replica *r, uint64_t bytes);

#endif
