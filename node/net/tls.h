/* The TLS credentials of one port, read from files (OpenSSL).
 *
 * Clients: TLS 1.2 or later with the certificate of the node. With a CA, each
 * client must present a certificate of that CA. Sessions are never resumed, so
 * each connection is checked against the current files.
 *
 * Peers: TLS 1.3 with a key that is derived from the cluster secret, and an
 * ephemeral key exchange (RFC 8446, 2.2). Neither side has or trusts any
 * certificate. A node connects with the first secret of its file and accepts
 * all, so that the secret can be changed in a running cluster.
 *
 * Outgoing: a gateway as the client of nodes; see node/tls/tls_client.h.
 *
 * Thread: any, but only one may call tls_reload. */
#ifndef NODE_NET_TLS_H
#define NODE_NET_TLS_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stdint.h>

#include "util/err.h"

enum { TLS_SECRET_MIN = 32, TLS_SECRETS_MAX = 2, TLS_NAME_MAX = 256 };

struct tls;

/* Paths, borrowed; NULL or "": none. A port needs either secret, or cert and
 * key. */
struct tls_files {
    const char *secret;
    const char *cert, *key, *ca; /* PEM; ca verifies the other side */
    bool is_outgoing;
};

/* Read the files; blocking. Errors: ERR_INVALID their content is unusable;
 * ERR_NOMEM; those of file_read_all. */
int tls_open(const struct tls_files *files, struct tls **out,
             struct err_info *info);
/* Call after its last handshake has ended. NULL is allowed. */
void tls_close(struct tls *t);

/* Use the files for new connections if they have changed and are valid. Logs
 * each change and failure once, and daily a certificate that expires soon.
 * Blocking. */
void tls_reload(struct tls *t);

struct tls_stats {
    uint64_t n_refused; /* handshakes */
    /* When the first certificate of the chain or the last of the file of CAs
     * expires, as Unix time; 0: none. */
    uint64_t expiry_s;
    bool has_failed; /* the last tls_reload could not use the files */
    /* 1 plus a hash of the secret that is sent, which is too short to confirm a
     * guess; 0: none. */
    uint32_t secret_id;
};
/* Zeros if t is NULL. */
struct tls_stats tls_get_stats(struct tls *t);
void tls_count_refusal(struct tls *t);

/* A new connection without input and output; caller frees. NULL: no memory.
 * Only a peer connects. */
SSL *tls_accept(struct tls *t);
SSL *tls_connect(struct tls *t);
/* As tls_client_new, with outgoing credentials. */
SSL *tls_dial(struct tls *t, int fd, const char *host);

/* Whether the first message of the other side was valid. On the peer port, only
 * a node with the secret can create one. */
bool tls_hello_is_valid(const SSL *ssl);

/* Get the common name of the verified certificate of the client; "" unless it
 * has exactly one that fits. Returns false if there is no such certificate. */
bool tls_client_name(const SSL *ssl, char out[TLS_NAME_MAX]);

/* Why the last call of OpenSSL in this thread failed, as a static text. Clears
 * the error. ssl may be NULL. */
const char *tls_failure(const SSL *ssl);

#endif
