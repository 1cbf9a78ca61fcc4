/* What rdb_value.c and rdb_stream.c share. */
#ifndef NODE_RDB_RDB_VALUE_PRIVATE_H
#define NODE_RDB_RDB_VALUE_PRIVATE_H

#include "node/rdb/rdb_packed.h"
#include "node/rdb/rdb_value.h"

/* Fail unless it is valid. Returns whether reading goes on. */
bool rdb_value_require(struct rdb_value *v, bool valid, const char *problem);
/* Pass a part to the caller, unless the value has failed or is incomplete. */
void rdb_value_emit(struct rdb_value *v, const struct rdb_part *part);
/* Read a name or a value into `space`. */
struct bytes rdb_value_string(struct rdb_value *v, struct rdb_text *space);
/* Read a string with items into `space`. False: it failed or is too large. */
bool rdb_value_open(struct rdb_value *v, enum rdb_packing packing,
                    struct rdb_text *space, struct rdb_packed *out);
/* The next item, which must exist; the integer 0 after a failure. */
struct rdb_item rdb_value_item(struct rdb_value *v, struct rdb_packed *p);
/* Whether another item follows. Fails if the end is not as the head says. */
bool rdb_value_has_item(struct rdb_value *v, struct rdb_packed *p);

/* version: 1 to 5, for the types 15, 19, 21, 26 and 27. */
void rdb_stream_read(struct rdb_value *v, unsigned version);

extern const char rdb_value_too_large[];

#endif
