/*
 * Fields of a hash that expire, for the files of this folder. collection.h has
 * the public functions, and README.md the design.
 *
 * Such a field is an element of the type STORE_TIMED, so its hash has the tree
 * form. The index `order` of its map (elements.h) sorts these fields by expiry.
 * So the hidden fields of a hash are its first n_hidden entries there.
 */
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
/* Set first_ms and last_ms of the head. Between a change and this call,
 * first_ms only says whether any field may have an expiry. */
void fields_update_head(struct collection *c);
/* Delete the earliest fields of a key that have expired at now_ms: *n, which is
 * at least 1 and at most n_max. key is borrowed. Errors: ERR_NOMEM, as
 * collection_save. */
int fields_expire(struct store *s, unsigned db, struct bytes key,
                  uint64_t now_ms, size_t n_max, size_t *n);

#endif
