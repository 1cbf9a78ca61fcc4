/* One connection to a node; see conn.h. */
#include "cli/cluster/conn.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "cli/cluster/conn_tls.h"
#include "cli/cluster/race.h"
#include "cli/output/clock.h"

int conn_fail(const struct conn *c, int code, const char *what, const char *why,
              struct err_info *info)
{
    char peer[ENDPOINT_TEXT_MAX];
    return err_set(info, code, "%s %s: %.200s", what,
                   endpoint_format(peer, &c->peer), why);
}

bool conn_is_error(const redisReply *reply, const char *prefix)
{
    return reply->type == REDIS_REPLY_ERROR &&
           strncmp(reply->str, prefix, strlen(prefix)) == 0;
}

const char *conn_access_remedy(const redisReply *reply)
{
    static const char *const rows[][2] = {
        {"NOAUTH ", " (set --password-file or CONCORDKV_PASSWORD)"},
        {"WRONGPASS ", " (check --user and the password)"},
        {"NOPERM ", " (use another --user, or allow it with ACL SETUSER)"},
        {"DENIED ", ""}, /* the node names the remedy */
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (conn_is_error(reply, rows[i][0])) {
            return rows[i][1];
        }
    }
    return NULL;
}

int conn_fail_reply(const struct conn *c, int code, const char *what,
                    const redisReply *reply, struct err_info *info)
{
    const char *remedy = conn_access_remedy(reply);
    char shown[200] = "unexpected reply";
    if (reply->type == REDIS_REPLY_ERROR) {
        err_escape(shown, sizeof(shown), reply->str, reply->len);
    }
    code = conn_fail(c, remedy != NULL ? ERR_ACCESS : code, what, shown, info);
    if (remedy != NULL) {
        err_add(info, remedy);
    }
    return code;
}

void conn_close(struct conn *c)
{
    if (c->redis != NULL) {
        conn_tls_close(c);
        redisFree(c->redis);
        c->redis = NULL;
    }
}

bool conn_is_open(const struct conn *c)
{
    return c->redis != NULL;
}

int conn_write(struct conn *c, const struct iovec *parts, int n_parts,
               size_t *written, struct err_info *info)
{
    if (c->ssl != NULL) {
        return conn_tls_write(c, parts, n_parts, written, info);
    }
    struct msghdr message;
    memset(&message, 0, sizeof(message));
    message.msg_iov = (struct iovec *)parts;
    message.msg_iovlen = (size_t)n_parts;
    /* SIGPIPE keeps its default action, so that `scan | head` ends. */
    ssize_t n = sendmsg(c->redis->fd, &message, MSG_NOSIGNAL);
    if (n < 0) {
        *written = 0;
        if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) {
            return 0;
        }
        return conn_fail(c, ERR_IO, "lost the connection to", strerror(errno),
                         info);
    }
    *written = (size_t)n;
    return 0;
}

int conn_fill(struct conn *c, struct err_info *info)
{
    if (c->ssl != NULL) {
        return conn_tls_fill(c, info);
    }
    if (redisBufferRead(c->redis) != REDIS_OK) {
        return conn_fail(c, ERR_IO, "lost the connection to", c->redis->errstr,
                         info);
    }
    return 0;
}

int conn_read(struct conn *c, void *out, size_t size, size_t *n,
              struct err_info *info)
{
    if (c->ssl != NULL) {
        return conn_tls_read(c, out, size, n, info);
    }
    ssize_t got = recv(c->redis->fd, out, size, 0);
    *n = got > 0 ? (size_t)got : 0;
    if (got > 0 || (got < 0 && (errno == EAGAIN || errno == EINTR))) {
        return 0;
    }
    return conn_fail(c, ERR_IO, "lost the connection to",
                     got == 0 ? "closed by the server" : strerror(errno), info);
}

