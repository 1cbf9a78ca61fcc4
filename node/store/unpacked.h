/* The tree form of a large collection: its elements are in a separate map
 * (elements.h), and the value at its key is a head with its id and totals
 * (head.h). Each element is an item of that map, or a part of a run (run.h).
 * Only collection.c calls these functions. Each behaves like the function of
 * the same name in collection.h, and each change updates the head and `count`
 * of the collection.
 *
 * The key of an element is the collection's id, followed by a place:
 *   hash, set, sorted set: 32 bits of the name's XXH3, then the name
 *   list: the sort key of place.h
 *   stream: the name
 *
 * The value of an element is empty in a set, and the score in a sorted set. */
#ifndef NODE_STORE_UNPACKED_H
#define NODE_STORE_UNPACKED_H

#include "node/store/collection.h"

/* Give an empty collection an id. */
void unpacked_begin(struct collection *c);
/* Make a collection empty, and remove its id. */
void unpacked_clear(struct collection *c);
/* Copy n elements of `from`, starting at a rank. They keep their keys, except
 * for the id of the collection. */
void unpacked_copy(struct collection *to, const struct collection *from,
                   uint64_t rank, uint64_t n);
/* The same between two lists whose elements are in the map STORE_MOVABLE
 * (head.h), but take the items of `from` where possible. Afterwards, `from` may
 * only be replaced or deleted. */
void unpacked_take(struct collection *to, const struct collection *from,
                   uint64_t rank, uint64_t n);

bool unpacked_get(const struct collection *c, struct bytes name,
                  struct bytes *value);
/* Add or replace an element. type is STORE_ELEMENT, STORE_SCORED or
 * STORE_OWNED. */
void unpacked_put(struct collection *c, const struct element *e, uint8_t type);
void unpacked_remove(struct collection *c, struct bytes name);
uint64_t unpacked_scan(const struct collection *c, enum collection_cursors form,
                       uint64_t cursor, uint64_t count, collection_visit_cb *cb,
                       void *ctx);

/* The caller has set `collection`, `reverse` and `by_number` of the
 * iterator. */
void unpacked_seek(struct collection_iter *it, uint64_t rank);
void unpacked_next(struct collection_iter *it, struct element *e);
void unpacked_remove_range(struct collection *c, uint64_t rank, uint64_t n);
void unpacked_insert(struct collection *c, uint64_t rank, struct bytes value);
/* Push as many of n values as fit into the run at that end of a list that is
 * not empty, and return their number. If it is 0, use unpacked_insert. */
size_t unpacked_push(struct collection *c, bool at_end,
                     const struct bytes *values, size_t n);
void unpacked_replace(struct collection *c, uint64_t rank, struct bytes value);
/* Count the elements before a name. If `number` is not empty, count those
 * before (number, name) in the index by number. */
uint64_t unpacked_rank(const struct collection *c, struct bytes number,
                       struct bytes name);
uint64_t unpacked_count_owned(const struct collection *c, uint64_t owner);
/* Count the elements in the index by number. */
uint64_t unpacked_count_ordered(const struct collection *c);

#endif
