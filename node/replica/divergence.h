/* Compares the state hash of this node with those of the voters, to find a node
 * that has applied the log differently.
 *
 * A node keeps the hash of every DIVERGENCE_INTERVAL-th index, a checkpoint.
 * Once a second it asks each voter for two hashes: that of its applied index,
 * which an idle cluster shares, and that of the newest checkpoint that a
 * majority has reached. A voter answers with those that it knows.
 *
 * Each node judges only itself. It has diverged if a majority of the voters
 * agrees on another hash for one entry. Hashes count only for the same index
 * and term, which imply the same log (Raft paper, 5.3): after a majority has
 * lost entries, an index alone can have had two entries.
 *
 * The hash is updated by writes, so this does not find memory that is damaged
 * until a write depends on it.
 *
 * Thread: the loop. */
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
    uint64_t compared_index; /* the highest */
    bool differs;            /* there */
};

struct divergence {
    struct wire_state_hash checkpoints[DIVERGENCE_CHECKPOINTS]; /* a ring */
    struct wire_state_hash asked; /* the applied state at the last question */
    uint64_t installed_index;     /* earlier hashes are of a replaced state */
    uint64_t ask_ms;              /* when the next question is due */
    uint64_t verified_index;      /* a majority has the same hash */
    bool has_diverged;
};

/* An entry was applied completely. */
void divergence_applied(struct replica *r);
/* A snapshot has replaced the state. */
void divergence_installed(struct replica *r);
void divergence_asked(struct replica *r, const struct wire_message *m);
/* May call events.diverged. */
void divergence_answered(struct replica *r, const struct wire_message *m);
void divergence_peer_lost(struct divergence_peer *peer);
enum replica_divergence divergence_state(const struct replica *r);

#endif
