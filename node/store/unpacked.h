/* The tree form of a collection: each element is an item, or a part of a run,
 * in the map of elements (elements.h). For collection.c, whose functions these
 * are, with the same contracts. A change keeps the head and `count` of the
 * collection current.
 *
 * type                   place                         value
 * hash, set, sorted set  u32 of the name's XXH3, name  value, none, number
 * list                   see place.h                   value
 * stream                 name                          value */
#ifndef NODE_STORE_UNPACKED_H
#define NODE_STORE_UNPACKED_H

#include "node/store/collection.h"

/* Give an empty collection an id. */
void unpacked_begin(struct collection *c);
/* Make it empty, and without an id. */
void unpacked_clear(struct collection *c);
/* Copy n elements from a rank on, with their places. */
void unpacked_copy(struct collection *to, const struct collection *from,
                   uint64_t rank, uint64_t n);

bool unpacked_get(const struct collection *c, struct bytes name,
                  struct bytes *value);
/* type: of the item. */
void unpacked_put(struct collection *c, const struct element *e, uint8_t type);
void unpacked_remove(struct collection *c, struct bytes name);
uint64_t unpacked_scan(const struct collection *c, uint64_t cursor,
                       uint64_t count, collection_visit_cb *cb, void *ctx);

/* Uses the other fields of the iterator. */
void unpacked_seek(struct collection_iter *it, uint64_t rank);
void unpacked_next(struct collection_iter *it, struct element *e);
void unpacked_remove_range(struct collection *c, uint64_t rank, uint64_t n);
void unpacked_insert(struct collection *c, uint64_t rank, struct bytes value);
/* Append as many of the n elements as fill one run, and return their number. It
 * is 0 if only a few would: use unpacked_insert then. */
uint64_t unpacked_append(struct collection *c, const struct collection *from,
                         uint64_t rank, uint64_t n);
void unpacked_replace(struct collection *c, uint64_t rank, struct bytes value);
/* How many elements are before this name, or with a number before both. */
uint64_t unpacked_rank(const struct collection *c, struct bytes number,
                       struct bytes name);
/* Of the elements with a number. */
uint64_t unpacked_count_ordered(const struct collection *c);

#endif
