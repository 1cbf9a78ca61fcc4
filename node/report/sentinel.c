#include "node/report/sentinel.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/command/command.h"
#include "node/resp/resp.h"

static const struct cluster_node *get_leader(const struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++) {
        if (f->leader_id != 0 && f->nodes[i].id == f->leader_id &&
            f->nodes[i].client_address[0] != '\0') {
            return &f->nodes[i];
        }
    }
    return NULL;
}

static unsigned count_voters(const struct cluster_facts *f, bool connected)
{
    unsigned n = 0;

    for (unsigned i = 0; i < f->n; i++) {
        n += f->nodes[i].voter && (!connected || f->nodes[i].connected);
    }
    return n;
}

/* An empty node knows no members. */
static unsigned count_others(const struct cluster_facts *f)
{
    return f->n > 0 ? f->n - 1 : 0;
}

/* ---- ROLE ---- */

static void put_address(const char *text, bool port_is_text,
                        struct buffer *reply)
{
    struct address address;
    uint64_t port;

    cluster_split_address(text, &address, &port);
    resp_text(reply, address.host);
    if (port_is_text) {
        resp_text(reply, address.port);
    } else {
        resp_integer(reply, (int64_t)port);
    }
}

static void put_number(uint64_t n, struct buffer *reply)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, n);
    resp_text(reply, text);
}

void role_command(const struct cluster_facts *f, struct buffer *reply)
{
    const struct cluster_node *leader = get_leader(f);
    unsigned n = 0;

    if (f->face == FACE_SENTINEL) {
        resp_array(reply, 2);
        resp_text(reply, "sentinel");
        resp_array(reply, 1);
        resp_text(reply, f->name);
        return;
    }
    if (f->face == FACE_STANDALONE) {
        resp_array(reply, 3);
        resp_text(reply, "master");
        resp_integer(reply, (int64_t)f->applied_index);
        resp_array(reply, 0);
        return;
    }
    if (f->leader_id != f->self_id) {
        resp_array(reply, 5);
        resp_text(reply, "slave");
        put_address(leader != NULL ? leader->client_address : "", false, reply);
        resp_text(reply, leader != NULL ? "connected" : "connect");
        resp_integer(reply, (int64_t)f->applied_index);
        return;
    }
    for (unsigned i = 0; i < f->n; i++) {
        n += f->nodes[i].match > 0;
    }
    resp_array(reply, 3);
    resp_text(reply, "master");
    resp_integer(reply, (int64_t)f->applied_index);
    resp_array(reply, n);
    for (unsigned i = 0; i < f->n; i++) {
        if (f->nodes[i].match > 0) {
            resp_array(reply, 3);
            put_address(f->nodes[i].client_address, true, reply);
            put_number(f->nodes[i].match, reply);
        }
    }
}

/* ---- SENTINEL ---- */

static void put_pair(const char *name, const char *value, struct buffer *reply)
{
    resp_text(reply, name);
    resp_text(reply, value);
}

static void put_count(const char *name, uint64_t value, struct buffer *reply)
{
    resp_text(reply, name);
    put_number(value, reply);
}

enum instance { MASTER, REPLICA, SENTINEL };

/* The pairs that each instance has, and those of each kind. */
enum {
    COMMON_PAIRS = 11,
    MASTER_PAIRS = 9,
    REPLICA_PAIRS = 10,
    SENTINEL_PAIRS = 3
};

static bool is_up(const struct cluster_facts *f,
                  const struct cluster_node *node, enum instance kind)
{
    return kind == SENTINEL ? node->connected : cluster_node_serves(f, node);
}

/* Clients ignore instances that are "s_down" or "disconnected". The times of
 * pings are 0, because no node pings another as a Sentinel does. */
static void put_instance(const struct cluster_facts *f,
                         const struct cluster_node *node, enum instance kind,
                         struct buffer *reply)
{
    static const char *const roles[] = {"master", "slave", "sentinel"};
    char flags[40], id[CLUSTER_NODE_ID_SIZE];
    struct address address;
    uint64_t port;

