/* `concordctl grow`: move the data of a service (grow_check.h) to a cluster of
 * new nodes.
 *
 * After the checks, it adds the nodes as learners, and waits until all have the
 * data. Only then does it promote them, so that the service never depends on a
 * node that is still copying. The service's own node then gives up its vote,
 * but stays a member, and so keeps serving its clients. Last, the verb records
 * the move in a file; dropin/growth.h describes what the next start does with
 * the record.
 *
 * Each step is skipped or harmless if it was done, so the verb can be
 * repeated. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cluster/credentials.h"
#include "cli/cluster/grow_check.h"
#include "cli/cluster/member_change.h"
#include "cli/cluster/wait.h"
#include "cli/output/clock.h"
#include "cli/output/progress.h"
#include "util/file.h"
#include "util/growth_record.h"

enum {
    NODES_MIN = 3,
    NODES_MAX = CLUSTER_MEMBERS_MAX - 1,
    START_MS = 30000, /* without --timeout, for containers that just started */
    DEMOTE_TRIES = 10
};

struct growth {
    struct member_call call;
    struct grow_node service, nodes[NODES_MAX];
    size_t n_nodes;
    struct progress progress;
    bool has_reported; /* a node that does not answer during the copy */
};

/* ---- checks ---- */

static int refuse(void)
{
    return clock_interrupted() ? EXIT_CODE_INTERRUPTED : EXIT_CODE_REFUSED;
}

/* A gateway uses the address that a node advertises. */
static int check_advertised(const struct grow_node *n,
                            const struct grow_node *service,
                            struct err_info *info)
{
    char address[INFO_TEXT_MAX];
    struct grow_node same = {0};
    struct err_info cause = {0, "another node answers there"};

    info_text(n->fields->str, "advertise_client", address, sizeof address);
    int rc = endpoint_parse(&same.endpoint, address, strlen(address), &cause);
    rc = rc != 0 ? rc : grow_node_ask(&same, service, &cause);
    grow_node_close(&same);
    return rc == 0 && same.info.node_id == n->info.node_id
               ? 0
               : err_set(info, rc == ERR_AGAIN ? rc : ERR_INVALID,
                         "%s advertises %s; correct its "
                         "CONCORDKV_ADVERTISE_CLIENT: %.200s",
                         n->address, address, cause.message);
}

/* The node must be a member, or the service's node must list it as waiting. */
static int check_contact(const struct grow_node *n, const struct members *m,
                         struct err_info *info)
{
    uint64_t id = n->info.node_id;
    const struct member *member = members_find(m, id);

    if (n->info.role != INFO_ROLE_WAITING && member != NULL) {
        return 0;
    }
    if (members_only_waiting(m, id) == NULL) {
        return err_set(info, ERR_AGAIN,
                       "%s does not reach this service's peer port; check its "
                       "CONCORDKV_JOIN and its server log",
                       n->address);
    }
    return member == NULL || member_is_unreached(member)
               ? 0
               : err_set(info, ERR_INVALID,
                         "%s has lost its data; run 'concordctl member remove "
                         "%" PRIu64 "', and repeat this command",
                         n->address, id);
}

static const struct grow_node *find_node(const struct growth *g, uint64_t id)
{
    for (size_t i = 0; i < g->n_nodes; i++) {
        if (g->nodes[i].info.node_id == id) {
            return &g->nodes[i];
        }
    }
    return NULL;
}

static int check_nodes(struct growth *g, struct err_info *info)
{
    const struct members *m = &g->call.members;
    int rc = 0;

    for (struct grow_node *n = g->nodes; n < g->nodes + g->n_nodes; n++) {
        if ((rc = grow_node_ask(n, &g->service, info)) != 0 ||
            (rc = grow_check_node(n, &g->service, info)) != 0 ||
            (rc = check_advertised(n, &g->service, info)) != 0) {
            return rc;
        }
        if (find_node(g, n->info.node_id) != n) {
            return err_set(info, ERR_INVALID,
                           "%s and %s have the same id; name each node once, "
                           "and give each its own CONCORDKV_ID",
                           find_node(g, n->info.node_id)->address, n->address);
        }
    }
    for (const struct member *at = m->items; at < m->items + m->n_items; at++) {
        if (!member_is_waiting(at) && at->id != g->service.info.node_id &&
            find_node(g, at->id) == NULL) {
            return err_set(info, ERR_INVALID,
                           "node %" PRIu64 " is a member too; name it, or run "
                           "'concordctl member remove %" PRIu64 "'",
                           at->id, at->id);
        }
    }
    for (size_t i = 0; rc == 0 && i < g->n_nodes; i++) {
        rc = check_contact(&g->nodes[i], m, info);
    }
    return rc;
}

