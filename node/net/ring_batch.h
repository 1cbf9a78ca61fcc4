/* Reads many clients with one system call, and writes them with another
 * (ring.h). The node and the gateway each have one batch.
 *
 * Only the common case takes this path: an open stream without TLS, and few
 * bytes. The owner leaves everything else to libuv.
 *
 * When libuv finds such a stream readable, the owner gives it no buffer. The
 * read callback then gets UV_ENOBUFS, and calls ring_batch_read. These streams
 * are read when the batch is full, and after libuv has handled its last event.
 *
 * Thread: the loop. */
#ifndef NODE_NET_RING_BATCH_H
#define NODE_NET_RING_BATCH_H

#include "node/net/ring.h"
#include "node/net/stream.h"

enum { RING_BATCH_BYTES_MAX = 32 * 1024 };

/* `client` is tcp.data of a stream. */
struct ring_batch_owner {
    size_t bytes; /* limit of one read or write; at most RING_BATCH_BYTES_MAX */
    /* Whether a stream that ring_batch_read has got is still to be read. */
    bool (*may_read)(const void *client);
    /* n: the size of the borrowed data, or an error code of libuv. */
    void (*received)(void *client, const void *data, ssize_t n);
};

struct ring_batch {
    uv_check_t check;  /* first; the owner may use check.data */
    struct ring *ring; /* NULL: the batch takes no stream */
    struct ring_batch_owner owner;
    struct stream *readable[RING_TRANSFERS_MAX];
    unsigned n_readable;
    uint8_t inputs[RING_TRANSFERS_MAX][RING_BATCH_BYTES_MAX];
};

struct ring_batch_output {
    const struct stream *stream;
    const struct buffer *data; /* borrowed, and not consumed */
    size_t n_sent;             /* the result; 0 also after an error */
};

void ring_batch_init(struct ring_batch *b, uv_loop_t *loop, bool uses_io_uring,
                     struct ring_batch_owner owner);
/* b is retained until `closed` is called, which may be NULL. */
void ring_batch_close(struct ring_batch *b, uv_close_cb closed);

bool ring_batch_takes(const struct ring_batch *b, const struct stream *s);
/* Read a stream later in this iteration of the loop. It may be closed before
 * then. */
void ring_batch_read(struct ring_batch *b, struct stream *s);
/* Send the small ones of up to RING_TRANSFERS_MAX outputs. The owner writes the
 * rest with libuv, which also finds a broken connection. */
void ring_batch_write(struct ring_batch *b, struct ring_batch_output *outputs,
                      unsigned n);

#endif
