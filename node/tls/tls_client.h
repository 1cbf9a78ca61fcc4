/* TLS to the client port of a node. concordctl, the benchmark and the gateway
 * all use it, so that they accept the same certificates.
 *
 * Thread: any. */
#ifndef NODE_TLS_TLS_CLIENT_H
#define NODE_TLS_TLS_CLIENT_H

#include <openssl/types.h>
#include <stdbool.h>

#include "util/err.h"

/* All texts are borrowed. */
struct tls_client_files {
    const char *prefix;     /* of the names of the options, for messages */
    const char *ca;         /* NULL or "": the CAs of this machine */
    const char *cert, *key; /* NULL or "": none */
    bool may_prompt;        /* on the terminal, for the key's passphrase */
};

/* Read the files (PEM); blocking. The caller frees *out. Errors: ERR_INVALID.
 */
int tls_client_load(const struct tls_client_files *files, SSL_CTX **out,
                    struct err_info *info);
/* Make a new connection on this socket that accepts only a certificate for the
 * host, a name or an address. Caller frees, and closes the socket. NULL: no
 * memory. */
SSL *tls_client_new(SSL_CTX *context, int fd, const char *host);

#endif
