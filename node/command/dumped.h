/* Converts collections to and from the RDB format of Redis, for DUMP, RESTORE
 * and import.
 *
 * All nodes and releases must agree on the input that dumped_add accepts and on
 * the bytes that dumped_write produces, because both run when log entries are
 * applied. Both may pause, so that the node can send heartbeats during long
 * work. */
#ifndef NODE_COMMAND_DUMPED_H
#define NODE_COMMAND_DUMPED_H

#include "node/command/command.h"
#include "node/command/stream.h"
#include "node/rdb/rdb_value.h"

/* Append the type and the value of a collection to `out`, in an encoding that
 * Redis 7.0 loads, or 7.4 if a field expires. Returns the RDB version that this
 * encoding needs. At a limit it returns 0, and replaces the contents of `out`
 * from the offset `start` on with an error reply. If env is NULL, no limits
 * apply, and the caller must check out->failed. */
unsigned dumped_write(struct command_env *env, const struct collection *c,
                      struct buffer *out, size_t start);

/* How the expiry of hash fields is written; the choices of --field-expiry. */
enum dumped_fields { DUMPED_AS_REDIS, DUMPED_AS_VALKEY, DUMPED_NO_EXPIRY };
/* Like dumped_write without env. If out is NULL, only return the version. */
unsigned dumped_export(const struct collection *c, enum dumped_fields fields,
                       struct buffer *out);

/* Builds a collection from the parts of an RDB value. Call collection_create on
 * the field `stream.c`, with the type that rdb_value_kind gives. Then call
 * dumped_open, dumped_add for each part, and finally dumped_save or
 * collection_discard. */
struct dumped {
    /* For types other than a stream, only `stream.c` is used. */
    struct stream stream;
    struct stream_group group;
    uint64_t consumer;
    /* Values of a large list, which wait in `space` to be pushed together. */
    struct bytes values[256];
    size_t n_values, n_bytes;
    uint8_t space[8192];
};

void dumped_open(struct dumped *d);
/* Add one part, in the order that rdb_value.h describes. Errors: ERR_CORRUPT if
 * a name occurs twice; ERR_TOOBIG if a stream entry or the name of a group or
 * consumer is too large. */
int dumped_add(struct dumped *d, const struct rdb_part *part);
/* Errors: ERR_NOMEM. */
int dumped_save(struct dumped *d);

#endif
