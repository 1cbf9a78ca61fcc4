/* A client of the cluster; see client.h. */
#include "cli/cluster/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/output/clock.h"
#include "cli/output/text.h"
#include "node/command/command.h"

void client_init(struct client *c, const struct endpoint_list *endpoints,
                 bool direct)
{
    memset(c, 0, sizeof(*c));
    c->endpoints = *endpoints;
    c->direct = direct;
}

void client_close(struct client *c)
{
    conn_close(&c->conn);
}

void client_disconnect(struct client *c)
{
    conn_close(&c->conn);
    c->first = (c->first + 1) % c->endpoints.n_items;
}

enum reply_class client_classify(const redisReply *reply)
{
    static const struct {
        const char *word;
        enum reply_class class;
    } rows[] = {
        {"CLUSTERDOWN", REPLY_NOT_NOW}, {"LOADING", REPLY_NOT_NOW},
        {"TRYAGAIN", REPLY_NOT_NOW},    {"MASTERDOWN", REPLY_NOT_NOW},
        {"MOVED", REPLY_NOT_NOW},       {"NOSPACE", REPLY_NO_SPACE},
        {"UNKNOWN", REPLY_UNKNOWN},
    };
    if (reply->type != REDIS_REPLY_ERROR) {
        return REPLY_FINE;
    }
    size_t size = strcspn(reply->str, " ");
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (size == strlen(rows[i].word) &&
            memcmp(reply->str, rows[i].word, size) == 0) {
            return rows[i].class;
        }
    }
    return REPLY_REFUSED;
}

enum client_kind client_kind_of(const char *command_name)
{
    const struct command *command = command_find(bytes_of(command_name));
    return command != NULL &&
                   (command->flags & (COMMAND_READ | COMMAND_REPORTS)) != 0
               ? CLIENT_READ
               : CLIENT_WRITE;
}

int client_open_node(struct conn *conn, struct endpoint *peer,
                     struct node_info *out, int64_t deadline_ms,
                     struct err_info *info)
{
    struct endpoint data;
    int rc = conn_open(conn, peer, deadline_ms, info);
    rc = rc == 0 ? conn_ask_info(conn, deadline_ms, out, info) : rc;
    if (rc != 0 || endpoint_parse(&data, out->data_address,
                                  strlen(out->data_address), NULL) != 0) {
        return rc;
    }
    conn_close(conn);
    *peer = data;
    rc = conn_open(conn, peer, deadline_ms, info);
    return rc == 0 ? conn_ask_info(conn, deadline_ms, out, info) : rc;
}

static int client_probe(struct conn *conn, const struct endpoint *peer,
                        struct node_info *out, int64_t deadline_ms,
                        struct err_info *info)
{
    int64_t limit = clock_now_ms() + CLIENT_PROBE_MS;
    limit = limit < deadline_ms ? limit : deadline_ms;
    struct endpoint reached = *peer;
    int rc = client_open_node(conn, &reached, out, limit, info);
    if (conn_is_open(conn) && conn->lacks_info) {
        info_parse(out, "");
        rc = 0;
    } else if (rc != 0) {
        conn_close(conn);
    }
    return rc;
}

void client_adopt(struct client *c, struct conn *conn,
                  const struct node_info *info)
{
    conn_close(&c->conn);
    c->conn = *conn;
    c->info = *info;
    conn->redis = NULL;
}

/* Connect to the leader that a follower names. *elsewhere is set if it is
 * unreachable at an address that is not an endpoint: waiting does not help. */
static bool client_follow(struct client *c, const struct node_info *follower,
                          int64_t deadline_ms, bool *elsewhere,
                          struct err_info *info)
{
    struct endpoint leader;
    struct node_info said;
    struct conn conn = {0};
    const char *address = follower->leader_address;
    if (endpoint_parse(&leader, address, strlen(address), NULL) != 0) {
        return false;
    }
    if (client_probe(&conn, &leader, &said, deadline_ms, info) != 0) {
        *elsewhere = !endpoint_list_has(&c->endpoints, &leader);
        return false;
    }
    if (said.role != INFO_ROLE_LEADER) {
        conn_close(&conn);
        return false;
    }
    client_adopt(c, &conn, &said);
    return true;
}

/* Try all endpoints once. Returns whether one is connected. If not, the code of
 * info is ERR_ACCESS if all that answered have refused access. */
