/* The connected nodes, and the notes that nodes exchange about their clients.
 *
 * A peer has a slot while it is connected, by which other files keep their
 * state about it. Notes to one peer keep their order, but are lost with its
 * connection. No note decides about data: a lost one costs time, or makes a
 * count incomplete. A node of release 0.3 gets none.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PEERS_H
#define NODE_CLIENT_PEERS_H

#include "node/resp/buffer.h"
#include "node/wire/address.h"
#include "node/wire/wire.h"

struct core;

enum { PEERS_MAX = CLUSTER_MEMBERS_MAX };

/* The topic of a WIRE_NOTE. The named file has its number and body. Notes with
 * other topics are ignored. */
enum peers_topic {
    PEERS_QUESTION = 1, /* survey.c */
    PEERS_ANSWER = 2,
    PEERS_RECEIVERS = 3, /* tally.c */
    PEERS_TURNS = 4,     /* turn.c */
    PEERS_TURNS_WANTED = 5,
    PEERS_PROGRESS = 6, /* wait.c */
    PEERS_PROGRESS_WANTED = 7
};

/* A set of peers is a uint32_t with the bits of their slots. */
struct peers {
    uint64_t ids[PEERS_MAX]; /* 0: the slot is free */
    uint32_t connected;
    uint32_t heard; /* have sent a note, so they understand notes */
};

static inline uint32_t peers_bit(unsigned slot)
{
    return UINT32_C(1) << slot;
}

/* These three return a slot, or PEERS_MAX if the node has none. */
unsigned peers_find(const struct core *s, uint64_t id);
/* A connection was opened or has closed. */
unsigned peers_set(struct core *s, uint64_t id, bool connected);
/* A note has arrived from this node. */
unsigned peers_heard(struct core *s, uint64_t id);

/* The peers that can get notes. */
uint32_t peers_all(const struct core *s);
/* Send a note with a copy of the body. False: it was dropped. */
bool peers_send(struct core *s, unsigned slot, enum peers_topic topic,
                uint64_t number, struct bytes body);
/* Whether so much waits to be sent that a large note should wait too. */
bool peers_is_congested(const struct core *s, unsigned slot);
/* How long a client waits for a peer: a tenth of request_timeout_ms. */
uint64_t peers_patience_ms(const struct core *s);
/* Append a number to a body, for byte_get_u64. */
void peers_put(struct buffer *body, uint64_t number);

#endif
