/* Decodes the RDB encodings of collections; see rdb_value.h. */
#include "node/rdb/rdb_value.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "util/ascii.h"
#include "util/err.h"
#include "node/rdb/rdb_value_private.h"

enum {
    /* Reading one item takes as long as copying this many bytes. */
    ITEM_WORK_BYTES = 64,
    SCORE_TEXT_MAX = 255,
    /* Parsing a score takes at most as long as copying this many bytes. */
    SCORE_WORK_BYTES = 4096,
    DRAGONFLY_EPOCH_S = 1675209600,
    NODE_PLAIN = 1, /* a quicklist node that holds one large element */
    NODE_PACKED = 2
};

const char rdb_value_too_large[] = "elements above the size limit";

/* The RDB types of collections. `fields` lists what is stored for each element:
 *   n name   v value   d score as text   b score in binary
 *   e expiry, 0 for none   E expiry in 8 bytes, -1 for none
 *   r expiry minus the earliest expiry of the hash, plus 1; 0 for none
 *   s expiry as text, in seconds since DRAGONFLY_EPOCH_S; -1 for none */
static const struct encoding {
    unsigned type;
    enum rdb_kind kind;
    const char *fields;
    enum rdb_packing packing;
    /* The version of the layout of a quicklist, stream or hash. A hash of
     * version 2 begins with the earliest expiry of its fields. */
    unsigned version;
} encodings[] = {
    {RDB_TYPE_LIST, RDB_LIST, "n", RDB_UNPACKED, 0},
    {RDB_TYPE_SET, RDB_SET, "n", RDB_UNPACKED, 0},
    {3, RDB_ZSET, "nd", RDB_UNPACKED, 0},
    {RDB_TYPE_HASH, RDB_HASH, "nv", RDB_UNPACKED, 0},
    {RDB_TYPE_ZSET, RDB_ZSET, "nb", RDB_UNPACKED, 0},
    {9, RDB_HASH, "nv", RDB_ZIPMAP, 0},
    {10, RDB_LIST, "n", RDB_ZIPLIST, 0},
    {11, RDB_SET, "n", RDB_INTSET, 0},
    {12, RDB_ZSET, "nd", RDB_ZIPLIST, 0},
    {13, RDB_HASH, "nv", RDB_ZIPLIST, 0},
    {14, RDB_LIST, "n", RDB_ZIPLIST, 1},
    {15, RDB_STREAM, "", RDB_LISTPACK, 1},
    {16, RDB_HASH, "nv", RDB_LISTPACK, 0},
    {17, RDB_ZSET, "nd", RDB_LISTPACK, 0},
    {18, RDB_LIST, "n", RDB_LISTPACK, 2},
    {RDB_TYPE_STREAM, RDB_STREAM, "", RDB_LISTPACK, 2},
    {20, RDB_SET, "n", RDB_LISTPACK, 0},
    {21, RDB_STREAM, "", RDB_LISTPACK, 3},
    {22, RDB_HASH, "env", RDB_UNPACKED, 0},
    {23, RDB_HASH, "nve", RDB_LISTPACK, 0},
    {RDB_TYPE_EXPIRING_HASH, RDB_HASH, "rnv", RDB_UNPACKED, 2},
    {25, RDB_HASH, "nve", RDB_LISTPACK, 2},
    {26, RDB_STREAM, "", RDB_LISTPACK, 4},
    {27, RDB_STREAM, "", RDB_LISTPACK, 5},
    {RDB_TYPE_VALKEY_HASH, RDB_HASH, "nvE", RDB_UNPACKED, 0},
    {RDB_TYPES_OF_DRAGONFLY + 31, RDB_HASH, "nvs", RDB_UNPACKED, 0},
    {RDB_TYPES_OF_DRAGONFLY + 32, RDB_SET, "ns", RDB_UNPACKED, 0},
};

struct elements {
    struct rdb_value *value;
    const struct encoding *encoding;
    uint64_t earliest_ms;
    struct rdb_text texts[3];
    /* All elements set the same fields, so it is zeroed only once. */
    struct rdb_part part;
};

