/*
 * Keeps the input of all clients within its limit.
 *
 * An upload is a large request or transaction. While incomplete requests and
 * open transactions take much of the memory for input, clients take turns, and
 * complete their uploads one at a time.
 *
 * If all clients continued, their requests would exceed the limit together, and
 * most would be refused. So only the first client in server->uploads is read.
 * Its turn ends when its request or transaction is complete, or when it sends
 * slowly.
 */
#include "node/net/conn.h"

#include "node/net/run_clock.h"
#include "util/number.h"

enum {
    UPLOAD_BYTES_MIN = 1024 * 1024,
    /* A turn lasts TURN_MS, and 1 ms more for each BYTES_PER_MS that arrive. It
     * ends at most PAUSE_MS_MAX after the last read, or TURN_MS after a
     * complete command. */
    TURN_MS = 100,
    BYTES_PER_MS = 4096,
    PAUSE_MS_MAX = 2000
};

static bool has_large_request(const struct conn *c)
{
    size_t size = buffer_size(&c->in);

    return size + session_queued_bytes(c->session) > UPLOAD_BYTES_MIN ||
           (size > 0 && resp_wanted(&c->parser) > UPLOAD_BYTES_MIN);
}

static bool is_input_memory_short(const struct server *s)
{
    struct service_buffers b = service_buffers(s->service);

    return s->stats.query_bytes + b.input_bytes > b.turn_bytes;
}

/* A paused client has a complete request. A gateway would take the wait for a
 * failure of this node. */
bool conn_must_queue_upload(const struct conn *c)
{
    return c->state == CONN_OPEN && !c->uploads && !c->paused &&
           !session_is_gateway(c->session) && is_input_memory_short(c->server);
}

void conn_queue_upload(struct conn *c, size_t n)
{
    struct server *s = c->server;

    if (TAILQ_FIRST(&s->uploads) == c) {
        uint64_t max_ms = run_clock_loop_ms(s->loop) +
                          (buffer_size(&c->in) > 0 ? PAUSE_MS_MAX : TURN_MS);

        s->turn_end_ms += n / BYTES_PER_MS;
        s->turn_end_ms = s->turn_end_ms < max_ms ? s->turn_end_ms : max_ms;
    }
    /* A small command adds little to its transaction, however large that is. */
    if (c->sends_little && buffer_size(&c->in) == 0) {
        return;
    }
    if (c->state != CONN_OPEN || !has_large_request(c) ||
        !conn_must_queue_upload(c)) {
        return;
    }
    if (TAILQ_EMPTY(&s->uploads)) {
        s->turn_end_ms = run_clock_loop_ms(s->loop) + TURN_MS;
    }
    c->uploads = true;
    TAILQ_INSERT_TAIL(&s->uploads, c, upload_entry);
}

void conn_unqueue_upload(struct conn *c)
{
    struct server *s = c->server;

    if (!c->uploads) {
        return;
    }
    if (TAILQ_FIRST(&s->uploads) == c) {
        s->turn_end_ms = run_clock_loop_ms(s->loop) + TURN_MS;
    }
    c->uploads = false;
    TAILQ_REMOVE(&s->uploads, c, upload_entry);
}

bool conn_awaits_upload_turn(const struct conn *c)
{
    return c->uploads && c->state == CONN_OPEN &&
           TAILQ_FIRST(&c->server->uploads) != c;
}

static bool needs_turn(const struct conn *c)
{
    return c->state == CONN_OPEN && is_input_memory_short(c->server) &&
           has_large_request(c);
}

void conn_pass_upload_turn(struct server *s)
{
    for (struct conn *c; (c = TAILQ_FIRST(&s->uploads)) != NULL;) {
        if (needs_turn(c) && run_clock_loop_ms(s->loop) < s->turn_end_ms) {
            conn_update_reading(c);
            return;
        }
        /* A client that continues to send is queued again by its next read. */
        conn_unqueue_upload(c);
        conn_update_reading(c);
    }
}

/* The client with the most input, among the gateways or among all except one.
 */
static struct conn *largest_input(const struct server *s, bool only_gateways,
                                  const struct conn *except)
{
    struct conn *c, *most = NULL;

    LIST_FOREACH(c, &s->all, all)
    {
        if (c->state == CONN_OPEN && c != except &&
            (!only_gateways || session_is_gateway(c->session)) &&
            c->in_counted > (most != NULL ? most->in_counted : 0)) {
            most = c;
        }
    }
    return most;
}

/* Clients without a login come first, then the client with the most input. The
 * input of one gateway may exceed the limit, because a refusal closes its
 * connection, and the gateway would send the same request again. */
struct conn *conn_find_excess_input(const struct server *s)
{
    struct service_buffers b = service_buffers(s->service);
    /* Open transactions must leave space for the commands that end them. */
    uint64_t held =
        b.input_bytes < b.input_max / 2 ? b.input_bytes : b.input_max / 2;
    uint64_t excess = number_excess(s->stats.query_bytes + held, b.input_max);
    struct conn *c, *spared;

    if (excess == 0) {
        return NULL;
    }
    TAILQ_FOREACH(c, &s->anonymous, anonymous_entry)
    {
        if (c->state == CONN_OPEN && c->in_counted > 0 &&
            !session_is_authenticated(c->session)) {
            return c;
        }
    }
    spared = largest_input(s, true, NULL);
    return spared != NULL && excess <= spared->in_counted
               ? NULL
               : largest_input(s, false, spared);
}
