/* Little-endian encoding and decoding with bounds checks.
 *
 * A reader or writer that would pass its end sets `failed`; after that it reads
 * zeroes or writes nothing. So a decoder checks once after a group of fields.
 */
#ifndef UTIL_BYTE_H
#define UTIL_BYTE_H

#include <endian.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct byte_reader {
    const uint8_t *at;
    const uint8_t *end;
    bool failed;
};

struct byte_writer {
    uint8_t *at;
    uint8_t *end;
    bool failed;
};

static inline struct byte_reader byte_reader(const void *data, size_t size)
{
    const uint8_t *at = data; /* C leaves NULL + 0 undefined */
    return (struct byte_reader){at, size > 0 ? at + size : at, false};
}

static inline struct byte_writer byte_writer(void *data, size_t size)
{
    uint8_t *at = data;
    return (struct byte_writer){at, size > 0 ? at + size : at, false};
}

static inline size_t byte_left(const struct byte_reader *r)
{
    return r->failed ? 0 : (size_t)(r->end - r->at);
}

/* The next size bytes, borrowed from the buffer; NULL after a failure. */
static inline const uint8_t *byte_get(struct byte_reader *r, size_t size)
{
    const uint8_t *p = r->at;
    if (r->failed || (size_t)(r->end - r->at) < size) {
        r->failed = true;
        return NULL;
    }
    r->at = size > 0 ? p + size : p;
    return p;
}

/* size is at most 8. */
static inline uint64_t byte_get_uint(struct byte_reader *r, size_t size)
{
    const uint8_t *p = byte_get(r, size);
    uint64_t v = 0;
    if (p == NULL) {
        return 0;
    }
    memcpy(&v, p, size);
    return le64toh(v);
}

static inline uint8_t byte_get_u8(struct byte_reader *r)
{
    return (uint8_t)byte_get_uint(r, 1);
}

static inline uint16_t byte_get_u16(struct byte_reader *r)
{
    return (uint16_t)byte_get_uint(r, 2);
}

static inline uint32_t byte_get_u32(struct byte_reader *r)
{
    return (uint32_t)byte_get_uint(r, 4);
}

static inline uint64_t byte_get_u64(struct byte_reader *r)
{
    return byte_get_uint(r, 8);
}

static inline uint64_t byte_get_long_varint(struct byte_reader *r)
{
    size_t left = byte_left(r);
    uint64_t v = 0;
#pragma GCC unroll 10
    for (size_t i = 0; i < 10; i++) {
        if (i == left || (i == 9 && r->at[i] > 1)) {
            break;
        }
        v |= (uint64_t)(r->at[i] & 0x7f) << (7 * i);
        if (r->at[i] < 0x80) {
            r->at += i + 1;
            return v;
        }
    }
    r->failed = true;
    return 0;
}

/* LEB128, at most ten bytes. A value of more than 64 bits is a failure. */
static inline uint64_t byte_get_varint(struct byte_reader *r)
{
    return byte_left(r) > 0 && *r->at < 0x80 ? *r->at++
                                             : byte_get_long_varint(r);
}

/* The next size bytes, which the caller fills; NULL after a failure. */
static inline uint8_t *byte_put_space(struct byte_writer *w, size_t size)
{
    uint8_t *p = w->at;
    if (w->failed || (size_t)(w->end - w->at) < size) {
        w->failed = true;
        return NULL;
    }
    w->at = size > 0 ? p + size : p;
    return p;
}

static inline void byte_put(struct byte_writer *w, const void *data,
                            size_t size)
{
    uint8_t *p = byte_put_space(w, size);
    if (p != NULL && size > 0) {
        memcpy(p, data, size);
    }
}

static inline void byte_put_uint(struct byte_writer *w, uint64_t v, size_t size)
{
    uint8_t *p = byte_put_space(w, size);
    if (p == NULL) {
        return;
    }
#pragma GCC unroll 8
    for (size_t i = 0; i < size; i++) {
        p[i] = (uint8_t)(v >> (8 * i));
    }
}

static inline void byte_put_u8(struct byte_writer *w, uint8_t v)
{
    byte_put_uint(w, v, 1);
}

static inline void byte_put_u16(struct byte_writer *w, uint16_t v)
{
    byte_put_uint(w, v, 2);
}

static inline void byte_put_u32(struct byte_writer *w, uint32_t v)
{
    byte_put_uint(w, v, 4);
}

static inline void byte_put_u64(struct byte_writer *w, uint64_t v)
{
    byte_put_uint(w, v, 8);
}

enum { BYTE_VARINT_MAX = 10 };

static inline size_t byte_varint_size(uint64_t v)
{
    return v < 0x80 ? 1 : (size_t)(63 - __builtin_clzll(v)) / 7 + 1;
}

static inline void byte_put_varint(struct byte_writer *w, uint64_t v)
{
    uint8_t *p = byte_put_space(w, byte_varint_size(v));
    if (p == NULL) {
        return;
    }
    for (; v >= 0x80; v >>= 7) {
        *p++ = (uint8_t)(v | 0x80);
    }
    *p = (uint8_t)v;
}

/* Borrowed bytes, which may contain NUL. */
struct bytes {
    const uint8_t *data;
    size_t size;
};

/* Compare as memcmp; a prefix comes first. */
static inline int bytes_compare(struct bytes a, struct bytes b)
{
    size_t n = a.size < b.size ? a.size : b.size;
    int order = n == 0 ? 0 : memcmp(a.data, b.data, n);

    if (order != 0) {
        return order;
    }
    return a.size < b.size ? -1 : a.size > b.size;
}

/* A text without its NUL, borrowed. */
static inline struct bytes bytes_of(const char *text)
{
    struct bytes b = {(const uint8_t *)text, strlen(text)};
    return b;
}

static inline bool bytes_is(struct bytes b, const char *text)
{
    return bytes_compare(b, bytes_of(text)) == 0;
}

/* What follows the first n bytes; empty if there are fewer. */
static inline struct bytes bytes_after(struct bytes b, size_t n)
{
    struct bytes rest = {b.data, 0};
    if (n < b.size) {
        rest.data += n;
        rest.size = b.size - n;
    }
    return rest;
}

static inline bool bytes_starts(struct bytes b, struct bytes prefix)
{
    return b.size >= prefix.size &&
           (prefix.size == 0 || memcmp(b.data, prefix.data, prefix.size) == 0);
}

#endif
