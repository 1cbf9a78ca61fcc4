#include "node/net/tls.h"

#include <ctype.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/ssl.h>

#include "node/net/server_log.h"
#include "node/tls/tls_client.h"
#include "util/checksum.h"
#include "util/file.h"
#include "util/value.h"

enum {
    FILE_BYTES_MAX = 1024 * 1024,
    CHAIN_BYTES_MAX = 32 * 1024, /* of the certificates of a client */
    KEY_SIZE = 32,
    DAY_S = 86400,
    EXPIRY_WARNING_DAYS = 14
};

struct shared_key {
    uint8_t identity[KEY_SIZE]; /* sent in the clear */
    uint8_t key[KEY_SIZE];
};

struct credentials {
    SSL_CTX *context;
    struct shared_key keys[2 * TLS_SECRETS_MAX]; /* the first is offered */
    unsigned n_keys;
};

struct paths {
    char secret[FILE_PATH_MAX];
    char cert[FILE_PATH_MAX], key[FILE_PATH_MAX], ca[FILE_PATH_MAX];
    bool is_outgoing;
};

struct tls {
    struct paths files;
    pthread_mutex_t lock; /* of current */
    struct credentials current;
    uint64_t loaded, tried; /* checksums of the files */
    time_t warned;          /* of the expiry */
    uint64_t n_refused;     /* atomic */
    bool has_failed;        /* atomic */
};

static bool is_set(const char *path)
{
    return path[0] != '\0';
}

static struct tls *owner(const SSL *ssl)
{
    return SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
}

const char *tls_failure(const SSL *ssl)
{
    unsigned long error = ERR_peek_error();
    const char *text = ERR_reason_error_string(error);

    ERR_clear_error();
    if (ssl != NULL && SSL_get_verify_result(ssl) != X509_V_OK) {
        return X509_verify_cert_error_string(SSL_get_verify_result(ssl));
    }
    return text != NULL ? text : "connection closed";
}

static int read_file(const char *option, const char *path, void **data,
                     size_t *size, struct err_info *info)
{
    int rc = file_read_all(path, FILE_BYTES_MAX, data, size);

    return rc == 0 ? 0
                   : err_set(info, rc, "--%s: cannot read %.300s: %s", option,
                             path, err_text(rc));
}

/* ---- peers ---- */

static SSL_SESSION *session_of(SSL *ssl, const struct shared_key *k)
{
    static const uint8_t aes_128_gcm_sha256[] = {0x13, 0x01};
    const SSL_CIPHER *cipher = SSL_CIPHER_find(ssl, aes_128_gcm_sha256);
    SSL_SESSION *session = SSL_SESSION_new();

    if (session == NULL || cipher == NULL ||
        !SSL_SESSION_set1_master_key(session, k->key, sizeof k->key) ||
        !SSL_SESSION_set_cipher(session, cipher) ||
        !SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION)) {
        SSL_SESSION_free(session);
        return NULL;
    }
    return session;
}

static int offer_key(SSL *ssl, const EVP_MD *digest, const uint8_t **identity,
                     size_t *size, SSL_SESSION **session)
{
    static __thread uint8_t offered[KEY_SIZE]; /* the caller copies it */
    struct tls *t = owner(ssl);

    (void)digest; /* there is only one cipher suite */
    pthread_mutex_lock(&t->lock);
    memcpy(offered, t->current.keys[0].identity, sizeof offered);
    *session = session_of(ssl, &t->current.keys[0]);
    pthread_mutex_unlock(&t->lock);
    *identity = offered;
    *size = sizeof offered;
    return *session != NULL;
}

static int find_key(SSL *ssl, const uint8_t *identity, size_t size,
                    SSL_SESSION **session)
{
    struct tls *t = owner(ssl);

    *session = NULL;
    pthread_mutex_lock(&t->lock);
    for (unsigned i = 0; i < t->current.n_keys && *session == NULL; i++) {
        if (size == KEY_SIZE &&
            CRYPTO_memcmp(identity, t->current.keys[i].identity, size) == 0) {
            *session = session_of(ssl, &t->current.keys[i]);
        }
    }
    pthread_mutex_unlock(&t->lock);
    if (*session == NULL) {
        ERR_raise(ERR_LIB_SSL, SSL_R_PSK_IDENTITY_NOT_FOUND);
    }
    return *session != NULL;
}

