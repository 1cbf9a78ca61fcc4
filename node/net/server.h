/* Client connections: a listening socket, and for each connection a parser and
 * flow control between the socket and its session (node/service/service.h).
 *
 * A client is paused while its session is over its limits or has more than
 * SESSION_OUTPUT_BYTES of pending replies: its requests are not executed. They
 * are not read either while the client accepts replies. If it accepts none,
 * they are read ahead, up to read_ahead_bytes for all clients.
 *
 * A client is closed if
 * - for stall_timeout_ms it has accepted none of its pending replies, or has
 *   sent nothing after the first part of a command; while memory is short, 2 s
 *   suffice, unless it has the reply to a write;
 * - it has the most buffered requests while those of all clients exceed
 *   their budget (conn_upload.c);
 * - it has the most pending replies while those of all clients exceed
 *   total_output_bytes; stalled clients are closed first.
 *
 * Thread: the loop. */
#ifndef NODE_NET_SERVER_H
#define NODE_NET_SERVER_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "node/net/acceptor.h"
#include "node/resp/resp.h"
#include "node/service/service.h"
#include "util/err.h"

struct server;

struct server_options {
    const char *listen_address; /* borrowed; "": none */
    /* See listen_unix; borrowed. NULL or "": none. It never has TLS. */
    const char *unix_socket, *unix_socket_mode;
    /* Of external sessions, with another port; borrowed. NULL or "": none. */
    const char *external_address;
    /* The same for the ports of service_options.sentinel. */
    const char *sentinel_address, *external_sentinel_address;
    struct tls *tls;         /* retained; NULL: no TLS */
    bool ignores_names;      /* a certificate is no login */
    unsigned handshakes_max; /* with TLS; see acceptor.h */
    bool uses_io_uring;      /* if the kernel allows it */
    bool is_held;            /* new clients wait until server_release */
    uint64_t max_clients;
    uint64_t idle_timeout_ms; /* 0: never */
    uint64_t stall_timeout_ms, request_timeout_ms;
    uint64_t request_bytes_max;  /* 0: 32 MiB */
    uint64_t total_output_bytes; /* replies that clients have not accepted */
    uint64_t read_ahead_bytes;
};

/* Listen for clients. Errors: those of listen_start and acceptor_start. */
int server_open(uv_loop_t *loop, const struct server_options *options,
                struct service *service, struct server **out,
                struct err_info *info);
/* Accept the clients that have waited, and all later ones. */
void server_release(struct server *s);
/* Write the output of sessions and resume paused connections. Call it at the
 * end of each loop iteration. True: sessions have received requests, so the
 * replica must be flushed again. */
bool server_flush(struct server *s);

/* Shutdown, in this order: refuse new connections; end each connection as soon
 * as all that its client has sent is answered, and repeat this until it returns
 * true; close all. The server is freed after the loop has run the close
 * callbacks. */
void server_stop_accepting(struct server *s);
bool server_finish(struct server *s);
void server_close(struct server *s);

struct server_stats {
    uint64_t n_clients, n_refused, n_protocol_errors, n_slow;
    uint64_t n_paused; /* currently paused */
    uint64_t n_partial, n_query_refused, n_evicted;
    uint64_t query_bytes;   /* buffered requests, now */
    uint64_t waiting_bytes; /* pending replies, at the last check */
    uint64_t input_bytes, output_bytes;
};
/* Set new limits; the addresses, is_held and the options of TLS are ignored. */
void server_configure(struct server *s, const struct server_options *options);
/* The requests and replies that the node holds for all clients. */
uint64_t server_buffered_bytes(const struct server *s);
/* Reset the counters, but not the current values. */
void server_reset_stats(struct server *s);
void server_get_stats(const struct server *s, struct server_stats *out);
/* Whether io_uring is in use; see ring_state. */
const char *server_io_uring(const struct server *s);

#endif
