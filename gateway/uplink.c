/* Uplinks, the gateway's connections to the nodes: lookup, connect, TLS
 * handshake, then a stream. No step has a timer: gateway/logic closes a
 * connection that stays silent. */
#include "gateway/daemon.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

struct uplink {
    struct outlet outlet; /* first */
    struct daemon *daemon;
    unsigned node;
    struct address address;
    enum { UPLINK_RESOLVING, UPLINK_DIALING, UPLINK_OPEN, UPLINK_FAILED } state;
    /* Until the stream owns them: */
    int fd; /* -1: none */
    SSL *ssl;
    uv_poll_t poll;
    bool has_poll;
    unsigned n_handles; /* that are not closed yet */
};

static void fail(struct uplink *u, const char *reason)
{
    u->state = UPLINK_FAILED;
    u->daemon->turns[u->node]++;
    gateway_node_failed(u->daemon->gateway, u->node, reason);
}

static void closed(uv_handle_t *handle)
{
    struct uplink *u = handle->data;

    if (--u->n_handles == 0) {
        stream_closed(&u->outlet.stream);
        free(u);
    }
}

static void close_poll(struct uplink *u)
{
    if (u->has_poll) {
        u->has_poll = false;
        uv_close((uv_handle_t *)&u->poll, closed);
    }
}

void uplink_disconnect(void *daemon, unsigned node)
{
    struct daemon *d = daemon;
    struct uplink *u = d->uplinks[node];

    if (u == NULL) {
        return;
    }
    d->uplinks[node] = NULL;
    d->turns[node] += u->state == UPLINK_DIALING;
    close_poll(u);
    SSL_free(u->ssl);
    if (u->fd >= 0) {
        (void)close(u->fd);
    }
    uv_close((uv_handle_t *)&u->outlet.stream.tcp, closed);
}

/* ---- the stream ---- */

void uplink_send(void *daemon, unsigned node)
{
    struct daemon *d = daemon;
    struct uplink *u = d->uplinks[node];
    struct buffer *output = gateway_node_output(d->gateway, node);
    int rc;

    if (u == NULL || u->state != UPLINK_OPEN) {
        return;
    }
    /* Wait for more requests, to send them together (logic/gather.h). */
    if (gateway_gathers(d->gateway, node, uv_hrtime() / 1000)) {
        (void)uv_fileno((uv_handle_t *)&u->outlet.stream.tcp, &d->held_fd);
        return;
    }
    rc = outlet_write(&u->outlet, output, false);
    if (rc != 0) {
        fail(u, uv_strerror(rc));
    } else if (buffer_size(output) == 0) {
        buffer_clear(output);
    }
}

/* Only report an error: the next flush writes the remaining output. */
static void drained(void *uplink, int status)
{
    if (status != 0) {
        fail(uplink, uv_strerror(status));
    }
}

static void read_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct uplink *u = handle->data;

    (void)suggested;
    *buf = uv_buf_init(u->daemon->scratch, sizeof u->daemon->scratch);
}

static void read_done(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct uplink *u = stream->data;

    if (n > 0) {
        gateway_node_input(
            u->daemon->gateway, u->node,
            (struct bytes){(const uint8_t *)buf->base, (size_t)n});
    } else if (n < 0) {
        fail(u,
             n == UV_EPROTO ? u->outlet.stream.failure : uv_strerror((int)n));
    }
}

static void open_stream(struct uplink *u)
{
    struct stream *stream = &u->outlet.stream;
    int rc;

    close_poll(u);
    if (u->ssl != NULL) {
        (void)BIO_set_close(SSL_get_rbio(u->ssl), BIO_CLOSE);
        rc = stream_accept(stream, NULL, u->ssl);
        u->ssl = NULL;
        u->fd = -1;
    } else if ((rc = uv_tcp_open(&stream->tcp, u->fd)) == 0) {
        u->fd = -1;
    }
    rc = rc != 0 ? rc : stream_read_start(stream, read_alloc, read_done);
    if (rc != 0) {
        fail(u, uv_strerror(rc));
        return;
    }
    listen_tune(&stream->tcp, KEEPALIVE_S, 0);
    u->state = UPLINK_OPEN;
}

/* ---- connecting ---- */

/* False: out of memory. */
static bool begin_tls(struct uplink *u)
{
    const char *given = u->daemon->options->tls_name;

    u->ssl = tls_dial(u->daemon->node_tls, u->fd,
                      given[0] != '\0' ? given : u->address.host);
    return u->ssl != NULL;
}