static bool client_try_all(struct client *c, int64_t deadline_ms,
                           bool take_follower, struct err_info *info)
{
    bool asked_leader = false;
    bool found = false;
    bool admitted = false;
    struct err_info refusal = {0, ""};
    size_t n = c->endpoints.n_items;
    for (size_t i = 0; i < n && !found && !clock_interrupted(); i++) {
        size_t at = (c->first + i) % n;
        struct conn conn = {0};
        struct node_info said;
        char peer[ENDPOINT_TEXT_MAX];
        bool elsewhere = false;
        if (client_probe(&conn, &c->endpoints.items[at], &said, deadline_ms,
                         info) != 0) {
            refusal = info->code == ERR_ACCESS ? *info : refusal;
            continue;
        }
        admitted = true;
        endpoint_format(peer, &c->endpoints.items[at]);
        found = c->direct || said.role == INFO_ROLE_NONE ||
                said.role == INFO_ROLE_LEADER;
        if (!found && said.leader_id == 0) {
            err_set(info, ERR_AGAIN, "%s has no leader (%s, term %llu)", peer,
                    info_role_name(said.role), (unsigned long long)said.term);
        } else if (!found && said.role == INFO_ROLE_HALTED) {
            err_set(info, ERR_AGAIN, "%s has halted: %.300s", peer,
                    said.refusal);
        } else if (!found) {
            if (!asked_leader) {
                asked_leader = true;
                if (client_follow(c, &said, deadline_ms, &elsewhere, info)) {
                    conn_close(&conn);
                    return true;
                }
            }
            found = elsewhere || take_follower;
        }
        if (found) {
            c->first = at;
            client_adopt(c, &conn, &said);
        }
        conn_close(&conn);
    }
    if (!admitted && refusal.code != 0) {
        *info = refusal;
    } else {
        info->code = ERR_AGAIN;
    }
    return found;
}

void client_note_cause(struct err_info *info, const struct err_info *why,
                       int64_t deadline_ms)
{
    if (clock_now_ms() < deadline_ms || info->message[0] == '\0') {
        *info = *why;
    }
}

/* Select the database on a new connection. Returns an exit code. After a lost
 * connection it is OK: the next command notices. */
static int client_select(struct client *c, int64_t deadline_ms,
                         struct err_info *info)
{
    char number[TEXT_NUMBER_MAX];
    const char *args[] = {"SELECT", number};
    struct request command = {2, args, NULL};
    struct err_info why = {0, ""};
    redisReply *reply = NULL;
    bool sent;
    int code = EXIT_CODE_OK;
    if (c->db == 0) {
        return code;
    }
    (void)snprintf(number, sizeof(number), "%" PRIu64, c->db);
    if (conn_call(&c->conn, &command, deadline_ms, &reply, &sent, &why) != 0) {
        client_note_cause(info, &why, deadline_ms);
        conn_close(&c->conn);
        return code;
    }
    if (reply->type == REDIS_REPLY_ERROR) {
        err_escape(info->message, sizeof(info->message), reply->str,
                   reply->len);
        conn_close(&c->conn);
        code = EXIT_CODE_REFUSED;
    }
    freeReplyObject(reply);
    return code;
}

int client_connect(struct client *c, int64_t deadline_ms, struct err_info *info)
{
    int64_t begin_ms = clock_now_ms();
    while (!conn_is_open(&c->conn)) {
        struct err_info why = {0, ""};
        bool take_follower = clock_now_ms() >= begin_ms + CLIENT_GRACE_MS;
        if (clock_interrupted()) {
            err_set(info, ERR_STOPPED, "interrupted");
            return EXIT_CODE_INTERRUPTED;
        }
        if (client_try_all(c, deadline_ms, take_follower, &why)) {
            int code = client_select(c, deadline_ms, info);
            if (code != EXIT_CODE_OK) {
                return code;
            }
            continue;
        }
        if (why.code == ERR_ACCESS) {
            *info = why;
            return EXIT_CODE_REFUSED;
        }
        client_note_cause(info, &why, deadline_ms);
        c->first = (c->first + 1) % c->endpoints.n_items;
        if (clock_now_ms() >= deadline_ms) {
            return EXIT_CODE_UNREACHABLE;
        }
        clock_back_off(begin_ms, CLIENT_PAUSE_MS, deadline_ms);
    }
    return EXIT_CODE_OK;
}

bool client_may_send_once(const struct client *c)
{
    return c->uses_once &&
           (c->info.role != INFO_ROLE_NONE || c->conn.lacks_info);
}
