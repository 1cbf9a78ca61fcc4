#include "node/tls/tls_client.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

static bool is_set(const char *path)
{
    return path != NULL && path[0] != '\0';
}

static int unusable(const char *prefix, const char *option, const char *path,
                    struct err_info *info)
{
    unsigned long error = ERR_peek_error();
    const char *why = ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error))
                                              : ERR_reason_error_string(error);

    return err_set(info, ERR_INVALID, "--%s%s: cannot use %.300s: %s", prefix,
                   option, path, why != NULL ? why : "not in PEM format");
}

/* If a client could log in with a certificate, its common name is a user, not a
 * host. A certificate without an extended key usage has all usages. */
static int verify_chain(X509_STORE_CTX *chain, void *unused)
{
    uint32_t usages =
        X509_get_extended_key_usage(X509_STORE_CTX_get0_cert(chain));

    (void)unused;
    if ((usages & (XKU_SSL_CLIENT | XKU_ANYEKU)) != 0) {
        X509_VERIFY_PARAM_set_hostflags(X509_STORE_CTX_get0_param(chain),
                                        X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
    }
    return X509_verify_cert(chain) > 0;
}

static int configure(SSL_CTX *context, const struct tls_client_files *f,
                     struct err_info *info)
{
    static char no_passphrase[] = "";

    if (context == NULL ||
        !SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) ||
        (!is_set(f->ca) && !SSL_CTX_set_default_verify_paths(context))) {
        return unusable("", "tls", "OpenSSL", info);
    }
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(context, verify_chain, NULL);
    /* The protocol shows whether a reply is complete. */
    SSL_CTX_set_options(context,
                        SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_default_passwd_cb_userdata(
        context, f->may_prompt ? NULL : no_passphrase);
    if (is_set(f->ca)) {
        /* So that an intermediate CA can be trusted without its root. */
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context),
                                    X509_V_FLAG_PARTIAL_CHAIN);
        if (SSL_CTX_load_verify_file(context, f->ca) != 1) {
            return unusable(f->prefix, "cacert", f->ca, info);
        }
    }
    if (is_set(f->cert) &&
        SSL_CTX_use_certificate_chain_file(context, f->cert) != 1) {
        return unusable(f->prefix, "cert", f->cert, info);
    }
    if (is_set(f->key) &&
        (SSL_CTX_use_PrivateKey_file(context, f->key, SSL_FILETYPE_PEM) != 1 ||
         SSL_CTX_check_private_key(context) != 1)) {
        return unusable(f->prefix, "key", f->key, info);
    }
    return 0;
}

int tls_client_load(const struct tls_client_files *files, SSL_CTX **out,
                    struct err_info *info)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    int rc = configure(context, files, info);

    if (rc != 0) {
        SSL_CTX_free(context);
        return rc;
    }
    *out = context;
    return 0;
}

/* Certificates and SNI have names without the final dot (RFC 6066, 3). */
static bool expect_host(SSL *ssl, const char *host)
{
    size_t size = strlen(host);
    char *name = strndup(host, size - (size > 1 && host[size - 1] == '.'));
    X509_VERIFY_PARAM *expected = SSL_get0_param(ssl);
    bool is_done =
        name != NULL && (X509_VERIFY_PARAM_set1_ip_asc(expected, name) == 1 ||
                         (X509_VERIFY_PARAM_set1_host(expected, name, 0) == 1 &&
                          SSL_set_tlsext_host_name(ssl, name) == 1));

    free(name);
    return is_done;
}

SSL *tls_client_new(SSL_CTX *context, int fd, const char *host)
{
    SSL *ssl = SSL_new(context);

    if (ssl == NULL || SSL_set_fd(ssl, fd) != 1 || !expect_host(ssl, host)) {
        SSL_free(ssl);
        return NULL;
    }
    return ssl;
}
