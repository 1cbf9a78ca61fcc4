/* Addresses host:port; see endpoint.h. */
#include "cli/verb/endpoint.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "util/ascii.h"
#include "util/value.h"

enum { URL_PORT = 6379, URL_DB_MAX = 15, URL_NO_DB };

/* Find host and port; false if one is missing. */
static bool endpoint_split(const char *text, size_t size, size_t *host_offset,
                           size_t *host_size, size_t *port_offset)
{
    const char *end;
    if (size > 0 && text[0] == '[') {
        end = memchr(text, ']', size);
        if (end == NULL || (size_t)(end - text) + 1 >= size || end[1] != ':') {
            return false;
        }
        *host_offset = 1;
        *host_size = (size_t)(end - text) - 1;
        *port_offset = (size_t)(end - text) + 2;
    } else {
        end = memchr(text, ':', size);
        if (end == NULL) {
            return false;
        }
        *host_offset = 0;
        *host_size = (size_t)(end - text);
        *port_offset = *host_size + 1;
    }
    return *host_size > 0 && *host_size <= ENDPOINT_HOST_MAX;
}

int endpoint_parse(struct endpoint *e, const char *text, size_t size,
                   struct err_info *info)
{
    size_t host_offset;
    size_t host_size;
    size_t port_offset;
    char shown[80];
    uint64_t port;
    err_escape(shown, sizeof(shown), text, size);
    if (!endpoint_split(text, size, &host_offset, &host_size, &port_offset)) {
        return err_set(info, ERR_INVALID,
                       "'%s' is not an address; use host:port, for example "
                       "127.0.0.1:7001 or [::1]:7001",
                       shown);
    }
    struct bytes digits = {(const uint8_t *)text + port_offset,
                           size - port_offset};
    if (value_parse(digits, VALUE_NUMBER, 1, 65535, &port, NULL) != 0) {
        return err_set(info, ERR_INVALID, "'%s' has no port from 1 to 65535",
                       shown);
    }
    memset(e, 0, sizeof(*e));
    memcpy(e->host, text + host_offset, host_size);
    e->port = (uint16_t)port;
    return 0;
}

