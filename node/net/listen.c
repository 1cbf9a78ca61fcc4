#include "node/net/listen.h"

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "node/wire/address.h"
#include "util/number.h"

enum {
    LISTEN_BACKLOG = 1024,
    SHORT_BACKLOG = 32,
    UNIX_BACKLOG = 4096,
    ACCEPTS_MAX = 128 /* in one iteration of the loop */
};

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

void listen_init(struct listener *l, uv_loop_t *loop,
                 listen_incoming_cb incoming, void *ctx)
{
    memset(l, 0, sizeof *l);
    l->incoming = incoming;
    l->ctx = ctx;
    uv_tcp_init(loop, &l->sockets[0]);
    uv_pipe_init(loop, &l->unix_socket, 0);
    uv_check_init(loop, &l->resume);
    l->sockets[0].data = l->unix_socket.data = l->resume.data = l;
    l->n_sockets = 1;
}

int listen_fd(const struct listener *l, unsigned i)
{
    uv_os_fd_t fd;

    return uv_fileno((const uv_handle_t *)&l->sockets[i], &fd) == 0 ? fd : -1;
}

static void resume(uv_check_t *check)
{
    struct listener *l = check->data;

    uv_check_stop(check);
    l->n_accepts = 0;
    while (!l->is_held && l->n_paused > 0) {
        l->incoming(l->ctx, (uv_tcp_t *)l->paused[--l->n_paused]);
    }
}

/* libuv 1.44 calls this until no connection waits. It keeps a connection that
 * is not accepted, and leaves the next ones in the kernel. */
static void connected(uv_stream_t *socket, int status)
{
    struct listener *l = socket->data;

    if (status != 0) {
        return;
    }
    uv_check_start(&l->resume, resume);
    if (l->is_held || l->n_accepts++ >= ACCEPTS_MAX) {
        assert(l->n_paused <= LISTEN_SOCKETS_MAX);
        l->paused[l->n_paused++] = socket;
    } else {
        l->incoming(l->ctx, (uv_tcp_t *)socket);
    }
}

void listen_set_held(struct listener *l, bool is_held)
{
    l->is_held = is_held;
    resume(&l->resume);
}

/* Returns a code of libuv. If the address cannot be bound, l is unchanged. */
static int add_socket(struct listener *l, const union lookup_address *address,
                      bool accepts)
{
    static const int on = 1, off = 0;
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    uv_tcp_t *tcp = &l->sockets[0];
    int rc;

    if (fd < 0) {
        return -errno;
    }
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (address->any.sa_family == AF_INET6) {
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    if (bind(fd, &address->any, sizeof *address) != 0 ||
        listen(fd, LISTEN_BACKLOG) != 0) {
        rc = -errno;
        close(fd);
        return rc;
    }
    if (listen_fd(l, 0) >= 0) {
        tcp = &l->sockets[l->n_sockets++];
        uv_tcp_init(l->sockets[0].loop, tcp);
        tcp->data = l;
    }
    rc = uv_tcp_open(tcp, fd);
    if (rc != 0) {
        close(fd);
        return rc;
    }
    return accepts ? uv_listen((uv_stream_t *)tcp, LISTEN_BACKLOG, connected)
                   : 0;
}

int listen_start(struct listener *l, const char *address, const char *label,
                 bool accepts, struct err_info *info)
{
    struct lookup_result found;
    struct address parsed;
    struct err_info detail;
    bool listens = false;
    int rc;

    rc = address_parse(address, &parsed, &detail);
    if (rc != 0) {
        return err_set(info, rc, "--%s: %.300s", label, detail.message);
    }
    lookup_run(parsed.host, &found);
    if (found.error != 0) {
        return err_set(info, ERR_NOTFOUND, "--%s: cannot resolve %s: %s", label,
                       address, gai_strerror(found.error));
    }
    for (unsigned i = 0; i < found.n_addresses; i++) {
        lookup_set_port(&found.addresses[i], (unsigned)atoi(parsed.port));
        rc = add_socket(l, &found.addresses[i], accepts);
        listens |= rc == 0;
        /* A link-local address without an interface is UV_EINVAL. */
        if (rc != 0 && rc != UV_EADDRNOTAVAIL && rc != UV_EAFNOSUPPORT &&
            rc != UV_EINVAL) {
            return refuse(info, label, address, rc);
        }
    }
    return listens ? 0 : refuse(info, label, address, rc);
}

/* Delete the socket that a killed server has left, but no other file. */
static void delete_stale_socket(const struct sockaddr_un *address)
{
    struct stat status;
    int fd;

    if (lstat(address->sun_path, &status) != 0 || !S_ISSOCK(status.st_mode)) {
        return;
    }
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return;
    }
    if (connect(fd, (const struct sockaddr *)address, sizeof *address) != 0 &&
        errno == ECONNREFUSED) {
        (void)unlink(address->sun_path);
    }
    (void)close(fd);
}

