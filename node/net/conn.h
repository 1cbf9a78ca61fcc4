/* A client connection; internal to server.c and conn*.c.
 *
 *   OPEN       reads requests and writes replies
 *   FINISHING  the session accepts no more requests (QUIT, protocol error, or
 *              the client has shut down its side); the last replies are written
 *   LINGER     this side is shut down; input is discarded until the client
 *              closes, because closing with unread input would reset the
 *              connection and could lose the last reply
 *   CLOSED     waits for the close callback */
#ifndef NODE_NET_CONN_H
#define NODE_NET_CONN_H

#include <sys/queue.h>

#include "node/resp/buffer.h"
#include "node/net/acceptor.h"
#include "node/net/ring_batch.h"
#include "node/net/server.h"
#include "node/wire/address.h"
#include "node/net/stream.h"

enum {
    CONN_SCRATCH_BYTES = 128 * 1024,
    CONN_CHUNK_BYTES = 256 * 1024,        /* limit for one uv_write */
    CONN_TURN_BYTES = 1024 * 1024,        /* written at once by conn_flush */
    CONN_AHEAD_BYTES = 32 * 1024 * 1024,  /* read ahead without delay */
    CONN_RELEASE_BYTES = 4 * 1024 * 1024, /* of consumed input are freed */
    /* Once clients have sent CONN_SHARED_BYTES in a loop iteration, those with
     * a read of CONN_BULK_BYTES take turns. */
    CONN_SHARED_BYTES = 2 * 1024 * 1024,
    CONN_BULK_BYTES = 16 * 1024,
    /* Before a login: reads of all clients in one loop iteration, without
     * waiting and again after it; the total input of one client. */
    CONN_LOGIN_READS = 16,
    CONN_LOGIN_BYTES_MAX = 64 * 1024,
    CONN_LOGIN_REQUESTS_MAX = 100,
    CONN_LINGER_MS = 1000,
    CONN_REST_MS = 100, /* at shutdown, for the next request or its rest */
    /* A client that ends its input after this wait has given up. A pipe ends it
     * at once. It exceeds the delay of an acknowledgement, 40 ms. */
    CONN_PATIENCE_MS = 75,
    CONN_SWEEP_MS = 500,
    CONN_SHORT_STALL_MS = 2000,          /* while the node is short of memory */
    CONN_EVICT_BYTES = 64 * 1024 * 1024, /* new replies between two checks */
    /* Refused connections in LINGER: they use descriptors that are reserved for
     * the log. */
    CONN_REFUSED_MAX = 8
};

enum conn_state { CONN_OPEN, CONN_FINISHING, CONN_LINGER, CONN_CLOSED };

struct conn {
    struct server *server;
    struct session *session; /* NULL: refused or closed */
    enum conn_state state;
    struct stream stream;
    uv_write_t write;
    uint8_t *chunk; /* being written by uv_write; NULL: none */
    size_t chunk_size;
    struct resp_parser parser;
    struct buffer in;     /* incomplete request, or input read ahead */
    bool paused;          /* requests are not executed: over a limit */
    bool reading;         /* uv_read_start is in effect */
    bool dirty;           /* in server->dirty */
    bool eof;             /* the client has shut down its side */
    bool is_reset;        /* in server->resets; see conn_reset */
    bool answered;        /* replies were sent since the last input */
    bool sends_little;    /* the last read had less than CONN_BULK_BYTES */
    bool refused;         /* in server->n_refused_here */
    size_t in_counted;    /* part of server->stats.query_bytes */
    uint64_t read_ms;     /* last input from the client, or its end */
    uint64_t sent_ms;     /* last time reply bytes were sent */
    uint64_t progress_ms; /* last time reply bytes were sent, or none pending */
    LIST_ENTRY(conn) all, dirty_entry, paused_entry;
    bool anonymous; /* in server->anonymous */
    unsigned n_login_requests;
    /* DEFERRED: in server->deferred. GRANTED: the next read does not wait. */
    enum { CONN_READ_SHARED, CONN_READ_DEFERRED, CONN_READ_GRANTED } next_read;
    bool uploads; /* in server->uploads */
    TAILQ_ENTRY(conn)
    anonymous_entry, deferred_entry, upload_entry, reset_entry;
};

LIST_HEAD(conn_list, conn);

