#include "bench/cluster/target.h"

#include <inttypes.h>
#include <string.h>

#include "bench/cluster/live.h"
#include "cli/cluster/client.h"
#include "cli/cluster/conn_names.h"
#include "cli/cluster/credentials.h"
#include "cli/output/clock.h"

enum {
    GREETING_MS = 3000, /* time limit for connecting to one node */
    DELETE_KEYS = 500,  /* the number of keys in one DEL */
    DELETE_MS = 10000   /* time limit for one DEL, including its retries */
};

/* Send a command that the server may refuse. If the user may not call the
 * command, or the server does not have it, *reply is NULL. Errors: as
 * conn_call; ERR_ACCESS. */
static int try_call(struct conn *c, const char **args, int n_args,
                    redisReply **reply, struct err_info *info)
{
    struct request command = {n_args, args, NULL};
    bool sent;
    int rc = conn_call(c, &command, clock_now_ms() + GREETING_MS, reply, &sent,
                       info);
    if (rc != 0 || (*reply)->type != REDIS_REPLY_ERROR) {
        return rc;
    }
    rc = conn_fail_reply(c, 0, "refused by", *reply, info);
    rc = strncmp((*reply)->str, "NOPERM ", 7) == 0 ? 0 : rc;
    freeReplyObject(*reply);
    *reply = NULL;
    return rc;
}

static int select_db(struct conn *c, uint64_t db, struct err_info *info)
{
    char number[24];
    redisReply *reply;
    (void)snprintf(number, sizeof number, "%" PRIu64, db);
    int rc = try_call(c, (const char *[]){"SELECT", number}, 2, &reply, info);
    if (rc == 0 && reply == NULL) {
        die("cannot select database %s: %s", number, info->message);
    }
    freeReplyObject(reply);
    return rc;
}

static int find_question(struct conn *c, enum monitor_question *question,
                         struct err_info *info)
{
    struct node_info node = {0};
    redisReply *reply;
    int rc = try_call(c, (const char *[]){"INFO", "raft"}, 2, &reply, info);
    if (reply != NULL && reply->type == REDIS_REPLY_STRING) {
        info_parse(&node, reply->str);
    }
    freeReplyObject(reply);
    if (info_has(&node, INFO_term)) {
        *question = MONITOR_INFO;
    } else if (rc == 0 && *question == MONITOR_NOTHING) {
        rc = try_call(c, (const char *[]){"ROLE"}, 1, &reply, info);
        *question = reply != NULL ? MONITOR_ROLE : MONITOR_NOTHING;
        freeReplyObject(reply);
    }
    return rc;
}

/* What the endpoints have answered so far. */
struct greeting {
    struct monitor_servers servers;
    size_t n_primaries, n_replicas;  /* of Redis */
    char run_id[INFO_TEXT_MAX];      /* of the last primary */
    char primary[2 * INFO_TEXT_MAX]; /* that a replica names; escaped */
};

static bool has_value(const char *info, const char *name, const char *value)
{
    char text[INFO_WORD_MAX];
    return strcmp(info_text(info, name, text, sizeof text), value) == 0;
}

/* Since 8.0, Valkey calls this field server_mode. */
static bool has_mode(const char *info, const char *mode)
{
    return has_value(info, "redis_mode", mode) ||
           has_value(info, "server_mode", mode);
}

static void take_redis(struct greeting *g, const struct endpoint *node,
                       const char *info)
{
    char host[INFO_TEXT_MAX], port[8], address[sizeof host + sizeof port];
    char id[sizeof g->run_id] = "";
    if (has_mode(info, "sentinel")) {
        die("%s:%u is a Sentinel, which has no data; give the addresses of the "
            "primary and its replicas",
            node->host, (unsigned)node->port);
    }
    if (has_mode(info, "cluster")) {
        die("%s:%u is a node of a Redis Cluster, whose redirections the "
            "benchmark does not follow; give a server without cluster mode",
            node->host, (unsigned)node->port);
    }
    /* Several proxies can lead to one primary. */
    if (has_value(info, "role", "master") &&
        strcmp(info_text(info, "run_id", id, sizeof id), g->run_id) != 0) {
        g->n_primaries++;
        memcpy(g->run_id, id, sizeof id);
    }
    if (has_value(info, "role", "slave")) {
        g->n_replicas++;
        (void)snprintf(address, sizeof address, "%s:%s",
                       info_text(info, "master_host", host, sizeof host),
                       info_text(info, "master_port", port, sizeof port));
        err_escape(g->primary, sizeof g->primary, address, strlen(address));
    }
}

