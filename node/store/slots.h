/* The number of keys in each slot of Redis Cluster.
 *
 * A database has these counts only from the first query on. Changes
 * then update them, until that has cost as much as counting again. */
#ifndef NODE_STORE_SLOTS_H
#define NODE_STORE_SLOTS_H

#include "node/store/store.h"

enum { STORE_SLOTS = 16384 };

struct slots_query {
    unsigned (*slot_of)(struct bytes key); /* the same in all queries */
    unsigned db, slot;
    uint64_t n_visited_max; /* above 0 */
    /* Results, which begin as 0. Expired keys count until they are deleted. */
    uint64_t n_visited, n_keys;
};

/* Errors: ERR_BUSY more keys must be visited, so call again; ERR_NOMEM. */
int slots_count(struct store *s, struct slots_query *q);

#endif