static bool derive(const uint8_t *secret, size_t size, const char *label,
                   uint8_t out[KEY_SIZE])
{
    return HMAC(EVP_sha256(), secret, (int)size, (const uint8_t *)label,
                strlen(label), out, NULL) != NULL;
}

/* The labels are part of the peer protocol. */
static bool add_key(struct credentials *c, const uint8_t *secret, size_t size)
{
    struct shared_key *k = &c->keys[c->n_keys++];

    return derive(secret, size, "concordkv peer identity", k->identity) &&
           derive(secret, size, "concordkv peer key", k->key);
}

/* Add the key of a word as it is written. Then add that of the same word in a
 * file without, or with, a byte order mark. */
static bool add_secret(struct credentials *c, const uint8_t *word, size_t size)
{
    size_t mark = value_bom_size(word, size),
           other = sizeof VALUE_BOM - 1 - mark;
    size_t n = other + size - mark;
    uint8_t *twin = malloc(n);
    bool added = twin != NULL && add_key(c, word, size);

    if (added) {
        memcpy(twin, VALUE_BOM, other);
        memcpy(twin + other, word + mark, size - mark);
        added = add_key(c, twin, n);
    }
    if (twin != NULL) {
        OPENSSL_cleanse(twin, n);
    }
    free(twin);
    return added;
}

static bool parse_secrets(const uint8_t *text, size_t size,
                          struct credentials *c)
{
    for (size_t at = 0, n; at < size; at += n + 1) {
        for (n = 0; at + n < size && !isspace(text[at + n]); n++) {
        }
        if (n == value_bom_size(text + at, n)) {
            continue;
        }
        if (n < TLS_SECRET_MIN || c->n_keys == 2 * TLS_SECRETS_MAX ||
            !add_secret(c, text + at, n)) {
            return false;
        }
    }
    return c->n_keys > 0;
}

static int load_secrets(const char *path, struct credentials *c,
                        struct err_info *info)
{
    void *text;
    size_t size;
    bool valid;
    int rc = read_file("cluster-secret-file", path, &text, &size, info);

    if (rc != 0) {
        return rc;
    }
    valid = parse_secrets(text, size, c);
    OPENSSL_cleanse(text, size);
    free(text);
    if (!valid) {
        return err_set(info, ERR_INVALID,
                       "--cluster-secret-file: %.300s must have one or two "
                       "lines of at least %d characters without spaces, and no "
                       "comment; create one with 'openssl rand -hex 32'",
                       path, TLS_SECRET_MIN);
    }
    if (!SSL_CTX_set_min_proto_version(c->context, TLS1_3_VERSION) ||
        !SSL_CTX_set_ciphersuites(c->context, "TLS_AES_128_GCM_SHA256")) {
        return err_set(info, ERR_INVALID, "cannot use TLS 1.3: %s",
                       tls_failure(NULL));
    }
    SSL_CTX_set_psk_use_session_callback(c->context, offer_key);
    SSL_CTX_set_psk_find_session_callback(c->context, find_key);
    return 0;
}

/* ---- clients ---- */

static int unusable(const char *option, const char *path, const char *wanted,
                    struct err_info *info)
{
    return err_set(info, ERR_INVALID,
                   "--%s: cannot use %.300s: %s; it must contain %s in PEM "
                   "format",
                   option, path, tls_failure(NULL), wanted);
}

static int load_certificate(const struct paths *f, SSL_CTX *context,
                            struct err_info *info)
{
    static char no_passphrase[] = ""; /* else OpenSSL asks on the terminal */