/* After the restart of the service, the endpoints are the new nodes. */
static int check_finished(struct growth *g, struct err_info *info)
{
    for (struct grow_node *n = g->nodes; n < g->nodes + g->n_nodes; n++) {
        int rc = grow_node_ask(n, NULL, info);
        if (rc != 0) {
            return rc;
        }
        if (strcmp(n->info.cluster_id, g->service.info.cluster_id) != 0 ||
            (n->info.role != INFO_ROLE_LEADER &&
             n->info.role != INFO_ROLE_FOLLOWER)) {
            return err_set(info, ERR_INVALID,
                           "%s is not the node of the image that replaces "
                           "Redis; use 'concordctl member add' for its cluster",
                           g->service.address);
        }
    }
    return 0;
}

/* Errors: ERR_INVALID and ERR_ACCESS; any other may be temporary. */
static int check_once(struct growth *g, struct err_info *info)
{
    struct member_call *c = &g->call;
    int rc = grow_node_ask(&g->service, NULL, info);

    if (rc != 0 || !grow_is_dropin_node(g->service.config)) {
        return rc != 0 ? rc : check_finished(g, info);
    }
    if (grow_check_service(&g->service, info) != 0) {
        return ERR_INVALID;
    }
    return members_ask(&c->in->endpoints, clock_now_ms() + MEMBERS_FIND_MS,
                       &c->view, &c->members, info) == EXIT_CODE_OK
               ? check_nodes(g, info)
               : ERR_AGAIN;
}

static int check(struct growth *g)
{
    struct member_call *c = &g->call;
    int64_t begin = clock_now_ms();
    int64_t limit =
        c->in->options.timeout_ms != 0 ? c->deadline_ms : begin + START_MS;
    bool has_reported = false;
    int rc;

    while ((rc = check_once(g, &c->info)) != 0) {
        if (rc == ERR_INVALID || rc == ERR_ACCESS || clock_now_ms() >= limit ||
            clock_interrupted()) {
            return refuse();
        }
        if (!has_reported && clock_now_ms() - begin >= MEMBERS_FIND_MS) {
            has_reported = true;
            verb_fail(0, "waiting: %s", c->info.message);
        }
        clock_pause(CLUSTER_POLL_MS, limit);
    }
    return EXIT_CODE_OK;
}

/* ---- steps ---- */

static int add_nodes(struct growth *g)
{
    struct member_call *c = &g->call;
    int code = EXIT_CODE_OK;

    for (size_t i = 0; code == EXIT_CODE_OK && i < g->n_nodes; i++) {
        const struct grow_node *n = &g->nodes[i];
        const struct member *waiting =
            members_only_waiting(&c->members, n->info.node_id);

        if (waiting != NULL) {
            progress_note(&g->progress, "adding %s", n->address);
            code = member_call_add(c, waiting);
        }
    }
    return code;
}

/* Show the keys that the slowest node has, estimated while it is fetching a
 * snapshot. */
static bool show_copy(void *growth, struct err_info *info)
{
    struct growth *g = growth;
    const struct cluster_view *view = &g->call.view;
    uint64_t all = g->service.info.keys, least = all;
    (void)info;

    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct node_info *n = &view->nodes[i].info;
        uint64_t keys = n->install_total > 0 ? n->install_done * 100 /
                                                   n->install_total * all / 100
                                             : n->keys;

        least = keys < least ? keys : least;
        if (!view->nodes[i].reachable && !g->has_reported) {
            g->has_reported = true;
            progress_note(&g->progress, "waiting: %s",
                          view->nodes[i].error.message);
        }
    }
    g->progress.total = all;
    g->progress.done = g->progress.n_items = least;
    progress_update(&g->progress, clock_now_ms());
    return true;
}

static int wait_for_copies(struct growth *g)
{
    struct member_call *c = &g->call;
    const struct cluster_wait wait = {.endpoints = &c->in->endpoints,
                                      .n_nodes = 1 + g->n_nodes,
                                      .deadline_ms = c->deadline_ms,
                                      .may_continue = show_copy,
                                      .data = g};

    progress_note(&g->progress, "copying %" PRIu64 " keys",
                  g->service.info.keys);
    int code = cluster_wait_healthy(&wait, &c->view, &c->info);
    progress_finish(&g->progress);
    return code;
}

static int promote_nodes(struct growth *g)
{
    int code = EXIT_CODE_OK;

    for (size_t i = 0; code == EXIT_CODE_OK && i < g->n_nodes; i++) {
        progress_note(&g->progress, "promoting %s", g->nodes[i].address);
        code = member_call_promote(&g->call, g->nodes[i].info.node_id);
    }
    return code;
}

/* A transfer can fail, and the node can be elected again. */
static int demote_service(struct growth *g)
{
    struct member_call *c = &g->call;
    uint64_t id = g->service.info.node_id;
    int code = EXIT_CODE_REFUSED;

    progress_note(&g->progress, "handing over to the new nodes");
    for (int i = 0; code == EXIT_CODE_REFUSED && i < DEMOTE_TRIES; i++) {
        clock_pause(i * CLUSTER_POLL_MS, c->deadline_ms);
        code = member_call_ask(c, NULL);
        if (code == EXIT_CODE_OK && c->members.leader_id == id) {
            member_call_transfer(c);
        }
        if (code == EXIT_CODE_OK) {
            code = member_call_change(c, "DEMOTE", id, NULL);
        }
    }
    return code;
}

