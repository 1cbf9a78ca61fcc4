/* The dialect of a peer: the messages that it understands beyond those of its
 * feature level. They change nothing that is stored, so they need no new level,
 * and each connection has its own dialect.
 *
 * Thread: the loop. Pointers are borrowed. No function can fail. */
#ifndef NODE_REPLICA_DIALECT_H
#define NODE_REPLICA_DIALECT_H

#include <stdint.h>

struct replica;
struct replica_peer;

/* Each dialect includes the earlier ones. */
enum dialect {
    DIALECT_BASIC, /* also until the peer has named its release */
    /* The limits of a small disk in WIRE_HEALTH, which older peers take for a
     * full disk; WIRE_FORWARD_WATCHED; transactions that abort within a batch.
     */
    DIALECT_0_8
};

/* A connected peer has named its release, such as "0.9.0". */
void dialect_learn(struct replica *r, uint64_t id, const char *release);
/* The connection has changed, and the peer may have been downgraded. */
void dialect_reset(struct replica_peer *peer);
/* DIALECT_BASIC for an unknown id. */
enum dialect dialect_of(struct replica *r, uint64_t id);

#endif
