/* Opens and closes a connection, and checks its time limits. */
#include "node/net/conn.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/ssl.h>

#include "node/net/listen.h"
#include "node/net/run_clock.h"
#include "node/net/server_log.h"
#include "node/wire/link_frame.h"

static void closed(uv_handle_t *handle)
{
    struct conn *c = handle->data;
    struct server *s = c->server;

    free(c->chunk);
    resp_parser_close(&c->parser);
    buffer_close(&c->in);
    stream_closed(&c->stream);
    free(c);
    server_handle_closed(s);
}

void conn_close(struct conn *c)
{
    struct server *s = c->server;

    if (c->state == CONN_CLOSED) {
        return;
    }
    c->state = CONN_CLOSED;
    LIST_REMOVE(c, all);
    conn_set_anonymous(c, false);
    conn_unqueue_upload(c);
    if (c->next_read == CONN_READ_DEFERRED) {
        TAILQ_REMOVE(&s->deferred, c, deferred_entry);
    }
    if (c->is_reset) {
        TAILQ_REMOVE(&s->resets, c, reset_entry);
    }
    if (c->dirty) {
        LIST_REMOVE(c, dirty_entry);
    }
    if (c->paused) {
        LIST_REMOVE(c, paused_entry);
        s->stats.n_paused--;
    }
    if (c->session != NULL) {
        session_close(c->session);
        c->session = NULL;
        s->stats.n_clients--;
    }
    if (c->refused) {
        s->n_refused_here--;
    }
    s->stats.query_bytes -= c->in_counted;
    uv_close((uv_handle_t *)&c->stream.tcp, closed);
}

static void refuse(struct conn *c)
{
    static const char text[] = "-ERR max number of clients reached\r\n";
    uv_buf_t buf = uv_buf_init((char *)(uintptr_t)text, sizeof text - 1);

    c->server->stats.n_refused++;
    /* A new socket has space for this message; otherwise it is lost. */
    stream_try_write(&c->stream, &buf, 1);
    if (c->server->n_refused_here >= CONN_REFUSED_MAX) {
        conn_close(c); /* The message may be lost. */
        return;
    }
    c->refused = true;
    c->stream.may_read = conn_may_read_before_login;
    c->server->n_refused_here++;
    conn_linger(c);
}

/* Clients that have left must not keep new ones out. */
static void close_resets(struct server *s)
{
    while (s->stats.n_clients >= s->options.max_clients &&
           !TAILQ_EMPTY(&s->resets)) {
        conn_close(TAILQ_FIRST(&s->resets));
    }
}

/* own: the local address of a connection. */
static bool is_external(const struct server *s, const char *own)
{
    const char *port = strrchr(own, ':');

    return port != NULL && strcmp(port + 1, s->external.port) == 0;
}

void conn_accept(struct server *s, uv_tcp_t *listener, SSL *ssl)
{
    struct conn *c = calloc(1, sizeof *c);
    bool is_tcp = !listen_is_unix(&s->listener, listener);
    /* A client of the Unix socket is local; as in Redis, it has port 0. */
    char name[LISTEN_NAME_MAX] = "127.0.0.1:0";
    char own[LISTEN_NAME_MAX] = "127.0.0.1:0", user[TLS_NAME_MAX];
    int fd;

    if (c == NULL) {
        SSL_free(ssl);
        return;
    }
    c->server = s;
    c->read_ms = run_clock_loop_ms(s->loop);
    c->progress_ms = c->read_ms;
    resp_parser_init(&c->parser, &resp_client_limits);
    buffer_init(&c->in);
    uv_tcp_init(s->loop, &c->stream.tcp);
    c->stream.tcp.data = c;
    s->n_handles++;
    LIST_INSERT_HEAD(&s->all, c, all);
    if (stream_accept(&c->stream, listener, ssl) != 0) {
        conn_close(c);
        return;
    }
    if (is_tcp) {
        listen_tune(&c->stream.tcp, 60, 0);
        listen_peer_name(&c->stream.tcp, name);
        listen_own_name(&c->stream.tcp, own);
    }
    close_resets(s);
    conn_close_anonymous(s);
    if (s->stats.n_clients >= s->options.max_clients) {
        refuse(c);
        return;
    }
    if (session_open(s->service, conn_output_added, c, &c->session) != 0) {
        c->session = NULL;
        conn_close(c);
        return;
    }
    s->stats.n_clients++;
    session_set_address(c->session, name, own);
    if (uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0) {
        session_set_fd(c->session, fd);
    }
    if (is_external(s, own)) {
        session_set_external(c->session);
    }
    if (ssl != NULL && !s->options.ignores_names &&
        tls_client_name(ssl, user)) {
        session_login_certificate(c->session, user);
    }
    conn_set_anonymous(c, !session_is_authenticated(c->session));
    conn_update_reading(c);
}

void conn_evict(struct conn *c)
{
    char name[LISTEN_NAME_MAX];

    listen_peer_name(&c->stream.tcp, name);
    server_log_event(EVENT_WARN, "client_too_slow address=%s waiting_bytes=%zu",
                     name, conn_waiting_bytes(c));
    conn_close(c);
}

void conn_check_time(struct conn *c, uint64_t now_ms)
{
    const struct server_options *o = &c->server->options;
    uint64_t stall_ms = o->stall_timeout_ms;

    if (service_buffers(c->server->service).is_short_of_memory &&
        stall_ms > CONN_SHORT_STALL_MS) {
        stall_ms = CONN_SHORT_STALL_MS;
    }
    if (c->state == CONN_LINGER) {
        if (now_ms - c->progress_ms > CONN_LINGER_MS) {
            conn_close(c);
        }
        return;
    }
    if (c->is_reset && now_ms - c->read_ms > o->request_timeout_ms) {
        session_give_up(c->session); /* also if it has not waited */
    }
    if (c->chunk == NULL) {
        c->progress_ms = now_ms;
    } else if (now_ms - c->progress_ms > (session_has_write_reply(c->session)
                                              ? o->stall_timeout_ms
                                              : stall_ms)) {
        service_count_eviction(c->server->service);
        c->server->stats.n_slow++;
        conn_evict(c);
        return;
    }
    if (session_is_blocked(c->session) || conn_awaits_upload_turn(c)) {
        c->read_ms = now_ms; /* It is not idle. */
    }
    conn_update_reading(c);
    if (c->eof && !c->paused && c->chunk == NULL &&
        now_ms - c->read_ms > o->stall_timeout_ms) {
        conn_close(c); /* Only a write would detect a lost client. */
        return;
    }
    if (c->state == CONN_OPEN && !c->paused && buffer_size(&c->in) > 0 &&
        now_ms - c->read_ms > stall_ms) {
        c->server->stats.n_partial++;
        conn_fail(c, "ERR command incomplete for too long; see "
                     "--client-stall-timeout-ms");
        conn_count_input(c);
        return;
    }
    /* A gateway applies the timeout to each of its clients instead. */
    if (session_is_gateway(c->session) &&
        now_ms - c->read_ms <= LINK_SILENCE_MAX_MS) {
        return;
    }
    if (o->idle_timeout_ms > 0 && !c->paused && c->chunk == NULL &&
        !session_is_subscriber(c->session) &&
        now_ms - c->read_ms > o->idle_timeout_ms) {
        conn_close(c);
    }
}
