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

static int unusable(const char *option, const char *path, struct err_info *info)
{
    unsigned long error = ERR_peek_error();
    const char *why = ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error))
                                              : ERR_reason_error_string(error);
    return err_set(info, ERR_INVALID, "--%s: cannot use %.300s: %s", option,
                   path, why != NULL ? why : "not in PEM format");
}

static int load_tls(const struct options *o, bool wanted, struct err_info *info)
{
    const char *ca = setting(o->cacert, "CONCORDKV_CACERT");
    const char *cert = setting(o->cert, "CONCORDKV_CERT");
    const char *key = setting(o->key, "CONCORDKV_KEY");
    if ((cert == NULL) != (key == NULL)) {
        return err_set(info, ERR_INVALID,
                       "a client certificate needs both --cert and --key");
    }
    own.tls_name = setting(o->tls_name, "CONCORDKV_TLS_NAME");
    if (own.tls_name == NULL && !wanted && ca == NULL && cert == NULL) {
        return 0;
    }
    if (own.tls_name != NULL && strlen(own.tls_name) > ENDPOINT_HOST_MAX) {
        return err_set(info, ERR_INVALID, "--tls-name: longer than %d bytes",
                       ENDPOINT_HOST_MAX);
    }
    own.tls = SSL_CTX_new(TLS_client_method());
    if (own.tls == NULL ||
        !SSL_CTX_set_min_proto_version(own.tls, TLS1_2_VERSION) ||
        (ca == NULL && !SSL_CTX_set_default_verify_paths(own.tls))) {
        return unusable("tls", "OpenSSL", info);
    }
    SSL_CTX_set_verify(own.tls, SSL_VERIFY_PEER, NULL);
    /* The protocol shows whether a reply is complete. */
    SSL_CTX_set_options(own.tls,
                        SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
    if (ca != NULL && SSL_CTX_load_verify_file(own.tls, ca) != 1) {
        return unusable("cacert", ca, info);
    }
    /* So that an intermediate CA can be trusted without its root. */
    if (ca != NULL) {
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(own.tls),
                                    X509_V_FLAG_PARTIAL_CHAIN);
    }
    if (cert != NULL &&
        SSL_CTX_use_certificate_chain_file(own.tls, cert) != 1) {
        return unusable("cert", cert, info);
    }
    if (key != NULL &&
        (SSL_CTX_use_PrivateKey_file(own.tls, key, SSL_FILETYPE_PEM) != 1 ||
         SSL_CTX_check_private_key(own.tls) != 1)) {
        return unusable("key", key, info);
    }
    return 0;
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
