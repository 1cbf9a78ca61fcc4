/* The head of a large collection in the tree form (unpacked.h): the value that
 * is stored at the collection's key, while the elements are in a separate map.
 *
 *   u64 id | u64 count | u64 bytes | u32 element_max | u64 low, u64 high of sum
 *     | in a stream: HEAD_STATE_SIZE bytes of state
 *     | in a hash with a field that expires: u64 first_ms | u64 last_ms
 *
 * The numbers are little-endian.
 *
 * A collection with an id from HEAD_MOVABLE_ID on is movable: its elements are
 * in the map STORE_MOVABLE, whichever database has the head. Other collections
 * have their elements in the map of their database.
 *
 * This layout is part of the state hash and of snapshots, so it must not
 * change. */
#ifndef NODE_STORE_HEAD_H
#define NODE_STORE_HEAD_H

#include <stdbool.h>
#include <stdint.h>

#include "node/store/store.h"

enum {
    HEAD_STATE_SIZE = 64,
    /* The encoded bytes, without the state that a stream appends. */
    HEAD_SIZE = 3 * 8 + 4 + 16,
    HEAD_SIZE_MAX = HEAD_SIZE + HEAD_STATE_SIZE
};

/* The first id of a movable collection. Other ids count up from 1 and never get
 * this far, and a double still represents the ids after it exactly. */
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
    uint64_t id;          /* the prefix of the keys of its elements */
    uint64_t count;       /* the number of elements */
    uint64_t bytes;       /* the size of the keys and values of all elements */
    uint32_t element_max; /* the size of the largest element so far */
    struct checksum128 sum; /* the sum of the hashes of all elements */
    uint8_t state[HEAD_STATE_SIZE];
    uint64_t first_ms; /* the earliest expiry of a field; 0: none has one */
    uint64_t last_ms;  /* the latest; 0 unless every field has an expiry */
};

/* Decode the value of an item of this type. False if the value is not a head;
 * *out is zeroed then. */
bool head_decode(uint8_t type, struct bytes value, struct head *out);
/* Encode a head into `space`, and return the bytes that were written there. */
struct bytes head_encode(uint8_t type, const struct head *head,
                         uint8_t space[HEAD_SIZE_MAX]);

#endif