    SSL_CTX_set_default_passwd_cb_userdata(context, no_passphrase);
    /* The configuration of the system may require a later version. */
    if ((SSL_CTX_get_min_proto_version(context) < TLS1_2_VERSION &&
         !SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION)) ||
        !SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20")) {
        return err_set(info, ERR_INVALID, "cannot use TLS 1.2: %s",
                       tls_failure(NULL));
    }
    if (SSL_CTX_use_certificate_chain_file(context, f->cert) != 1) {
        return unusable("tls-cert-file", f->cert, "a certificate", info);
    }
    if (SSL_CTX_use_PrivateKey_file(context, f->key, SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_check_private_key(context) != 1) {
        return unusable("tls-key-file", f->key,
                        "the unencrypted key of the certificate", info);
    }
    if (!is_set(f->ca)) {
        return 0;
    }
    if (SSL_CTX_load_verify_file(context, f->ca) != 1) {
        return unusable("tls-client-ca-file", f->ca, "certificates", info);
    }
    /* So that an intermediate CA can be trusted without its root. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context),
                                X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_verify(context,
                       SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    return 0;
}

bool tls_client_name(const SSL *ssl, char out[TLS_NAME_MAX])
{
    const X509 *certificate = SSL_get0_peer_certificate(ssl);
    const X509_NAME *subject;
    uint8_t *name = NULL;
    int at, size = 0;

    if (certificate == NULL || SSL_get_verify_result(ssl) != X509_V_OK) {
        return false;
    }
    subject = X509_get_subject_name(certificate);
    at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at >= 0 &&
        X509_NAME_get_index_by_NID(subject, NID_commonName, at) < 0) {
        size = ASN1_STRING_to_UTF8(
            &name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    }
    memset(out, 0, TLS_NAME_MAX);
    if (size > 0 && size < TLS_NAME_MAX &&
        memchr(name, '\0', (size_t)size) == NULL) {
        memcpy(out, name, (size_t)size);
    }
    OPENSSL_free(name);
    return true;
}

/* ---- loading ---- */

static void credentials_close(struct credentials *c)
{
    SSL_CTX_free(c->context);
    OPENSSL_cleanse(c, sizeof *c);
}

/* The caller closes c, also after an error. */
static int load(struct tls *t, struct credentials *c, struct err_info *info)
{
    const struct paths *f = &t->files;

    ERR_clear_error();
    if (f->is_outgoing) {
        return tls_client_load(
            &(struct tls_client_files){"", f->ca, f->cert, f->key,
                                       .may_prompt =
                                           t->current.context == NULL},
            &c->context, info);
    }
    c->context = SSL_CTX_new(TLS_method());
    if (c->context == NULL) {
        return err_set(info, ERR_NOMEM, "cannot use TLS: %s",
                       tls_failure(NULL));
    }
    SSL_CTX_set_app_data(c->context, t);
    SSL_CTX_set_options(c->context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(c->context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(c->context, 0);
    SSL_CTX_set_mode(c->context,
                     SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_max_cert_list(c->context, CHAIN_BYTES_MAX);
    return is_set(f->secret) ? load_secrets(f->secret, c, info)
                             : load_certificate(f, c->context, info);
}

static const char *cert_option(const struct paths *f)
{
    return f->is_outgoing ? "cert" : "tls-cert-file";
}

/* Compute the checksum of the files, up to the first that cannot be read. */
static int sum_files(const struct paths *f, uint64_t *sum,
                     struct err_info *info)
{
    const char *const files[][2] = {
        {"cluster-secret-file", f->secret},
        {cert_option(f), f->cert},
        {f->is_outgoing ? "key" : "tls-key-file", f->key},
        {f->is_outgoing ? "cacert" : "tls-client-ca-file", f->ca}};

    *sum = 0;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        void *data;
        size_t size;
        int rc;

        if (!is_set(files[i][1])) {
            continue;
        }
        rc = read_file(files[i][0], files[i][1], &data, &size, info);
        if (rc != 0) {
            return rc;
        }
        *sum = checksum(data, size, *sum);
        OPENSSL_cleanse(data, size);
        free(data);
    }
    return 0;
}

static void copy_path(char out[FILE_PATH_MAX], const char *path)
{
    snprintf(out, FILE_PATH_MAX, "%s", path != NULL ? path : "");
}

int tls_open(const struct tls_files *files, struct tls **out,
             struct err_info *info)
{
    struct tls *t = calloc(1, sizeof *t);
    int rc;

    if (t == NULL) {
        return err_set(info, ERR_NOMEM, "cannot start: out of memory");
    }
    copy_path(t->files.secret, files->secret);
    copy_path(t->files.cert, files->cert);
    copy_path(t->files.key, files->key);
    copy_path(t->files.ca, files->ca);
    t->files.is_outgoing = files->is_outgoing;
    pthread_mutex_init(&t->lock, NULL);
    rc = sum_files(&t->files, &t->loaded, info);
    if (rc == 0) {
        rc = load(t, &t->current, info);
    }
    if (rc != 0) {
        tls_close(t);
        return rc;
    }
    t->tried = t->loaded;
    *out = t;
    return 0;
}

void tls_close(struct tls *t)
{
    if (t != NULL) {
        credentials_close(&t->current);
        pthread_mutex_destroy(&t->lock);
        free(t);
    }
}

/* When all of some certificates are valid. */
struct validity {
    time_t from, until;
};

static void narrow(struct validity *v, const X509 *certificate)
{
    struct tm tm;

    if (ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &tm) &&
        timegm(&tm) > v->from) {
        v->from = timegm(&tm);
    }
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &tm) &&
        (v->until == 0 || timegm(&tm) < v->until)) {
        v->until = timegm(&tm);
    }
}

