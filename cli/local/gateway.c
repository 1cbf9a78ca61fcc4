/* Starts and stops the gateway of a local cluster; see gateway.h. */
#include "cli/local/gateway.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/conn.h"
#include "cli/cluster/credentials.h"
#include "cli/local/nodes.h"
#include "cli/output/clock.h"

enum { ADDRESS_MAX = sizeof LOCAL_HOST ":65535," };

static bool is_running(const struct local *l)
{
    struct process p;

    return local_find(l, LOCAL_GATEWAY, &p, NULL) == 0;
}

/* out has LOCAL_PATH_MAX + 64 bytes. */
static char *program_of(const struct local *l, char *out)
{
    const char *slash = strrchr(l->config.binary, '/');

    (void)snprintf(out, LOCAL_PATH_MAX + 64, "%.*s/concordkv-gateway",
                   slash == NULL ? 0 : (int)(slash - l->config.binary),
                   l->config.binary);
    return out;
}

/* Check that a gateway can start on this port. */
static int check(const struct local *l, uint64_t port)
{
    char program[LOCAL_PATH_MAX + 64];

    if (access(program_of(l, program), X_OK) != 0) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "%s is missing; install the package concordkv-gateway",
                         program);
    }
    return local_port_is_free(port)
               ? EXIT_CODE_OK
               : verb_fail(
                     EXIT_CODE_REFUSED,
                     "port %" PRIu64
                     " (of the gateway) is not available; set --gateway-port",
                     port);
}

int local_gateway_configure(const struct invocation *in, struct local *l)
{
    struct local_config *c = &l->config;
    const uint64_t firsts[] = {c->client_port, c->peer_port, c->http_port,
                               c->sentinel_port};
    uint64_t port = in->options.gateway_port != 0 ? in->options.gateway_port
                                                  : c->gateway_port;

    for (size_t i = 0; i < sizeof firsts / sizeof *firsts; i++) {
        if (firsts[i] != 0 && port >= firsts[i] &&
            port < firsts[i] + c->n_nodes) {
            return verb_fail(
                EXIT_CODE_USAGE,
                "port %" PRIu64
                " is also that of a node; set another --gateway-port",
                port);
        }
    }
    if (port == c->gateway_port) {
        return EXIT_CODE_OK;
    }
    if (is_running(l)) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "cannot change --gateway-port while the gateway is "
                         "running; run 'concordctl local down' first");
    }
    int code = check(l, port);
    if (code == EXIT_CODE_OK) {
        c->gateway_port = port;
    }
    return code;
}

static int spawn(const struct invocation *in, const struct local *l,
                 struct err_info *info)
{
    char program[LOCAL_PATH_MAX + 64], log[LOCAL_PATH_MAX + 64],
        pid[LOCAL_PATH_MAX + 64];
    char address[ADDRESS_MAX], endpoints[LOCAL_NODES_MAX * ADDRESS_MAX];
    char *args[12] = {program_of(l, program), "--listen", address,
                      "--endpoints", endpoints};
    char *cacert =
        (char *)credentials_setting(in->options.cacert, "CONCORDKV_CACERT");
    char *tls_name =
        (char *)credentials_setting(in->options.tls_name, "CONCORDKV_TLS_NAME");
    size_t n = 5, size = 0;

    (void)snprintf(address, sizeof address, LOCAL_HOST ":%u",
                   (unsigned)local_endpoint(l, LOCAL_GATEWAY).port);
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        size += (size_t)snprintf(endpoints + size, sizeof endpoints - size,
                                 "%s" LOCAL_HOST ":%u", node > 1 ? "," : "",
                                 (unsigned)local_endpoint(l, node).port);
    }
    if (credentials_get()->tls != NULL) {
        args[n++] = "--tls";
    }
    if (cacert != NULL) {
        args[n++] = "--cacert";
        args[n++] = cacert;
    }
    if (tls_name != NULL) {
        args[n++] = "--tls-name";
        args[n++] = tls_name;
    }
    return process_start(args, local_path(l, LOCAL_GATEWAY, "log", log),
                         local_path(l, LOCAL_GATEWAY, "pid", pid), info);
}

static bool accepts(const struct local *l, int64_t deadline_ms)
{
    static const struct credentials none;
    struct endpoint address = local_endpoint(l, LOCAL_GATEWAY);
    struct conn conn = {0};
    struct err_info info;
    int rc = conn_open_as(&conn, &address, &none, deadline_ms, &info);

    conn_close(&conn);
    return rc == 0;
}

int local_gateway_start(const struct invocation *in, const struct local *l)
{
    int64_t deadline_ms = verb_deadline_ms(in);
    struct err_info info;

    if (l->config.gateway_port == 0 || is_running(l)) {
        return EXIT_CODE_OK;
    }
    int code = check(l, l->config.gateway_port);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (spawn(in, l, &info) != 0) {
        return verb_fail(EXIT_CODE_REFUSED, "gateway: %s", info.message);
    }
    while (!accepts(l, deadline_ms)) {
        if (!is_running(l) || clock_now_ms() >= deadline_ms ||
            clock_interrupted()) {
            verb_fail(EXIT_CODE_REFUSED,
                      "the gateway has not started; 'concordctl local down' "
                      "stops the nodes");
            local_print_log_end(l, LOCAL_GATEWAY, stderr);
            return EXIT_CODE_REFUSED;
        }
        clock_pause(LOCAL_PROCESS_POLL_MS, deadline_ms);
    }
    return EXIT_CODE_OK;
}

int local_gateway_stop(const struct invocation *in, const struct local *l)
{
    struct node_set gateway = {{0, 0}};

    if (l->config.gateway_port != 0) {
        node_set_add(&gateway, LOCAL_GATEWAY);
    }
    return local_stop(l, &gateway, verb_deadline_ms(in));
}
