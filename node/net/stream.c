#include "node/net/stream.h"

#include <assert.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

enum {
    RECORD_BYTES = SSL3_RT_MAX_PLAIN_LENGTH,
    /* Key updates and alerts cost time, and the answers to them memory. */
    CONTROLS_MAX = 8,
    ANSWER_BYTES_MAX = 1024
};

/* ---- OpenSSL reads from s->in and writes to s->out ---- */

static int bio_read(BIO *bio, char *data, size_t size, size_t *done)
{
    struct stream *s = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    if (s->n_controls > CONTROLS_MAX) {
        return 0;
    }
    if (s->in.len == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    *done = size < s->in.len ? size : s->in.len;
    memcpy(data, s->in.base, *done);
    s->in.base += *done;
    s->in.len -= *done;
    return 1;
}

static int bio_write(BIO *bio, const char *data, size_t size, size_t *done)
{
    struct stream *s = BIO_get_data(bio);

    if (size > RECORD_BYTES && buffer_size(&s->out) == 0) {
        /* More full records follow; growing for each would copy the others. */
        (void)buffer_reserve(&s->out, STREAM_BATCH_BYTES / RECORD_BYTES * size);
    }
    buffer_append(&s->out, data, size);
    *done = size;
    return !s->out.failed;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static void count_control(int sent, int version, int type, const void *data,
                          size_t size, SSL *ssl, void *arg)
{
    struct stream *s = arg;

    (void)version;
    (void)data;
    (void)size;
    (void)ssl;
    if (type == SSL3_RT_ALERT || (!sent && type == SSL3_RT_HANDSHAKE)) {
        s->n_controls++;
    }
}

static int attach(struct stream *s)
{
    static BIO_METHOD *method;
    BIO *bio;

    if (method == NULL) {
        method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "stream");
        if (method == NULL) {
            return UV_ENOMEM;
        }
        BIO_meth_set_read_ex(method, bio_read);
        BIO_meth_set_write_ex(method, bio_write);
        BIO_meth_set_ctrl(method, bio_control);
    }
    bio = BIO_new(method);
    if (bio == NULL) {
        return UV_ENOMEM;
    }
    BIO_set_data(bio, s);
    SSL_set_bio(s->ssl, bio, bio);
    SSL_set_msg_callback(s->ssl, count_control);
    SSL_set_msg_callback_arg(s->ssl, s);
    return 0;
}

static int fail(struct stream *s)
{
    s->failure = tls_failure(s->ssl);
    return UV_EPROTO;
}

/* ---- writing ---- */

static uv_buf_t content(const struct buffer *b)
{
    return uv_buf_init((char *)(uintptr_t)buffer_data(b),
                       (unsigned)buffer_size(b));
}

/* Write s->out; UV_EAGAIN if a part remains. */
static int flush(struct stream *s)
{
    uv_buf_t buf = content(&s->out);
    int n = buf.len > 0 ? uv_try_write((uv_stream_t *)&s->tcp, &buf, 1) : 0;

    if (n < 0) {
        return n;
    }
    if ((size_t)n < buf.len) {
        buffer_consume(&s->out, (size_t)n);
        return UV_EAGAIN;
    }
    buffer_close(&s->out);
    return 0;
}

static bool add_record(struct stream *s, const char *data, size_t size)
{
    if (++s->n_records >= STREAM_KEY_RECORDS &&
        SSL_version(s->ssl) >= TLS1_3_VERSION) {
        s->n_records = 0;
        if (SSL_key_update(s->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) != 1) {
            return false;
        }
    }
    return SSL_write(s->ssl, data, (int)size) > 0;
}

/* Encrypt the bytes after the first skip, at most limit. Small parts share a
 * record. Returns their number, or an error. */
static int encrypt_parts(struct stream *s, const uv_buf_t *bufs,
                         unsigned n_bufs, size_t skip, size_t limit)
{
    char record[RECORD_BYTES];
    size_t size = 0, done = 0;

    for (unsigned i = 0; i < n_bufs && done < limit; i++) {
        size_t at = skip < bufs[i].len ? skip : bufs[i].len;

        skip -= at;
        while (at < bufs[i].len && done < limit) {
            const char *from = bufs[i].base + at;
            size_t n = bufs[i].len - at;

            n = n < sizeof record - size ? n : sizeof record - size;
            if (n < sizeof record) {
                memcpy(record + size, from, n);
                from = record;
            }
            at += n;
            done += n;
            size = (size + n) % sizeof record;
            if (size == 0 && !add_record(s, from, sizeof record)) {
                return fail(s);
            }
        }
    }
    assert(skip == 0 && done <= limit);
    return size == 0 || add_record(s, record, size) ? (int)done : fail(s);
}

int stream_try_write(struct stream *s, const uv_buf_t *bufs, unsigned n_bufs)
{
    int done = 0;

    if (s->ssl == NULL) {
        return uv_try_write((uv_stream_t *)&s->tcp, bufs, n_bufs);
    }
    while (s->n_ahead == 0) {
        int n =
            encrypt_parts(s, bufs, n_bufs, (size_t)done, STREAM_BATCH_BYTES);
        int rc = n > 0 ? flush(s) : n;

        if (rc == UV_EAGAIN) {
            s->n_ahead = (size_t)n;
        } else if (rc != 0) {
            return rc;
        } else if (n < STREAM_BATCH_BYTES) {
            return done + n;
        } else {
            done += n;
        }
    }
    return done > 0 ? done : UV_EAGAIN;
}

static void write_done(uv_write_t *request, int status)
{
    struct stream *s = (struct stream *)request->handle;

    buffer_close(&s->writing);
    s->written(request, status);
}

int stream_write(struct stream *s, uv_write_t *request, const uv_buf_t *bufs,
                 unsigned n_bufs, uv_write_cb written)
{
    uv_buf_t buf;
    int rc;

    if (s->ssl == NULL) {
        return uv_write(request, (uv_stream_t *)&s->tcp, bufs, n_bufs, written);
    }
    if (buffer_size(&s->writing) > 0) {
        return UV_EBUSY;
    }
    rc = encrypt_parts(s, bufs, n_bufs, s->n_ahead, SIZE_MAX);
    if (rc < 0) {
        return rc;
    }
    s->n_ahead = 0;
    s->written = written;
    s->writing = s->out;
    buffer_init(&s->out);
    buf = content(&s->writing);
    return uv_write(request, (uv_stream_t *)&s->tcp, &buf, 1, write_done);
}

void stream_end(struct stream *s)
{
    if (s->ssl != NULL && s->failure == NULL &&
        (SSL_get_shutdown(s->ssl) & SSL_SENT_SHUTDOWN) == 0) {
        (void)SSL_shutdown(s->ssl);
        ERR_clear_error();
        (void)flush(s);
    }
}

/* ---- reading ---- */

/* A new socket has space for the messages of a handshake. */
static int continue_handshake(struct stream *s)
{
    int status = SSL_get_error(s->ssl, SSL_do_handshake(s->ssl));
    stream_ready_cb ready = s->ready;
    int rc = flush(s);

    if (status != SSL_ERROR_NONE && status != SSL_ERROR_WANT_READ) {
        return fail(s);
    }
    if (status == SSL_ERROR_NONE && rc == 0) {
        s->ready = NULL;
        ready(s);
    }
    return rc;
}

static bool has_input(const struct stream *s)
{
    return s->in.len > 0 || SSL_pending(s->ssl) > 0;
}

/* Fill one buffer of the owner and deliver it. */
static int decrypt_next(struct stream *s)
{
    uv_buf_t buf = {NULL, 0};
    size_t done = 0, n;
    int rc = 0;

    s->alloc((uv_handle_t *)&s->tcp, STREAM_BATCH_BYTES, &buf);
    if (buf.len == 0) {
        return UV_ENOBUFS;
    }
    while (rc == 0 && done < buf.len && has_input(s)) {
        if (SSL_read_ex(s->ssl, buf.base + done, buf.len - done, &n) == 1) {
            done += n;
        } else if (SSL_get_error(s->ssl, 0) == SSL_ERROR_ZERO_RETURN) {
            rc = UV_EOF;
        } else if (SSL_get_error(s->ssl, 0) != SSL_ERROR_WANT_READ) {
            rc = fail(s);
        }
    }
    if (rc == 0 && buffer_size(&s->out) > ANSWER_BYTES_MAX) {
        rc = fail(s);
    }
    s->read((uv_stream_t *)&s->tcp, (ssize_t)done, &buf);
    return rc;
}

static void decrypt_all(struct stream *s, ssize_t n, const uv_buf_t *buf)
{
    uv_stream_t *tcp = (uv_stream_t *)&s->tcp;
    int rc = n < 0 ? (int)n : 0;

    s->in = uv_buf_init(buf->base, n > 0 ? (unsigned)n : 0);
    s->n_controls = 0;
    if (ERR_peek_error() != 0) {
        ERR_clear_error(); /* SSL_get_error would report it */
    }
    while (rc == 0 && has_input(s) && !uv_is_closing((uv_handle_t *)tcp)) {
        rc = s->ready != NULL ? continue_handshake(s) : decrypt_next(s);
    }
    s->in.len = 0;
    if (rc != 0 && !uv_is_closing((uv_handle_t *)tcp)) {
        uv_read_stop(tcp);
        s->read(tcp, rc, &s->in);
    }
}

/* While a socket has data, libuv reads up to 32 times in a row, whatever the
 * size of the buffers is. An empty buffer ends that, and the next poll reports
 * the socket again. */
static void read_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    static char scratch[STREAM_BATCH_BYTES];
    struct stream *s = (struct stream *)handle;

    if (s->turn_bytes >= STREAM_TURN_BYTES ||
        (s->may_read != NULL && !s->may_read(s))) {
        *buf = uv_buf_init(NULL, 0);
    } else if (s->ssl != NULL) {
        *buf = uv_buf_init(scratch, sizeof scratch);
    } else {
        s->alloc(handle, suggested, buf);
    }
    if (s->may_read != NULL && buf->len > STREAM_LIMITED_READ_BYTES) {
        buf->len = STREAM_LIMITED_READ_BYTES;
    }
}

