/* Measures the links between the leader and the other voters.
 *
 * The leader sends a pulse to each in the urgent lane, and the voter returns
 * it. Nodes of release 0.2 get none. Thread: the loop. */
#ifndef NODE_REPLICA_PULSE_H
#define NODE_REPLICA_PULSE_H

#include <stdint.h>

#include "node/wire/wire.h"

struct replica;

/* The round trips to a peer, over its present connection. */
struct pulse_link {
    /* The shortest of the last samples, and of those before; 0: none. */
    uint64_t trip_us[2];
    unsigned n_trips;
};

/* Call every REPLICA_TICK_MS. */
void pulse_tick(struct replica *r);
/* WIRE_PULSE or its result. */
void pulse_received(struct replica *r, const struct wire_message *m);
/* The shortest recent round trip; 0: unknown. */
uint64_t pulse_trip_us(const struct pulse_link *link);

#endif
