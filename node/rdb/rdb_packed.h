/* Reads and writes the compact encodings in which Redis packs many items into
 * one string. Integers are little-endian unless noted.
 *
 * ziplist   u32 bytes | u32 offset of the last | u16 count | items | 0xff
 *           item: the size of the one before, its encoding, its data
 * listpack  u32 bytes | u16 count | items | 0xff
 *           item: its encoding, its data, and the size of both
 * intset    u32 bytes of an integer | u32 count | integers
 * zipmap    u8 count of pairs | name, value, ... | 0xff
 *           a value has unused bytes, counted by a byte after its size
 *
 * If the count has all bits set, or in a zipmap is 254 or more, the number of
 * items is unknown. Source: ziplist.c, listpack.c, intset.c and zipmap.c of
 * Redis. */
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
    RDB_ITEM_TEXT_MAX = 21, /* the bytes of an integer as text, with its NUL */
    RDB_LISTPACK_HEAD = 6,
    RDB_LISTPACK_END = 0xff,
    /* The most bytes that a listpack item needs in addition to its string. */
    RDB_LISTPACK_FRAME_MAX = 10
};

struct rdb_packed {
    enum rdb_packing packing;
    /* The unread items; `items.failed` is set if the string is damaged. */
    struct byte_reader items;
    uint64_t n_items; /* the count in the header; UINT64_MAX: unknown */
    uint64_t n_read;
    size_t integer_size; /* the bytes of each integer, for an intset */
    /* In and out; see struct rdb_reader. */
    bool reads_short_trailers, has_short_trailer;
};

struct rdb_item {
    /* Points into the packed string; if text.data is NULL, the item is
     * `integer`. */
    struct bytes text;
    int64_t integer;
};

/* Start reading the packed string `data`, which must stay valid while p is
 * used. */
void rdb_packed_open(struct rdb_packed *p, enum rdb_packing packing,
                     struct bytes data);
/* Read the next item. Returns false at the end, or if the string is damaged,
 * which sets p->items.failed. */
bool rdb_packed_next(struct rdb_packed *p, struct rdb_item *out);
/* Return an item as text. An integer is formatted into `space`; a string is
 * returned without a copy. */
struct bytes rdb_item_text(const struct rdb_item *item,
                           char space[RDB_ITEM_TEXT_MAX]);

/* Write an item of a listpack. */
void rdb_listpack_put(struct byte_writer *w, const struct rdb_item *item);

#endif
