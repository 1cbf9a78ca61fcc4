/* The sockets of the gateway's clients. */
#include "gateway/daemon.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include <openssl/ssl.h>

#include "node/net/run_clock.h"
#include "node/net/server_log.h"
#include "node/wire/link_frame.h"

enum {
    HANDSHAKES_MAX = 64,
    LOSSES_MIN = 64, /* in one period, for a short backlog */
    LOSSES_PERIOD_MS = 1000,
    OTHER_FILES = 192 /* nodes, HTTP, handshakes and the loop */
};

static void closed(uv_handle_t *handle)
{
    struct client *c = handle->data;

    stream_closed(&c->outlet.stream);
    free(c);
}

static void client_close(struct client *c)
{
    if (c->caller != NULL) {
        caller_close(c->caller);
    }
    list_remove(&c->daemon->clients, &c->link);
    c->daemon->n_clients--;
    uv_close((uv_handle_t *)&c->outlet.stream.tcp, closed);
}

static bool reads_in_batch(const void *client)
{
    const struct client *c = client;

    return c->sends_little && c->is_reading &&
           ring_batch_takes(&c->daemon->batch, &c->outlet.stream);
}

static void read_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct client *c = handle->data;

    (void)suggested;
    *buf = uv_buf_init(c->daemon->scratch,
                       reads_in_batch(c) ? 0 : sizeof c->daemon->scratch);
}

/* While many clients time out, only a few connections may wait. Otherwise a
 * busy gateway would accept only clients that are about to give up, and their
 * retries would keep it busy. */
static void count_loss(const struct client *c)
{
    struct daemon *d = c->daemon;
    uint64_t now_ms = run_clock_loop_ms(&d->loop), quiet_ms;

    if (!caller_awaits_reply(c->caller) ||
        !listen_quiet_before_end(&c->outlet.stream.tcp, &quiet_ms) ||
        quiet_ms < LINK_PATIENCE_MS) {
        return;
    }
    if (now_ms >= d->losses_ms) {
        d->losses_ms = now_ms + LOSSES_PERIOD_MS;
        d->n_losses = 0;
    }
    if (++d->n_losses >= LOSSES_MIN) {
        d->losing_until_ms = now_ms + LOSSES_PERIOD_MS;
    }
}

static void received(void *client, const void *data, ssize_t n)
{
    struct client *c = client;

    if (n != 0) {
        c->sends_little = n > 0 && n < RING_BATCH_BYTES_MAX;
    }
    if (n > 0 && c->caller != NULL) {
        caller_input(c->caller, (struct bytes){data, (size_t)n});
    } else if (n < 0 && c->caller != NULL) {
        count_loss(c);
        c->has_eof = true;
        c->is_broken |= n != UV_EOF;
        caller_end_input(c->caller);
    } else if (n < 0) {
        client_close(c);
    }
}

const struct ring_batch_owner clients_batch_owner = {RING_BATCH_BYTES_MAX,
                                                     reads_in_batch, received};

static void read_done(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct client *c = stream->data;

    if (n == UV_ENOBUFS && reads_in_batch(c)) {
        ring_batch_read(&c->daemon->batch, &c->outlet.stream);
    } else {
        received(c, buf->base, n);
    }
}

/* clients_serve handles the remaining output and all errors. */
void clients_write(void *const *clients, unsigned n_clients)
{
    struct ring_batch_output outputs[GATEWAY_WRITES_MAX];
    struct client *writers[GATEWAY_WRITES_MAX];
    unsigned n = 0;

    for (unsigned i = 0; i < n_clients; i++) {
        struct client *c = clients[i];

        if (c != NULL && !c->is_broken && c->outlet.chunk == NULL) {
            outputs[n] = (struct ring_batch_output){
                &c->outlet.stream, caller_output(c->caller), 0};
            writers[n++] = c;
        }
    }
    if (n > 0) {
        ring_batch_write(&writers[0]->daemon->batch, outputs, n);
    }
    for (unsigned i = 0; i < n; i++) {
        if (outputs[i].n_sent > 0) {
            buffer_consume(caller_output(writers[i]->caller),
                           outputs[i].n_sent);
        }
    }
}

/* Returns 0 or a code of libuv. */
static int set_reading(struct client *c, bool reads)
{
    if (reads == c->is_reading) {
        return 0;
    }
    c->is_reading = reads;
    return reads ? stream_read_start(&c->outlet.stream, read_alloc, read_done)
                 : uv_read_stop((uv_stream_t *)&c->outlet.stream.tcp);
}

/* Shut down the sending side, and let the client close first. Closing with
 * unread input would reset the connection, and could lose the last reply. */
static void linger(struct client *c)
{
    struct daemon *d = c->daemon;
    uv_os_fd_t fd;

    stream_end(&c->outlet.stream);
    if (c->has_eof ||
        uv_fileno((uv_handle_t *)&c->outlet.stream.tcp, &fd) != 0 ||
        shutdown(fd, SHUT_WR) != 0 || set_reading(c, true) != 0) {
        client_close(c);
        return;
    }
    caller_close(c->caller);
    c->caller = NULL;
    c->linger_ms = run_clock_loop_ms(&d->loop) + LINGER_MS;
    list_remove(&d->clients, &c->link);
    list_prepend(&d->clients, &c->link);
}

void clients_serve(void *client)
{
    struct client *c = client;

    if (c == NULL) {
        return; /* the internal client of keyspace_events.c has no socket */
    }
    struct buffer *output = caller_output(c->caller);

    c->is_broken =
        c->is_broken ||
        outlet_write(&c->outlet, output, caller_has_elements(c->caller)) != 0;
    caller_set_unsent(c->caller, c->outlet.n_unsent);
    if (c->is_broken) {
        caller_break(c->caller);
    }
    caller_consumed(c->caller);
    if (set_reading(c, caller_wants_input(c->caller)) != 0 ||
        caller_is_evicted(c->caller) ||
        (caller_is_finished(c->caller) && c->is_broken)) {
        client_close(c);
    } else if (caller_is_finished(c->caller) && buffer_size(output) == 0 &&
               c->outlet.chunk == NULL) {
        linger(c);
    }
}

