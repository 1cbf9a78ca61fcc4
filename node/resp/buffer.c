/* Growable byte buffers. The caller limits their size. */
#include "node/resp/buffer.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"

enum {
    BUFFER_FIRST = 256, /* first allocation, bytes */
    BUFFER_KEPT = 16384 /* buffer_clear frees a larger allocation */
};

void buffer_init(struct buffer *b)
{
    memset(b, 0, sizeof *b);
}

void buffer_close(struct buffer *b)
{
    free(b->base);
    buffer_init(b);
}

/* Move the contents to the front. The caller does this only if the free space
 * in front is at least as large as the contents, so each byte is moved at most
 * once for each byte consumed. */
static void buffer_pack(struct buffer *b)
{
    if (b->start > 0) {
        memmove(b->base, b->base + b->start, buffer_size(b));
        b->end -= b->start;
        b->start = 0;
    }
}

uint8_t *buffer_reserve(struct buffer *b, size_t size)
{
    size_t used = buffer_size(b);
    size_t n;

    if (b->base != NULL && b->capacity - b->end >= size) {
        return b->base + b->end;
    }
    if (b->start >= used && b->base != NULL) {
        buffer_pack(b);
        if (b->capacity - b->end >= size) {
            return b->base + b->end;
        }
    }
    if (size > SIZE_MAX / 2 - b->end) {
        return NULL;
    }
    n = b->end + size > BUFFER_FIRST ? b->end + size : BUFFER_FIRST;
    return array_reserve(&b->base, &b->capacity, n, 1) == 0 ? b->base + b->end
                                                            : NULL;
}

void buffer_commit(struct buffer *b, size_t size)
{
    b->end += size;
}

void buffer_append(struct buffer *b, const void *data, size_t size)
{
    uint8_t *space;

    if (size == 0) {
        return;
    }
    space = buffer_reserve(b, size);
    if (space == NULL) {
        b->failed = true;
        return;
    }
    memcpy(space, data, size);
    b->end += size;
}

void buffer_printf(struct buffer *b, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buffer_vprintf(b, format, args);
    va_end(args);
}

void buffer_vprintf(struct buffer *b, const char *format, va_list args)
{
    va_list copy;
    uint8_t *space;
    int n;

    va_copy(copy, args);
    n = vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    space = n < 0 ? NULL : buffer_reserve(b, (size_t)n + 1);
    if (space == NULL) {
        b->failed = true;
        return;
    }
    (void)vsnprintf((char *)space, (size_t)n + 1, format, args);
    b->end += (size_t)n;
}

void buffer_consume(struct buffer *b, size_t size)
{
    b->start += size;
    if (b->start == b->end) {
        b->start = 0;
        b->end = 0;
    }
}

void buffer_truncate(struct buffer *b, size_t size)
{
    if (size < buffer_size(b)) {
        b->end = b->start + size;
    }
}

void buffer_clear(struct buffer *b)
{
    if (b->capacity > BUFFER_KEPT) {
        buffer_close(b);
        return;
    }
    b->start = 0;
    b->end = 0;
    b->failed = false;
}
