/* The strings in which Redis packs many items. Pure; integers are little-endian
 * unless noted.
 *
 * ziplist   u32 bytes | u32 offset of the last | u16 count | items | 0xff
 *           item: the size of the one before, its encoding, its data
 * listpack  u32 bytes | u16 count | items | 0xff
 *           item: its encoding, its data, and the size of both
 * intset    u32 bytes of an integer | u32 count | integers
 * zipmap    u8 count of pairs | name, value, ... | 0xff
 *           a value has unused bytes, counted by a byte after its size
 *
 * A count with all bits set, in a zipmap 254 or more, is unknown.
 * Source: ziplist.c, listpack.c, intset.c and zipmap.c of Redis. */
#ifndef NODE_RDB_RDB_PACKED_H
#define NODE_RDB_RDB_PACKED_H

#include "util/byte.h"

enum rdb_packing {
    RDB_UNPACKED,
    RDB_ZIPLIST,
    RDB_LISTPACK,
    RDB_INTSET,
    RDB_ZIPMAP
};

enum {
    RDB_ITEM_TEXT_MAX = 21, /* an integer, with NUL */
    RDB_LISTPACK_HEAD = 6,
    RDB_LISTPACK_END = 0xff,
    RDB_LISTPACK_FRAME_MAX = 10 /* bytes that an item has besides a string */
};

struct rdb_packed {
    enum rdb_packing packing;
    struct byte_reader items; /* `failed`: the string is damaged */
    uint64_t n_items;         /* as the head says; UINT64_MAX: unknown */
    uint64_t n_read;
    size_t integer_size; /* of an intset */
};

struct rdb_item {
    struct bytes text; /* borrowed from the string; data NULL: an integer */
    int64_t integer;
};

/* data is retained. */
void rdb_packed_open(struct rdb_packed *p, enum rdb_packing packing,
                     struct bytes data);
/* False at the end, or with items.failed. */
bool rdb_packed_next(struct rdb_packed *p, struct rdb_item *out);
/* The result borrows from the item's string, or from `space`. */
struct bytes rdb_item_text(const struct rdb_item *item,
                           char space[RDB_ITEM_TEXT_MAX]);

/* Write an item of a listpack. */
void rdb_listpack_put(struct byte_writer *w, const struct rdb_item *item);

#endif