struct server {
    uv_loop_t *loop;
    struct server_options options;
    struct service *service;
    struct listener listener;
    struct address external;   /* its port is empty if there is none */
    struct acceptor *acceptor; /* NULL: no TLS */
    uv_timer_t sweep;
    struct conn_list all, dirty, paused;
    /* Clients that may not have logged in, oldest first. */
    TAILQ_HEAD(, conn) anonymous;
    /* Connections that were reset and still have writes, oldest first. */
    TAILQ_HEAD(, conn) resets;
    /* Clients that wait for a read, in order. */
    TAILQ_HEAD(, conn) deferred;
    uv_idle_t grant;          /* active while there are some */
    unsigned n_login_reads;   /* without waiting, in this loop iteration */
    size_t read_bytes;        /* of all clients, in this loop iteration */
    uint64_t unchecked_bytes; /* replies since the last check, at most */
    struct server_stats stats;
    bool stopped_accepting, finishing, closing;
    bool resumed; /* a paused connection has submitted requests */
    unsigned n_handles;
    unsigned n_refused_here; /* lingering; not in stats.n_clients */
    uint8_t scratch[CONN_SCRATCH_BYTES];
    /* See conn_upload.c. The first client has the turn. */
    TAILQ_HEAD(, conn) uploads;
    uint64_t turn_end_ms;
    struct ring_batch batch;
};

/* ssl: as for stream_accept. */
void conn_accept(struct server *s, uv_tcp_t *listener, SSL *ssl);
void conn_check_time(struct conn *c, uint64_t now_ms);
void conn_close(struct conn *c);
/* Close a client that accepts replies too slowly, and log it. */
void conn_evict(struct conn *c);

/* ---- conn_write.c ---- */
/* Write the output of the session. If that has ended, close the connection. */
void conn_flush(struct conn *c);
/* Bytes of replies that the client has not accepted. */
size_t conn_waiting_bytes(const struct conn *c);
/* Bytes of pending replies. Their accepted part is freed only with the rest. */
size_t conn_reply_memory(const struct conn *c);
/* Remove n bytes that the socket has taken from the output of the session. */
void conn_count_sent(struct conn *c, size_t n);
/* session_output_cb; ctx is the connection. */
void conn_output_added(void *ctx);
/* Enter CONN_LINGER, once all output is in the socket. conn_check_time closes
 * the connection if the client does not. */
void conn_linger(struct conn *c);

/* ---- conn_read.c ---- */
/* Resume a paused connection if the limits allow it. */
void conn_resume(struct conn *c);
void conn_pause(struct conn *c);
/* Start or stop reading from the socket, as the state of c requires. */
void conn_update_reading(struct conn *c);
/* Handle a read of n bytes, UV_EOF or another error of libuv. data: borrowed;
 * the free space of c->in, unless c->in is empty. */
void conn_received(struct conn *c, const uint8_t *data, ssize_t n);
/* The socket has failed. Treat that as the end of the input, so that the writes
 * of the client keep their place. Each call discards the output, or closes c if
 * no write is left. At the limit of clients, a new connection closes c too. */
void conn_reset(struct conn *c);
/* End the session with an error after all earlier replies. */
void conn_fail(struct conn *c, const char *error);
/* Update the total size of buffered input, with the memory of its parser. Drop
 * input while that exceeds the limit. */
void conn_count_input(struct conn *c);

/* ---- conn_batch.c ---- */
/* Whether to call ring_batch_read instead of reading the socket now. */
bool conn_reads_in_batch(const struct conn *c);
extern const struct ring_batch_owner conn_batch_owner;
/* Write the small outputs of up to RING_TRANSFERS_MAX connections. Then call
 * conn_flush for each: it writes the rest, and finds a broken connection. */
void conn_write_batch(struct conn *const *conns, unsigned n_conns);

/* ---- conn_anonymous.c ---- */
/* Apply the limits before a login, or those after it. */
void conn_set_anonymous(struct conn *c, bool anonymous);
/* Read no more in this iteration of the loop. Call conn_update_reading next. */
void conn_defer_read(struct conn *c);
/* Count a read of n bytes, and defer the next one if others must come first. */
void conn_count_read(struct conn *c, size_t n);
/* For stream.may_read. */
bool conn_may_read_before_login(struct stream *stream);
/* Whether it has reached CONN_LOGIN_BYTES_MAX. */
bool conn_has_sent_too_much(const struct conn *c);
/* At the limit of clients, close the oldest one that has not logged in, so that
 * unknown clients cannot keep known ones out. */
void conn_close_anonymous(struct server *s);

/* ---- conn_upload.c ---- */
/* Whether the client needs a turn for the rest of a large request. */
bool conn_must_queue_upload(const struct conn *c);
/* After a read of n bytes, queue a client that must wait with the rest of its
 * request. Call conn_update_reading next. */
void conn_queue_upload(struct conn *c, size_t n);
void conn_unqueue_upload(struct conn *c);
bool conn_awaits_upload_turn(const struct conn *c);
/* Let the next clients continue, if it is time. */
void conn_pass_upload_turn(struct server *s);
/* The client whose input must be dropped; NULL: the limit is kept. */
struct conn *conn_find_excess_input(const struct server *s);

/* ---- server.c ---- */
void server_handle_closed(struct server *s);

#endif