static int identify(struct conn *c, const struct endpoint *node,
                    struct greeting *g, struct err_info *info)
{
    redisReply *reply = NULL;
    int rc = try_call(c, (const char *[]){"INFO"}, 1, &reply, info);
    if (reply != NULL && reply->type == REDIS_REPLY_STRING) {
        g->servers.has_info = true;
        if (!has_value(reply->str, "server_name", "concordkv")) {
            take_redis(g, node, reply->str);
        }
    }
    freeReplyObject(reply);
    return rc == 0 ? find_question(c, &g->servers.question, info) : rc;
}

/* A replica of Redis refuses writes and has stale data, which is no fault. */
static void check_roles(struct run_options *o, const struct greeting *g)
{
    if (g->n_replicas == o->nodes.n_items) {
        die("each endpoint is a replica; also give the primary, %s",
            g->primary);
    }
    if (g->n_replicas > 0 && o->no_watch) {
        die("--no-watch cannot be used with a replica; give only the primary");
    }
    o->load.leader_only |= g->n_replicas > 0;
    if (g->n_primaries > 1) {
        die("%zu endpoints are primaries; give one primary and its replicas",
            g->n_primaries);
    }
    if (!g->servers.has_info) {
        live_note("warning: without INFO, the evictions and replicas of a "
                  "Redis count as its faults; allow this user +info");
    }
}

static bool greet(const struct run_options *o, struct endpoint *node,
                  struct greeting *g, struct err_info *info)
{
    struct conn c;
    struct node_info said;
    int rc =
        client_open_node(&c, node, &said, clock_now_ms() + GREETING_MS, info);
    /* Also continue if the connection works and the server has only refused
     * INFO. */
    if (rc == 0 || (conn_is_open(&c) && (c.lacks_info || rc == ERR_PROTOCOL))) {
        rc = identify(&c, node, g, info);
    }
    if (rc == 0 && o->db != 0) {
        rc = select_db(&c, o->db, info);
    }
    conn_close(&c);
    if (rc == ERR_ACCESS || clock_interrupted()) {
        die("%s", clock_interrupted() ? "interrupted" : info->message);
    }
    return rc == 0;
}

/* Send PING to the gateway, and exit if that fails. A wrong address, login or
 * TLS setting is then reported at once, instead of stalling the load. */
static void greet_gateway(const struct run_options *o, int64_t deadline_ms)
{
    struct conn c = {0};
    struct err_info info;
    redisReply *reply = NULL;
    struct credentials own = *credentials_get();
    own.tls = o->is_gateway_plain ? NULL : own.tls;
    int rc = conn_open_as(&c, &o->gateway.items[0], &own, deadline_ms, &info);
    if (rc == 0) {
        rc = try_call(&c, (const char *[]){"PING"}, 1, &reply, &info);
    }
    freeReplyObject(reply);
    conn_close(&c);
    if (rc != 0) {
        die("cannot use the gateway: %s%s", info.message,
            own.tls != NULL
                ? "; if it has no TLS, use --gateway redis://HOST:PORT"
                : "");
    }
}