static void dialed(uv_poll_t *poll, int status, int events)
{
    struct uplink *u = poll->data;
    socklen_t size = sizeof(int);
    int error = 0;

    (void)events;
    (void)uv_poll_stop(poll);
    if (getsockopt(u->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0 ||
        error != 0 || status != 0) {
        fail(u, uv_strerror(error != 0 ? -error : UV_ECONNRESET));
        return;
    }
    if (u->daemon->node_tls == NULL) {
        open_stream(u);
        return;
    }
    if (u->ssl == NULL && !begin_tls(u)) {
        fail(u, uv_strerror(UV_ENOMEM));
        return;
    }
    ERR_clear_error();
    error = SSL_get_error(u->ssl, SSL_connect(u->ssl));
    if (error == SSL_ERROR_NONE) {
        open_stream(u);
    } else if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
        (void)uv_poll_start(
            poll, error == SSL_ERROR_WANT_READ ? UV_READABLE : UV_WRITABLE,
            dialed);
    } else {
        fail(u, tls_failure(u->ssl));
    }
}

static void dial(struct uplink *u)
{
    struct daemon *d = u->daemon;
    union lookup_address to;
    int rc = resolver_get(&d->resolver, &d->loop, &u->address,
                          d->turns[u->node], &to);
    const struct sockaddr *address = (const struct sockaddr *)&to;

    if (rc == UV_EAGAIN) {
        return; /* see resolved */
    }
    if (rc == 0) {
        u->fd = socket(address->sa_family,
                       SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        rc = u->fd < 0 || (connect(u->fd, address, sizeof to) != 0 &&
                           errno != EINPROGRESS)
                 ? -errno
                 : uv_poll_init(&d->loop, &u->poll, u->fd);
    }
    if (rc != 0) {
        fail(u, uv_strerror(rc));
        return;
    }
    u->state = UPLINK_DIALING;
    u->poll.data = u;
    u->has_poll = true;
    u->n_handles++;
    (void)uv_poll_start(&u->poll, UV_WRITABLE, dialed);
}

static void resolved(void *daemon, const char *host)
{
    struct daemon *d = daemon;

    for (unsigned i = 0; i < GATEWAY_NODES_MAX; i++) {
        struct uplink *u = d->uplinks[i];

        if (u != NULL && u->state == UPLINK_RESOLVING &&
            strcmp(u->address.host, host) == 0) {
            dial(u);
        }
    }
}

void uplink_connect(void *daemon, unsigned node, const char *address)
{
    struct daemon *d = daemon;
    struct uplink *u = calloc(1, sizeof *u);

    if (u == NULL) {
        gateway_node_failed(d->gateway, node, uv_strerror(UV_ENOMEM));
        return;
    }
    *u = (struct uplink){.daemon = d, .node = node, .fd = -1, .n_handles = 1};
    (void)address_parse(address, &u->address, NULL); /* it was checked */
    uv_tcp_init(&d->loop, &u->outlet.stream.tcp);
    u->outlet.stream.tcp.data = u;
    u->outlet.drained = drained;
    d->uplinks[node] = u;
    dial(u);
}

/* ---- credentials ---- */

/* Thread: libuv's pool, so that a slow disk delays no request. */
static void reload(uv_work_t *work)
{
    tls_reload(((struct daemon *)work->data)->node_tls);
}

static void reloaded(uv_work_t *work, int status)
{
    struct daemon *d = work->data;

    (void)status;
    d->reload_ms = uv_now(&d->loop) + RELOAD_MS;
}

void uplinks_timer(struct daemon *d)
{
    if (d->node_tls != NULL && uv_now(&d->loop) >= d->reload_ms) {
        d->reload_ms = UINT64_MAX;
        d->reload.data = d;
        (void)uv_queue_work(&d->loop, &d->reload, reload, reloaded);
    }
}

int uplinks_open(struct daemon *d, struct err_info *info)
{
    const struct options *o = d->options;
    const struct tls_files files = {
        .cert = o->cert, .key = o->key, .ca = o->cacert, .is_outgoing = true};

    d->watch = (struct resolver_watch){.changed = resolved, .ctx = d};
    resolver_watch(&d->resolver, &d->watch);
    return o->tls != 0 && tls_open(&files, &d->node_tls, info) != 0
               ? ERR_INVALID
               : 0;
}

void uplinks_close(struct daemon *d)
{
    resolver_unwatch(&d->resolver, &d->watch);
    resolver_close(&d->resolver);
}
