/* Connecting to a server, and logging in; see conn.h. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <string.h>
#include <sys/time.h>

#include "cli/output/clock.h"
#include "cli/cluster/conn_names.h"
#include "cli/cluster/conn_tls.h"
#include "cli/cluster/credentials.h"

/* Send AUTH. Without a password, send PING to find out whether the node accepts
 * the client certificate: TLS 1.3 reports a rejection only after the
 * handshake. */
static int log_in(struct conn *c, const struct credentials *own,
                  int64_t deadline_ms, struct err_info *info)
{
    const char *args[] = {"AUTH", own->user, own->password};
    struct request command = {3, args, NULL};
    redisReply *reply;
    bool sent;
    if (own->password == NULL) {
        args[0] = "PING";
        command.n_args = 1;
    }
    int rc = conn_call(c, &command, deadline_ms, &reply, &sent, info);
    if (rc == 0 && own->verbatim != NULL && reply->type == REDIS_REPLY_ERROR &&
        strncmp(reply->str, "WRONGPASS ", strlen("WRONGPASS ")) == 0) {
        freeReplyObject(reply);
        args[2] = own->verbatim;
        rc = conn_call(c, &command, deadline_ms, &reply, &sent, info);
    }
    if (rc == 0 && own->password != NULL && reply->type == REDIS_REPLY_ERROR) {
        rc = conn_fail_reply(c, ERR_AGAIN, "cannot log in to", reply, info);
    }
    freeReplyObject(reply);
    return rc;
}

static int authenticate(struct conn *c, const struct credentials *own,
                        int64_t deadline_ms, struct err_info *info)
{
    int rc = 0;
    if (own->tls != NULL) {
        bool skips_name_check = own->tls_name == NULL &&
                                c->peer.port == own->nameless.port &&
                                strcmp(c->peer.host, own->nameless.host) == 0;
        rc = conn_tls_start(c, own->tls, skips_name_check ? "" : own->tls_name,
                            deadline_ms, info);
    }
    if (rc == 0 && (own->tls != NULL || own->password != NULL)) {
        rc = log_in(c, own, deadline_ms, info);
    }
    if (rc != 0) {
        conn_close(c);
    }
    return rc;
}

/* address: NULL if the host of the peer is the path of a Unix socket. */
static int connect_to(struct conn *c, const union lookup_address *address,
                      int64_t deadline_ms, struct err_info *info)
{
    char host[NI_MAXHOST] = "";
    int64_t left = deadline_ms - clock_now_ms();
    struct timeval limit;
    if (left < 1) {
        left = 1;
    }
    limit.tv_sec = (time_t)(left / 1000);
    limit.tv_usec = (suseconds_t)(left % 1000 * 1000);
    if (address == NULL) {
        c->redis = redisConnectUnixWithTimeout(c->peer.host, limit);
    } else {
        (void)getnameinfo(&address->any, sizeof(*address), host, sizeof(host),
                          NULL, 0, NI_NUMERICHOST);
        c->redis = redisConnectWithTimeout(host, c->peer.port, limit);
    }
    if (c->redis == NULL) {
        return conn_fail(c, ERR_NOMEM, "cannot connect to", "out of memory",
                         info);
    }
    if (c->redis->err != 0) {
        int code = clock_now_ms() >= deadline_ms ? ERR_AGAIN : ERR_IO;
        int rc =
            conn_fail(c, code, "cannot connect to", c->redis->errstr, info);
        conn_close(c);
        return rc;
    }
    /* A program that is started later must not inherit the login. */
    (void)fcntl(c->redis->fd, F_SETFD, FD_CLOEXEC);
    return 0;
}

/* Try the addresses of the peer, IPv4 first. The lookup may take half of the
 * time, so that a slow name leaves time for other endpoints. The addresses
 * share the remaining time equally. */
static int connect_any(struct conn *c, int64_t deadline_ms,
                       struct err_info *info)
{
    static const sa_family_t families[] = {AF_INET, AF_INET6};
    struct lookup_result found;
    struct err_info why;
    int rc = conn_names_get(c->peer.host, (clock_now_ms() + deadline_ms) / 2,
                            &found, &why);
    if (rc != 0) {
        return conn_fail(c, rc, "cannot connect to", why.message, info);
    }
    unsigned n_left = found.n_addresses;
    for (size_t f = 0; f < 2; f++) {
        for (unsigned i = 0; i < found.n_addresses; i++) {
            if (found.addresses[i].any.sa_family != families[f]) {
                continue;
            }
            int64_t now = clock_now_ms();
            rc = connect_to(c, &found.addresses[i],
                            now + (deadline_ms - now) / n_left--, &why);
            if (rc == 0) {
                return 0;
            }
        }
    }
    return err_set(info, rc, "%s", why.message);
}

int conn_open_as(struct conn *c, const struct endpoint *peer,
                 const struct credentials *own, int64_t deadline_ms,
                 struct err_info *info)
{
    *c = (struct conn){.peer = *peer};
    int rc = endpoint_is_socket(peer) ? connect_to(c, NULL, deadline_ms, info)
                                      : connect_any(c, deadline_ms, info);
    if (rc != 0) {
        return rc;
    }
    /* All further waiting is done by poll(2) with a deadline. */
    int flags = fcntl(c->redis->fd, F_GETFL);
    if (flags < 0 || fcntl(c->redis->fd, F_SETFL, flags | O_NONBLOCK) != 0) {
        rc = conn_fail(c, ERR_IO, "cannot connect to", strerror(errno), info);
        conn_close(c);
        return rc;
    }
    c->redis->flags &= ~REDIS_BLOCK;
    return authenticate(c, own, deadline_ms, info);
}