/* Of the node's certificate, and of those that follow it in its file if
 * with_issuers. Zero if there is none. */
static struct validity validity_of(SSL_CTX *context, bool with_issuers)
{
    const X509 *own = SSL_CTX_get0_certificate(context);
    STACK_OF(X509) *issuers = NULL;
    struct validity v = {0, 0};

    if (own != NULL) {
        narrow(&v, own);
        (void)SSL_CTX_get0_chain_certs(context, &issuers);
    }
    for (int i = 0; with_issuers && i < sk_X509_num(issuers); i++) {
        narrow(&v, sk_X509_value(issuers, i));
    }
    return v;
}

static bool is_valid_now(SSL_CTX *context, bool with_issuers)
{
    struct validity v = validity_of(context, with_issuers);
    time_t now = time(NULL);

    return v.from <= now && now <= v.until;
}

/* Only a replacement must be valid now. A node that starts with an expired
 * certificate is still useful to its peers. An expired issuer is accepted if
 * the old chain is no better: clients may know another path to their root. */
static int replace(struct tls *t, struct err_info *info)
{
    struct credentials next = {0};
    int rc = load(t, &next, info);

    if (rc == 0 && is_set(t->files.cert) &&
        !is_valid_now(next.context, is_valid_now(t->current.context, true))) {
        rc = err_set(info, ERR_INVALID,
                     "--%s: %s %.300s has expired or is not yet valid",
                     cert_option(&t->files),
                     is_valid_now(next.context, false) ? "a CA certificate in"
                                                       : "the certificate in",
                     t->files.cert);
    }
    if (rc == 0) {
        SSL_CTX *old = t->current.context;

        pthread_mutex_lock(&t->lock);
        t->current = next;
        pthread_mutex_unlock(&t->lock);
        next.context = old;
    }
    credentials_close(&next);
    return rc;
}

/* A file of CAs may keep an old CA alongside its successor, so only the one
 * that expires last counts. */
static time_t expiry_of(SSL_CTX *context, bool has_ca_file)
{
    STACK_OF(X509) *cas =
        has_ca_file ? X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context))
                    : NULL;
    time_t own = validity_of(context, true).until, last = 0;

    for (int i = 0; i < sk_X509_num(cas); i++) {
        struct validity v = {0, own};

        narrow(&v, sk_X509_value(cas, i));
        last = v.until > last ? v.until : last;
    }
    sk_X509_pop_free(cas, X509_free);
    return last != 0 ? last : own;
}

