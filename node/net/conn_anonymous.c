/* Lets clients take turns at reading, and limits what they can take before
 * their login. */
#include "node/net/conn.h"

/* The next read may complete a request, which is then copied as a whole. */
static size_t read_cost(const struct conn *c)
{
    enum { COST_MIN = CONN_SHARED_BYTES / CONN_LOGIN_READS };
    size_t size = buffer_size(&c->in), wanted = resp_wanted(&c->parser);

    size = wanted > size ? wanted : size;
    return size > COST_MIN ? size : COST_MIN;
}

static void grant_reads(uv_idle_t *idle)
{
    struct server *s = idle->data;

    for (size_t granted = 0; granted < CONN_SHARED_BYTES;) {
        struct conn *c = TAILQ_FIRST(&s->deferred);

        if (c == NULL) {
            uv_idle_stop(idle);
            return;
        }
        TAILQ_REMOVE(&s->deferred, c, deferred_entry);
        granted += read_cost(c);
        c->next_read = CONN_READ_GRANTED;
        conn_update_reading(c);
    }
}

void conn_defer_read(struct conn *c)
{
    if (c->next_read != CONN_READ_DEFERRED) {
        c->next_read = CONN_READ_DEFERRED;
        TAILQ_INSERT_TAIL(&c->server->deferred, c, deferred_entry);
        uv_idle_start(&c->server->grant, grant_reads);
    }
}

void conn_count_read(struct conn *c, size_t n)
{
    c->server->read_bytes += n;
    if (n >= CONN_BULK_BYTES && c->state == CONN_OPEN &&
        (c->server->read_bytes >= CONN_SHARED_BYTES ||
         !TAILQ_EMPTY(&c->server->deferred))) {
        conn_defer_read(c);
    }
}

bool conn_has_sent_too_much(const struct conn *c)
{
    return c->stream.may_read != NULL &&
           c->stream.n_read >= CONN_LOGIN_BYTES_MAX;
}

/* Clients take turns, so that a flood stops neither heartbeats nor logins. */
bool conn_may_read_before_login(struct stream *stream)
{
    struct conn *c = stream->tcp.data;
    struct server *s = c->server;

    if (conn_has_sent_too_much(c)) {
        return false;
    }
    if (c->next_read == CONN_READ_GRANTED ||
        s->n_login_reads++ < CONN_LOGIN_READS) {
        c->next_read = CONN_READ_SHARED;
        return true;
    }
    conn_defer_read(c);
    return false;
}

void conn_set_anonymous(struct conn *c, bool anonymous)
{
    if (c->anonymous == anonymous) {
        return;
    }
    c->anonymous = anonymous;
    c->n_login_requests = 0;
    c->stream.may_read = anonymous ? conn_may_read_before_login : NULL;
    c->stream.n_read = 0;
    c->parser.limits = anonymous ? resp_login_limits : resp_client_limits;
    if (anonymous) {
        TAILQ_INSERT_TAIL(&c->server->anonymous, c, anonymous_entry);
    } else {
        TAILQ_REMOVE(&c->server->anonymous, c, anonymous_entry);
    }
}

void conn_close_anonymous(struct server *s)
{
    struct conn *c;

    while (s->stats.n_clients >= s->options.max_clients &&
           (c = TAILQ_FIRST(&s->anonymous)) != NULL) {
        conn_set_anonymous(c, false);
        if (!session_is_authenticated(c->session)) {
            s->stats.n_refused++;
            conn_close(c);
        }
    }
}
