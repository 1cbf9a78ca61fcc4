/* Listening sockets, and the settings of all connections. */
#ifndef NODE_NET_LISTEN_H
#define NODE_NET_LISTEN_H

#include <stdbool.h>
#include <uv.h>

#include "util/err.h"

/* Resolve address ("host:port") and listen there with an initialized tcp.
 * Blocking. label: the option that the message names. If cb is NULL, the loop
 * accepts no connections: an acceptor does.
 * Errors: ERR_INVALID malformed; ERR_NOTFOUND unknown host; ERR_BUSY in use by
 * another process; ERR_ACCESS; ERR_IO. */
int listen_start(uv_tcp_t *tcp, const char *address, const char *label,
                 uv_connection_cb cb, struct err_info *info);

/* Disable Nagle's algorithm, and detect a dead peer: by keepalive after idle_s
 * seconds, and by sent bytes that are unacknowledged for unacknowledged_ms (0:
 * no limit). */
void listen_tune(uv_tcp_t *tcp, unsigned idle_s, unsigned unacknowledged_ms);

/* Print the remote or the local address: "1.2.3.4:567", or "?". */
enum { LISTEN_NAME_MAX = 64 };
void listen_peer_name(const uv_tcp_t *tcp, char out[LISTEN_NAME_MAX]);
void listen_own_name(const uv_tcp_t *tcp, char out[LISTEN_NAME_MAX]);
/* The same for any address; out is unchanged if it is not one of IP. */
void listen_print_name(const struct sockaddr_storage *name,
                       char out[LISTEN_NAME_MAX]);

/* Whether only this machine can reach the local address. */
bool listen_is_loopback(const uv_tcp_t *tcp);

#endif
