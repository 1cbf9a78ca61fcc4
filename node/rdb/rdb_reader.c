#include "node/rdb/rdb_reader.h"

#include <string.h>

#include "util/array.h"
#include "util/err.h"

enum { SKIP_BYTES = 256 * 1024 };

static const uint8_t *take_memory(void *ctx, size_t n)
{
    return byte_get(ctx, n);
}

struct rdb_reader rdb_reader_of(struct byte_reader *from)
{
    return (struct rdb_reader){.take = take_memory, .ctx = from};
}

void rdb_reader_fail(struct rdb_reader *r, int status, const char *problem)
{
    if (r->status == 0) {
        r->status = status;
        r->problem = problem;
    }
}

/* Ask the caller to allow work that takes about as long as copying n_bytes. */
bool rdb_reader_work(struct rdb_reader *r, uint64_t n_bytes)
{
    if (r->status == 0 && r->may_work != NULL &&
        !r->may_work(r->ctx, n_bytes)) {
        rdb_reader_fail(r, ERR_STOPPED, "too much work");
    }
    return r->status == 0;
}

const uint8_t *rdb_reader_take(struct rdb_reader *r, size_t n)
{
    const uint8_t *data = r->status == 0 ? r->take(r->ctx, n) : NULL;

    if (data == NULL) {
        rdb_reader_fail(r, ERR_CORRUPT, "the value is cut off");
    }
    return data;
}

static struct byte_reader take_field(struct rdb_reader *r, size_t size)
{
    const uint8_t *data = rdb_reader_take(r, size);

    return data != NULL ? byte_reader(data, size) : byte_reader("", 0);
}

uint64_t rdb_reader_uint(struct rdb_reader *r, size_t size)
{
    struct byte_reader field = take_field(r, size);

    return byte_get_uint(&field, size);
}

static void skip_bytes(struct rdb_reader *r, uint64_t n)
{
    while (n > 0 && r->status == 0) {
        size_t part = n < SKIP_BYTES ? (size_t)n : SKIP_BYTES;
        (void)rdb_reader_take(r, part);
        n -= part;
    }
}

/* ---- lengths and strings ---- */

static uint64_t take_length(struct rdb_reader *r, int *encoding)
{
    uint8_t all[RDB_LENGTH_MAX] = {(uint8_t)rdb_reader_uint(r, 1)};
    size_t n_more = all[0] >> 6 == 1 ? 1
                    : all[0] == 0x80 ? 4
                    : all[0] == 0x81 ? 8
                                     : 0;
    const uint8_t *more = n_more > 0 ? rdb_reader_take(r, n_more) : NULL;
    struct byte_reader field = byte_reader(all, sizeof all);
    uint64_t n;

    if (more != NULL) {
        memcpy(all + 1, more, n_more);
    }
    n = rdb_get_length(&field, encoding);
    if (field.failed) {
        rdb_reader_fail(r, ERR_CORRUPT, "invalid length");
    }
    return r->status == 0 ? n : 0;
}

uint64_t rdb_reader_length(struct rdb_reader *r)
{
    int encoding;
    uint64_t n = take_length(r, &encoding);

    if (encoding != RDB_PLAIN) {
        rdb_reader_fail(r, ERR_CORRUPT, "invalid length");
    }
    return n;
}

/* Read the header of a string, and return the size of its encoded data. *size
 * is an upper bound of its decoded size. */
static uint64_t take_string_head(struct rdb_reader *r, int *encoding,
                                 uint64_t *size)
{
    uint64_t n = take_length(r, encoding);

    *size = n;
    switch (*encoding) {
    case RDB_PLAIN:
        return n;
    case RDB_INT8:
    case RDB_INT16:
    case RDB_INT32:
        *size = RDB_NUMBER_MAX;
        return UINT64_C(1) << *encoding;
    case RDB_LZF:
        n = rdb_reader_length(r);
        *size = rdb_reader_length(r);
        return n;
    default:
        rdb_reader_fail(r, ERR_CORRUPT, "unknown encoding of a string");
        return 0;
    }
}

bool rdb_reader_string(struct rdb_reader *r, uint64_t size_max,
                       struct rdb_text *space, struct bytes *out)
{
    int encoding;
    uint64_t size;
    uint64_t stored = take_string_head(r, &encoding, &size);
    struct byte_reader data;

    *out = bytes_of("");
    /* Skip a string that is too long. The stored size is checked too: LZF
     * enlarges a text by at most 1/32, so twice the limit cannot be a short
     * string. */
    if (size > size_max || stored > 2 * size_max) {
        skip_bytes(r, stored);
        return false;
    }
    data = take_field(r, (size_t)stored);
    if (encoding == RDB_LZF && size / RDB_LZF_RATIO_MAX > stored) {
        rdb_reader_fail(r, ERR_CORRUPT, "damaged compressed string");
    }
    if (!rdb_reader_work(r, size)) {
        return false;
    }
    if (array_reserve(&space->data, &space->capacity, (size_t)size + 1, 1) !=
        0) {
        rdb_reader_fail(r, ERR_NOMEM, "out of memory");
        return false;
    }
    if (encoding == RDB_PLAIN) {
        memcpy(space->data, data.at, (size_t)size);
    } else if (encoding != RDB_LZF) {
        size = rdb_get_number(&data, encoding, (char *)space->data);
    } else if (!rdb_decode_lzf(data.at, (size_t)stored, space->data,
                               (size_t)size)) {
        rdb_reader_fail(r, ERR_CORRUPT, "damaged compressed string");
        return false;
    }
    *out = (struct bytes){space->data, (size_t)size};
    return true;
}

/* ---- skipping ---- */

static void skip_string(struct rdb_reader *r)
{
    int encoding;
    uint64_t size;

    skip_bytes(r, take_string_head(r, &encoding, &size));
}

/* Skip the value of a Redis module, whose id is already read. Each part begins
 * with its kind, and the kind 0 ends the value. */
static void skip_module(struct rdb_reader *r)
{
    uint64_t kind;

    while ((kind = rdb_reader_length(r)) != 0) {
        if (kind == 1 || kind == 2) {
            (void)rdb_reader_length(r);
        } else if (kind == 3 || kind == 4) {
            skip_bytes(r, kind == 3 ? 4 : 8);
        } else if (kind == 5) {
            skip_string(r);
        } else {
            rdb_reader_fail(r, ERR_CORRUPT, "unknown part of a module value");
        }
    }
}

/* Returns at the end of the layout, or at the ")" that closes the current
 * repetition. Each iteration of a repetition reads at least one byte, so a huge
 * count in damaged input cannot cause a long loop. */
// NOLINTNEXTLINE(misc-no-recursion): as deep as the constant layout
void rdb_reader_skip(struct rdb_reader *r, const char *layout)
{
    for (; *layout != '\0' && *layout != ')'; layout++) {
        if (*layout == 's') {
            skip_string(r);
        } else if (*layout == 'l') {
            (void)rdb_reader_length(r);
        } else if (*layout == 'm') {
            skip_module(r);
        } else if (*layout != '(') {
            skip_bytes(r, *layout == '6' ? 16 : (uint64_t)*layout - '0');
        } else {
            uint64_t n = rdb_reader_length(r);
            for (; n > 0 && r->status == 0; n--) {
                rdb_reader_skip(r, layout + 1);
            }
            for (int depth = 1; depth > 0;) {
                layout++;
                depth += (*layout == '(') - (*layout == ')');
            }
        }
    }
}
