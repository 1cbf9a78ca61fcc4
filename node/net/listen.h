/* Listening sockets, and the settings of all connections. */
#ifndef NODE_NET_LISTEN_H
#define NODE_NET_LISTEN_H

#include <stdbool.h>
#include <uv.h>

#include "util/err.h"
#include "util/lookup.h"

enum { LISTEN_SOCKETS_MAX = 4 * LOOKUP_ADDRESSES_MAX }; /* of four options */

/* Must accept one connection from the socket. That can be the Unix socket,
 * whose clients get a uv_tcp_t too. */
typedef void (*listen_incoming_cb)(void *ctx, uv_tcp_t *socket);

/* One socket for each address of a host, and one Unix socket. It accepts a
 * limited number of connections in each iteration of the loop, so that clients
 * that reconnect at once leave time for other work. Thread: the loop. */
struct listener {
    uv_tcp_t sockets[LISTEN_SOCKETS_MAX];
    uv_pipe_t unix_socket;
    uv_check_t resume;
    unsigned n_sockets, n_handles;
    unsigned n_accepts; /* in this iteration */
    /* Those that have a connection which is not accepted yet. */
    uv_stream_t *paused[LISTEN_SOCKETS_MAX + 1];
    unsigned n_paused;
    bool is_held, has_short_backlog;
    listen_incoming_cb incoming;
    void (*closed)(void *ctx);
    void *ctx;
};

/* The caller must call listen_close, also if listen_start fails. */
void listen_init(struct listener *l, uv_loop_t *loop,
                 listen_incoming_cb incoming, void *ctx);
/* Resolve address ("host:port") and listen on each of its addresses that this
 * machine has. Blocking. label: the option that the message names. Without
 * `accepts`, the caller accepts the connections from listen_fd. A second call
 * adds the sockets of another address.
 * Errors: ERR_INVALID malformed; ERR_NOTFOUND unknown host; ERR_BUSY in use by
 * another process; ERR_ACCESS; ERR_IO. */
int listen_start(struct listener *l, const char *address, const char *label,
                 bool accepts, struct err_info *info);
/* Listen on a Unix socket with the octal permissions `mode`; "" follows the
 * umask. Errors: ERR_INVALID, ERR_IO. */
int listen_unix(struct listener *l, const char *path, const char *mode,
                struct err_info *info);
bool listen_is_unix(const struct listener *l, const uv_tcp_t *socket);
/* While a listener is held, new connections wait. */
void listen_set_held(struct listener *l, bool is_held);
/* Deletes the Unix socket. l is retained until the loop calls closed, which may
 * be NULL. */
void listen_close(struct listener *l, void (*closed)(void *ctx));
/* The descriptor of socket i; -1 if it has none. */
int listen_fd(const struct listener *l, unsigned i);

/* Let only a few connections wait to be accepted, or the usual number. The
 * kernel ignores further ones at no cost to this process; they try again. */
void listen_set_short_backlog(struct listener *l, bool is_short);

/* Disable Nagle's algorithm, and detect a dead peer: by keepalive after idle_s
 * seconds, and by sent bytes that are unacknowledged for unacknowledged_ms (0:
 * no limit). */
void listen_tune(uv_tcp_t *tcp, unsigned idle_s, unsigned unacknowledged_ms);

/* For a connection whose peer has shut down its side: how long before that no
 * data had moved, beyond a round trip. The kernel measures it, so a busy loop
 * does not count. False: it is still open, or no TCP connection. */
bool listen_quiet_before_end(const uv_tcp_t *tcp, uint64_t *ms);

/* Print the remote or the local address: "1.2.3.4:567", or "?". */
enum { LISTEN_NAME_MAX = 64 };
void listen_peer_name(const uv_tcp_t *tcp, char out[LISTEN_NAME_MAX]);
void listen_own_name(const uv_tcp_t *tcp, char out[LISTEN_NAME_MAX]);
/* The same for any address; out is unchanged if it is not one of IP. */
void listen_print_name(const struct sockaddr_storage *name,
                       char out[LISTEN_NAME_MAX]);

/* Whether only this machine can reach the sockets. */
bool listen_is_loopback(const struct listener *l);

#endif