/* ---- the record ---- */

/* Add the file of an option or its variable, as an absolute path. */
static void print_path(FILE *out, const char *variable, const char *option)
{
    const char *path = option != NULL ? option : getenv(variable);
    char dir[FILE_PATH_MAX] = "";

    if (path != NULL && path[0] != '\0') {
        bool is_relative = path[0] != '/' && getcwd(dir, sizeof dir) != NULL;

        fprintf(out, "%s=%s%s%s\n", variable, is_relative ? dir : "",
                is_relative ? "/" : "", path);
    }
}

/* The gateway gets the TLS settings with which the checks have passed. */
static void print_record(const struct growth *g, FILE *out)
{
    const struct options *o = &g->call.in->options;
    const struct credentials *own = credentials_get();

    fprintf(out, GROWTH_CLUSTER_ID "=%s\n" GROWTH_ENDPOINTS "=",
            g->service.info.cluster_id);
    for (size_t i = 0; i < g->n_nodes; i++) {
        fprintf(out, "%s%c", g->nodes[i].address,
                i + 1 < g->n_nodes ? ',' : '\n');
    }
    if (own->tls != NULL) {
        fputs(GROWTH_TLS "=yes\n", out);
        print_path(out, GROWTH_CACERT, o->cacert);
        print_path(out, GROWTH_CERT, o->cert);
        print_path(out, GROWTH_KEY, o->key);
    }
    if (own->tls_name != NULL) {
        fprintf(out, GROWTH_TLS_NAME "=%s\n", own->tls_name);
    }
}

static int write_record(struct growth *g)
{
    char path[FILE_PATH_MAX + sizeof GROWTH_RECORD_SUFFIX], *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    int rc = ERR_NOMEM;

    progress_note(&g->progress, "recording the move");
    (void)snprintf(path, sizeof path, "%s" GROWTH_RECORD_SUFFIX,
                   grow_option(g->service.config, "data-dir"));
    if (out != NULL) {
        print_record(g, out);
        rc = fclose(out) == 0 ? file_replace(path, text, size) : rc;
    }
    free(text);
    /* This may run as root, and the service as another user. */
    rc = rc == 0 && chmod(path, 0644) != 0 ? ERR_ACCESS : rc;
    if (rc != 0) {
        err_set(&g->call.info, rc,
                "cannot write %s: %s; correct that, and repeat this command",
                path, err_text(rc));
    }
    return rc == 0 ? EXIT_CODE_OK : EXIT_CODE_REFUSED;
}

/* ---- the verb ---- */

static int move(struct growth *g)
{
    static int (*const steps[])(struct growth *g) = {
        add_nodes, wait_for_copies, promote_nodes, demote_service,
        write_record};
    int code = EXIT_CODE_OK;

    for (size_t i = 0; i < g->n_nodes; i++) {
        grow_warn_of_limits(&g->nodes[i], &g->service);
    }
    progress_init(&g->progress, stderr, "copying", "keys", clock_now_ms());
    for (size_t i = 0; code == EXIT_CODE_OK && i < sizeof steps / sizeof *steps;
         i++) {
        code = steps[i](g);
    }
    return code;
}

static void print_result(const struct growth *g, bool needs_restart)
{
    if (verb_wants_json(g->call.in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_uint(&w, "voters", g->n_nodes);
        json_bool(&w, "needs_restart", needs_restart);
        json_close(&w, '}');
    } else if (needs_restart) {
        printf("%zu nodes have the data; restart this service, which makes it "
               "their gateway\n",
               g->n_nodes);
    } else {
        puts("these nodes are the cluster already");
    }
}

int verb_grow(const struct invocation *in)
{
    static struct growth g; /* too large for the stack */
    static struct endpoint_list named;
    struct err_info info;

    if (endpoint_list_parse(&named, in->args[0], &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    if (named.n_items < NODES_MIN || named.n_items > NODES_MAX) {
        return verb_fail(EXIT_CODE_USAGE,
                         "name %d to %d nodes, as in kv1:6379,kv2:6379,"
                         "kv3:6379; fewer cannot survive a failure",
                         NODES_MIN, NODES_MAX);
    }
    memset(&g, 0, sizeof g);
    member_call_init(&g.call, in);
    g.service.endpoint = in->endpoints.items[0];
    for (; g.n_nodes < named.n_items; g.n_nodes++) {
        g.nodes[g.n_nodes].endpoint = named.items[g.n_nodes];
    }
    int code = check(&g);
    bool moves = code == EXIT_CODE_OK && grow_is_dropin_node(g.service.config);
    code = moves ? move(&g) : code;
    if (code == EXIT_CODE_OK) {
        print_result(&g, moves);
    }
    grow_node_close(&g.service);
    for (size_t i = 0; i < g.n_nodes; i++) {
        grow_node_close(&g.nodes[i]);
    }
    return member_call_finish(&g.call, code);
}
