/* Decodes a hash, list, set, sorted set or stream from any RDB encoding of
 * Redis up to version 8, of Valkey, or of Dragonfly. It passes the value to a
 * callback in parts, such as one element or one stream entry.
 *
 * It needs memory for the largest string of the encoding, and 32 bytes for each
 * pending entry of a group. It does not detect a field or member that occurs
 * twice; only a caller that stores the elements can do so. Not thread-safe.
 *
 * Source: rdb.c and t_stream.c of Redis. */
#ifndef NODE_RDB_RDB_VALUE_H
#define NODE_RDB_RDB_VALUE_H

#include "node/rdb/rdb_reader.h"

/* These have the same values as enum store_type. */
enum rdb_kind { RDB_NONE, RDB_HASH, RDB_LIST, RDB_SET, RDB_ZSET, RDB_STREAM };

/* The RDB types that DUMP writes. RDB_TYPE_VALKEY_HASH is the type 22 of
 * Valkey, plus 256 because Redis uses 22 for another encoding. */
enum {
    RDB_TYPE_LIST = 1,
    RDB_TYPE_SET = 2,
    RDB_TYPE_HASH = 4,
    RDB_TYPE_ZSET = 5,
    RDB_TYPE_STREAM = 19,
    RDB_TYPE_EXPIRING_HASH = 24,
    RDB_TYPE_VALKEY_HASH = 256 + 22
};

/* The type for rdb_value_read of a type byte in a file or DUMP of Valkey. */
static inline unsigned rdb_valkey_type(uint8_t type)
{
    return type >= RDB_TYPE_VALKEY_HASH - 256 ? 256u + type : type;
}

/* The same for a file of Dragonfly, which shares the type 22 with Valkey. */
enum { RDB_TYPES_OF_DRAGONFLY = 512 };
static inline unsigned rdb_dragonfly_type(uint8_t type)
{
    return type > RDB_TYPE_VALKEY_HASH - 256
               ? (unsigned)RDB_TYPES_OF_DRAGONFLY + type
               : rdb_valkey_type(type);
}

/* Flags of an entry in a listpack of a stream. */
enum { RDB_ENTRY_DELETED = 1, RDB_ENTRY_SAME_FIELDS = 2 };

struct rdb_id {
    uint64_t ms, seq;
};

static inline bool rdb_id_less(struct rdb_id a, struct rdb_id b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.seq < b.seq);
}

/* The kinds of parts, with the fields of struct rdb_part that each uses. The
 * parts of a stream come in this order: its entries by ascending id, its state,
 * and its groups. Each group is followed by its consumers, and each consumer by
 * its pending entries. */
enum rdb_part_kind {
    /* A hash has `name` and `value`, and the field's expiry in time_ms. A
     * sorted set has `name` and `score`. A list or set has only `name`, but a
     * set of Dragonfly also time_ms. */
    RDB_PART_ELEMENT,
    RDB_PART_ENTRY, /* an entry of a stream; has `id` and `pairs` */
    /* `id` is the stream's last id, and `count` the number of entries ever
     * added. Also has max_deleted_id. */
    RDB_PART_STATE,
    /* `group` is the name, `id` the last id delivered, and `count` the number
     * of entries read, or -1 if unknown. */
    RDB_PART_GROUP,
    /* Has `group` and `name`. time_ms is when the consumer was last seen, and
     * active_ms when it last got an entry, or 0. */
    RDB_PART_CONSUMER,
    /* Has `group`, the consumer's `name`, and the entry's `id`. time_ms is the
     * time of the last delivery, and `count` the number of deliveries. */
    RDB_PART_PENDING
};

/* One part of a value. The fields that its kind does not use are zero. */
struct rdb_part {
    enum rdb_part_kind kind;
    struct bytes name, value, group;
    double score; /* never NaN */
    struct rdb_id id, max_deleted_id;
    int64_t count;
    uint64_t time_ms, active_ms;
    const struct bytes *pairs; /* a field, its value, and so on */
    size_t n_pairs;            /* at least 1 */
};

/* Receives each part, which is valid only during the call. Returning false
 * stops the decoding. */
typedef bool rdb_part_cb(void *ctx, const struct rdb_part *part);

struct rdb_value {
    struct rdb_reader *reader;
    /* The size limit of a name, a value or a stream entry. */
    uint64_t element_bytes_max;
    /* The size limit of a packed string, such as a listpack. */
    uint64_t packed_bytes_max;
    rdb_part_cb *on_part;
    void *ctx;
    /* Out: normally NULL. If the value is valid but not all its parts could be
     * delivered, this names the reason, such as "elements above the size
     * limit". */
    const char *excess;
};

extern const char rdb_value_too_new[]; /* a value of `excess` */

/* The kind of collection that an RDB type encodes; RDB_NONE for any other
 * type. */
enum rdb_kind rdb_value_kind(unsigned type);
/* Read a whole value, and call on_part for each of its parts. Returns the
 * `status` of the reader. */
int rdb_value_read(struct rdb_value *v, unsigned type);

#endif
