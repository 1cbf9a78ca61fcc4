#include "node/rdb/rdb.h"

#include <endian.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "util/err.h"

enum {
    /* Redis rejects values of a later version than its own. Strings have not
     * changed since version 6, that of Redis 2.6. */
    DUMP_VERSION = 6,
    DUMP_VERSION_MAX = 255
};

/* ---- CRC-64 ---- */

/* tables[k][b] is the checksum of the byte b, followed by k zeroes. */
static uint64_t tables[16][256];
static pthread_once_t tables_once = PTHREAD_ONCE_INIT;

static void fill_tables(void)
{
    const uint64_t polynomial = UINT64_C(0x95ac9329ac4bc9b5); /* reflected */

    for (unsigned b = 0; b < 256; b++) {
        uint64_t crc = b;
        for (int i = 0; i < 8; i++) {
            crc = (crc >> 1) ^ ((crc & 1) != 0 ? polynomial : 0);
        }
        tables[0][b] = crc;
    }
    for (unsigned k = 1; k < 16; k++) {
        for (unsigned b = 0; b < 256; b++) {
            uint64_t crc = tables[k - 1][b];
            tables[k][b] = (crc >> 8) ^ tables[0][crc & 0xff];
        }
    }
}

uint64_t rdb_checksum(uint64_t crc, const void *data, size_t size)
{
    const uint8_t *at = data;

    (void)pthread_once(&tables_once, fill_tables);
    /* The second word does not wait for the checksum so far. */
    for (; size >= 16; size -= 16, at += 16) {
        uint64_t word, next = 0;
        memcpy(&word, at, sizeof word);
        crc ^= le64toh(word);
#pragma GCC unroll 8
        for (unsigned k = 0; k < 8; k++) {
            next ^= tables[7 - k][at[8 + k]];
        }
#pragma GCC unroll 8
        for (unsigned k = 0; k < 8; k++) {
            next ^= tables[15 - k][(crc >> (8 * k)) & 0xff];
        }
        crc = next;
    }
    while (size-- > 0) {
        crc = (crc >> 8) ^ tables[0][(crc ^ *at++) & 0xff];
    }
    return crc;
}

/* ---- strings ---- */

static uint64_t get_big_endian(struct byte_reader *r, size_t size)
{
    uint64_t n = 0;

    while (size-- > 0) {
        n = n << 8 | byte_get_u8(r);
    }
    return n;
}

uint64_t rdb_get_length(struct byte_reader *r, int *encoding)
{
    uint8_t first = byte_get_u8(r);

    *encoding = RDB_PLAIN;
    switch (first >> 6) {
    case 0:
        return first;
    case 1:
        return (uint64_t)(first & 0x3f) << 8 | byte_get_u8(r);
    case 2:
        if (first == 0x80 || first == 0x81) {
            return get_big_endian(r, first == 0x80 ? 4 : 8);
        }
        r->failed = true;
        return 0;
    default:
        *encoding = first & 0x3f;
        return 0;
    }
}

size_t rdb_put_length(uint8_t out[RDB_LENGTH_MAX], uint64_t n)
{
    size_t size = n < 64 ? 1 : n < 16384 ? 2 : n <= UINT32_MAX ? 5 : 9;

    for (size_t i = size; i-- > 0; n >>= 8) {
        out[i] = (uint8_t)n;
    }
    out[0] |= size == 1 ? 0 : size == 2 ? 0x40 : size == 5 ? 0x80 : 0x81;
    return size;
}

size_t rdb_get_number(struct byte_reader *r, int encoding,
                      char text[RDB_NUMBER_MAX])
{
    int32_t n = encoding == RDB_INT8    ? (int8_t)byte_get_u8(r)
                : encoding == RDB_INT16 ? (int16_t)byte_get_u16(r)
                                        : (int32_t)byte_get_u32(r);

    return (size_t)snprintf(text, RDB_NUMBER_MAX, "%" PRId32, n);
}

