/* XXH32 with seed 0, the checksum of LZ4's frame format. Thread: any. */
#ifndef UTIL_CHECKSUM32_H
#define UTIL_CHECKSUM32_H

#include <stddef.h>
#include <stdint.h>

uint32_t checksum32(const void *data, size_t size);

/* The same for data that arrive in pieces. */
struct checksum32_stream;
struct checksum32_stream *checksum32_stream_new(void); /* NULL: no memory */
void checksum32_stream_add(struct checksum32_stream *s, const void *data,
                           size_t size);
uint32_t checksum32_stream_get(const struct checksum32_stream *s);
/* Begin again without data. */
void checksum32_stream_clear(struct checksum32_stream *s);
void checksum32_stream_free(struct checksum32_stream *s); /* NULL is allowed */

#endif