    cluster_node_id(f, node->id, id);
    cluster_split_address(node->client_address, &address, &port);
    if (kind == SENTINEL) {
        cluster_shift_port(&address, f->sentinel_distance);
    }
    (void)snprintf(flags, sizeof flags, "%s%s%s", roles[kind],
                   is_up(f, node, kind) ? "" : ",s_down",
                   node->connected ? "" : ",disconnected");
    put_pair("name",
             kind == MASTER ? f->name
             : kind == SENTINEL && f->face == FACE_SENTINEL
                 ? id
                 : node->client_address,
             reply);
    put_pair("ip", address.host, reply);
    put_pair("port", address.port, reply);
    put_pair("runid", id, reply);
    put_pair("flags", flags, reply);
    put_count("link-pending-commands", 0, reply);
    put_count("link-refcount", 1, reply);
    put_count("last-ping-sent", 0, reply);
    put_count("last-ok-ping-reply", 0, reply);
    put_count("last-ping-reply", 0, reply);
    put_count("down-after-milliseconds", f->election_timeout_ms, reply);
    if (kind != SENTINEL) {
        put_count("info-refresh", 0, reply);
        put_pair("role-reported", roles[kind], reply);
        put_count("role-reported-time", 0, reply);
    }
}

static void master(const struct cluster_facts *f, struct buffer *reply)
{
    static const struct cluster_node unknown = {.client_address = ""};
    const struct cluster_node *leader = get_leader(f);

    resp_pairs(reply, f->resp3, COMMON_PAIRS + MASTER_PAIRS);
    put_instance(f, leader != NULL ? leader : &unknown, MASTER, reply);
    put_count("config-epoch", f->term, reply);
    put_count("num-slaves", count_others(f), reply);
    put_count("num-other-sentinels", count_others(f), reply);
    put_count("quorum", count_voters(f, false) / 2 + 1, reply);
    /* A failed election is repeated after this time at the latest. */
    put_count("failover-timeout", 2 * f->election_timeout_ms, reply);
    put_count("parallel-syncs", count_others(f), reply);
}

static void put_replica(const struct cluster_facts *f,
                        const struct cluster_node *node, struct buffer *reply)
{
    const struct cluster_node *leader = get_leader(f);
    struct address address;
    uint64_t port;

    cluster_split_address(leader != NULL ? leader->client_address : "",
                          &address, &port);
    resp_pairs(reply, f->resp3, COMMON_PAIRS + REPLICA_PAIRS);
    put_instance(f, node, REPLICA, reply);
    put_count("master-link-down-time", 0, reply);
    put_pair("master-link-status", is_up(f, node, REPLICA) ? "ok" : "err",
             reply);
    put_pair("master-host", leader != NULL ? address.host : "?", reply);
    put_count("master-port", port, reply);
    put_count("slave-priority", node->voter ? 100 : 0,
              reply); /* 0: never leads */
    put_count("slave-repl-offset",
              node->id == f->self_id ? f->applied_index : node->match, reply);
    put_count("replica-announced", 1, reply);
}

static void put_sentinel(const struct cluster_facts *f,
                         const struct cluster_node *node, struct buffer *reply)
{
    resp_pairs(reply, f->resp3, COMMON_PAIRS + SENTINEL_PAIRS);
    put_instance(f, node, SENTINEL, reply);
    put_count("last-hello-message", 0, reply);
    put_pair("voted-leader", "?", reply);
    put_count("voted-leader-epoch", 0, reply);
}

/* Other nodes: as replicas all but the leader, as Sentinels all but this one.
 * Those whose address is not known are omitted. */
static void others(const struct cluster_facts *f, bool replicas,
                   struct buffer *reply)
{
    uint64_t without = replicas ? f->leader_id : f->self_id;
    size_t n = 0;

