/* Operations on the nodes of a local cluster; see nodes.h. */
#include "cli/local/nodes.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "cli/cluster/wait.h"
#include "cli/local/password.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"
#include "cli/output/text.h"

void node_set_add(struct node_set *s, uint64_t node)
{
    s->bits[node / 64] |= UINT64_C(1) << (node % 64);
}

bool node_set_has(const struct node_set *s, uint64_t node)
{
    return (s->bits[node / 64] >> (node % 64) & 1) != 0;
}

bool node_set_is_empty(const struct node_set *s)
{
    return s->bits[0] == 0 && s->bits[1] == 0;
}

int local_open(const struct invocation *in, struct local *l, bool lock)
{
    struct err_info info;
    int rc = local_init(l, in->options.dir, &info);
    if (rc != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    /* Load first: locking creates the directory. */
    rc = local_load(l, &info);
    if (rc == 0 && lock) {
        rc = local_lock(l, &info);
    }
    if (rc != 0) {
        return verb_fail(rc == ERR_NOTFOUND ? EXIT_CODE_NOT_FOUND
                                            : EXIT_CODE_REFUSED,
                         "%s", info.message);
    }
    /* Nodes can be stopped without a login. */
    (void)local_password_use_linked(l, &info);
    return EXIT_CODE_OK;
}

int local_choose_node(const struct invocation *in, const struct local *l,
                      uint64_t *node)
{
    static struct cluster_view view; /* large */
    struct endpoint_list endpoints;
    struct err_info info = {0, ""};
    if (strcmp(in->args[0], "leader") != 0) {
        return text_parse_count(in->args[0], 1, l->config.n_nodes, node) == 0
                   ? EXIT_CODE_OK
                   : verb_fail(EXIT_CODE_USAGE,
                               "NODE must be a number from 1 to %" PRIu64
                               ", or leader",
                               l->config.n_nodes);
    }
    local_endpoints(l, &endpoints);
    int code =
        cluster_wait_leader(&endpoints, 0, verb_deadline_ms(in), &view, &info);
    if (code != EXIT_CODE_OK) {
        return verb_fail(code, "%s", info.message);
    }
    /* With plain ids, the replacement of node 2 has the id 102. */
    *node = (view.nodes[view.leader].info.node_id - 1) % 100 + 1;
    return *node >= 1 && *node <= l->config.n_nodes
               ? EXIT_CODE_OK
               : verb_fail(EXIT_CODE_REFUSED,
                           "the leader, node %" PRIu64
                           ", is not part of this local cluster",
                           *node);
}

struct node_set local_running(const struct local *l)
{
    struct node_set running = {{0, 0}};
    struct process p;
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        if (local_find(l, node, &p, NULL) == 0) {
            node_set_add(&running, node);
        }
    }
    return running;
}

/* Wait until the process has ended. False at the deadline. */
static bool wait_for_end(const struct process *p, int64_t deadline_ms)
{
    while (process_is_alive(p)) {
        if (clock_now_ms() >= deadline_ms || clock_interrupted()) {
            return false;
        }
        clock_pause(LOCAL_PROCESS_POLL_MS, deadline_ms);
    }
    return true;
}

int local_signal(const struct local *l, uint64_t node, int number)
{
    struct process p;
    struct err_info info;
    int64_t deadline = clock_now_ms() + LOCAL_KILL_WAIT_MS;
    int rc = local_find(l, node, &p, &info);
    if (rc == 0) {
        rc = process_signal(&p, number, &info);
    }
    if (rc != 0) {
        return verb_fail(rc == ERR_NOTFOUND ? EXIT_CODE_NOT_FOUND
                                            : EXIT_CODE_REFUSED,
                         "%s", info.message);
    }
    while (number == SIGKILL ? process_is_alive(&p)
                             : process_is_paused(&p) != (number == SIGSTOP)) {
        if (clock_now_ms() >= deadline) {
            return verb_fail(EXIT_CODE_REFUSED,
                             "process %d (%s) does not react to signal %d",
                             (int)p.pid, local_name(node), number);
        }
        clock_pause(LOCAL_PROCESS_POLL_MS, deadline);
    }
    return EXIT_CODE_OK;
}

