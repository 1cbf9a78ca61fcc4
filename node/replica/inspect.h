/* Read access to the inside of a replica: for the daemon, and for the
 * simulator, which checks Raft's invariants after every event. */
#ifndef NODE_REPLICA_INSPECT_H
#define NODE_REPLICA_INSPECT_H

#include "node/replica/writer.h"

struct replica_inside {
    const struct raft *raft; /* borrowed, as is the log */
    struct raftlog *log;
    uint64_t commit; /* highest commit index seen; the applied one may lag */
    bool installing; /* a snapshot that Raft has accepted */
    bool voting_suspended;
};

struct replica_inside replica_inspect(const struct replica *r);
/* Whether a known peer has no connection. */
bool replica_is_disconnected(struct replica *r, uint64_t id);

#endif
