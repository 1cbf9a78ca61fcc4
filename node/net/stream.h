/* A TCP connection of a client or a peer, with or without TLS.
 *
 * The functions work as those of libuv with the same names, and return its
 * error codes; a TLS error is UV_EPROTO. With TLS there are three more rules:
 * - If stream_try_write takes less than it is given, the rest must follow
 *   unchanged in stream_write; at least STREAM_BATCH_BYTES of it, or all.
 * - Only one stream_write may be in progress.
 * - After uv_read_stop in a read callback, the bytes that were already read
 *   from the socket are still delivered: STREAM_BATCH_BYTES and one record.
 *
 * A stream begins zeroed. The owner initializes and closes tcp, and may use
 * tcp.data. Thread: the loop, of which a process has one. */
#ifndef NODE_NET_STREAM_H
#define NODE_NET_STREAM_H

#include <uv.h>

#include "node/net/tls.h"
#include "node/resp/buffer.h"

enum {
    STREAM_BATCH_BYTES = 64 * 1024,
    STREAM_LIMITED_READ_BYTES = 4096,
    /* After these, a stream reads on in the next iteration of the loop. */
    STREAM_TURN_BYTES = 2 * 1024 * 1024,
    /* Sent with one key of TLS 1.3; RFC 8446, 5.5 allows 2^24.5. */
    STREAM_KEY_RECORDS = 1 << 22
};

struct stream;
typedef void (*stream_ready_cb)(struct stream *s);

struct stream {
    uv_tcp_t tcp;        /* first: callbacks cast it to the stream */
    SSL *ssl;            /* NULL: no TLS */
    const char *failure; /* the cause of UV_EPROTO; static */
    /* Unless NULL, allows each read of up to STREAM_LIMITED_READ_BYTES from the
     * socket. After false, the read callback gets UV_ENOBUFS. */
    bool (*may_read)(struct stream *s);
    uint64_t n_read;  /* bytes from the socket; the owner may reset it */
    bool is_in_batch; /* ring_batch.c: waits to be read */
    /* Private. */
    stream_ready_cb ready; /* during the handshake */
    uv_alloc_cb alloc;
    uv_read_cb read;
    uv_write_cb written;
    size_t turn_bytes;     /* read since the socket was last empty */
    uv_buf_t in;           /* received, not yet decrypted */
    struct buffer out;     /* encrypted, not yet written */
    struct buffer writing; /* by uv_write */
    size_t n_ahead;        /* plain bytes in out, not reported as written */
    unsigned n_records;    /* sent with the current key */
    unsigned n_controls;   /* TLS messages without data in the current read */
};

/* Take the next connection of listener if ssl is NULL, else the connection of
 * an acceptor. Always takes ownership of ssl. */
int stream_accept(struct stream *s, uv_tcp_t *listener, SSL *ssl);
/* Begin the handshake on a stream that is connected, before stream_read_start.
 * It ends with ready, or with an error for the read callback. */
int stream_handshake(struct stream *s, struct tls *tls, stream_ready_cb ready);
/* Free the memory, in the close callback of tcp. */
void stream_closed(struct stream *s);

int stream_read_start(struct stream *s, uv_alloc_cb alloc, uv_read_cb read);
/* Whether a part of a TLS record has arrived. */
bool stream_has_partial_input(const struct stream *s);

int stream_try_write(struct stream *s, const uv_buf_t *bufs, unsigned n_bufs);
int stream_write(struct stream *s, uv_write_t *request, const uv_buf_t *bufs,
                 unsigned n_bufs, uv_write_cb written);
/* Send the end of the TLS data if the socket takes it now. Nothing can be
 * written afterwards. */
void stream_end(struct stream *s);

#endif
