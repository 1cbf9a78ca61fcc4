/* A client of the cluster; see client.h. */
#include "cli/cluster/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/cluster/race.h"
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

/* A node that waits for its cluster reports an id of zeros. */
static bool has_cluster(const struct node_info *node)
{
    return node->cluster_id[strspn(node->cluster_id, "0")] != '\0';
}

static int client_probe(const struct client *c, struct conn *conn,
                        const struct endpoint *peer, struct node_info *out,
                        int64_t deadline_ms, struct err_info *info)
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
    } else if (has_cluster(&c->info) &&
               (has_cluster(out) || out->node_id == 0) &&
               strcmp(out->cluster_id, c->info.cluster_id) != 0) {
        conn_close(conn);
        rc = conn_fail(conn, ERR_CLUSTER, "another cluster answers at",
                       "to use it, start concordctl again", info);
    }
    if (rc == 0 && race_is_over()) { /* keep the connection of the winner */
        conn_close(conn);
        rc = conn_fail(conn, ERR_STOPPED, "no reply from", "interrupted", info);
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
static void client_follow(struct client *c, const struct node_info *follower,
                          int64_t deadline_ms, bool *elsewhere,
                          struct err_info *info)
{
    struct endpoint leader;
    struct node_info said;
    struct conn conn = {0};
    const char *address = follower->leader_address;
    if (endpoint_parse(&leader, address, strlen(address), NULL) != 0) {
        return;
    }
    if (client_probe(c, &conn, &leader, &said, deadline_ms, info) != 0) {
        *elsewhere = !endpoint_list_has(&c->endpoints, &leader);
    } else if (said.role == INFO_ROLE_LEADER) {
        client_adopt(c, &conn, &said);
    }
    conn_close(&conn);
}

/* One round over the endpoints. */
struct round {
    struct client *client;
    int64_t deadline_ms;
    bool takes_follower;
    bool is_admitted;        /* by any endpoint */
    uint64_t followed_id;    /* the leader that was last named and asked */
    size_t n_pending;        /* endpoints whose first try has not ended */
    struct err_info refusal; /* of access */
    struct err_info *info;
};

/* Connect the client to an endpoint or to its leader, if either is usable.
 * Returns whether the endpoint has answered. */
static bool try_endpoint(struct round *r, size_t at)
{
    struct client *c = r->client;
    struct conn conn = {0};
    struct node_info said;
    char peer[ENDPOINT_TEXT_MAX];
    bool is_usable = false, elsewhere = false;
    if (client_probe(c, &conn, &c->endpoints.items[at], &said, r->deadline_ms,
                     r->info) != 0) {
        r->refusal = r->info->code == ERR_ACCESS ? *r->info : r->refusal;
        return false;
    }
    r->is_admitted = true;
    endpoint_format(peer, &c->endpoints.items[at]);
    if (c->direct || said.role == INFO_ROLE_NONE ||
        said.role == INFO_ROLE_LEADER) {
        is_usable = true;
    } else if (said.leader_id == 0) {
        err_set(r->info, ERR_AGAIN, "%s has no leader (%s, term %llu)", peer,
                info_role_name(said.role), (unsigned long long)said.term);
    } else if (said.role == INFO_ROLE_HALTED) {
        err_set(r->info, ERR_AGAIN, "%s has halted: %.300s", peer,
                said.refusal);
    } else {
        if (said.leader_id != r->followed_id) {
            r->followed_id = said.leader_id;
            client_follow(c, &said, r->deadline_ms, &elsewhere, r->info);
        }
        is_usable = elsewhere || r->takes_follower;
    }
    if (is_usable && !conn_is_open(&c->conn)) {
        c->first = at;
        client_adopt(c, &conn, &said);
    }
    conn_close(&conn);
    return true;
}

/* A silent node keeps the round open. Ask the others again during that time,
 * because they may be electing its successor. */
static bool run_attempt(void *round, size_t index)
{
    struct round *r = round;
    struct client *c = r->client;
    size_t at = (c->first + index) % c->endpoints.n_items;
    r->n_pending++;
    bool answers = try_endpoint(r, at);
    r->n_pending--;
    int64_t next_ms = clock_now_ms() + CLIENT_PAUSE_MS;
    while (answers && r->n_pending > 0 && next_ms < r->deadline_ms &&
           !conn_is_open(&c->conn) && !race_is_over()) {
        if (clock_now_ms() < next_ms) {
            (void)race_poll(-1, 0, next_ms);
        } else {
            answers = try_endpoint(r, at);
            next_ms = clock_now_ms() + CLIENT_PAUSE_MS;
        }
    }
    return conn_is_open(&c->conn);
}

/* Try all endpoints. Returns whether one is connected. If not, the code of
 * info is ERR_ACCESS if all that answered have refused access. */
static bool client_try_all(struct client *c, int64_t deadline_ms,
                           bool take_follower, struct err_info *info)
{
    struct round r = {.client = c,
                      .deadline_ms = deadline_ms,
                      .takes_follower = take_follower,
                      .info = info};
    /* With `direct`, the user has chosen the node by the order. */
    bool found =
        race_run(c->endpoints.n_items,
                 c->direct ? CLIENT_PROBE_MS : RACE_DELAY_MS, run_attempt, &r);
    if (!r.is_admitted && r.refusal.code != 0) {
        *info = r.refusal;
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
