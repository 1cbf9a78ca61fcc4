/* The checks of `concordctl grow`; see grow_check.h. */
#include "cli/cluster/grow_check.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/credentials.h"
#include "cli/output/clock.h"
#include "cli/verb/verb.h"
#include "raftlog/identity.h"
#include "util/file.h"

#define REFUSE(...) err_set(info, ERR_INVALID, __VA_ARGS__)

enum { ASK_MS = 5000 };

/* ---- asking a node ---- */

static bool has_option(const struct grow_node *n, const char *name)
{
    return grow_option(n->config, name)[0] != '\0';
}

/* Replace *reply by that to a command; an error reply is a failure. */
static int call(struct conn *c, const char **args, int n_args,
                redisReply **reply, struct err_info *info)
{
    struct request command = {n_args, args, NULL};
    bool sent;

    freeReplyObject(*reply);
    *reply = NULL;
    int rc =
        conn_call(c, &command, clock_now_ms() + ASK_MS, reply, &sent, info);
    return rc == 0 && (*reply)->type == REDIS_REPLY_ERROR
               ? conn_fail_reply(c, ERR_AGAIN, "cannot check", *reply, info)
               : rc;
}

/* A node without a password accepts every password, so try none. */
static int ask_anonymously(struct grow_node *n, struct err_info *info)
{
    struct credentials nobody = *credentials_get();
    redisReply *reply = NULL;
    struct conn conn;

    nobody.password = NULL;
    int rc = conn_open_as(&conn, &n->endpoint, &nobody, clock_now_ms() + ASK_MS,
                          info);
    if (rc == 0) {
        rc = call(&conn, (const char *[]){"PING"}, 1, &reply, info);
        conn_close(&conn);
    }
    n->needs_password = reply != NULL && conn_is_error(reply, "NOAUTH");
    freeReplyObject(reply);
    return n->needs_password ? 0 : rc;
}

static int refuse_password(const struct grow_node *n, const char *problem,
                           struct err_info *info)
{
    return err_set(info, ERR_ACCESS,
                   "%s %s; set its CONCORDKV_PASSWORD to the requirepass of "
                   "this service",
                   n->address, problem);
}

int grow_node_ask(struct grow_node *n, const struct grow_node *like,
                  struct err_info *info)
{
    struct conn conn;

    endpoint_format(n->address, &n->endpoint);
    int rc = ask_anonymously(n, info);
    if (rc == 0 && like != NULL && n->needs_password != like->needs_password) {
        return refuse_password(n,
                               n->needs_password
                                   ? "has a password, unlike this service"
                                   : "has no password",
                               info);
    }
    /* To log a client in by its certificate, an empty node waits for users. */
    if (rc == ERR_AGAIN && like != NULL &&
        has_option(like, "tls-client-ca-file")) {
        return err_set(info, rc,
                       "%s does not answer; check that it runs, and that its "
                       "CONCORDKV_TLS_CLIENT_LOGIN is no",
                       n->address);
    }
    if (rc != 0) {
        return rc;
    }
    rc = conn_open(&conn, &n->endpoint, clock_now_ms() + ASK_MS, info);
    if (rc != 0) {
        return rc == ERR_ACCESS && like != NULL
                   ? refuse_password(n, "has another password", info)
                   : rc;
    }
    rc = call(&conn, (const char *[]){"INFO", "everything"}, 2, &n->fields,
              info);
    rc = rc != 0 ? rc
                 : call(&conn, (const char *[]){"CONFIG", "GET", "*"}, 3,
                        &n->config, info);
    conn_close(&conn);
    if (rc == 0) {
        info_parse(&n->info, n->fields->str != NULL ? n->fields->str : "");
    }
    return rc == 0 && n->info.role == INFO_ROLE_NONE
               ? err_set(info, ERR_ACCESS, "%s is no node of ConcordKV",
                         n->address)
               : rc;
}

void grow_node_close(struct grow_node *n)
{
    freeReplyObject(n->fields);
    freeReplyObject(n->config);
    n->fields = n->config = NULL;
}

const char *grow_option(const redisReply *config, const char *name)
{
    for (size_t i = 0; i + 1 < config->elements; i += 2) {
        const char *at = config->element[i]->str;
        const char *value = config->element[i + 1]->str;

        if (at != NULL && value != NULL && strcmp(at, name) == 0) {
            return value;
        }
    }
    return "";
}

bool grow_is_dropin_node(const redisReply *config)
{
    return strcmp(grow_option(config, "present-as"), "standalone") == 0 &&
           strcmp(grow_option(config, "allow-unprotected"), "yes") == 0;
}

static uint64_t number(const struct grow_node *n, const char *field)
{
    char text[INFO_WORD_MAX];

    return strtoull(info_text(n->fields->str, field, text, sizeof text), NULL,
                    10);
}

/* ---- the service ---- */

/* Another container may have a folder at the same path. */
static bool has_folder_here(const struct grow_node *service)
{
    static struct identity identity; /* large */
    char id[2 * IDENTITY_CLUSTER_ID_SIZE + 1];
    bool is_read = identity_read(grow_option(service->config, "data-dir"),
                                 &identity, NULL) == 0;

    for (size_t i = 0; i < IDENTITY_CLUSTER_ID_SIZE; i++) {
        (void)snprintf(id + 2 * i, 3, "%02x", identity.cluster_id[i]);
    }
    return is_read && strcmp(id, service->info.cluster_id) == 0;
}

/* With these, the gateway would accept other logins than the node does, or
 * reach the nodes in another way than this check has. */
