/* Computes the digest that a store would have after it has loaded a delta,
 * without changing the store.
 *
 * Begin with zeroes, and include the store once. Then remove the key of each
 * record, in the order of the delta, and add the records that are no tombstones
 * with store_digest_add. The store must not change in between.
 *
 * Thread: that of the store. */
#ifndef NODE_STORE_FORECAST_H
#define NODE_STORE_FORECAST_H

#include "node/store/store.h"

struct store_forecast {
    struct store_digest digest;
    /* Of the removed keys, because only a head has the sum of the elements that
     * the tombstone of its id deletes. The caller frees the array. */
    struct store_forecast_head {
        uint64_t id;
        struct checksum128 sum;
    } *heads;
    size_t n_heads, capacity;
    bool is_sorted;
};

void store_forecast_include(struct store_forecast *f, const struct store *s);
/* Subtract what a record with this key replaces. Errors: ERR_NOMEM. */
int store_forecast_remove(struct store_forecast *f, struct store *s,
                          unsigned map, struct bytes key);

#endif
