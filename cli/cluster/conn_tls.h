/* TLS of a connection; internal to conn.c and conn_login.c.
 *
 * No complete record stays inside OpenSSL in either direction, so callers can
 * poll the socket as they do without TLS. */
#ifndef CLI_CLUSTER_CONN_TLS_H
#define CLI_CLUSTER_CONN_TLS_H

#include "cli/cluster/conn.h"

/* Run the handshake; the certificate must have name, or if that is NULL, the
 * host of c->peer; "" accepts any name. Errors: ERR_ACCESS, ERR_IO, ERR_AGAIN
 * (deadline), ERR_NOMEM. */
int conn_tls_start(struct conn *c, SSL_CTX *context, const char *name,
                   int64_t deadline_ms, struct err_info *info);
void conn_tls_close(struct conn *c);

/* As conn_write, conn_read and conn_fill. If the socket takes only a part of a
 * record, the write waits up to 5 s. Before the first reply, an error can be
 * ERR_ACCESS. */
int conn_tls_write(struct conn *c, const struct iovec *parts, int n_parts,
                   size_t *written, struct err_info *info);
int conn_tls_read(struct conn *c, void *out, size_t size, size_t *n,
                  struct err_info *info);
int conn_tls_fill(struct conn *c, struct err_info *info);

#endif
