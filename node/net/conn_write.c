/* Writes the replies of a session to its socket, and ends the connection after
 * the last reply. */
#include "node/net/conn.h"

#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "node/net/run_clock.h"

/* Shut down the sending side, and let the client close first. Closing with
 * unread input would reset the connection, and could lose the last reply. */
void conn_linger(struct conn *c)
{
    uv_os_fd_t fd;

    c->state = CONN_LINGER;
    c->progress_ms = run_clock_loop_ms(c->server->loop);
    buffer_clear(&c->in);
    stream_end(&c->stream);
    if (uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) != 0 ||
        shutdown(fd, SHUT_WR) != 0) {
        conn_close(c);
        return;
    }
    conn_update_reading(c);
}

size_t conn_waiting_bytes(const struct conn *c)
{
    return c->session == NULL
               ? 0
               : c->chunk_size + buffer_size(session_output(c->session));
}

size_t conn_reply_memory(const struct conn *c)
{
    return c->session == NULL ? 0
                              : c->chunk_size + session_output(c->session)->end;
}

static void written(uv_write_t *req, int status)
{
    struct conn *c = req->data;

    if (c->state == CONN_CLOSED) {
        return;
    }
    free(c->chunk);
    c->chunk = NULL;
    c->server->stats.output_bytes += c->chunk_size;
    c->chunk_size = 0;
    if (status != 0) {
        conn_close(c);
        return;
    }
    c->progress_ms = run_clock_loop_ms(c->server->loop);
    conn_flush(c);
    conn_update_reading(c);
}

/* The socket buffer is full, or this iteration of the loop has written enough:
 * write a copy asynchronously, because the session may move its buffer before
 * the write completes. */
static void write_later(struct conn *c, struct buffer *out)
{
    size_t size = buffer_size(out);
    uv_buf_t buf;

    if (size > CONN_CHUNK_BYTES) {
        size = CONN_CHUNK_BYTES;
    }
    c->chunk = malloc(size);
    if (c->chunk == NULL) {
        conn_close(c);
        return;
    }
    memcpy(c->chunk, buffer_data(out), size);
    c->chunk_size = size;
    buffer_consume(out, size);
    c->answered = true;
    buf = uv_buf_init((char *)c->chunk, (unsigned)size);
    c->write.data = c;
    if (stream_write(&c->stream, &c->write, &buf, 1, written) != 0) {
        conn_close(c);
        return;
    }
    conn_update_reading(c);
}

/* At shutdown, end the session of a client that has sent nothing more. The
 * replies to its last requests and the end of the connection share a packet, so
 * a client that checks its connection before the next request loses none. If
 * some were sent before, the next request may be on its way: wait for it. */
static void end_if_idle(struct conn *c)
{
    bool replies = buffer_size(session_output(c->session)) > 0 &&
                   buffer_size(&c->in) == 0 && !c->answered &&
                   !stream_has_partial_input(&c->stream);
    int unread = 0, on = 1;
    uv_os_fd_t fd;

    if (session_is_idle(c->session) &&
        (replies ||
         run_clock_loop_ms(c->server->loop) - c->read_ms > CONN_REST_MS) &&
        uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0 &&
        ioctl(fd, FIONREAD, &unread) == 0 && unread == 0) {
        setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
        session_end(c->session);
    }
}

/* Answer the requests that were begun, discard the others, and close. As at
 * shutdown, the last reply and the end share a packet. */
static void end_stranded(struct conn *c)
{
    int on = session_is_idle(c->session);
    uv_os_fd_t fd;

    if (uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0) {
        setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
    }
    c->state = CONN_FINISHING;
    session_end(c->session);
    conn_update_reading(c);
}

void conn_count_sent(struct conn *c, size_t n)
{
    buffer_consume(session_output(c->session), n);
    c->answered = true;
    c->server->stats.output_bytes += n;
    c->progress_ms = c->sent_ms = run_clock_loop_ms(c->server->loop);
}

void conn_flush(struct conn *c)
{
    struct buffer *out;
    size_t done = 0;

    if (c->session != NULL && c->state == CONN_OPEN &&
        session_is_stranded(c->session)) {
        end_stranded(c);
    }
    if (c->session == NULL || c->state >= CONN_LINGER) {
        return;
    }
    if (session_failed(c->session)) {
        conn_close(c); /* Even if replies are pending. */
        return;
    }
    if (c->chunk != NULL) {
        return;
    }
    out = session_output(c->session);
    if (out->failed) {
        conn_close(c); /* A reply is incomplete, so no other can follow. */
        return;
    }
    if (c->is_reset) {
        conn_reset(c);
        return;
    }
    if (c->server->finishing && c->state == CONN_OPEN) {
        end_if_idle(c);
    }
    while (buffer_size(out) > 0) {
        uv_buf_t buf;
        int n;

        buf.base = (char *)(uintptr_t)buffer_data(out);
        buf.len = buffer_size(out) < CONN_TURN_BYTES ? buffer_size(out)
                                                     : CONN_TURN_BYTES;
        n = done < CONN_TURN_BYTES ? stream_try_write(&c->stream, &buf, 1)
                                   : UV_EAGAIN;
        if (n == UV_EAGAIN) {
            write_later(c, out);
            return;
        }
        if (n < 0) {
            conn_reset(c);
            return;
        }
        conn_count_sent(c, (size_t)n);
        done += (size_t)n;
        if (buffer_size(out) == 0) {
            session_resume(c->session); /* It may have more output. */
        }
    }
    buffer_clear(out);
    if (!session_finished(c->session)) {
        return;
    }
    if (c->eof) {
        stream_end(&c->stream);
        conn_close(c); /* No unread input can cause a reset. */
    } else {
        conn_linger(c);
    }
}

void conn_output_added(void *ctx)
{
    struct conn *c = ctx;

    if (!c->dirty && c->state != CONN_CLOSED) {
        c->dirty = true;
        LIST_INSERT_HEAD(&c->server->dirty, c, dirty_entry);
    }
}
