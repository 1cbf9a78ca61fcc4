/* A growable byte buffer, for the input of a connection and for replies.
 *
 * Bytes are appended at the end and consumed at the front. Both take amortized
 * O(1). */
#ifndef NODE_RESP_BUFFER_H
#define NODE_RESP_BUFFER_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"

struct buffer {
    uint8_t *base;
    size_t start; /* first byte not consumed */
    size_t end;   /* after the last byte */
    size_t capacity;
    bool failed; /* out of memory: the contents are incomplete */
};

void buffer_init(struct buffer *b);
void buffer_close(struct buffer *b);
static inline const uint8_t *buffer_data(const struct buffer *b)
{
    /* Adding even 0 to a null pointer is undefined. */
    return b->base != NULL ? b->base + b->start : NULL;
}
static inline size_t buffer_size(const struct buffer *b)
{
    return b->end - b->start;
}
/* Valid until the buffer changes. */
static inline struct bytes buffer_bytes(const struct buffer *b)
{
    return (struct bytes){buffer_data(b), buffer_size(b)};
}
/* Space for at least size bytes at the end. NULL: out of memory. */
uint8_t *buffer_reserve(struct buffer *b, size_t size);
/* Append bytes that have been written to the reserved space. */
void buffer_commit(struct buffer *b, size_t size);
void buffer_append(struct buffer *b, const void *data, size_t size);
/* Append the contents of `from`, which is empty afterwards, and its failure.
 * Large contents keep their memory: a copy would cost a fault for each page. */
void buffer_move(struct buffer *b, struct buffer *from);
void buffer_printf(struct buffer *b, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void buffer_vprintf(struct buffer *b, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));
void buffer_consume(struct buffer *b, size_t size);
/* Drop all but the first size bytes. */
void buffer_truncate(struct buffer *b, size_t size);
/* Free the memory of the consumed bytes, by a copy of the others. */
void buffer_shrink(struct buffer *b);
void buffer_clear(struct buffer *b); /* frees the memory if it is large */

#endif