bool rdb_decode_lzf(const uint8_t *data, size_t size, uint8_t *out,
                    size_t out_size)
{
    struct byte_reader r = byte_reader(data, size);
    struct byte_writer w = byte_writer(out, out_size);

    while (byte_left(&r) > 0 && !w.failed) {
        size_t control = byte_get_u8(&r);
        size_t n = control >> 5;
        size_t distance;
        uint8_t *to;
        if (n == 0) { /* control + 1 literal bytes */
            const uint8_t *from = byte_get(&r, control + 1);
            if (from != NULL) {
                byte_put(&w, from, control + 1);
            }
            continue;
        }
        n += 2u + (n == 7 ? byte_get_u8(&r) : 0);
        distance = ((control & 0x1f) << 8 | byte_get_u8(&r)) + 1;
        if (distance > (size_t)(w.at - out)) {
            return false;
        }
        to = byte_put_space(&w, n);
        /* The bytes repeat if they overlap, so each copy doubles the next. */
        for (; to != NULL && n > 0; distance *= 2) {
            size_t part = n < distance ? n : distance;
            memcpy(to, to - distance, part);
            to += part;
            n -= part;
        }
    }
    return !r.failed && !w.failed && w.at == w.end;
}

/* ---- DUMP ---- */

int rdb_read_dump(struct bytes dump, struct rdb_dump *out)
{
    size_t size = dump.size < RDB_DUMP_TAIL ? 0 : dump.size - RDB_DUMP_TAIL;
    struct byte_reader tail = byte_reader(dump.data + size, dump.size - size);
    uint16_t version = byte_get_u16(&tail);
    uint64_t crc = byte_get_u64(&tail);

    if (tail.failed || version > DUMP_VERSION_MAX ||
        rdb_checksum(0, dump.data, size + 2) != crc) {
        return ERR_CORRUPT;
    }
    return rdb_reread_dump(dump, out);
}

int rdb_reread_dump(struct bytes dump, struct rdb_dump *out)
{
    struct byte_reader r = byte_reader(dump.data, dump.size - RDB_DUMP_TAIL);
    uint64_t n;

    if (byte_get_u8(&r) != RDB_STRING) {
        return ERR_INVALID;
    }
    n = rdb_get_length(&r, &out->encoding);
    if (out->encoding == RDB_LZF) {
        int plain[2];
        n = rdb_get_length(&r, &plain[0]);
        out->size = rdb_get_length(&r, &plain[1]);
        r.failed |= plain[0] != RDB_PLAIN || plain[1] != RDB_PLAIN;
    } else if (out->encoding == RDB_PLAIN) {
        out->size = n;
    } else if (out->encoding <= RDB_INT32) {
        out->size = rdb_get_number(&r, out->encoding, out->text);
    } else {
        return ERR_INVALID;
    }
    out->data.size = byte_left(&r);
    out->data.data = r.at;
    return r.failed || out->data.size != n ? ERR_INVALID : 0;
}

size_t rdb_frame_dump(struct bytes value, uint8_t head[RDB_DUMP_HEAD_MAX],
                      uint8_t tail[RDB_DUMP_TAIL])
{
    struct byte_writer w = byte_writer(head, RDB_DUMP_HEAD_MAX);
    struct byte_writer end = byte_writer(tail, RDB_DUMP_TAIL);
    uint64_t crc;

    byte_put_u8(&w, RDB_STRING);
    if (value.size < 64) {
        byte_put_u8(&w, (uint8_t)value.size);
    } else {
        byte_put_u8(&w, 0x80);
        for (int shift = 24; shift >= 0; shift -= 8) {
            byte_put_u8(&w, (uint8_t)(value.size >> shift));
        }
    }
    byte_put_u16(&end, DUMP_VERSION);
    crc = rdb_checksum(0, head, (size_t)(w.at - head));
    crc = rdb_checksum(crc, value.data, value.size);
    byte_put_u64(&end, rdb_checksum(crc, tail, 2));
    return (size_t)(w.at - head);
}
