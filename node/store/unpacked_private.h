/* Helpers for the files that implement unpacked.h, the form of large
 * collections. */
#ifndef NODE_STORE_UNPACKED_PRIVATE_H
#define NODE_STORE_UNPACKED_PRIVATE_H

#include "node/store/elements.h"
#include "node/store/place.h"
#include "node/store/runs.h"
#include "node/store/unpacked.h"
#include "util/err.h"

/* The most items that are collected from a tree at a time, before the tree is
 * changed. */
enum { BATCH = 64 };

static inline struct store_db *map_of(const struct collection *c)
{
    return &c->store->dbs[head_map(c->db, c->head.id)];
}

static inline struct bytes place_of(const struct store_item *item)
{
    return bytes_after(store_item_key(item), ELEMENTS_ID_SIZE);
}

/* Return whether rc is 0. Otherwise record the failure for store_take_failure;
 * the only possible error is a lack of memory. */
static inline bool succeeded(const struct collection *c, int rc)
{
    if (rc != 0) {
        c->store->has_failed = true;
    }
    return rc == 0;
}

/* The totals of a map of elements before a change. `account` updates the head
 * of the collection by how much these totals have changed, so no element is
 * hashed twice. */
struct totals {
    uint64_t count, bytes;
    struct checksum128 sum;
};

static inline struct totals totals_of(const struct store_db *map)
{
    return (struct totals){map->tree.n_items, map->data_bytes, map->hash};
}

static inline void account(struct collection *c, const struct totals *before,
                           int rc)
{
    struct totals after = totals_of(map_of(c));

    c->head.count += after.count - before->count;
    c->head.bytes += after.bytes - before->bytes;
    hash_add(&c->head.sum, after.sum);
    hash_subtract(&c->head.sum, before->sum);
    c->count = c->head.count - c->n_hidden;
    c->changed |= rc == 0;
    (void)succeeded(c, rc == ERR_NOTFOUND ? 0 : rc);
}

/* The rank in a tree at which the elements of the collection with this id
 * begin. */
static inline uint64_t first_rank(const struct tree *t, uint64_t id)
{
    uint8_t encoded[ELEMENTS_ID_SIZE];

    place_put_number(encoded, id);
    return tree_rank(t, (struct bytes){encoded, sizeof encoded});
}

/* Whether a field of a hash has expired, but is not deleted yet; see
 * collection_hide_expired. */
static inline bool is_hidden(const struct collection *c,
                             const struct store_item *element)
{
    return c->n_hidden > 0 && store_item_type(element) == STORE_TIMED &&
           store_item_expire_ms(element) <= c->hidden_ms;
}

/* The item of a field, even if it is hidden; NULL if there is none. */
const struct store_item *unpacked_find_field(const struct collection *c,
                                             struct bytes name);
void unpacked_put_field(struct collection *c, const struct element *e,
                        uint64_t expire_ms);
/* Add an element at a new place, with the value of the item `from`. A large
 * value is shared instead of copied. */
void unpacked_copy_item(struct collection *c, struct bytes place,
                        const struct store_item *from);
/* Add a new run to a collection, which takes ownership of it. If run is NULL,
 * its allocation has failed, and the failure is recorded. */
void unpacked_add_run(struct collection *c, struct store_item *run);
/* Move an iterator to the item with the element of a rank. Returns the position
 * of the element in that item if it is a run, else 0. The start and the end of
 * a collection need only one search. */
unsigned unpacked_seek_gap(struct tree_iter *it, const struct collection *c,
                           const struct tree *t, uint64_t rank);
/* Set *spot to the element at a rank. The first element and the elements near
 * the end need only one search. */
void unpacked_seek_spot(const struct collection *c, const struct tree *t,
                        uint64_t rank, struct runs_spot *spot);
/* Count the elements of c in t before the place that consists of a and b. */
uint64_t unpacked_rank_in(const struct collection *c, const struct tree *t,
                          struct bytes a, struct bytes b);

#endif
