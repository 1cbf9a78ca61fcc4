/*
 * Compares the state hash of this node with those of the voters, to find a node
 * that has applied the log differently.
 *
 * A node keeps its hash after every DIVERGENCE_INTERVAL-th entry; such a hash
 * is called a checkpoint. Once a second the node asks each voter for two
 * hashes: the hash at the node's applied index, which all nodes of an idle
 * cluster share, and the newest checkpoint that a majority has reached. A voter
 * answers with those of the two hashes that it knows.
 *
 * Each node judges only itself. It has diverged if a majority of the voters
 * agrees on another hash for one entry. Hashes are compared only for the same
 * index and term, which imply the same log (Raft paper, 5.3). The index alone
 * is not enough: after a majority has lost entries, it can get a second entry.
 *
 * Only writes update the hash. So damaged memory is not found until the result
 * of a write depends on that memory.
 *
 * Thread: the loop.
 */
#ifndef NODE_REPLICA_DIVERGENCE_H
#define NODE_REPLICA_DIVERGENCE_H

#include "node/replica/replica.h"

enum {
    DIVERGENCE_INTERVAL = 1024,
    DIVERGENCE_CHECKPOINTS = 4096,
    DIVERGENCE_ASK_MS = 1000
};

/* What a peer has reported over the present connection. */
struct divergence_peer {
    uint64_t applied_index;
    struct wire_state_hash answers[WIRE_STATE_HASHES];
    /* The highest index at which the hashes of both nodes were compared. */
    uint64_t compared_index;
    bool differs; /* the hashes differed at compared_index */
};

struct divergence {
    struct wire_state_hash checkpoints[DIVERGENCE_CHECKPOINTS]; /* a ring */
    /* The hash of the applied state when this node last asked the voters. */
    struct wire_state_hash asked;
    /* Index of the last installed snapshot; hashes of earlier indexes are
     * ignored. */
    uint64_t installed_index;
    uint64_t ask_ms; /* when to ask the voters again */
    /* The highest index at which a majority had the same hash as this node. */
    uint64_t verified_index;
    bool has_diverged;
};

/* Call after an entry was applied completely, to keep its hash if its index is
 * that of a checkpoint. */
void divergence_applied(struct replica *r);
/* Call after a snapshot has replaced the state, to invalidate earlier
 * hashes. */
void divergence_installed(struct replica *r);
void divergence_asked(struct replica *r, const struct wire_message *m);
/* Compare the hashes that a voter has sent with those of this node. Calls
 * events.diverged if a majority agrees on another hash. */
void divergence_answered(struct replica *r, const struct wire_message *m);
void divergence_peer_lost(struct divergence_peer *peer);
enum replica_divergence divergence_state(const struct replica *r);

#endif
