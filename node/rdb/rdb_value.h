/* Decodes a hash, list, set, sorted set or stream in any encoding of Redis up
 * to version 8, and of Valkey, to its parts.
 *
 * Memory is bounded by the largest string of the encoding, and by 32 bytes for
 * each pending entry of a group. A name may occur twice: only a caller that
 * stores the elements can tell. One thread.
 *
 * Source: rdb.c and t_stream.c of Redis. */
#ifndef NODE_RDB_RDB_VALUE_H
#define NODE_RDB_RDB_VALUE_H

#include "node/rdb/rdb_reader.h"

/* The numbers are those of enum store_type. */
enum rdb_kind { RDB_NONE, RDB_HASH, RDB_LIST, RDB_SET, RDB_ZSET, RDB_STREAM };

/* The encodings that DUMP writes, and one that has no number in Redis. */
enum {
    RDB_TYPE_LIST = 1,
    RDB_TYPE_SET = 2,
    RDB_TYPE_HASH = 4,
    RDB_TYPE_ZSET = 5,
    RDB_TYPE_STREAM = 19,
    RDB_TYPE_VALKEY_HASH = 256 + 22
};

/* Flags of an entry in a listpack of a stream. */
enum { RDB_ENTRY_DELETED = 1, RDB_ENTRY_SAME_FIELDS = 2 };

struct rdb_id {
    uint64_t ms, seq;
};

static inline bool rdb_id_less(struct rdb_id a, struct rdb_id b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.seq < b.seq);
}

/* A stream has entries with ascending ids, then its state, then each group with
 * its consumers, each followed by its pending entries. */
enum rdb_part_kind {
    RDB_PART_ELEMENT,  /* name and value as in a hash, or a name and a score;
                          that of a list or set is a name. time_ms: expiry */
    RDB_PART_ENTRY,    /* id, pairs */
    RDB_PART_STATE,    /* id: the last one; max_deleted_id; count: ever added */
    RDB_PART_GROUP,    /* group; id: the last delivered; count: read, or -1 */
    RDB_PART_CONSUMER, /* group, name; time_ms: seen; active_ms, or 0 */
    RDB_PART_PENDING   /* group, name of the consumer, id; time_ms, and count of
                          deliveries */
};

/* Fields that its kind does not have are zero. */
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

/* The part is borrowed. False stops decoding. */
typedef bool rdb_part_cb(void *ctx, const struct rdb_part *part);

struct rdb_value {
    struct rdb_reader *reader;
    uint64_t element_bytes_max; /* of a name, a value, or a stream's entry */
    uint64_t packed_bytes_max;  /* of a string with many of them */
    rdb_part_cb *on_part;
    void *ctx;
    /* Out: NULL, or what the value is one of, if it is valid but its parts are
     * incomplete: "elements above the size limit". */
    const char *excess;
};

/* RDB_NONE if the type is no encoding of a collection. */
enum rdb_kind rdb_value_kind(unsigned type);
/* Read a value to its end. Errors: the status of the reader. */
int rdb_value_read(struct rdb_value *v, unsigned type);

#endif
