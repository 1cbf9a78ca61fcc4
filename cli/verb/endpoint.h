/* Addresses host:port, redis:// URLs and lists of them. Pure: host names are
 * resolved at every connect, because the addresses of containers change. */
#ifndef CLI_VERB_ENDPOINT_H
#define CLI_VERB_ENDPOINT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/err.h"
#include "util/password.h"

enum {
    ENDPOINT_HOST_MAX = 255, /* the longest DNS name */
    ENDPOINT_TEXT_MAX = ENDPOINT_HOST_MAX + sizeof("[]:65535"),
    ENDPOINT_LIST_MAX = 64
};

struct endpoint {
    char host[ENDPOINT_HOST_MAX + 1]; /* an IPv6 address without brackets */
    uint16_t port;
};

struct endpoint_list {
    struct endpoint items[ENDPOINT_LIST_MAX];
    size_t n_items;
};

/* Whether host is the path of a Unix socket. Only a beacon names one. */
static inline bool endpoint_is_socket(const struct endpoint *e)
{
    return e->port == 0 && e->host[0] == '/';
}

/* Parse "host:port" or "[IPv6]:port". Errors: ERR_INVALID. */
int endpoint_parse(struct endpoint *e, const char *text, size_t size,
                   struct err_info *info);
/* out has ENDPOINT_TEXT_MAX bytes; returns out. */
char *endpoint_format(char *out, const struct endpoint *e);

/* What URLs give besides the address; zero if they give nothing. */
struct endpoint_login {
    char user[PASSWORD_MAX + 1];
    char password[PASSWORD_MAX + 1];
    uint64_t db;
    bool has_db; /* also true for "/0" */
    bool tls;
};

/* Parse a list of "host:port" and
 * "redis[s]://[[user:]password@]host[:port][/db]". Duplicates are dropped. The
 * URLs must not contradict each other. No message has a part of a password.
 * Errors: ERR_INVALID, ERR_TOOBIG. */
int endpoint_list_parse_urls(struct endpoint_list *list,
                             struct endpoint_login *login, const char *text,
                             struct err_info *info);
/* The same, but a URL with a login, TLS or a database is ERR_INVALID. */
int endpoint_list_parse(struct endpoint_list *list, const char *text,
                        struct err_info *info);
bool endpoint_list_has(const struct endpoint_list *list,
                       const struct endpoint *e);

#endif