static const struct encoding *find_encoding(unsigned type)
{
    for (size_t i = 0; i < sizeof encodings / sizeof encodings[0]; i++) {
        if (encodings[i].type == type) {
            return &encodings[i];
        }
    }
    return NULL;
}

enum rdb_kind rdb_value_kind(unsigned type)
{
    const struct encoding *e = find_encoding(type);

    return e != NULL ? e->kind : RDB_NONE;
}

/* ---- shared with streams ---- */

bool rdb_value_require(struct rdb_value *v, bool valid, const char *problem)
{
    if (!valid) {
        rdb_reader_fail(v->reader, ERR_CORRUPT, problem);
    }
    return v->reader->status == 0;
}

void rdb_value_emit(struct rdb_value *v, const struct rdb_part *part)
{
    if (part->name.size > v->element_bytes_max ||
        part->value.size > v->element_bytes_max) {
        v->excess = rdb_value_too_large;
    }
    if (v->reader->status == 0 && v->excess == NULL &&
        !v->on_part(v->ctx, part)) {
        rdb_reader_fail(v->reader, ERR_STOPPED, "stopped");
    }
}

struct bytes rdb_value_string(struct rdb_value *v, struct rdb_text *space)
{
    struct bytes text;

    if (!rdb_reader_string(v->reader, v->element_bytes_max, space, &text)) {
        v->excess = rdb_value_too_large;
    }
    return text;
}

bool rdb_value_open(struct rdb_value *v, enum rdb_packing packing,
                    struct rdb_text *space, struct rdb_packed *out)
{
    struct bytes data;

    if (!rdb_reader_string(v->reader, v->packed_bytes_max, space, &data)) {
        v->excess = rdb_value_too_large;
        return false;
    }
    rdb_packed_open(out, packing, data);
    out->reads_short_trailers = v->reader->reads_short_trailers;
    return true;
}

struct rdb_item rdb_value_item(struct rdb_value *v, struct rdb_packed *p)
{
    struct rdb_item item;
    bool is_valid = rdb_reader_work(v->reader, ITEM_WORK_BYTES) &&
                    rdb_value_require(v, rdb_packed_next(p, &item),
                                      "damaged packed elements");

    v->reader->has_short_trailer |= p->has_short_trailer;
    return is_valid ? item : (struct rdb_item){.integer = 0};
}

bool rdb_value_has_item(struct rdb_value *v, struct rdb_packed *p)
{
    struct rdb_item none;

    if (byte_left(&p->items) > 0) {
        return v->reader->status == 0;
    }
    (void)rdb_packed_next(p, &none);
    (void)rdb_value_require(v, !p->items.failed, "damaged packed elements");
    return false;
}

/* ---- elements ---- */

static double parse_score(struct rdb_value *v, struct bytes text)
{
    char copy[SCORE_TEXT_MAX + 1] = "", *end;
    double score;

    if (!rdb_reader_work(v->reader, SCORE_WORK_BYTES) ||
        text.size > SCORE_TEXT_MAX || text.size == 0) {
        return NAN;
    }
    memcpy(copy, text.data, text.size);
    score = strtod(copy, &end);
    return end == copy + text.size ? score : NAN;
}

static double take_text_score(struct rdb_value *v)
{
    size_t size = (size_t)rdb_reader_uint(v->reader, 1);

    if (size >= 253) {
        return size == 253 ? NAN : size == 254 ? INFINITY : -INFINITY;
    }
    return parse_score(v,
                       (struct bytes){rdb_reader_take(v->reader, size), size});
}

static uint64_t take_text_expiry(struct rdb_value *v, struct rdb_text *space)
{
    struct bytes text = rdb_value_string(v, space);
    uint64_t s = 0;

    return !bytes_is(text, "-1") &&
                   rdb_value_require(
                       v, ascii_parse_digits(text, &s) && s <= UINT32_MAX,
                       "invalid expiry")
               ? (DRAGONFLY_EPOCH_S + s) * 1000
               : 0;
}