struct monitor_servers target_greet(struct run_options *o)
{
    /* Static, because it is too large for the stack. */
    static struct err_info errors[ENDPOINT_LIST_MAX];
    int64_t deadline_ms =
        clock_now_ms() + (int64_t)(o->load.timeout_ns / NS_PER_MS);
    struct greeting g;
    bool answers[ENDPOINT_LIST_MAX] = {false}, any = false;
    (void)conn_names_prepare(&o->nodes, deadline_ms, &errors[0]);
    do {
        g = (struct greeting){0};
        for (size_t i = 0; i < o->nodes.n_items; i++) {
            answers[i] = greet(o, &o->nodes.items[i], &g, &errors[i]);
            any |= answers[i];
        }
        clock_pause(any ? 0 : CLIENT_PAUSE_MS, deadline_ms);
    } while (!any && clock_now_ms() < deadline_ms);
    if (!any) {
        die("no node answers: %s", errors[0].message);
    }
    for (size_t i = 0; i < o->nodes.n_items; i++) {
        if (!answers[i]) {
            live_note("warning: %s", errors[i].message);
        }
    }
    check_roles(o, &g);
    if (o->load.has_gateway) {
        greet_gateway(o, clock_now_ms() + GREETING_MS);
    }
    return g.servers;
}

static void ask_setup(const struct endpoint *node, struct setup *s,
                      struct setup_node *out, struct usage *u,
                      unsigned position)
{
    redisReply *facts = NULL, *config = NULL;
    struct conn c = {0};
    struct err_info info = {0, "the reply to INFO is no text"};
    if (conn_open(&c, node, clock_now_ms() + GREETING_MS, &info) == 0 &&
        try_call(&c, (const char *[]){"INFO"}, 1, &facts, &info) == 0 &&
        facts != NULL && facts->type == REDIS_REPLY_STRING) {
        usage_take(u, position, facts->str, now_ns());
        (void)try_call(&c, (const char *[]){"CONFIG", "GET", "*"}, 3, &config,
                       &info);
        setup_take(s, out, facts->str, config);
    } else {
        live_note("warning: the options of a node are unknown: %s",
                  info.message);
    }
    freeReplyObject(facts);
    freeReplyObject(config);
    conn_close(&c);
}

void target_ask_setup(const struct run_options *o, struct setup *s,
                      enum setup_time time, struct usage *u)
{
    for (unsigned i = 0; i < o->nodes.n_items; i++) {
        struct setup_node *n = &s->nodes[time][i];
        ask_setup(&o->nodes.items[i], s, n, u, i);
        if (n->id == 0 && n->server[0] != '\0') {
            n->id = i + 1;
        }
    }
}

bool target_delete_keys(const struct run_options *o, int leader)
{
    /* Static, because it is too large for the stack. */
    static struct client client;
    static struct endpoint_list nodes;
    static char names[DELETE_KEYS][KEY_NAME_MAX];
    const char *args[1 + DELETE_KEYS] = {"DEL"};
    uint32_t n_keys = load_count_keys(&o->load), next = 0;
    struct err_info info = {0, ""};
    int code = EXIT_CODE_OK;
    /* Clear the Ctrl-C that may have ended the load, so that only a second one
     * stops the deletion. */
    (void)clock_take_interrupt();
    nodes = o->nodes;
    if (leader > 0) {
        nodes.items[0] = o->nodes.items[leader];
        nodes.items[leader] = o->nodes.items[0];
    }
    client_init(&client, &nodes, false);
    client.db = o->db;
    while (code == EXIT_CODE_OK && next < n_keys) {
        struct request command = {1, args, NULL};
        redisReply *reply = NULL;
        for (int i = 0; i < DELETE_KEYS && next < n_keys; i++) {
            key_name(names[i], load_key_at(&o->load, next++));
            args[command.n_args++] = names[i];
        }
        /* Send DEL as CLIENT_READ, so that it is retried after a failure:
         * repeating it does no harm. */
        code = client_call(&client, CLIENT_READ, &command,
                           clock_now_ms() + DELETE_MS, &reply, &info);
        freeReplyObject(reply);
    }
    client_close(&client);
    if (code != EXIT_CODE_OK) {
        live_note("concordkv-bench: cannot delete the keys %s*: %s",
                  key_get_prefix(), info.message);
    }
    return code == EXIT_CODE_OK;
}
