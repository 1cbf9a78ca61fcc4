/* The ports of a node during an import; see loading_port.h. */
#include "dropin/loading_port.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include <openssl/ssl.h>

#include "node/net/acceptor.h"
#include "node/net/server_log.h"
#include "node/net/stream.h"
#include "node/resp/resp.h"

enum { READ_BYTES = 4096 };

struct visitor {
    struct stream stream; /* first: callbacks cast its handle to the visitor */
    struct loading_port *port;
    struct resp_parser parser;
    struct buffer in;
    TAILQ_ENTRY(visitor) entry;
};

struct loading_port {
    uv_loop_t loop;
    uv_async_t stop;
    pthread_t thread;
    struct listener listener;
    struct tls *tls; /* NULL: none */
    struct acceptor *acceptor;
    TAILQ_HEAD(, visitor) visitors; /* oldest first */
    unsigned n_visitors;
    char chunk[READ_BYTES];
};

/* ---- clients ---- */

static void visitor_closed(uv_handle_t *handle)
{
    struct visitor *v = (struct visitor *)handle;

    stream_closed(&v->stream);
    resp_parser_close(&v->parser);
    buffer_close(&v->in);
    free(v);
}

static void visitor_close(struct visitor *v)
{
    if (!uv_is_closing((uv_handle_t *)v)) {
        TAILQ_REMOVE(&v->port->visitors, v, entry);
        v->port->n_visitors--;
        uv_close((uv_handle_t *)v, visitor_closed);
    }
}

/* Answer the complete requests. False: one is malformed, or the client does not
 * read its replies. */
static bool answer(struct visitor *v)
{
    static char text[] = "-LOADING Redis is loading the dataset in memory\r\n";
    const uv_buf_t reply = uv_buf_init(text, sizeof text - 1);

    while (buffer_size(&v->in) > 0) {
        const struct bytes *argv;
        uint32_t argc = 0;
        size_t used = 0;
        enum resp_status status =
            resp_parse(&v->parser, buffer_data(&v->in), buffer_size(&v->in),
                       &used, &argc, &argv);

        if (status == RESP_MORE || status == RESP_ERROR) {
            return status == RESP_MORE;
        }
        if ((status == RESP_REFUSED || argc > 0) &&
            stream_try_write(&v->stream, &reply, 1) != (int)reply.len) {
            return false;
        }
        buffer_consume(&v->in, used);
    }
    return true;
}

static void allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    (void)suggested;
    *out = uv_buf_init(((struct visitor *)handle)->port->chunk, READ_BYTES);
}

static void received(uv_stream_t *stream, ssize_t n, const uv_buf_t *data)
{
    struct visitor *v = (struct visitor *)stream;

    if (n > 0) {
        buffer_append(&v->in, data->base, (size_t)n);
    }
    if (n < 0 || v->in.failed || !answer(v)) {
        visitor_close(v);
    }
}

static void admit(struct loading_port *p, uv_tcp_t *listener, SSL *ssl)
{
    struct visitor *v = calloc(1, sizeof *v);
    struct resp_limits limits = resp_client_limits;

    if (v == NULL) {
        SSL_free(ssl);
        return;
    }
    if (p->n_visitors == LOADING_PORT_CLIENTS_MAX) {
        visitor_close(TAILQ_FIRST(&p->visitors));
    }
    limits.request_max = READ_BYTES; /* larger ones are not buffered */
    v->port = p;
    resp_parser_init(&v->parser, &limits);
    buffer_init(&v->in);
    uv_tcp_init(&p->loop, &v->stream.tcp);
    TAILQ_INSERT_TAIL(&p->visitors, v, entry);
    p->n_visitors++;
    if (stream_accept(&v->stream, listener, ssl) != 0 ||
        stream_read_start(&v->stream, allocate, received) != 0) {
        visitor_close(v);
    }
}

static void incoming(void *ctx, uv_tcp_t *socket)
{
    admit(ctx, socket, NULL);
}

