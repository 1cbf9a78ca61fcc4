/* Writes a buffer to a stream: directly while the socket has space, and then
 * asynchronously in chunks. */
#include "gateway/daemon.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/ssl.h>

enum {
    DIRECT_BYTES_MAX = 1024 * 1024, /* written directly in one call */
    CHUNK_BYTES = STREAM_BATCH_BYTES,
    RECORD_BYTES = SSL3_RT_MAX_PLAIN_LENGTH
};

static void written(uv_write_t *request, int status)
{
    struct outlet *o = (struct outlet *)request->handle;

    free(o->chunk);
    o->chunk = NULL;
    o->n_unsent = status == 0 ? 0 : o->n_unsent;
    if (!uv_is_closing((uv_handle_t *)&o->stream.tcp)) {
        o->drained(o->stream.tcp.data, status);
    }
}

/* The buffer may move before the write completes, so this writes a copy. If the
 * client fails, the elements of pop replies in the copy cannot be pushed back
 * to their keys. So with has_elements, copy only one byte, which suffices to
 * wait for the socket. With TLS, a record is encrypted already. */
static int write_later(struct outlet *o, struct buffer *data, bool has_elements)
{
    size_t max = !has_elements           ? CHUNK_BYTES
                 : o->stream.ssl != NULL ? RECORD_BYTES
                                         : 1;
    size_t size = buffer_size(data) < max ? buffer_size(data) : max;
    uv_buf_t buf;
    int rc;

    o->chunk = malloc(size);
    if (o->chunk == NULL) {
        return UV_ENOMEM;
    }
    memcpy(o->chunk, buffer_data(data), size);
    buffer_consume(data, size);
    o->n_unsent = size;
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
    /* A client can read no byte of an incomplete record. With one record at a
     * time, it gets exactly the bytes that the socket has taken. */
    size_t max =
        has_elements && o->stream.ssl != NULL ? RECORD_BYTES : DIRECT_BYTES_MAX;
    size_t done = 0;

    while (o->chunk == NULL && buffer_size(data) > 0) {
        size_t size = buffer_size(data) < max ? buffer_size(data) : max;
        uv_buf_t buf =
            uv_buf_init((char *)(uintptr_t)buffer_data(data), (unsigned)size);
        int n = done < DIRECT_BYTES_MAX ? stream_try_write(&o->stream, &buf, 1)
                                        : UV_EAGAIN;

        if (n < 0) {
            return n == UV_EAGAIN ? write_later(o, data, has_elements) : n;
        }
        buffer_consume(data, (size_t)n);
        done += (size_t)n;
    }
    return 0;
}