static int check_variables(struct err_info *info)
{
    static const char *const names[] = {"PASSWORD",
                                        "PASSWORD_FILE",
                                        "OTHER_USERS",
                                        "CLUSTER_USER",
                                        "CLUSTER_PASSWORD",
                                        "CLUSTER_PASSWORD_FILE",
                                        "TLS",
                                        "TLS_NAME",
                                        "CACERT",
                                        "CERT",
                                        "KEY"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char variable[64];

        (void)snprintf(variable, sizeof variable, "CONCORDKV_GATEWAY_%s",
                       names[i]);
        const char *value = getenv(variable);
        const char *harmless =
            strcmp(names[i], "OTHER_USERS") == 0 ? "yes" : "";
        if (value != NULL && value[0] != '\0' && strcmp(value, harmless) != 0) {
            return REFUSE("%s would change how the gateway logs users in; "
                          "remove it from this service until it has grown",
                          variable);
        }
    }
    return 0;
}

int grow_check_service(const struct grow_node *service, struct err_info *info)
{
    const char *folder = grow_option(service->config, "data-dir");
    char copy[FILE_PATH_MAX];

    if (grow_option(service->config, "listen-peer")[0] == '\0') {
        return REFUSE("this service has no port for peers; start it with the "
                      "CONCORDKV_CLUSTER_SECRET of the new nodes");
    }
    if (strcmp(credentials_get()->user, "default") != 0) {
        return REFUSE("cannot check the password of the user default as %s; "
                      "leave out --user and CONCORDKV_USER",
                      credentials_get()->user);
    }
    if (!has_folder_here(service)) {
        return REFUSE("cannot read the node's folder %s here; run this in the "
                      "container of the service, as its user or root",
                      folder);
    }
    (void)snprintf(copy, sizeof copy, "%s", folder);
    if (access(dirname(copy), W_OK) != 0) {
        return REFUSE("cannot record the move next to %s: %s; run this as the "
                      "user of the service",
                      folder, strerror(errno));
    }
    return check_variables(info);
}

/* ---- a new node ---- */

static bool differs(const struct grow_node *a, const struct grow_node *b,
                    const char *option)
{
    return strcmp(grow_option(a->config, option),
                  grow_option(b->config, option)) != 0;
}

static bool is_open_to_network(const struct grow_node *n)
{
    return !n->needs_password && !has_option(n, "tls-client-ca-file") &&
           has_option(n, "listen-client") &&
           !address_is_loopback(grow_option(n->config, "listen-client"));
}

static int check_identity(const struct grow_node *n,
                          const struct grow_node *service,
                          struct err_info *info)
{
    if (n->info.node_id == service->info.node_id) {
        return REFUSE("%s has the id %" PRIu64 " of this service's node; give "
                      "the new nodes other values of CONCORDKV_ID",
                      n->address, n->info.node_id);
    }
    if (n->info.role != INFO_ROLE_WAITING &&
        strcmp(n->info.cluster_id, service->info.cluster_id) != 0) {
        return REFUSE("%s has the data of another cluster; start it with an "
                      "empty volume and CONCORDKV_JOIN",
                      n->address);
    }
    if (n->info.role == INFO_ROLE_REMOVED || n->info.role == INFO_ROLE_HALTED) {
        return REFUSE("%s is %s; start it with an empty volume", n->address,
                      info_role_name(n->info.role));
    }
    if (number(n, "cluster_secret_id") !=
        number(service, "cluster_secret_id")) {
        return REFUSE("%s has another cluster secret, or none; give it the "
                      "CONCORDKV_CLUSTER_SECRET of this service",
                      n->address);
    }
    return 0;
}

int grow_check_node(const struct grow_node *n, const struct grow_node *service,
                    struct err_info *info)
{
    uint64_t data = number(service, "used_memory_dataset");
    uint64_t limit = number(n, "maxmemory");

    if (check_identity(n, service, info) != 0) {
        return ERR_INVALID;
    }
    if (has_option(service, "tls-client-ca-file") &&
        !has_option(n, "tls-client-ca-file")) {
        return REFUSE("%s accepts clients without a certificate, unlike this "
                      "service; set its CONCORDKV_TLS_CLIENT_CA_FILE",
                      n->address);
    }
    if (has_option(n, "tls-client-ca-file") &&
        differs(n, service, "tls-client-login")) {
        return REFUSE("%s logs users in without their password; set its "
                      "CONCORDKV_TLS_CLIENT_LOGIN to no",
                      n->address);
    }
    if (is_open_to_network(n) && !is_open_to_network(service)) {
        return REFUSE("%s serves other machines without a password, unlike "
                      "this service; set requirepass, and give it to the nodes",
                      n->address);
    }
    if (limit <= data && limit < number(service, "maxmemory")) {
        return REFUSE("the data takes %" PRIu64 " bytes, but %s allows only "
                      "%" PRIu64 "; raise its CONCORDKV_MEMORY_MAX, or the "
                      "memory of its container",
                      data, n->address, limit);
    }
    return 0;
}

void grow_warn_of_limits(const struct grow_node *n,
                         const struct grow_node *service)
{
    static const struct {
        const char *directive, *option, *variable;
    } limits[] = {{"maxmemory", "memory-max", "CONCORDKV_MEMORY_MAX"},
                  {"timeout", "client-idle-timeout-ms",
                   "CONCORDKV_CLIENT_IDLE_TIMEOUT_MS"}};

    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        const char *value = grow_option(service->config, limits[i].option);

        if (strcmp(value, "0") != 0 && differs(n, service, limits[i].option)) {
            verb_fail(0,
                      "warning: a gateway ignores %s; to keep it, give %s "
                      "%s=%s",
                      limits[i].directive, n->address, limits[i].variable,
                      value);
        }
    }
}