static void incoming_tls(void *ctx, SSL *ssl)
{
    admit(ctx, NULL, ssl);
}

/* ---- open and close ---- */

static int listen_tcp(struct loading_port *p, const struct launch *l,
                      struct err_info *info)
{
    static const char denied[] = "-DENIED this port requires TLS\r\n";
    const struct tls_files files = {
        .cert = launch_option(l, "--tls-cert-file", "CONCORDKV_TLS_CERT_FILE"),
        .key = launch_option(l, "--tls-key-file", "CONCORDKV_TLS_KEY_FILE"),
        .ca = launch_option(l, "--tls-client-ca-file",
                            "CONCORDKV_TLS_CLIENT_CA_FILE")};
    struct acceptor_options o = {.port = "client",
                                 .n_max = ACCEPTOR_HANDSHAKES_MAX,
                                 .plain_reply = denied,
                                 .plain_reply_size = sizeof denied - 1,
                                 .accepted = incoming_tls,
                                 .ctx = p};
    bool has_tls = files.cert[0] != '\0';
    int rc = has_tls ? tls_open(&files, &p->tls, info) : 0;

    rc = rc != 0 ? rc
                 : listen_start(&p->listener, l->listen, "listen-client",
                                !has_tls, info);
    o.tls = p->tls;
    return rc == 0 && has_tls
               ? acceptor_start(&p->listener, &o, &p->acceptor, info)
               : rc;
}

static int listen_all(struct loading_port *p, const struct launch *l,
                      struct err_info *info)
{
    const char *path =
        launch_option(l, "--unix-socket", "CONCORDKV_UNIX_SOCKET");
    const char *mode =
        launch_option(l, "--unix-socket-mode", "CONCORDKV_UNIX_SOCKET_MODE");
    int rc = l->listen[0] != '\0' ? listen_tcp(p, l, info) : 0;

    return rc == 0 && path[0] != '\0'
               ? listen_unix(&p->listener, path, mode, info)
               : rc;
}

static void close_handles(uv_async_t *stop)
{
    struct loading_port *p = stop->data;

    while (!TAILQ_EMPTY(&p->visitors)) {
        visitor_close(TAILQ_FIRST(&p->visitors));
    }
    acceptor_stop(p->acceptor);
    listen_close(&p->listener, NULL);
    uv_close((uv_handle_t *)stop, NULL);
}

/* Returns when all handles are closed. */
static void *run(void *loop)
{
    (void)uv_run(loop, UV_RUN_DEFAULT);
    return NULL;
}

static void release(struct loading_port *p)
{
    (void)uv_loop_close(&p->loop);
    tls_close(p->tls);
    free(p);
}

struct loading_port *loading_port_open(const struct launch *l)
{
    struct loading_port *p = calloc(1, sizeof *p);
    struct err_info info = {0, "out of memory, threads or descriptors"};
    char quoted[ERR_MESSAGE_MAX + 8];

    if (p == NULL || uv_loop_init(&p->loop) != 0) {
        free(p);
    } else if (uv_async_init(&p->loop, &p->stop, close_handles) != 0) {
        release(p);
    } else {
        TAILQ_INIT(&p->visitors);
        listen_init(&p->listener, &p->loop, incoming, p);
        p->stop.data = p;
        if (listen_all(p, l, &info) == 0 &&
            pthread_create(&p->thread, NULL, run, &p->loop) == 0) {
            return p;
        }
        close_handles(&p->stop);
        (void)run(&p->loop);
        release(p);
    }
    server_log_event(EVENT_WARN, "import_port_closed error=%s",
                     server_log_quote(quoted, sizeof quoted, info.message));
    return NULL;
}

void loading_port_close(struct loading_port *p)
{
    if (p != NULL) {
        uv_async_send(&p->stop);
        pthread_join(p->thread, NULL);
        release(p);
    }
}
