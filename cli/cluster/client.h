/* A client of the cluster: finds the leader, keeps one connection to it, and
 * retries commands when that is safe.
 *
 * Finding the leader: the endpoints are asked for INFO in turn. A leader is
 * used at once; a follower names the address of its leader, which is asked
 * next. A follower itself is used only if its leader is unreachable from here
 * (an address inside a container network), or after CLIENT_GRACE_MS: a write
 * forwarded to a leader that has just died would end with an unknown outcome. A
 * plain Redis is used as it is, and so is any node if the user may not call
 * INFO. The next endpoint is also asked if one is slow (race.h). Only the login
 * and INFO go to several nodes; a command goes to the one that is chosen.
 *
 * A client stays with the first cluster that it has used.
 *
 * Retrying: a read always, and so a write with a token (once.h). The token is
 * dropped if the cluster cannot take it, but never after a try that may have
 * been executed. A write without one is retried only if it was certainly not
 * executed (no byte was sent, or the reply was -CLUSTERDOWN or alike).
 *
 * Errors: an attempt that the deadline cuts short does not replace the cause of
 * an earlier one. So info must be initialized: empty, or with such a cause. */
#ifndef CLI_CLUSTER_CLIENT_H
#define CLI_CLUSTER_CLIENT_H

#include "cli/cluster/conn.h"
#include "cli/verb/exit_code.h"

enum {
    CLIENT_PROBE_MS = 1000, /* limit for connecting and INFO */
    CLIENT_GRACE_MS = 2000,
    CLIENT_PAUSE_MS = 50,     /* longest between two rounds over endpoints */
    CLIENT_READ_TRY_MS = 5000 /* then a read is retried on another node */
};

struct client {
    struct endpoint_list endpoints;
    bool direct;    /* use the first that answers, leader or not */
    bool uses_once; /* set by the owner: send writes with a token */
    /* Set by the owner: the user has given the timeout, so it never grows. */
    bool is_strict;
    uint64_t db;  /* selected on each connection; client_call follows SELECT */
    size_t first; /* where the next round begins */
    struct conn conn;
    struct node_info info; /* of the connected node */
};

enum client_kind { CLIENT_READ, CLIENT_WRITE };

/* What an error reply means for a command. */
enum reply_class {
    REPLY_FINE,
    REPLY_NOT_NOW, /* not executed; may succeed later or on another node */
    REPLY_NO_SPACE,
    REPLY_UNKNOWN, /* the outcome is unknown */
    REPLY_REFUSED
};

enum reply_class client_classify(const redisReply *reply);

/* CLIENT_READ if the command changes nothing, so that it can be retried. */
enum client_kind client_kind_of(const char *command_name);

void client_init(struct client *c, const struct endpoint_list *endpoints,
                 bool direct);
void client_close(struct client *c);

/* Connect to a usable node, if not connected. Returns an exit code: OK,
 * UNREACHABLE, INTERRUPTED, or REFUSED if access is refused or there is no such
 * database. */
int client_connect(struct client *c, int64_t deadline_ms,
                   struct err_info *info);

/* Connect and call INFO. If *peer is the Sentinel port of a node, replace it by
 * the port with the data. The caller closes conn, also after an error. Errors:
 * as conn_open and conn_ask_info. */
int client_open_node(struct conn *conn, struct endpoint *peer,
                     struct node_info *out, int64_t deadline_ms,
                     struct err_info *info);

/* Use this connection, to a node with this info. Takes ownership of conn. */
void client_adopt(struct client *c, struct conn *conn,
                  const struct node_info *info);

/* False if tokens are off, or the connected server is a plain Redis. */
bool client_may_send_once(const struct client *c);

/* Copy why to info, unless the deadline has passed and info has a cause. */
void client_note_cause(struct err_info *info, const struct err_info *why,
                       int64_t deadline_ms);

/* Drop the connection; the next round begins with another endpoint. */
void client_disconnect(struct client *c);

/* Run one command. Returns EXIT_CODE_OK and a reply that is no error (caller
 * frees), REFUSED with the error reply in info, or another exit code. The wait
 * of a blocking command extends the deadline. */
int client_call(struct client *c, enum client_kind kind,
                const struct request *command, int64_t deadline_ms,
                redisReply **reply, struct err_info *info);
/* The same for MULTI, the encoded commands and EXEC, whose array is the reply.
 * They are at least one, and do not change the state of the connection. Unless
 * is_strict, the time to send them over a slow link extends the deadline. */
int client_call_transaction(struct client *c, struct bytes commands,
                            size_t n_commands, int64_t deadline_ms,
                            redisReply **reply, struct err_info *info);

#endif
