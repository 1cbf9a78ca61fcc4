/* Writes a buffer to a stream: directly while the socket has space, and then
 * asynchronously in chunks. */
#include "gateway/daemon.h"

#include <stdlib.h>
#include <string.h>

enum { TURN_BYTES = 1024 * 1024, CHUNK_BYTES = STREAM_BATCH_BYTES };

static void written(uv_write_t *request, int status)
{
    struct outlet *o = (struct outlet *)request->handle;

    free(o->chunk);
    o->chunk = NULL;
    if (!uv_is_closing((uv_handle_t *)&o->stream.tcp)) {
        o->drained(o->stream.tcp.data, status);
    }
}

/* The buffer may move before the write completes, so this writes a copy.
 * Popped elements in the copy cannot be returned any more, and one byte
 * suffices to wait for the socket. With TLS, a whole chunk may be encrypted
 * already. */
static int write_later(struct outlet *o, struct buffer *data, bool has_elements)
{
    size_t max = has_elements && o->stream.ssl == NULL ? 1 : CHUNK_BYTES;
    size_t size = buffer_size(data) < max ? buffer_size(data) : max;
    uv_buf_t buf;
    int rc;

    o->chunk = malloc(size);
    if (o->chunk == NULL) {
        return UV_ENOMEM;
    }
    memcpy(o->chunk, buffer_data(data), size);
    buffer_consume(data, size);
    buf = uv_buf_init((char *)o->chunk, (unsigned)size);
    rc = stream_write(&o->stream, &o->write, &buf, 1, written);
    if (rc != 0) {
        free(o->chunk);
        o->chunk = NULL;
    }
    return rc;
}

int outlet_write(struct outlet *o, struct buffer *data, bool has_elements)
{
    size_t done = 0;

    while (o->chunk == NULL && buffer_size(data) > 0) {
        size_t size =
            buffer_size(data) < TURN_BYTES ? buffer_size(data) : TURN_BYTES;
        uv_buf_t buf =
            uv_buf_init((char *)(uintptr_t)buffer_data(data), (unsigned)size);
        int n = done < TURN_BYTES ? stream_try_write(&o->stream, &buf, 1)
                                  : UV_EAGAIN;

        if (n < 0) {
            return n == UV_EAGAIN ? write_later(o, data, has_elements) : n;
        }
        buffer_consume(data, (size_t)n);
        done += (size_t)n;
    }
    return 0;
}
