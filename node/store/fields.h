/* Fields of a hash that expire, for the files of this folder. collection.h has
 * the public functions, and README.md the design.
 *
 * Such a field is an element of the type STORE_TIMED, so its hash has the tree
 * form, with one item for each field (unpacked.h). The index `order` of its map
 * (elements.h) sorts these fields by expiry. So the hidden fields of a hash are
 * its first n_hidden entries in that index. */
#ifndef NODE_STORE_FIELDS_H
#define NODE_STORE_FIELDS_H

#include "node/store/collection.h"

/* As collection_put_field, in the tree form. */
void fields_put(struct collection *c, const struct element *e,
                uint64_t expire_ms);
/* As collection_at, in a hash with hidden fields. Each rank gives another
 * field, but not in the order of an iterator. On average, it takes
 * n_hidden / count additional searches. */
struct element fields_at(const struct collection *c, uint64_t rank);
/* Set the earliest and latest expiry, first_ms and last_ms, in the value at the
 * hash's key (head.h). Between a change and this call, first_ms only says
 * whether any field may have an expiry. */
void fields_update_head(struct collection *c);
/* Delete fields of a key that have expired at now_ms, the earliest first. Sets
 * *n to their number, which is at least 1 and at most n_max. key is borrowed.
 * Errors: ERR_NOMEM, as collection_save. */
int fields_expire(struct store *s, unsigned db, struct bytes key,
                  uint64_t now_ms, size_t n_max, size_t *n);

#endif