int conn_take_reply(struct conn *c, redisReply **reply, struct err_info *info)
{
    void *parsed = NULL;
    if (redisReaderGetReply(c->redis->reader, &parsed) != REDIS_OK) {
        return conn_fail(c, ERR_PROTOCOL, "malformed reply from",
                         c->redis->reader->errstr, info);
    }
    *reply = parsed;
    return 0;
}

int conn_encode(const struct request *command, char **data, size_t *size)
{
    /* int in hiredis 0.14, long long since 1.0. */
    long long n = redisFormatCommandArgv(data, command->n_args, command->args,
                                         command->sizes);
    if (n < 0) {
        return ERR_NOMEM;
    }
    *size = (size_t)n;
    return 0;
}

/* Write the rest of a command, then wait until more can be written or read. */
static int conn_push(struct conn *c, const char *data, size_t size,
                     size_t *offset, int64_t deadline_ms, struct err_info *info)
{
    short events = POLLIN;
    if (*offset < size) {
        struct iovec part = {(char *)data + *offset, size - *offset};
        size_t written;
        int rc = conn_write(c, &part, 1, &written, info);
        if (rc != 0) {
            return rc;
        }
        *offset += written;
        events |= *offset < size ? POLLOUT : 0;
    }
    if ((race_poll(c->redis->fd, events, deadline_ms) & ~POLLOUT) != 0) {
        return conn_fill(c, info);
    }
    return 0;
}

/* Send encoded commands, and take replies until the last one or an error. */
static int conn_exchange(struct conn *c, const char *data, size_t size,
                         size_t n_replies, int64_t deadline_ms,
                         redisReply **reply, bool *sent, struct err_info *info)
{
    size_t offset = 0;
    int rc = 0;
    while (rc == 0 && *reply == NULL) {
        if (race_is_over()) {
            rc =
                conn_fail(c, ERR_STOPPED, "no reply from", "interrupted", info);
        } else if (clock_now_ms() >= deadline_ms) {
            rc = conn_fail(c, ERR_AGAIN, "no reply from", "timed out", info);
        } else {
            rc = conn_push(c, data, size, &offset, deadline_ms, info);
        }
        while (rc == 0 && (rc = conn_take_reply(c, reply, info)) == 0 &&
               *reply != NULL && --n_replies > 0 &&
               (*reply)->type != REDIS_REPLY_ERROR) {
            freeReplyObject(*reply);
            *reply = NULL;
        }
    }
    *sent = offset > 0;
    return rc;
}

int conn_call(struct conn *c, const struct request *command,
              int64_t deadline_ms, redisReply **reply, bool *sent,
              struct err_info *info)
{
    char *data = NULL;
    size_t size = 0;
    *sent = false;
    *reply = NULL;
    int rc = conn_encode(command, &data, &size);
    if (rc != 0) {
        return conn_fail(c, rc, "cannot send to", "out of memory", info);
    }
    rc = conn_exchange(c, data, size, 1, deadline_ms, reply, sent, info);
    redisFreeCommand(data);
    return rc;
}

int conn_call_all(struct conn *c, struct bytes commands, size_t n_commands,
                  int64_t deadline_ms, redisReply **reply,
                  struct err_info *info)
{
    bool sent;
    *reply = NULL;
    return conn_exchange(c, (const char *)commands.data, commands.size,
                         n_commands, deadline_ms, reply, &sent, info);
}

int conn_ask_info(struct conn *c, int64_t deadline_ms, struct node_info *out,
                  struct err_info *info)
{
    const char *args[] = {"INFO"};
    struct request command = {1, args, NULL};
    redisReply *reply;
    bool sent;
    int rc = conn_call(c, &command, deadline_ms, &reply, &sent, info);
    if (rc != 0) {
        return rc;
    }
    if (reply->type != REDIS_REPLY_STRING) {
        c->lacks_info = conn_is_error(reply, "NOPERM ");
        rc = conn_fail_reply(c, ERR_PROTOCOL, "rejected by", reply, info);
    } else {
        info_parse(out, reply->str);
    }
    freeReplyObject(reply);
    return rc;
}
