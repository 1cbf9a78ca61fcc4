/* What rdb_value.c and rdb_stream.c share. */
#ifndef NODE_RDB_RDB_VALUE_PRIVATE_H
#define NODE_RDB_RDB_VALUE_PRIVATE_H

#include "node/rdb/rdb_packed.h"
#include "node/rdb/rdb_value.h"

/* If `valid` is false, fail with ERR_CORRUPT and `problem`. Returns true if the
 * reader has not failed. */
bool rdb_value_require(struct rdb_value *v, bool valid, const char *problem);
/* Pass one decoded piece of the value, such as an element, to the caller,
 * unless the value has failed or is incomplete. */
void rdb_value_emit(struct rdb_value *v, const struct rdb_part *part);
/* Read a name or a value into `space`. */
struct bytes rdb_value_string(struct rdb_value *v, struct rdb_text *space);
/* Read a packed string, such as a listpack, into `space`, and open it. Returns
 * false if reading fails or the string is too large. */
bool rdb_value_open(struct rdb_value *v, enum rdb_packing packing,
                    struct rdb_text *space, struct rdb_packed *out);
/* Read the next item. A missing item fails the reader, and any failure gives
 * the integer 0. */
struct rdb_item rdb_value_item(struct rdb_value *v, struct rdb_packed *p);
/* Whether another item follows. At the end, fails the reader if the number of
 * items differs from the count in the header. */
bool rdb_value_has_item(struct rdb_value *v, struct rdb_packed *p);

/* Decode a stream. `version` is 1 to 5, for the RDB types 15, 19, 21, 26 and
 * 27. */
void rdb_stream_read(struct rdb_value *v, unsigned version);

extern const char rdb_value_too_large[];

#endif
