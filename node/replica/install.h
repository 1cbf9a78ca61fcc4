/* Connects node/snapshots to libraft: what it asks of this node, and the events
 * that report a snapshot (LIBRAFT.md, "Snapshots"). */
#ifndef NODE_REPLICA_INSTALL_H
#define NODE_REPLICA_INSTALL_H

#include <raft.h>
#include <stdbool.h>

#include "node/snapshots/snapshots.h"

struct replica;

struct install {
    bool active; /* libraft has accepted a snapshot that is not on disk yet */
    struct raft_snapshot_metadata metadata; /* while active */
};

struct snapshots_node install_node(struct replica *r);
/* RAFT_UPDATE_SNAPSHOT. Takes ownership of the configuration in metadata. */
void install_accepted(struct replica *r,
                      struct raft_snapshot_metadata *metadata);
void install_close(struct replica *r);

#endif
