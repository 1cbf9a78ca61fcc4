/* The verb local up: start a local cluster, or its stopped nodes.
 *
 * The directory and the ports are checked before anything is written. The lock
 * of the directory is released before the wait for a healthy cluster, so that a
 * node can be killed during that wait. */
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/output/clock.h"
#include "cli/local/gateway.h"
#include "cli/local/nodes.h"
#include "cli/local/password.h"
#include "util/byte.h"

enum {
    UP_NODES_DEFAULT = 3,
    UP_PORT_DEFAULT = 7001,
    UP_PEER_PORT_DEFAULT = 7101
};

/* Refuse a directory with other files. */
static int check_new_dir(const struct local *l)
{
    DIR *dir = opendir(l->dir);
    const struct dirent *entry;
    int code = EXIT_CODE_OK;
    if (dir == NULL && errno == ENOENT) {
        return EXIT_CODE_OK;
    }
    if (dir == NULL) {
        return verb_fail(EXIT_CODE_REFUSED, "cannot read %s: %s", l->dir,
                         strerror(errno));
    }
    while (code == EXIT_CODE_OK && (entry = readdir(dir)) != NULL) {
        if (strcmp(entry->d_name, ".") != 0 &&
            strcmp(entry->d_name, "..") != 0 &&
            strcmp(entry->d_name, "lock") != 0) {
            code =
                verb_fail(EXIT_CODE_REFUSED,
                          "%s contains '%s' but no cluster.conf; use an empty "
                          "--dir",
                          l->dir, entry->d_name);
        }
    }
    closedir(dir);
    return code;
}

static int check_all_ports(const struct local *l)
{
    struct err_info info;
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        if (local_check_ports(l, node, &info) != 0) {
            return verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
        }
    }
    return EXIT_CODE_OK;
}

/* Whether the ports of all nodes from a on overlap those from b on. */
static bool ranges_overlap(const struct local_config *c, uint64_t a, uint64_t b)
{
    return a < b + c->n_nodes && b < a + c->n_nodes;
}

/* Set *saved, one of the two optional ports. other: the second one, or 0. */
static int take_port(struct local *l, const char *option, uint64_t port,
                     uint64_t *saved, uint64_t other)
{
    const struct local_config *c = &l->config;
    if (port == 0 || port == *saved) {
        return EXIT_CODE_OK;
    }
    if (port + c->n_nodes - 1 > 65535 ||
        ranges_overlap(c, port, c->client_port) ||
        ranges_overlap(c, port, c->peer_port) ||
        (other != 0 && ranges_overlap(c, port, other))) {
        return verb_fail(EXIT_CODE_USAGE,
                         "the ports %" PRIu64 "+ overlap other ports of the "
                         "cluster, or exceed 65535; set another %s",
                         port, option);
    }
    struct node_set running = local_running(l);
    if (!node_set_is_empty(&running)) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "cannot change %s while nodes are running; "
                         "run 'concordctl local down' first",
                         option);
    }
    *saved = port;
    /* A port that is taken must not be saved. */
    return check_all_ports(l);
}

/* The words after "--" are saved in the files of a local cluster. */
static bool extra_has_password(const struct invocation *in)
{
    for (int i = 0; i < in->n_extra; i++) {
        const char *word = in->extra[i];
        struct bytes name = {(const uint8_t *)word, strcspn(word, "=")};
        size_t offset;
        if (bytes_is(name, "--password") || bytes_is(name, "--requirepass") ||
            err_find_password(word, strlen(word), &offset) > 0) {
            return true;
        }
    }
    return false;
}

