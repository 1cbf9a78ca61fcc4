/* Frees the memory of deleted data in the background, in steps of 5 ms, and
 * then defragments the store. Thread: the loop. */
#ifndef NODE_REPLICA_RECLAIM_H
#define NODE_REPLICA_RECLAIM_H

#include <stdint.h>

struct replica;

struct reclaim {
    uint64_t due_ms; /* free more at this time; 0: nothing is left */
};

/* Take one step. Call it regularly, and at the deadline. */
void reclaim_tick(struct replica *r);
uint64_t reclaim_deadline_ms(const struct replica *r);

#endif