/* Uses both keys of the first secret, so a byte order mark has no effect. */
static uint32_t secret_id(const struct credentials *c)
{
    const uint8_t *a = c->keys[0].identity, *b = c->keys[1].identity;

    return c->n_keys == 0 ? 0
                          : 1 + (uint32_t)((a[0] ^ b[0]) << 8 | (a[1] ^ b[1]));
}

struct tls_stats tls_get_stats(struct tls *t)
{
    struct tls_stats stats = {0};

    if (t == NULL) {
        return stats;
    }
    pthread_mutex_lock(&t->lock);
    stats.expiry_s =
        (uint64_t)expiry_of(t->current.context, is_set(t->files.ca));
    stats.secret_id = secret_id(&t->current);
    pthread_mutex_unlock(&t->lock);
    stats.has_failed = __atomic_load_n(&t->has_failed, __ATOMIC_RELAXED);
    stats.n_refused = __atomic_load_n(&t->n_refused, __ATOMIC_RELAXED);
    return stats;
}

void tls_count_refusal(struct tls *t)
{
    __atomic_add_fetch(&t->n_refused, 1, __ATOMIC_RELAXED);
}

static void warn_of_expiry(struct tls *t, const char *port)
{
    time_t now = time(NULL), end = (time_t)tls_get_stats(t).expiry_s;

    if (end != 0 && end - now < EXPIRY_WARNING_DAYS * DAY_S &&
        now - t->warned >= DAY_S) {
        t->warned = now;
        server_log_event(EVENT_WARN,
                         "tls_certificate_expiring left_s=%lld port=%s",
                         (long long)(end - now), port);
    }
}

void tls_reload(struct tls *t)
{
    const char *port = t->files.is_outgoing      ? "node"
                       : is_set(t->files.secret) ? "peer"
                                                 : "client";
    char quoted[ERR_MESSAGE_MAX];
    struct err_info info;
    uint64_t sum;
    int rc = sum_files(&t->files, &sum, &info);

    if (rc == 0 && sum != t->loaded && (rc = replace(t, &info)) == 0) {
        t->loaded = sum;
        t->warned = 0;
        server_log_event(EVENT_INFO, "tls_reloaded port=%s", port);
    }
    if (rc != 0 && sum != t->tried) {
        server_log_event(EVENT_WARN, "tls_reload_failed port=%s error=%s", port,
                         server_log_quote(quoted, sizeof quoted, info.message));
    }
    t->tried = sum;
    __atomic_store_n(&t->has_failed, rc != 0, __ATOMIC_RELAXED);
    warn_of_expiry(t, port);
}

/* ---- connections ---- */

static SSL *new_connection(struct tls *t)
{
    SSL *ssl;

    pthread_mutex_lock(&t->lock);
    ssl = SSL_new(t->current.context);
    pthread_mutex_unlock(&t->lock);
    return ssl;
}

SSL *tls_accept(struct tls *t)
{
    SSL *ssl = new_connection(t);

    if (ssl != NULL) {
        SSL_set_accept_state(ssl);
    }
    return ssl;
}

SSL *tls_connect(struct tls *t)
{
    SSL *ssl = new_connection(t);

    if (ssl != NULL) {
        /* A server can ignore the key and present a certificate instead. No CA
         * is trusted, so that fails. */
        SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL);
        SSL_set_connect_state(ssl);
    }
    return ssl;
}

SSL *tls_dial(struct tls *t, int fd, const char *host)
{
    SSL *ssl;

    pthread_mutex_lock(&t->lock);
    ssl = tls_client_new(t->current.context, fd, host);
    pthread_mutex_unlock(&t->lock);
    return ssl;
}

bool tls_hello_is_valid(const SSL *ssl)
{
    return is_set(owner(ssl)->files.secret)
               ? SSL_session_reused(ssl) == 1
               : BIO_number_written(SSL_get_wbio(ssl)) > 0;
}
