/* Growable byte buffers. The caller limits their size. */
#include "node/resp/buffer.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/memory.h"

enum {
    /* From this capacity on, a buffer grows without a copy. */
    BUFFER_MAPPED = 9 * 1024 * 1024,
    BUFFER_FIRST = 256, /* first allocation, bytes */
    BUFFER_KEPT = 16384 /* buffer_clear frees a larger allocation */
};

void buffer_init(struct buffer *b)
{
    memset(b, 0, sizeof *b);
}

void buffer_close(struct buffer *b)
{
    if (b->capacity >= BUFFER_MAPPED) {
        memory_unmap(b->base, b->capacity);
    } else if (b->base != NULL) {
        memory_free(b->base);
    }
    buffer_init(b);
}

/* Move the contents to the front. The caller does this only if the free space
 * in front is at least a quarter of the contents, so each byte is moved at most
 * four times for each byte consumed. */
static void buffer_pack(struct buffer *b)
{
    if (b->start > 0) {
        memmove(b->base, b->base + b->start, buffer_size(b));
        b->end -= b->start;
        b->start = 0;
    }
}

static bool grow(struct buffer *b, size_t capacity)
{
    bool was_mapped = b->capacity >= BUFFER_MAPPED;
    uint8_t *base;

    if (capacity >= BUFFER_MAPPED) {
        /* The kernel aligns such a size to large pages. */
        capacity += (0 - capacity) % MEMORY_LARGE_BYTES;
        base = memory_map(was_mapped ? b->base : NULL, b->capacity, capacity);
    } else {
        base = memory_alloc(capacity);
    }
    if (base == NULL) {
        return false;
    }
    if (!was_mapped && b->base != NULL) {
        memcpy(base, b->base, b->end);
        memory_free(b->base);
    }
    b->base = base;
    b->capacity = capacity;
    return true;
}

/* Apart, so that the usual case of buffer_reserve saves no registers. */
static __attribute__((noinline)) uint8_t *make_space(struct buffer *b,
                                                     size_t size)
{
    size_t used = buffer_size(b);
    size_t n;

    if (b->start >= used / 4 && b->base != NULL) {
        buffer_pack(b);
        if (b->capacity - b->end >= size) {
            return b->base + b->end;
        }
    }
    if (size > SIZE_MAX / 2 - b->end) {
        return NULL;
    }
    n = b->end + size > BUFFER_FIRST ? b->end + size : BUFFER_FIRST;
    if (size > BUFFER_KEPT) {
        n += BUFFER_FIRST; /* for the line end after a value */
    }
    return grow(b, n > 2 * b->capacity ? n : 2 * b->capacity) ? b->base + b->end
                                                              : NULL;
}

uint8_t *buffer_reserve(struct buffer *b, size_t size)
{
    return b->base != NULL && b->capacity - b->end >= size
               ? b->base + b->end
               : make_space(b, size);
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

void buffer_move(struct buffer *b, struct buffer *from)
{
    size_t before = buffer_size(b), size = buffer_size(from);

    b->failed |= from->failed;
    if (size <= BUFFER_KEPT || size <= before ||
        buffer_reserve(from, before) == NULL) {
        buffer_append(b, buffer_data(from), size);
        buffer_clear(from);
        return;
    }
    if (before > 0) {
        memmove(from->base + from->start + before, buffer_data(from), size);
        memcpy(from->base + from->start, buffer_data(b), before);
        from->end += before;
    }
    from->failed = b->failed;
    buffer_close(b);
    *b = *from;
    buffer_init(from);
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
    size_t left = b->capacity - b->end;
    uint8_t *space = left > 0 ? b->base + b->end : NULL;
    va_list copy;
    int n;

    va_copy(copy, args);
    n = vsnprintf((char *)space, left, format, copy);
    va_end(copy);
    if (n >= 0 && (size_t)n >= left &&
        (space = buffer_reserve(b, (size_t)n + 1)) != NULL) {
        (void)vsnprintf((char *)space, (size_t)n + 1, format, args);
    }
    if (n < 0 || space == NULL) {
        b->failed = true;
        return;
    }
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

void buffer_shrink(struct buffer *b)
{
    struct buffer rest = {0};

    if (b->failed || (b->start == 0 && b->end > 0)) {
        return;
    }
    buffer_append(&rest, buffer_data(b), buffer_size(b));
    if (!rest.failed) {
        buffer_close(b);
        *b = rest;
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