/* Take the program and the node options from the command line. */
static int take_extra(const struct invocation *in, struct local_config *c)
{
    struct err_info info;
    /* The saved program may be gone, as a build is after an installation. */
    bool known = access(c->binary, X_OK) == 0 && in->options.binary == NULL;
    if (extra_has_password(in)) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "no option of a node takes a password; use --password-file");
    }
    if (!known &&
        local_find_binary(in->options.binary, c->binary, &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    if (in->n_extra > LOCAL_EXTRA_MAX) {
        return verb_fail(EXIT_CODE_USAGE, "more than %d words after --",
                         (int)LOCAL_EXTRA_MAX);
    }
    for (int i = 0; i < in->n_extra; i++) {
        if (strlen(in->extra[i]) >= LOCAL_EXTRA_BYTES_MAX ||
            strchr(in->extra[i], '\n') != NULL) {
            return verb_fail(EXIT_CODE_USAGE,
                             "word %d after -- is too long or has a newline",
                             i + 1);
        }
        strcpy(c->extra[i], in->extra[i]);
    }
    if (in->n_extra > 0) {
        c->n_extra = (size_t)in->n_extra;
    }
    return EXIT_CODE_OK;
}

static int configure_new(const struct invocation *in, struct local *l)
{
    const struct options *o = &in->options;
    struct local_config *c = &l->config;
    int code = check_new_dir(l);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    memset(c, 0, sizeof(*c));
    c->n_nodes = o->nodes > 0 ? o->nodes : UP_NODES_DEFAULT;
    c->client_port = o->port > 0 ? o->port : UP_PORT_DEFAULT;
    c->peer_port = o->peer_port > 0 ? o->peer_port : UP_PEER_PORT_DEFAULT;
    if (c->client_port + c->n_nodes - 1 > 65535 ||
        c->peer_port + c->n_nodes - 1 > 65535 ||
        ranges_overlap(c, c->client_port, c->peer_port)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "the ports %" PRIu64 "+ and %" PRIu64 "+ of %" PRIu64
                         " nodes overlap or exceed 65535; "
                         "set --port and --peer-port",
                         c->client_port, c->peer_port, c->n_nodes);
    }
    code = take_extra(in, c);
    return code == EXIT_CODE_OK ? check_all_ports(l) : code;
}

/* The number of nodes and their client and peer ports cannot change. */
static int configure_again(const struct invocation *in, struct local *l)
{
    const struct options *o = &in->options;
    const struct local_config *c = &l->config;
    if ((o->nodes > 0 && o->nodes != c->n_nodes) ||
        (o->port > 0 && o->port != c->client_port) ||
        (o->peer_port > 0 && o->peer_port != c->peer_port)) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "%s contains a cluster with --nodes %" PRIu64
                         " --port %" PRIu64 " --peer-port %" PRIu64
                         "; omit these options, or use another --dir",
                         l->dir, c->n_nodes, c->client_port, c->peer_port);
    }
    const struct local_config before = *c;
    struct node_set running = local_running(l);
    int code = take_extra(in, &l->config);
    bool differs =
        strcmp(before.binary, c->binary) != 0 || before.n_extra != c->n_extra;
    for (size_t i = 0; i < c->n_extra && !differs; i++) {
        differs = strcmp(before.extra[i], c->extra[i]) != 0;
    }
    if (code == EXIT_CODE_OK && differs && !node_set_is_empty(&running)) {
        verb_fail(0, "warning: running nodes keep their program and options "
                     "until 'concordctl local restart'");
    }
    return code;
}

/* Start the stopped nodes. On failure, stop those that were started. */
static int start_missing(const struct local *l, struct node_set *started)
{
    struct node_set running = local_running(l);
    struct err_info info;
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        if (!node_set_has(&running, node) &&
            local_check_ports(l, node, &info) != 0) {
            return verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
        }
    }
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        if (node_set_has(&running, node)) {
            continue;
        }
        if (local_start(l, node, &info) != 0) {
            verb_fail(EXIT_CODE_REFUSED, "node %" PRIu64 ": %s", node,
                      info.message);
            local_stop(l, started, clock_now_ms() + LOCAL_KILL_WAIT_MS);
            return EXIT_CODE_REFUSED;
        }
        node_set_add(started, node);
    }
    return EXIT_CODE_OK;
}