static void drained(void *client, int status)
{
    struct client *c = client;

    c->is_broken |= status != 0;
    clients_serve(c);
}

void clients_timer(struct daemon *d)
{
    struct client *c = LIST_ITEM(d->clients.first, struct client, link);

    while (c != NULL && c->caller == NULL) {
        struct client *next = LIST_ITEM(c->link.next, struct client, link);

        if (run_clock_loop_ms(&d->loop) >= c->linger_ms) {
            client_close(c);
        }
        c = next;
    }
    if (d->is_accepting) {
        listen_set_short_backlog(&d->listener, run_clock_loop_ms(&d->loop) <
                                                   d->losing_until_ms);
    }
}

void clients_close_all(struct daemon *d)
{
    while (!list_is_empty(&d->clients)) {
        client_close(LIST_ITEM(d->clients.first, struct client, link));
    }
}

/* ---- new clients ---- */

static void count_refusal(struct daemon *d)
{
    d->n_refused++;
    if (uv_now(&d->loop) >= d->refusal_log_ms) {
        d->refusal_log_ms = uv_now(&d->loop) + REFUSAL_LOG_MS;
        server_log_event(EVENT_WARN,
                         "clients_refused max_clients=%llu total=%llu",
                         (unsigned long long)d->max_clients,
                         (unsigned long long)d->n_refused);
    }
}

/* Accept a client from the listener, or take ownership of ssl and its socket. A
 * client of the Unix socket gets a uv_tcp_t too, but no options of TCP. */
static void accept_client(struct daemon *d, uv_tcp_t *listener, SSL *ssl)
{
    static const char full[] = "-ERR max number of clients reached\r\n";
    struct client *c = calloc(1, sizeof *c);
    char name[LISTEN_NAME_MAX] = "", own[LISTEN_NAME_MAX] = "";
    struct stream *stream;

    if (c == NULL) {
        SSL_free(ssl);
        return;
    }
    stream = &c->outlet.stream;
    c->daemon = d;
    c->outlet.drained = drained;
    uv_tcp_init(&d->loop, &stream->tcp);
    stream->tcp.data = c;
    list_append(&d->clients, &c->link);
    d->n_clients++;
    if (stream_accept(stream, listener, ssl) != 0) {
        client_close(c);
        return;
    }
    if (!listen_is_unix(&d->listener, listener)) {
        listen_tune(&stream->tcp, KEEPALIVE_S, 0);
        listen_peer_name(&stream->tcp, name);
        listen_own_name(&stream->tcp, own);
    }
    if (d->n_clients > d->max_clients) {
        uv_buf_t buf = uv_buf_init((char *)(uintptr_t)full, sizeof full - 1);

        count_refusal(d);
        (void)stream_try_write(stream, &buf, 1);
    } else {
        c->caller = caller_open(d->gateway, name, own, c);
    }
    if (c->caller == NULL) {
        client_close(c);
    }
}

static void incoming(void *daemon, uv_tcp_t *socket)
{
    accept_client(daemon, socket, NULL);
}

static void incoming_tls(void *daemon, SSL *ssl)
{
    accept_client(daemon, NULL, ssl);
}

static int listen_tcp(struct daemon *d, struct err_info *info)
{
    static const char plain[] = "-ERR this port requires TLS\r\n";
    const struct options *o = d->options;
    int rc;

    if (o->tls_cert_file[0] == '\0') {
        return listen_start(&d->listener, o->listen, "listen", true, info);
    }
    rc = tls_open(&(struct tls_files){.cert = o->tls_cert_file,
                                      .key = o->tls_key_file,
                                      .ca = o->tls_client_ca_file},
                  &d->tls, info);
    rc = rc != 0 ? rc
                 : listen_start(&d->listener, o->listen, "listen", false, info);
    return rc != 0
               ? rc
               : acceptor_start(&d->listener,
                                &(struct acceptor_options){
                                    d->tls, "client", HANDSHAKES_MAX, plain,
                                    sizeof plain - 1, incoming_tls, d, false},
                                &d->acceptor, info);
}

/* Raise the limit of open files. If it stays too low, lower max_clients, so
 * that descriptors remain for the connections to the nodes. */
static void limit_clients(struct daemon *d)
{
    struct rlimit limit;

    d->max_clients = d->options->max_clients;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return;
    }
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
    if (limit.rlim_max < d->max_clients + OTHER_FILES) {
        d->max_clients =
            limit.rlim_max > OTHER_FILES ? limit.rlim_max - OTHER_FILES : 1;
        server_log_event(EVENT_WARN,
                         "max_clients_lowered to=%llu reason=open_files",
                         (unsigned long long)d->max_clients);
    }
}

int clients_listen(struct daemon *d, struct err_info *info)
{
    const struct options *o = d->options;
    int rc;

    limit_clients(d);
    listen_init(&d->listener, &d->loop, incoming, d);
    d->is_accepting = true;
    rc = o->listen[0] != '\0' ? listen_tcp(d, info) : 0;
    return rc != 0 || o->unix_socket[0] == '\0'
               ? rc
               : listen_unix(&d->listener, o->unix_socket, o->unix_socket_mode,
                             info);
}

void clients_stop_accepting(struct daemon *d)
{
    if (!d->is_accepting) {
        return;
    }
    d->is_accepting = false;
    acceptor_stop(d->acceptor);
    listen_close(&d->listener, NULL);
}