static void read_done(uv_stream_t *tcp, ssize_t n, const uv_buf_t *buf)
{
    struct stream *s = (struct stream *)tcp;

    if (s->turn_bytes >= STREAM_TURN_BYTES) {
        s->turn_bytes = 0;
        return;
    }
    s->turn_bytes =
        n > 0 && (size_t)n == buf->len ? s->turn_bytes + buf->len : 0;
    s->n_read += n > 0 ? (uint64_t)n : 0;
    if (s->ssl != NULL) {
        decrypt_all(s, n, buf);
    } else {
        s->read(tcp, n, buf);
    }
}

int stream_read_start(struct stream *s, uv_alloc_cb alloc, uv_read_cb read)
{
    s->alloc = alloc;
    s->read = read;
    return uv_read_start((uv_stream_t *)&s->tcp, read_alloc, read_done);
}

bool stream_has_partial_input(const struct stream *s)
{
    return s->ssl != NULL && SSL_has_pending(s->ssl);
}

/* ---- opening and closing ---- */

int stream_accept(struct stream *s, uv_tcp_t *listener, SSL *ssl)
{
    int rc;

    if (ssl == NULL) {
        return uv_accept((uv_stream_t *)listener, (uv_stream_t *)&s->tcp);
    }
    s->ssl = ssl;
    rc = uv_tcp_open(&s->tcp, SSL_get_fd(ssl));
    if (rc != 0) {
        return rc;
    }
    (void)BIO_set_close(SSL_get_rbio(ssl), BIO_NOCLOSE);
    return attach(s);
}

int stream_handshake(struct stream *s, struct tls *tls, stream_ready_cb ready)
{
    s->ssl = tls_connect(tls);
    s->ready = ready;
    if (s->ssl == NULL || attach(s) != 0) {
        return UV_ENOMEM;
    }
    ERR_clear_error();
    return continue_handshake(s);
}

void stream_closed(struct stream *s)
{
    SSL_free(s->ssl);
    buffer_close(&s->out);
    buffer_close(&s->writing);
}
