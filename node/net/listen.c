#include "node/net/listen.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "node/wire/address.h"

enum { LISTEN_BACKLOG = 1024 };

static int refuse(struct err_info *info, const char *label, const char *address,
                  int uv_code)
{
    const char *advice = "";
    int code = ERR_IO;

    switch (uv_code) {
    case UV_EADDRINUSE:
        code = ERR_BUSY;
        advice = "; stop the program that listens there, or choose "
                 "another port";
        break;
    case UV_EACCES:
        code = ERR_ACCESS;
        advice = "; ports below 1024 need privileges";
        break;
    case UV_EADDRNOTAVAIL:
        advice = "; this machine does not have the address";
        break;
    default:
        break;
    }
    return err_set(info, code, "--%s: cannot listen on %s: %s%s", label,
                   address, uv_strerror(uv_code), advice);
}

static int listen_unwatched(uv_tcp_t *tcp)
{
    struct sockaddr_storage name;
    int size = sizeof name;
    uv_os_fd_t fd;
    /* libuv reports an address in use here, not in uv_tcp_bind. */
    int rc = uv_tcp_getsockname(tcp, (struct sockaddr *)&name, &size);

    if (rc == 0) {
        rc = uv_fileno((uv_handle_t *)tcp, &fd);
    }
    return rc == 0 && listen(fd, LISTEN_BACKLOG) != 0 ? -errno : rc;
}

int listen_start(uv_tcp_t *tcp, const char *address, const char *label,
                 uv_connection_cb cb, struct err_info *info)
{
    struct addrinfo hints;
    struct address parsed;
    struct err_info detail;
    uv_getaddrinfo_t request;
    int rc;

    rc = address_parse(address, &parsed, &detail);
    if (rc != 0) {
        return err_set(info, rc, "--%s: %.300s", label, detail.message);
    }
    memset(&hints, 0, sizeof hints);
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_PASSIVE;
    /* Blocking, because there is no callback. */
    rc = uv_getaddrinfo(tcp->loop, &request, NULL, parsed.host, parsed.port,
                        &hints);
    if (rc != 0) {
        return err_set(info, ERR_NOTFOUND, "--%s: cannot resolve %s: %s", label,
                       address, uv_strerror(rc));
    }
    rc = uv_tcp_bind(tcp, request.addrinfo->ai_addr, 0);
    uv_freeaddrinfo(request.addrinfo);
    if (rc == 0) {
        rc = cb != NULL ? uv_listen((uv_stream_t *)tcp, LISTEN_BACKLOG, cb)
                        : listen_unwatched(tcp);
    }
    return rc == 0 ? 0 : refuse(info, label, address, rc);
}

void listen_tune(uv_tcp_t *tcp, unsigned idle_s, unsigned unacknowledged_ms)
{
    /* What the kernel has not sent yet should wait where it is counted. */
    static const int unsent_bytes = 256 * 1024;
    uv_os_fd_t fd;

    /* Errors are ignored: the connection works without. */
    uv_tcp_nodelay(tcp, 1);
    uv_tcp_keepalive(tcp, 1, idle_s);
    if (unacknowledged_ms > 0 && uv_fileno((uv_handle_t *)tcp, &fd) == 0) {
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacknowledged_ms,
                   sizeof unacknowledged_ms);
        setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes,
                   sizeof unsent_bytes);
    }
}

void listen_print_name(const struct sockaddr_storage *name,
                       char out[LISTEN_NAME_MAX])
{
    char host[INET6_ADDRSTRLEN + 1];

    if (name->ss_family == AF_INET6) {
        struct sockaddr_in6 in6;
        memcpy(&in6, name, sizeof in6);
        if (uv_ip6_name(&in6, host, sizeof host) == 0) {
            snprintf(out, LISTEN_NAME_MAX, "[%s]:%u", host,
                     (unsigned)ntohs(in6.sin6_port));
        }
    } else if (name->ss_family == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, name, sizeof in);
        if (uv_ip4_name(&in, host, sizeof host) == 0) {
            snprintf(out, LISTEN_NAME_MAX, "%s:%u", host,
                     (unsigned)ntohs(in.sin_port));
        }
    }
}

void listen_peer_name(const uv_tcp_t *tcp, char out[LISTEN_NAME_MAX])
{
    struct sockaddr_storage name;
    int size = sizeof name;

    snprintf(out, LISTEN_NAME_MAX, "?");
    memset(&name, 0, sizeof name);
    if (uv_tcp_getpeername(tcp, (struct sockaddr *)&name, &size) == 0) {
        listen_print_name(&name, out);
    }
}

void listen_own_name(const uv_tcp_t *tcp, char out[LISTEN_NAME_MAX])
{
    struct sockaddr_storage name;
    int size = sizeof name;

    snprintf(out, LISTEN_NAME_MAX, "?");
    memset(&name, 0, sizeof name);
    if (uv_tcp_getsockname(tcp, (struct sockaddr *)&name, &size) == 0) {
        listen_print_name(&name, out);
    }
}

bool listen_is_loopback(const uv_tcp_t *tcp)
{
    char name[LISTEN_NAME_MAX];

    listen_own_name(tcp, name);
    return address_is_loopback(name);
}
