#include "node/rdb/rdb_packed.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/rdb/rdb.h"

enum { END = 0xff, LONG_SIZE = 254 /* a size of 4 bytes follows */ };

void rdb_packed_open(struct rdb_packed *p, enum rdb_packing packing,
                     struct bytes data)
{
    struct byte_reader r = byte_reader(data.data, data.size);
    bool valid = true;

    *p = (struct rdb_packed){.packing = packing};
    if (packing == RDB_INTSET) {
        p->integer_size = byte_get_u32(&r);
        p->n_items = byte_get_u32(&r);
        valid = p->integer_size == 2 || p->integer_size == 4 ||
                p->integer_size == 8;
    } else if (packing == RDB_ZIPMAP) {
        uint64_t n = byte_get_u8(&r);
        p->n_items = n < LONG_SIZE ? 2 * n : UINT64_MAX;
    } else {
        valid = byte_get_u32(&r) == data.size;
        (void)byte_get(&r, packing == RDB_ZIPLIST ? 4 : 0);
        p->n_items = byte_get_u16(&r);
        p->n_items = p->n_items < UINT16_MAX ? p->n_items : UINT64_MAX;
    }
    if (packing != RDB_INTSET) {
        valid = valid && byte_left(&r) > 0 && r.end[-1] == END;
        r.end -= valid ? 1 : 0;
    }
    r.failed |= !valid;
    p->items = r;
}

static struct rdb_item signed_item(uint64_t value, size_t n_bits)
{
    uint64_t sign = UINT64_C(1) << (n_bits - 1);

    return (struct rdb_item){.integer = (int64_t)((value ^ sign) - sign)};
}

static struct rdb_item get_integer(struct byte_reader *r, size_t size)
{
    return signed_item(byte_get_uint(r, size), 8 * size);
}

static struct rdb_item get_text(struct byte_reader *r, uint64_t size)
{
    return (struct rdb_item){.text = {byte_get(r, size), size}};
}

static uint64_t get_short_size(struct byte_reader *r)
{
    uint8_t first = byte_get_u8(r);

    r->failed |= first == END;
    return first == LONG_SIZE ? byte_get_u32(r) : first;
}

static struct rdb_item get_ziplist_item(struct byte_reader *r)
{
    uint8_t first;
    int encoding;

    (void)get_short_size(r);
    /* A string, whose size is encoded like an RDB length. */
    if (byte_left(r) > 0 && *r->at <= 0x80) {
        return get_text(r, rdb_get_length(r, &encoding));
    }
    first = byte_get_u8(r);
    switch (first) {
    case 0xc0:
        return get_integer(r, 2);
    case 0xd0:
        return get_integer(r, 4);
    case 0xe0:
        return get_integer(r, 8);
    case 0xf0:
        return get_integer(r, 3);
    case 0xfe:
        return get_integer(r, 1);
    default:
        r->failed |= first < 0xf1 || first == END;
        return (struct rdb_item){.integer = first - 0xf1};
    }
}

/* The size of the trailer that follows a listpack item of `size` bytes and
 * repeats that size, 7 bits in each byte. As in Redis, the sizes 16383, 2097151
 * and 268435455 take one byte more than they need. */
static size_t trailer_size(size_t size)
{
    return size <= 127        ? 1
           : size < 16383     ? 2
           : size < 2097151   ? 3
           : size < 268435455 ? 4
                              : 5;
}

/* Redis 8.8 to 8.10 and Valkey 9.1.0 omit that byte, which is always 0. */
static void skip_trailer(struct rdb_packed *p, size_t item_size)
{
    struct byte_reader *r = &p->items;
    size_t size = trailer_size(item_size);

    if (size > 2 && item_size >> (7 * (size - 1)) == 0 && byte_left(r) > 0 &&
        *r->at != 0) {
        p->has_short_trailer = true;
        size -= p->reads_short_trailers;
    }
    (void)byte_get(r, size);
}

static struct rdb_item get_listpack_item(struct rdb_packed *p)
{
    struct byte_reader *r = &p->items;
    static const uint8_t integer_sizes[] = {2, 3, 4, 8};
    const uint8_t *start = r->at;
    uint64_t first = byte_get_u8(r);
    struct rdb_item item = {.integer = (int64_t)first};

    if (first > 0xf4) {
        r->failed = true;
    } else if (first > 0xf0) {
        item = get_integer(r, integer_sizes[first - 0xf1]);
    } else if (first == 0xf0) {
        item = get_text(r, byte_get_u32(r));
    } else if (first >= 0xe0) {
        item = get_text(r, (first & 0x0f) << 8 | byte_get_u8(r));
    } else if (first >= 0xc0) {
        item = signed_item((first & 0x1f) << 8 | byte_get_u8(r), 13);
    } else if (first >= 0x80) {
        item = get_text(r, first & 0x3f);
    }
    skip_trailer(p, (size_t)(r->at - start));
    return item;
}

static struct rdb_item get_zipmap_item(struct byte_reader *r, bool is_value)
{
    uint64_t size = get_short_size(r);
    size_t n_unused = is_value ? byte_get_u8(r) : 0;
    struct rdb_item item = get_text(r, size);

    (void)byte_get(r, n_unused);
    return item;
}

bool rdb_packed_next(struct rdb_packed *p, struct rdb_item *out)
{
    struct byte_reader *r = &p->items;

    if (byte_left(r) == 0) {
        r->failed |= p->n_items != UINT64_MAX && p->n_items != p->n_read;
        return false;
    }
    *out = p->packing == RDB_LISTPACK  ? get_listpack_item(p)
           : p->packing == RDB_ZIPLIST ? get_ziplist_item(r)
           : p->packing == RDB_INTSET  ? get_integer(r, p->integer_size)
                                       : get_zipmap_item(r, p->n_read % 2 == 1);
    p->n_read++;
    return !r->failed;
}

struct bytes rdb_item_text(const struct rdb_item *item,
                           char space[RDB_ITEM_TEXT_MAX])
{
    if (item->text.data != NULL) {
        return item->text;
    }
    (void)snprintf(space, RDB_ITEM_TEXT_MAX, "%" PRId64, item->integer);
    return bytes_of(space);
}

void rdb_listpack_put(struct byte_writer *w, const struct rdb_item *item)
{
    const uint8_t *start = w->at;
    size_t size = item->text.size;

    if (item->text.data == NULL && item->integer >= 0 && item->integer < 0x80) {
        byte_put_u8(w, (uint8_t)item->integer);
    } else if (item->text.data == NULL) {
        bool is_short = item->integer == (int16_t)item->integer;
        byte_put_u8(w, is_short ? 0xf1 : 0xf4);
        byte_put_uint(w, (uint64_t)item->integer, is_short ? 2 : 8);
    } else if (size < 64) {
        byte_put_u8(w, (uint8_t)(0x80 | size));
    } else {
        byte_put_u8(w, 0xf0);
        byte_put_u32(w, (uint32_t)size);
    }
    byte_put(w, item->text.data, size);
    /* Write the trailer: the item's size, big-endian, 7 bits in each byte.
     * Every byte except the first has its high bit set. */
    size = (size_t)(w->at - start);
    for (size_t n = trailer_size(size), i = n; i-- > 0;) {
        byte_put_u8(
            w, (uint8_t)((size >> (7 * i) & 0x7f) | (i + 1 < n ? 0x80 : 0)));
    }
}