static void emit_element(struct rdb_value *v, const struct rdb_part *part)
{
    if (rdb_value_require(v, !isnan(part->score), "a score is not a number")) {
        rdb_value_emit(v, part);
    }
}

static void read_unpacked(struct elements *e)
{
    struct rdb_value *v = e->value;
    uint64_t n;

    for (const char *field = e->encoding->fields; *field != '\0'; field++) {
        switch (*field) {
        case 'n':
            e->part.name = rdb_value_string(v, &e->texts[0]);
            break;
        case 'v':
            e->part.value = rdb_value_string(v, &e->texts[1]);
            break;
        case 'd':
            e->part.score = take_text_score(v);
            break;
        case 'b':
            n = rdb_reader_uint(v->reader, 8);
            memcpy(&e->part.score, &n, sizeof n);
            break;
        case 's':
            e->part.time_ms = take_text_expiry(v, &e->texts[2]);
            break;
        case 'E':
            n = rdb_reader_uint(v->reader, 8);
            e->part.time_ms = n == UINT64_MAX ? 0 : n == 0 ? 1 : n;
            break;
        default:
            n = rdb_reader_length(v->reader);
            e->part.time_ms =
                *field == 'r' && n > 0 ? n + e->earliest_ms - 1 : n;
        }
    }
    emit_element(v, &e->part);
}

static void read_packed(struct elements *e)
{
    struct rdb_value *v = e->value;
    struct rdb_packed p;

    if (!rdb_value_open(v, e->encoding->packing, &e->texts[0], &p)) {
        return;
    }
    while (rdb_value_has_item(v, &p)) {
        char name[RDB_ITEM_TEXT_MAX], value[RDB_ITEM_TEXT_MAX];
        for (const char *field = e->encoding->fields; *field != '\0'; field++) {
            struct rdb_item item = rdb_value_item(v, &p);
            bool is_integer = item.text.data == NULL;
            if (*field == 'n') {
                e->part.name = rdb_item_text(&item, name);
            } else if (*field == 'v') {
                e->part.value = rdb_item_text(&item, value);
            } else if (*field == 'd') {
                e->part.score = is_integer ? (double)item.integer
                                           : parse_score(v, item.text);
            } else if (rdb_value_require(v, is_integer, "invalid expiry")) {
                e->part.time_ms = (uint64_t)item.integer;
            }
        }
        emit_element(v, &e->part);
    }
}

static void read_elements(struct elements *e)
{
    const struct encoding *encoding = e->encoding;
    struct rdb_reader *r = e->value->reader;
    bool is_packed = encoding->packing != RDB_UNPACKED;
    bool is_quicklist = encoding->kind == RDB_LIST && encoding->version > 0;
    uint64_t n;

    if (encoding->kind == RDB_HASH && encoding->version == 2) {
        e->earliest_ms = rdb_reader_uint(r, 8);
    }
    n = is_packed && !is_quicklist ? 1 : rdb_reader_length(r);
    for (; n > 0 && r->status == 0; n--) {
        uint64_t node = is_quicklist && encoding->version == 2
                            ? rdb_reader_length(r)
                        : is_packed ? NODE_PACKED
                                    : NODE_PLAIN;
        if (node == NODE_PACKED) {
            read_packed(e);
        } else if (rdb_value_require(e->value, node == NODE_PLAIN,
                                     "unknown node of a list")) {
            read_unpacked(e);
        }
    }
}

int rdb_value_read(struct rdb_value *v, unsigned type)
{
    struct elements e = {.value = v,
                         .encoding = find_encoding(type),
                         .part.kind = RDB_PART_ELEMENT};

    v->excess = NULL;
    if (e.encoding == NULL) {
        rdb_reader_fail(v->reader, ERR_CORRUPT, "unknown type of a value");
    } else if (e.encoding->kind == RDB_STREAM) {
        rdb_stream_read(v, e.encoding->version);
    } else {
        read_elements(&e);
    }
    free(e.texts[0].data);
    free(e.texts[1].data);
    free(e.texts[2].data);
    return v->reader->status;
}
