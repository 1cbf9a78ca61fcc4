#include "node/wire/address.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <raft.h>

#include "util/value.h"

bool address_is_wildcard(const struct address *a)
{
    return strcmp(a->host, "0.0.0.0") == 0 || strcmp(a->host, "::") == 0;
}

static bool host_is_plain(const char *host, size_t size, bool bracketed)
{
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)host[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        bool digit = c >= '0' && c <= '9';

        if (letter || digit || c == '.' || c == '-' || c == '_') {
            continue;
        }
        if (bracketed && (c == ':' || c == '%')) {
            continue;
        }
        return false;
    }
    return size > 0;
}

static int refuse(struct err_info *info, const char *text, const char *why)
{
    char shown[128];

    return err_set(info, ERR_INVALID, "\"%s\" %s",
                   err_escape(shown, sizeof shown, text, strlen(text)), why);
}

int address_refuse_url(const char *text, struct err_info *info)
{
    return strchr(text, '@') == NULL && strstr(text, "://") == NULL
               ? 0
               : err_set(info, ERR_INVALID,
                         "a URL or a login is not an address: write host:port");
}

int address_parse(const char *text, struct address *out, struct err_info *info)
{
    const char *host = text;
    const char *colon = strrchr(text, ':');
    struct address address;
    size_t host_size;
    bool bracketed = text[0] == '[';
    char *end;
    unsigned long port;

    if (address_refuse_url(text, info) != 0) {
        return ERR_INVALID;
    }
    if (strlen(text) > ADDRESS_TEXT_MAX) {
        return refuse(info, text, "is too long for an address");
    }
    if (colon == NULL) {
        return refuse(info, text, "has no port: write host:port");
    }
    host_size = (size_t)(colon - text);
    if (bracketed) {
        if (host_size < 2 || colon[-1] != ']') {
            return refuse(info, text, "is not of the form [address]:port");
        }
        host++;
        host_size -= 2;
    }
    if (!host_is_plain(host, host_size, bracketed)) {
        return refuse(info, text,
                      "has no usable host name before the port (an IPv6 "
                      "address goes in brackets)");
    }
    if (colon[1] < '0' || colon[1] > '9' || strlen(colon + 1) > 5) {
        return refuse(info, text, "has no port number from 1 to 65535");
    }
    port = strtoul(colon + 1, &end, 10);
    if (*end != '\0' || port < 1 || port > 65535) {
        return refuse(info, text, "has no port number from 1 to 65535");
    }
    memset(&address, 0, sizeof address);
    memcpy(address.host, host, host_size);
    snprintf(address.port, sizeof address.port, "%lu", port & 0xffff);
    *out = address;
    return 0;
}

/* One "id=host:port". */
static int parse_member(struct bytes text, struct cluster_member *out,
                        struct err_info *info)
{
    char copy[ADDRESS_TEXT_MAX + 2]; /* one too many is refused */
    struct address address;
    struct bytes id;
    int rc;

    snprintf(copy, sizeof copy, "%.*s", (int)text.size, text.data);
    if (memchr(text.data, '=', text.size) == NULL) {
        return refuse(info, copy, "is not of the form id=host:port");
    }
    (void)value_next(&text, '=', &id);
    if (value_parse(id, VALUE_NUMBER, 1, UINT64_MAX, &out->id, NULL) != 0) {
        copy[strcspn(copy, "=")] = '\0';
        return refuse(info, copy, "is not a node id (a number from 1 up)");
    }
    text = value_trim(text);
    snprintf(copy, sizeof copy, "%.*s", (int)text.size, text.data);
    rc = address_parse(copy, &address, info);
    if (rc != 0) {
        return rc;
    }
    memset(out->address, 0, sizeof out->address);
    memcpy(out->address, copy, text.size);
    out->role = RAFT_VOTER;
    return 0;
}

static int compare_servers(const void *a, const void *b)
{
    uint64_t x = ((const struct cluster_member *)a)->id;
    uint64_t y = ((const struct cluster_member *)b)->id;

    return x < y ? -1 : x > y;
}

static int check_unique(const struct cluster_member *s, unsigned n,
                        struct err_info *info)
{
    for (unsigned i = 0; i < n; i++) {
        for (unsigned k = i + 1; k < n; k++) {
            if (s[i].id == s[k].id) {
                return err_set(info, ERR_INVALID, "node %llu is named twice",
                               (unsigned long long)s[i].id);
            }
            if (strcmp(s[i].address, s[k].address) == 0) {
                return err_set(info, ERR_INVALID,
                               "address %s is given to two nodes",
                               s[i].address);
            }
        }
    }
    return 0;
}

int address_parse_cluster(const char *text, struct cluster_member *out,
                          unsigned n_max, unsigned *n, struct err_info *info)
{
    struct bytes rest = bytes_of(text), item;
    unsigned count = 0;
    int rc = address_refuse_url(text, info);

    while (rc == 0 && value_next(&rest, ',', &item)) {
        rc = count < n_max
                 ? parse_member(item, &out[count++], info)
                 : err_set(info, ERR_INVALID, "more than %u nodes", n_max);
    }
    if (rc != 0) {
        return rc;
    }
    if (count == 0 && text[0] != '\0') {
        return refuse(info, text, "names no node");
    }
    qsort(out, count, sizeof *out, compare_servers);
    rc = check_unique(out, count, info);
    if (rc != 0) {
        return rc;
    }
    *n = count;
    return 0;
}

void address_print_cluster(const struct cluster_member *servers, unsigned n,
                           char *out, size_t out_size)
{
    size_t used = 0;

    out[0] = '\0';
    for (unsigned i = 0; i < n && used < out_size; i++) {
        int size =
            snprintf(out + used, out_size - used, "%s%llu=%s", i > 0 ? "," : "",
                     (unsigned long long)servers[i].id, servers[i].address);
        if (size < 0) {
            return;
        }
        used += (size_t)size;
    }
}

bool address_is_loopback(const char *text)
{
    return strncmp(text, "127.", 4) == 0 || strncmp(text, "[::1]", 5) == 0 ||
           strncmp(text, "[::ffff:127.", 12) == 0;
}