static void print_up(const struct invocation *in, const struct local *l,
                     const struct node_set *started, uint64_t leader_id)
{
    char text[ENDPOINT_TEXT_MAX];
    if (verb_wants_json(in)) {
        local_print_nodes(in, l);
        return;
    }
    printf("%" PRIu64 " nodes are running%s", l->config.n_nodes,
           node_set_is_empty(started) ? " already" : "");
    if (!in->options.no_wait) {
        printf(", node %" PRIu64 " leads", leader_id);
    }
    printf("; data and logs: %s\n", l->dir);
    if (l->config.http_port != 0) {
        printf("status page: http://" LOCAL_HOST ":%" PRIu64 "/\n",
               l->config.http_port);
    }
    if (l->config.gateway_port != 0) {
        printf("gateway for applications: redis://" LOCAL_HOST ":%" PRIu64 "\n",
               l->config.gateway_port);
    }
    printf("export CONCORDKV_ENDPOINTS=");
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        struct endpoint e = local_endpoint(l, node);
        printf("%s%s", node > 1 ? "," : "", endpoint_format(text, &e));
    }
    putchar('\n');
}

/* Load or make the configuration; for a new one also check the ports. */
static int configure(const struct invocation *in, struct local *l)
{
    struct err_info info;
    int rc = local_load(l, &info);
    if (rc != 0 && rc != ERR_NOTFOUND) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    int code = rc == 0 ? configure_again(in, l) : configure_new(in, l);
    struct local_config *c = &l->config;
    if (code == EXIT_CODE_OK) {
        code = take_port(l, "--http-port", in->options.http_port, &c->http_port,
                         c->sentinel_port);
    }
    if (code == EXIT_CODE_OK) {
        code = take_port(l, "--sentinel-port", in->options.sentinel_port,
                         &c->sentinel_port, c->http_port);
    }
    return code == EXIT_CODE_OK ? local_gateway_configure(in, l) : code;
}

/* While nodes run, their password stays as it is. */
static int take_password(const struct invocation *in, const struct local *l)
{
    struct node_set running = local_running(l);
    struct err_info info;
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        if (node_set_has(&running, node)) {
            (void)local_password_use_linked(l, &info);
            return local_password_check_node(l, node);
        }
    }
    return local_password_prepare(in, l);
}

/* Under the lock: write the configuration and start the stopped processes. */
static int bring_up(const struct invocation *in, struct local *l,
                    struct node_set *started)
{
    struct err_info info;
    int code = configure(in, l);
    /* All members are started here, and an empty node needs all the others. */
    if (l->config.n_nodes > 1) {
        (void)setenv("CONCORDKV_BOOTSTRAP_WAIT_MS", "0", 0);
    }
    if (code == EXIT_CODE_OK && local_create(l, &info) != 0) {
        code = verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    code = code == EXIT_CODE_OK ? take_password(in, l) : code;
    code = code == EXIT_CODE_OK ? start_missing(l, started) : code;
    return code == EXIT_CODE_OK ? local_gateway_start(in, l) : code;
}

int verb_local_up(const struct invocation *in)
{
    static struct local l; /* large */
    struct node_set started = {{0, 0}};
    struct node_set all = {{0, 0}};
    struct err_info info;
    uint64_t leader_id = 0;
    if (local_init(&l, in->options.dir, &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    /* Also before locking, which creates the directory. */
    int code = configure(in, &l);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (local_lock(&l, &info) != 0) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    code = bring_up(in, &l, &started);
    local_unlock(&l);
    for (uint64_t node = 1; node <= l.config.n_nodes; node++) {
        node_set_add(&all, node);
    }
    if (code == EXIT_CODE_OK && !in->options.no_wait) {
        code = local_wait_up(in, &l, &all, &leader_id);
    }
    if (code != EXIT_CODE_OK) {
        return code;
    }
    print_up(in, &l, &started, leader_id);
    return verb_finish(code);
}