int listen_unix(struct listener *l, const char *path, const char *mode,
                struct err_info *info)
{
    uv_pipe_t *pipe = &l->unix_socket;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    unsigned long bits = strtoul(mode, NULL, 8);
    int rc;

    if (strlen(path) >= sizeof address.sun_path) {
        return err_set(info, ERR_INVALID,
                       "--unix-socket: longer than %zu bytes",
                       sizeof address.sun_path - 1);
    }
    if (mode[strspn(mode, "01234567")] != '\0' || bits > 0777) {
        return err_set(info, ERR_INVALID,
                       "--unix-socket-mode: must be octal, from 0 to 777");
    }
    memcpy(address.sun_path, path, strlen(path));
    delete_stale_socket(&address);
    rc = uv_pipe_bind(pipe, path);
    /* No client can connect before uv_listen. */
    if (rc == 0 && mode[0] != '\0' && chmod(path, (mode_t)bits) != 0) {
        rc = -errno;
    }
    rc = rc != 0 ? rc : uv_listen((uv_stream_t *)pipe, UNIX_BACKLOG, connected);
    /* libuv reports a missing directory as UV_EACCES. */
    return rc != 0 ? err_set(info, ERR_IO, "cannot listen on %s: %s%s", path,
                             uv_strerror(rc),
                             rc == UV_EACCES ? ", or no such directory" : "")
                   : 0;
}

bool listen_is_unix(const struct listener *l, const uv_tcp_t *socket)
{
    return socket == (const uv_tcp_t *)&l->unix_socket;
}

static void handle_closed(uv_handle_t *handle)
{
    struct listener *l = handle->data;

    if (--l->n_handles == 0 && l->closed != NULL) {
        l->closed(l->ctx);
    }
}

void listen_close(struct listener *l, void (*closed)(void *ctx))
{
    l->closed = closed;
    l->n_paused = 0; /* libuv closes their connections */
    l->n_handles = l->n_sockets + 2;
    for (unsigned i = 0; i < l->n_sockets; i++) {
        uv_close((uv_handle_t *)&l->sockets[i], handle_closed);
    }
    uv_close((uv_handle_t *)&l->unix_socket, handle_closed);
    uv_close((uv_handle_t *)&l->resume, handle_closed);
}

void listen_set_short_backlog(struct listener *l, bool is_short)
{
    for (unsigned i = 0; is_short != l->has_short_backlog && i < l->n_sockets;
         i++) {
        (void)listen(listen_fd(l, i),
                     is_short ? SHORT_BACKLOG : LISTEN_BACKLOG);
    }
    l->has_short_backlog = is_short;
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

bool listen_quiet_before_end(const uv_tcp_t *tcp, uint64_t *ms)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    uv_os_fd_t fd;

    if (uv_fileno((const uv_handle_t *)tcp, &fd) != 0 ||
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        (info.tcpi_state != TCP_CLOSE_WAIT && info.tcpi_state != TCP_CLOSE)) {
        return false;
    }
    /* These are ages. The last segment with an ACK is the one with the FIN. */
    *ms = number_excess(
        number_min(info.tcpi_last_data_recv, info.tcpi_last_data_sent),
        (uint64_t)info.tcpi_last_ack_recv + info.tcpi_rtt / 1000);
    return true;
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

bool listen_is_loopback(const struct listener *l)
{
    char name[LISTEN_NAME_MAX];

    for (unsigned i = 0; i < l->n_sockets; i++) {
        listen_own_name(&l->sockets[i], name);
        if (!address_is_loopback(name)) {
            return false;
        }
    }
    return true;
}