static bool endpoint_equal(const struct endpoint *a, const struct endpoint *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

char *endpoint_format(char *out, const struct endpoint *e)
{
    bool v6 = strchr(e->host, ':') != NULL;
    if (endpoint_is_socket(e)) {
        return strcpy(out, e->host);
    }
    snprintf(out, ENDPOINT_TEXT_MAX, v6 ? "[%s]:%u" : "%s:%u", e->host,
             (unsigned)e->port);
    return out;
}

bool endpoint_list_has(const struct endpoint_list *list,
                       const struct endpoint *e)
{
    for (size_t i = 0; i < list->n_items; i++) {
        if (endpoint_equal(&list->items[i], e)) {
            return true;
        }
    }
    return false;
}

/* ---- URLs (RFC 3986); their messages never repeat the text ---- */

static int url_fail(struct err_info *info, const char *problem)
{
    return err_set(info, ERR_INVALID, "%s", problem);
}

/* Decode the %XX of a part. False: it is malformed, has a NUL or is too long.
 */
static bool url_decode(const char *at, const char *end, char *out, size_t size)
{
    size_t n = 0;
    for (; at < end && n + 1 < size; at++) {
        int c = (uint8_t)*at;
        if (c == '%') {
            c = end - at > 2 ? ascii_parse_hex(at + 1, 2) : -1;
            if (c <= 0) {
                return false;
            }
            at += 2;
        }
        out[n++] = (char)c;
    }
    out[n] = '\0';
    return at == end;
}

/* Set a part of the login, unless an earlier URL has given another. */
static int url_take_part(const char *at, const char *end,
                         char part[PASSWORD_MAX + 1], struct err_info *info)
{
    char text[PASSWORD_MAX + 1];
    if (!url_decode(at, end, text, sizeof(text))) {
        return url_fail(info, "the login of a URL is too long or has an "
                              "invalid escape; write % as %25");
    }
    if (text[0] == '\0') {
        return 0;
    }
    if (part[0] != '\0' && strcmp(part, text) != 0) {
        return url_fail(info, "the URLs have different logins; give only one");
    }
    memcpy(part, text, strlen(text) + 1);
    return 0;
}

/* Parse "host[:port][/db]". */
static int url_parse_place(const char *at, const char *end, struct endpoint *e,
                           uint64_t *db, struct err_info *info)
{
    char text[ENDPOINT_TEXT_MAX + sizeof(":65535")];
    const char *slash = memchr(at, '/', (size_t)(end - at));
    uint64_t given = *db;
    if (memchr(at, '?', (size_t)(end - at)) != NULL) {
        return url_fail(info, "a URL cannot have parameters after '?'; give "
                              "the database as in host:6379/2");
    }
    if (slash != NULL && slash + 1 < end) {
        struct bytes path = {(const uint8_t *)slash + 1,
                             (size_t)(end - slash - 1)};
        if (value_parse(path, VALUE_NUMBER, 0, URL_DB_MAX, &given, NULL) != 0) {
            return url_fail(info, "the database of a URL must be from 0 to 15");
        }
    }
    if (*db != URL_NO_DB && given != *db) {
        return url_fail(info,
                        "the URLs have different databases; give only one");
    }
    *db = given;
    bool valid =
        url_decode(at, slash != NULL ? slash : end, text, ENDPOINT_TEXT_MAX);
    size_t size = valid ? strlen(text) : 0;
    if (size > 0 && (text[size - 1] == ']' || strchr(text, ':') == NULL)) {
        size +=
            (size_t)snprintf(text + size, sizeof(text) - size, ":%d", URL_PORT);
    }
    return endpoint_parse(e, text, size, NULL) == 0
               ? 0
               : url_fail(info, "a URL has no valid host:port; write IPv6 as "
                                "[::1], and a comma in a password as %2C");
}

/* Parse a URL whose "://" is at mark. *n_urls counts them. */
static int url_parse(struct bytes url, const char *mark, unsigned *n_urls,
                     struct endpoint *e, struct endpoint_login *login,
                     struct err_info *info)
{
    const char *at = mark + strlen("://");
    const char *end = (const char *)url.data + url.size;
    const char *login_end = memrchr(at, '@', (size_t)(end - at));
    url.size = (size_t)(mark - (const char *)url.data);
    int tls = value_choose(url, "redis|rediss", NULL, NULL);
    if (tls < 0) {
        return url_fail(info, "a URL must begin with redis:// or rediss://");
    }
    if ((*n_urls)++ > 0 && login->tls != (tls == 1)) {
        return url_fail(info, "redis:// and rediss:// cannot be mixed");
    }
    login->tls = tls == 1;
    if (login_end != NULL) {
        /* Without a colon it is the password, as for redis-cli. */
        const char *colon = memchr(at, ':', (size_t)(login_end - at));
        if (url_take_part(at, colon != NULL ? colon : at, login->user, info) !=
                0 ||
            url_take_part(colon != NULL ? colon + 1 : at, login_end,
                          login->password, info) != 0) {
            return ERR_INVALID;
        }
        at = login_end + 1;
    }
    return url_parse_place(at, end, e, &login->db, info);
}

/* ---- lists ---- */

static int endpoint_list_add(struct endpoint_list *list,
                             const struct endpoint *e, struct err_info *info)
{
    if (endpoint_list_has(list, e)) {
        return 0;
    }
    if (list->n_items == ENDPOINT_LIST_MAX) {
        return err_set(info, ERR_TOOBIG, "more than %d endpoints",
                       (int)ENDPOINT_LIST_MAX);
    }
    list->items[list->n_items++] = *e;
    return 0;
}

int endpoint_list_parse_urls(struct endpoint_list *list,
                             struct endpoint_login *login, const char *text,
                             struct err_info *info)
{
    struct bytes rest = bytes_of(text);
    struct bytes item;
    unsigned n_urls = 0;
    int rc = 0;
    list->n_items = 0;
    memset(login, 0, sizeof(*login));
    login->db = URL_NO_DB;
    while (rc == 0 && value_next(&rest, ',', &item)) {
        const char *word = (const char *)item.data;
        const char *mark = memmem(word, item.size, "://", strlen("://"));
        struct endpoint e;
        if (mark == NULL && item.size >= strlen("password=") &&
            strncasecmp(word, "password=", strlen("password=")) == 0) {
            /* A connection string of a client library. */
            rc = url_fail(info, "a password is not an endpoint; use "
                                "CONCORDKV_PASSWORD or --password-file");
        } else if (mark != NULL) {
            rc = url_parse(item, mark, &n_urls, &e, login, info);
        } else {
            rc = endpoint_parse(&e, word, item.size, info);
            /* Before an '@', the item may be a part of a password. */
            if (memchr(word, '@', item.size) != NULL ||
                (rc != 0 && strchr(word, '@') != NULL)) {
                rc = url_fail(info, "an endpoint is neither host:port nor a "
                                    "redis:// URL; write a "
                                    "comma in a password as %2C");
            }
        }
        rc = rc != 0 ? rc : endpoint_list_add(list, &e, info);
    }
    login->has_db = login->db != URL_NO_DB;
    login->db = login->has_db ? login->db : 0;
    return rc == 0 && list->n_items == 0
               ? err_set(info, ERR_INVALID, "no address; use host:port")
               : rc;
}

int endpoint_list_parse(struct endpoint_list *list, const char *text,
                        struct err_info *info)
{
    struct endpoint_login login;
    int rc = endpoint_list_parse_urls(list, &login, text, info);
    if (rc == 0 && (login.user[0] != '\0' || login.password[0] != '\0' ||
                    login.db != 0 || login.tls)) {
        rc = url_fail(info, "a URL cannot set a login, TLS or a database "
                            "here; use host:port");
    }
    return rc;
}
