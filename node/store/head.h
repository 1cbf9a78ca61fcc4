/* The head of a collection in the tree form: the value of its key.
 *
 *   u64 id | u64 count | u64 bytes | u32 element_max | u64 low, u64 high of sum
 * | in a stream: HEAD_STATE_SIZE bytes of state                 (little-endian)
 *
 * A collection with an id from HEAD_MOVABLE_ID on is movable: its elements are
 * in the map STORE_MOVABLE, whichever database has the head. Other collections
 * have their elements in the map of their database.
 *
 * Part of the state hash and of snapshots. Pure. */
#ifndef NODE_STORE_HEAD_H
#define NODE_STORE_HEAD_H

#include <stdbool.h>
#include <stdint.h>

#include "node/store/store.h"

enum {
    HEAD_STATE_SIZE = 64,
    HEAD_SIZE = 3 * 8 + 4 + 16, /* without the state */
    HEAD_SIZE_MAX = HEAD_SIZE + HEAD_STATE_SIZE
};

/* No counter of release 0.3 reaches it, and a double holds later ids exactly.
 */
#define HEAD_MOVABLE_ID (UINT64_C(1) << 52)

static inline bool head_id_is_movable(uint64_t id)
{
    return id >= HEAD_MOVABLE_ID;
}

/* The map with the elements of a collection that is in database db. */
static inline unsigned head_map(unsigned db, uint64_t id)
{
    return head_id_is_movable(id) ? STORE_MOVABLE : STORE_ELEMENTS + db;
}

struct head {
    uint64_t id;            /* the prefix of the keys of its elements */
    uint64_t count;         /* of elements */
    uint64_t bytes;         /* of their keys and values */
    uint32_t element_max;   /* bytes of its largest element so far */
    struct checksum128 sum; /* of their hashes */
    uint8_t state[HEAD_STATE_SIZE];
};

/* Decode the value of an item of this type. False if the value is not a head;
 * *out is zeroed then. */
bool head_decode(uint8_t type, struct bytes value, struct head *out);
/* The result borrows from `space`. */
struct bytes head_encode(uint8_t type, const struct head *head,
                         uint8_t space[HEAD_SIZE_MAX]);

#endif
