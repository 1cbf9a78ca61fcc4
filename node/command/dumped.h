/* Collections in the RDB format of Redis, for DUMP, RESTORE and import.
 *
 * What dumped_add accepts is part of the replicated
 * behavior, as are the bytes of dumped_write. Both may call store_pace. */
#ifndef NODE_COMMAND_DUMPED_H
#define NODE_COMMAND_DUMPED_H

#include "node/command/command.h"
#include "node/command/stream.h"
#include "node/rdb/rdb_value.h"

/* Append the type and the value of a collection, in an encoding that Redis 7.0
 * loads, and return the RDB version that it needs. Returns 0 after an error
 * reply, which replaces what `out` had from the offset `start` on. env NULL: no
 * limits; check out->failed. */
unsigned dumped_write(struct command_env *env, const struct collection *c,
                      struct buffer *out, size_t start);

/* Builds a collection: collection_create of stream.c with the type that
 * rdb_value_kind gives, dumped_open, dumped_add for each part, and then
 * dumped_save or collection_discard. */
struct dumped {
    struct stream stream; /* only `c` unless it is a stream */
    struct stream_group group;
    uint64_t consumer;
};

void dumped_open(struct dumped *d);
/* Parts have the order of rdb_value.h. Errors: ERR_CORRUPT a name occurs twice;
 * ERR_TOOBIG an entry or the name of a group or consumer. */
int dumped_add(struct dumped *d, const struct rdb_part *part);
/* Errors: ERR_NOMEM. */
int dumped_save(struct dumped *d);

#endif
