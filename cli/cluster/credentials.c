/* Login and TLS settings; see credentials.h. */
#include "cli/cluster/credentials.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "util/password.h"

static struct credentials own;

const struct credentials *credentials_get(void)
{
    return &own;
}

int credentials_set_login(const char *user, const char *password)
{
    static char *both;
    char *copy;
    if (asprintf(&copy, "%s%c%s", user, '\0', password) < 0) {
        return ERR_NOMEM;
    }
    free(both);
    both = copy;
    own.user = both;
    own.password = both + strlen(both) + 1;
    own.verbatim = NULL;
    return 0;
}

/* NULL if it is missing or empty. */
static const char *setting(const char *option, const char *variable)
{
    const char *text = option != NULL ? option : getenv(variable);
    return text != NULL && text[0] != '\0' ? text : NULL;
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

int credentials_use_tls(struct credentials *c, const char *prefix,
                        const char *ca, const char *cert, const char *key,
                        struct err_info *info)
{
    if ((cert == NULL) != (key == NULL)) {
        return err_set(info, ERR_INVALID,
                       "a client certificate needs both --%scert and --%skey",
                       prefix, prefix);
    }
    c->tls = SSL_CTX_new(TLS_client_method());
    if (c->tls == NULL ||
        !SSL_CTX_set_min_proto_version(c->tls, TLS1_2_VERSION) ||
        (ca == NULL && !SSL_CTX_set_default_verify_paths(c->tls))) {
        return unusable("", "tls", "OpenSSL", info);
    }
    SSL_CTX_set_verify(c->tls, SSL_VERIFY_PEER, NULL);
    /* The protocol shows whether a reply is complete. */
    SSL_CTX_set_options(c->tls,
                        SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
    if (ca != NULL && SSL_CTX_load_verify_file(c->tls, ca) != 1) {
        return unusable(prefix, "cacert", ca, info);
    }
    /* So that an intermediate CA can be trusted without its root. */
    if (ca != NULL) {
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(c->tls),
                                    X509_V_FLAG_PARTIAL_CHAIN);
    }
    if (cert != NULL && SSL_CTX_use_certificate_chain_file(c->tls, cert) != 1) {
        return unusable(prefix, "cert", cert, info);
    }
    if (key != NULL &&
        (SSL_CTX_use_PrivateKey_file(c->tls, key, SSL_FILETYPE_PEM) != 1 ||
         SSL_CTX_check_private_key(c->tls) != 1)) {
        return unusable(prefix, "key", key, info);
    }
    return 0;
}

static int load_tls(const struct options *o, bool wanted, struct err_info *info)
{
    const char *ca = setting(o->cacert, "CONCORDKV_CACERT");
    const char *cert = setting(o->cert, "CONCORDKV_CERT");
    const char *key = setting(o->key, "CONCORDKV_KEY");
    own.tls_name = setting(o->tls_name, "CONCORDKV_TLS_NAME");
    if (own.tls_name == NULL && !wanted && ca == NULL && cert == NULL &&
        key == NULL) {
        return 0;
    }
    if (own.tls_name != NULL && strlen(own.tls_name) > ENDPOINT_HOST_MAX) {
        return err_set(info, ERR_INVALID, "--tls-name: longer than %d bytes",
                       ENDPOINT_HOST_MAX);
    }
    return credentials_use_tls(&own, "", ca, cert, key, info);
}

int credentials_load(const struct options *o, const struct endpoint_login *url,
                     struct err_info *info)
{
    static struct passwords given;
    const char *path = setting(o->password_file, "CONCORDKV_PASSWORD_FILE");
    const char *user = o->user == NULL && url->user[0] != '\0'
                           ? url->user
                           : setting(o->user, "CONCORDKV_USER");
    int rc = 0;
    own.user = user != NULL ? user : "default";
    if (o->password_file == NULL && url->password[0] != '\0') {
        own.password = url->password;
    } else {
        rc = password_read(path, &given, info);
        own.password = given.first[0] != '\0' ? given.first : NULL;
        own.verbatim = given.verbatim[0] != '\0' ? given.verbatim : NULL;
    }
    if (rc == 0 && user != NULL && own.password == NULL) {
        rc = err_set(info, ERR_INVALID,
                     "--user needs --password-file or CONCORDKV_PASSWORD");
    }
    return rc == 0 ? load_tls(o, o->tls || url->tls, info) : rc;
}