    for (unsigned i = 0; i < f->n; i++) {
        n += f->nodes[i].id != without && f->nodes[i].client_address[0] != '\0';
    }
    resp_array(reply, n);
    for (unsigned i = 0; i < f->n; i++) {
        const struct cluster_node *node = &f->nodes[i];
        if (node->id != without && node->client_address[0] != '\0') {
            (replicas ? put_replica : put_sentinel)(f, node, reply);
        }
    }
}

void sentinel_info(const struct cluster_facts *f, struct buffer *text)
{
    const struct cluster_node *leader = get_leader(f);
    struct address address;
    uint64_t port;

    cluster_split_address(leader != NULL ? leader->client_address : "",
                          &address, &port);
    buffer_printf(
        text,
        "sentinel_masters:1\r\nsentinel_tilt:0\r\n"
        "sentinel_tilt_since_seconds:-1\r\n"
        "sentinel_running_scripts:0\r\n"
        "sentinel_scripts_queue_length:0\r\n"
        "sentinel_simulate_failure_flags:0\r\n"
        "master0:name=%s,status=%s,address=%s:%s,slaves=%u,"
        "sentinels=%u\r\n",
        f->name, leader != NULL && is_up(f, leader, MASTER) ? "ok" : "sdown",
        address.host, address.port, count_others(f), count_others(f) + 1);
}

static void ckquorum(const struct cluster_facts *f, struct buffer *reply)
{
    unsigned n = count_voters(f, true);

    if (n > count_voters(f, false) / 2) {
        buffer_printf(reply,
                      "+OK %u usable Sentinels. Quorum and failover "
                      "authorization can be reached\r\n",
                      n);
    } else {
        resp_errorf(reply,
                    "NOQUORUM %u usable Sentinels. Not enough available "
                    "Sentinels to reach the majority and authorize a failover",
                    n);
    }
}

static void help(struct buffer *reply)
{
    static const char *const lines[] = {
        "SENTINEL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CKQUORUM <master-name>",
        "    Check if a majority of the nodes is connected.",
        "FAILOVER <master-name>",
        "    Transfer the leadership to another node; only on a Sentinel port.",
        "GET-MASTER-ADDR-BY-NAME <master-name>",
        "    Return the address of the leader.",
        "MASTER <master-name>",
        "    Show the state of the leader.",
        "MASTERS",
        "    Show the same in a list. Its name is that of the cluster.",
        "MYID",
        "    Return the node id.",
        "REPLICAS <master-name>",
        "    Show the other nodes.",
        "SENTINELS <master-name>",
        "    Show the nodes without this one: each is a Sentinel.",
        "HELP",
        "    Prints this help.",
    };

    resp_lines(reply, lines, sizeof lines / sizeof *lines);
}

static bool is_cluster(const struct cluster_facts *f, struct bytes name)
{
    return bytes_is(name, f->name);
}

void sentinel_command(const struct cluster_facts *f, const struct bytes *argv,
                      struct buffer *reply)
{
    const struct cluster_node *leader = get_leader(f);
    char id[CLUSTER_NODE_ID_SIZE];

    if (command_is(argv[1], "MASTERS")) {
        resp_array(reply, 1);
        master(f, reply);
    } else if (command_is(argv[1], "MYID")) {
        cluster_node_id(f, f->self_id, id);
        resp_text(reply, id);
    } else if (command_is(argv[1], "HELP")) {
        help(reply);
    } else if (command_is(argv[1], "GET-MASTER-ADDR-BY-NAME")) {
        if (leader == NULL || !is_cluster(f, argv[2])) {
            resp_null_array(reply);
        } else {
            resp_array(reply, 2);
            put_address(leader->client_address, true, reply);
        }
    } else if (!is_cluster(f, argv[2])) {
        resp_error(reply, "ERR No such master with that name");
    } else if (command_is(argv[1], "MASTER")) {
        master(f, reply);
    } else if (command_is(argv[1], "SENTINELS")) {
        others(f, false, reply);
    } else if (command_is(argv[1], "CKQUORUM")) {
        ckquorum(f, reply);
    } else {
        others(f, true, reply);
    }
}