int local_stop(const struct local *l, const struct node_set *which,
               int64_t deadline_ms)
{
    struct process p;
    struct err_info info;
    int code = EXIT_CODE_OK;
    for (uint64_t node = LOCAL_GATEWAY; node <= l->config.n_nodes; node++) {
        if (!node_set_has(which, node) || local_find(l, node, &p, &info) != 0) {
            continue;
        }
        if (process_signal(&p, SIGTERM, &info) != 0 &&
            info.code != ERR_NOTFOUND) {
            code = verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
        } else if (process_is_paused(&p)) {
            /* A stopped process handles SIGTERM only after SIGCONT. */
            (void)process_signal(&p, SIGCONT, &info);
        }
    }
    for (uint64_t node = LOCAL_GATEWAY; node <= l->config.n_nodes; node++) {
        if (!node_set_has(which, node) || local_find(l, node, &p, &info) != 0 ||
            wait_for_end(&p, deadline_ms)) {
            continue;
        }
        if (clock_interrupted()) {
            return verb_fail(EXIT_CODE_INTERRUPTED,
                             "interrupted; %s is still running",
                             local_name(node));
        }
        verb_fail(0, "%s (process %d) did not stop in time: sending SIGKILL",
                  local_name(node), (int)p.pid);
        int killed = local_signal(l, node, SIGKILL);
        code = killed != EXIT_CODE_OK ? killed : code;
    }
    return code;
}

/* Detects nodes that have ended: they cannot become healthy. */
struct alive_check {
    const struct local *local;
    struct node_set nodes;
    uint64_t ended; /* 0: none */
};

static bool check_alive(void *data, struct err_info *info)
{
    struct alive_check *check = data;
    struct process p;
    for (uint64_t node = 1; node <= check->local->config.n_nodes; node++) {
        if (node_set_has(&check->nodes, node) &&
            local_find(check->local, node, &p, NULL) != 0) {
            check->ended = node;
            err_set(info, ERR_STOPPED, "node %" PRIu64 " has stopped", node);
            return false;
        }
    }
    return true;
}

int local_wait_up(const struct invocation *in, const struct local *l,
                  const struct node_set *watched, uint64_t *leader_id)
{
    static struct cluster_view view; /* large */
    struct endpoint_list endpoints;
    struct err_info info = {0, ""};
    struct alive_check check = {l, *watched, 0};
    struct cluster_wait wait = {.endpoints = &endpoints,
                                .n_nodes = (size_t)l->config.n_nodes,
                                .deadline_ms = verb_deadline_ms(in),
                                .may_continue = check_alive,
                                .data = &check};
    local_endpoints(l, &endpoints);
    int code = cluster_wait_healthy(&wait, &view, &info);
    if (code == EXIT_CODE_OK) {
        *leader_id = view.nodes[view.leader].info.node_id;
        return code;
    }
    verb_fail(code,
              "cluster is not healthy: %s; 'concordctl local down' stops the "
              "nodes that are running",
              info.message);
    if (check.ended != 0) {
        local_print_log_end(l, check.ended, stderr);
    }
    return code;
}

/* The columns state, pid and address. */
static void list_process(struct listing *table, const struct local *l,
                         uint64_t node)
{
    struct process p;
    struct endpoint e = local_endpoint(l, node);
    char text[ENDPOINT_TEXT_MAX];
    if (local_find(l, node, &p, NULL) == 0) {
        listing_text(table, process_is_paused(&p) ? "paused" : "running");
        listing_number(table, (uint64_t)p.pid);
    } else {
        listing_text(table, "stopped");
        listing_none(table);
    }
    listing_text(table, endpoint_format(text, &e));
}

void local_print_nodes(const struct invocation *in, const struct local *l)
{
    static const struct column columns[] = {
        {"node_id", "ID", COLUMN_NUMBER},
        {"state", "STATE", COLUMN_TEXT},
        {"pid", "PID", COLUMN_NUMBER},
        {"address", "ADDRESS", COLUMN_TEXT},
        {"peer_port", "PEER PORT", COLUMN_NUMBER},
        {"data_dir", NULL, COLUMN_TEXT},
        {"log", NULL, COLUMN_TEXT},
        {0}};
    struct json_writer w = json_writer(stdout);
    struct listing table;
    char text[LOCAL_PATH_MAX + 64];
    listing_open(&table, &w, NULL, verb_wants_json(in), columns);
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        listing_number(&table, node);
        list_process(&table, l, node);
        listing_number(&table, l->config.peer_port + node - 1);
        listing_text(&table, local_path(l, node, "data", text));
        listing_text(&table, local_path(l, node, "log", text));
    }
    if (l->config.gateway_port != 0) {
        if (verb_wants_json(in)) {
            listing_none(&table);
        } else {
            listing_text(&table, "gateway");
        }
        list_process(&table, l, LOCAL_GATEWAY);
        listing_none(&table);
        listing_none(&table);
        listing_text(&table, local_path(l, LOCAL_GATEWAY, "log", text));
    }
    listing_close(&table);
}
