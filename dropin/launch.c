/* Turns the settings of Redis into the command line of a node or a gateway, and
 * runs it; see launch.h. */
#include "dropin/launch.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "dropin/directives.h"
#include "gateway/options.h"
#include "node/command/notify.h"
#include "node/config/config.h"
#include "node/net/server_log.h"
#include "node/wire/wording.h"
#include "util/file.h"
#include "util/number.h"
#include "util/password.h"
#include "util/value.h"

#define REFUSE(...) err_set(info, ERR_INVALID, __VA_ARGS__)

/* The options of a node that no setting changes. */
static const struct fixed_option {
    const char *name, *value;
} fixed[] = {{"--id", "1"},
             {"--present-as", "standalone"},
             {"--bootstrap-wait-ms", "0"},
             {"--tls-client-login", "no"},
             {"--protected-mode", "no"},     /* plan_listen applies it */
             {"--allow-unprotected", "yes"}, /* only the settings count */
             {NULL, NULL}};

/* Add an option, unless its value is NULL. */
static void add(struct launch *l, const char *option, const char *value)
{
    assert(l->n_words + 2 < LAUNCH_WORDS_MAX);
    if (value != NULL) {
        l->words[l->n_words++] = option;
        l->words[l->n_words++] = value;
    }
}

/* NULL if the variable is empty, as compose files often leave it. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* NULL for a number that is 0 or was not given. */
static const char *nonzero(const struct settings *s, const char *name)
{
    return settings_is(s, name, "0") ? NULL : settings_text(s, name, NULL);
}

/* The variables of a node's password also protect a gateway, so that adding
 * the endpoints never opens the port. */
static int plan_password(const struct settings *s, struct launch *l,
                         struct err_info *info)
{
    const char *file = variable("CONCORDKV_PASSWORD_FILE");
    const char *given = settings_text(s, "requirepass", "");
    const char *end = given + strcspn(given, "\r\n"), *own = NULL;

    l->password_variable = "CONCORDKV_PASSWORD";
    if (l->is_gateway) {
        l->password_variable = "CONCORDKV_GATEWAY_PASSWORD";
        own = variable("CONCORDKV_GATEWAY_PASSWORD_FILE");
        file = own != NULL ? own : file;
    }
    if (given[0] != '\0' && file != NULL) {
        return REFUSE("requirepass and the variable of a password file are "
                      "both set; remove one");
    }
    /* A node would accept each line as a password. */
    if (end[strspn(end, "\r\n")] != '\0' || strlen(given) > PASSWORD_MAX) {
        return REFUSE("requirepass must be one line of at most %d bytes",
                      PASSWORD_MAX);
    }
    own = variable(l->password_variable);
    own = own != NULL ? own : variable("CONCORDKV_PASSWORD");
    l->password = given[0] != '\0' || own == NULL || file != NULL ? given : own;
    l->is_open = l->password[0] == '\0' && file == NULL;
    add(l, "--password-file", file);
    return 0;
}

static bool has_ipv6(void)
{
    int fd = socket(AF_INET6, SOCK_STREAM, 0);

    return fd >= 0 && close(fd) == 0;
}

/* A server listens on one host: a wildcard, or else the first address. Only an
 * optional address ("-" first) or ::1 may be left out. */
static int choose_host(const char *bind, struct bytes *host,
                       struct err_info *info)
{
    struct bytes rest = bytes_of(bind), item;
    bool any4 = false, any6 = false, needs_more = false, has_more = false;

    *host = bytes_of("");
    while (value_next(&rest, ' ', &item)) {
        bool is_optional = bytes_starts(item, bytes_of("-"));

        item = bytes_after(item, is_optional);
        any4 |= bytes_is(item, "*") || bytes_is(item, "0.0.0.0");
        any6 |= bytes_is(item, "::*") || bytes_is(item, "::") ||
                bytes_is(item, "::0");
        has_more |= host->size > 0;
        needs_more |= host->size > 0 && !is_optional && !bytes_is(item, "::1");
        *host = host->size > 0 ? *host : item;
    }
    if (any4) {
        *host = bytes_of(any6 && has_ipv6() ? "::" : "0.0.0.0");
    } else if (any6 || needs_more) {
        return REFUSE("bind supports one address, or all: write one, or "
                      "\"* -::*\"");
    } else if (has_more) {
        server_log_event(EVENT_INFO, "settings_ignored names=bind why=\"only "
                                     "its first address is used\"");
    }
    return 0;
}

static int plan_tls(const struct settings *s, struct launch *l,
                    struct err_info *info)
{
    const char *cert = settings_text(s, "tls-cert-file", "");
    const char *key = settings_text(s, "tls-key-file", "");
    const char *ca = settings_text(s, "tls-ca-cert-file", "");
    bool verifies =
        strcmp(settings_text(s, "tls-auth-clients", "yes"), "yes") == 0;

    if (!settings_is(s, "port", "0")) {
        return REFUSE("tls-port is not supported next to a port without TLS: "
                      "set port 0");
    }
    if (cert[0] == '\0' || key[0] == '\0') {
        return REFUSE("tls-port needs tls-cert-file and tls-key-file");
    }
    if (verifies && ca[0] == '\0') {
        return REFUSE("tls-auth-clients, which is yes by default, needs "
                      "tls-ca-cert-file; set that, or tls-auth-clients no");
    }
    add(l, "--tls-cert-file", cert);
    add(l, "--tls-key-file", key);
    add(l, "--tls-client-ca-file", verifies ? ca : NULL);
    return 0;
}

static int plan_listen(const struct settings *s, struct launch *l,
                       struct err_info *info)
{
    const char *tls_port = nonzero(s, "tls-port");
    const char *port = tls_port ? tls_port : settings_text(s, "port", "6379");
    const char *path = settings_text(s, "unixsocket", "");
    const char *mode = nonzero(s, "unixsocketperm");
    struct bytes host;
    bool is_ipv6;

    if (choose_host(settings_text(s, "bind", "* -::*"), &host, info) != 0 ||
        (tls_port != NULL && plan_tls(s, l, info) != 0)) {
        return ERR_INVALID;
    }
    if (l->is_open && settings_is(s, "protected-mode", "yes")) {
        if (host.size > 0 && !bytes_is(host, "::1") &&
            !bytes_starts(host, bytes_of("127."))) {
            host = bytes_of("127.0.0.1");
        }
        server_log_event(EVENT_WARN, "clients_local_only error=\"set "
                                     "requirepass, or protected-mode no\"");
    } else if (l->is_open) {
        server_log_event(
            EVENT_WARN, "password_missing error=\"%s; set requirepass\"",
            l->is_gateway ? "only a password of the cluster protects the data"
                          : "every client that can connect has all rights");
    }
    is_ipv6 = memchr(host.data, ':', host.size) != NULL;
    if (host.size > 0 && strcmp(port, "0") != 0 &&
        snprintf(l->listen, sizeof l->listen, is_ipv6 ? "[%.*s]:%s" : "%.*s:%s",
                 (int)host.size, host.data, port) >= (int)sizeof l->listen) {
        return REFUSE("bind has an address that is too long");
    }
    if (l->listen[0] == '\0' && path[0] == '\0') {
        return REFUSE("no client can connect: set port and bind, or "
                      "unixsocket");
    }
    add(l, l->is_gateway ? "--listen" : "--listen-client", l->listen);
    if (path[0] != '\0') {
        add(l, "--unix-socket", path);
        add(l, "--unix-socket-mode", mode);
    }
    return 0;
}

/* A peer needs no password, so only a cluster secret opens their port. */
static void plan_peers(struct launch *l)
{
    const char *listen = variable("CONCORDKV_LISTEN_PEER");
    const char *advertise = variable("CONCORDKV_ADVERTISE_PEER");

    if (variable("CONCORDKV_CLUSTER_SECRET") == NULL &&
        variable("CONCORDKV_CLUSTER_SECRET_FILE") == NULL) {
        add(l, "--listen-peer", "");
        add(l, "--advertise-peer", "127.0.0.1:7379");
        return;
    }
    listen = listen != NULL ? listen : "0.0.0.0:7379";
    add(l, "--listen-peer", listen);
    /* Otherwise the node would keep the loopback address of its first start. */
    add(l, "--advertise-peer", advertise != NULL ? advertise : listen);
}

static const struct flag *find(const struct flag *rows, const char *name)
{
    return flag_find(rows, name, strlen(name), strncmp);
}

/* Add the number of the directive that has the name of this option of a node.
 * Redis accepts larger ones. */
static void add_limited(const struct settings *s, struct launch *l,
                        const char *option, char space[LAUNCH_NUMBER_MAX])
{
    const char *name = option + strlen("--");
    const char *text = settings_text(s, name, NULL);

    if (text != NULL) {
        (void)snprintf(space, LAUNCH_NUMBER_MAX, "%" PRIu64,
                       number_min(strtoull(text, NULL, 10),
                                  find(config_options, name)->max));
        add(l, option, space);
    }
}

static void plan_node(const struct settings *s, const char *data_dir,
                      struct launch *l)
{
    const char *timeout = nonzero(s, "timeout");

    add(l, "--data-dir", data_dir);
    for (const struct fixed_option *f = fixed; f->name != NULL; f++) {
        add(l, f->name, f->value);
    }
    plan_peers(l);
    if (settings_is(s, "slowlog-log-slower-than", "-1")) {
        add(l, "--slowlog-max-len", "0");
    } else {
        add_limited(s, l, "--slowlog-log-slower-than", l->slowlog_us);
        add_limited(s, l, "--slowlog-max-len", l->slowlog_max);
    }
    add(l, "--memory-max", nonzero(s, "maxmemory"));
    if (timeout != NULL &&
        snprintf(l->timeout, sizeof l->timeout, "%.8ss",
                 atol(timeout) < 31536000 ? timeout : "31536000") > 0) {
        add(l, "--client-idle-timeout-ms", l->timeout);
    }
}

/* Refuse an option of a node or gateway that is no directive, and name the
 * variable or directive that sets it. */
static int refuse_option(const char *name, bool is_gateway,
                         struct err_info *info)
{
    bool of_gateway = find(gateway_options, name) != NULL &&
                      (is_gateway || find(config_options, name) == NULL);
    char option[FLAG_NAME_MAX], remedy[ERR_MESSAGE_MAX];

    (void)snprintf(option, sizeof option, "--%s", name);
    REFUSE("%s is an option of a %s, but no directive: ", name,
           of_gateway ? "gateway" : "node");
    for (const struct fixed_option *f = fixed; f->name != NULL; f++) {
        if (strcmp(f->name, option) == 0) {
            err_add(info, "remove it, because it has a fixed value here");
            return ERR_INVALID;
        }
    }
    if (is_gateway && !of_gateway) {
        err_add(info, DIRECTIVE_ON_NODES);
    } else if (of_gateway && !is_gateway && strcmp(name, "endpoints") != 0) {
        err_add(info, "without CONCORDKV_ENDPOINTS this server is a node, so "
                      "remove it");
    } else {
        err_add(info, "replace it with ");
        err_add(info, wording_for(of_gateway ? "gateway" : "node", option,
                                  remedy, sizeof remedy));
    }
    return ERR_INVALID;
}

int launch_plan(const struct settings *s, const char *endpoints,
                const char *data_dir, struct launch *out, struct err_info *info)
{
    const char *level = settings_text(s, "loglevel", NULL);
    const char *clients = nonzero(s, "maxclients");
    const char *most = endpoints != NULL ? "15000" : "1000000";

    *out = (struct launch){
        .words = {endpoints != NULL ? "concordkv-gateway" : "concordkv"},
        .n_words = 1,
        .endpoints = endpoints,
        .is_gateway = endpoints != NULL};
    for (const struct setting *g = s->given; g < s->given + s->n_given; g++) {
        if (g->row->effect == DIRECTIVE_OTHER_OPTION) {
            return refuse_option(g->name, out->is_gateway, info);
        }
    }
    if (notify_check_option(settings_text(s, NOTIFY_SETTING, ""), info) != 0 ||
        settings_check(s, info) != 0 || plan_password(s, out, info) != 0 ||
        plan_listen(s, out, info) != 0) {
        return ERR_INVALID;
    }
    add(out, "--keyspace-events", settings_text(s, NOTIFY_SETTING, NULL));
    add(out, "--max-clients",
        clients != NULL && atol(clients) > atol(most) ? most : clients);
    add(out, "--log-level",
        level == NULL                   ? NULL
        : strcmp(level, "debug") == 0   ? "debug"
        : strcmp(level, "warning") == 0 ? "warn"
        : strcmp(level, "nothing") == 0 ? "error"
                                        : "info");
    if (endpoints == NULL) {
        plan_node(s, data_dir, out);
    }
    return 0;
}

const char *launch_option(const struct launch *l, const char *name,
                          const char *variable_name)
{
    const char *value = variable_name != NULL ? getenv(variable_name) : NULL;

    for (size_t i = 1; i + 1 < l->n_words; i++) {
        if (strcmp(l->words[i], name) == 0) {
            value = l->words[i + 1];
        }
    }
    return value != NULL ? value : "";
}

int launch_run(const struct launch *l, struct err_info *info)
{
    char *const *words = (char **)(uintptr_t)l->words;
    char self[FILE_PATH_MAX], path[FILE_PATH_MAX];
    sigset_t stops;

    /* Process 1 would lose these signals until the program has its handlers. */
    sigemptyset(&stops);
    sigaddset(&stops, SIGTERM);
    sigaddset(&stops, SIGINT);
    if (getpid() == 1) {
        sigprocmask(SIG_BLOCK, &stops, NULL);
    }
    /* Not as arguments: even the endpoints may be a URL with a password. */
    if (setenv(l->password_variable, l->password, 1) == 0 &&
        (!l->is_gateway ||
         setenv("CONCORDKV_GATEWAY_ENDPOINTS", l->endpoints, 1) == 0)) {
        if (realpath("/proc/self/exe", self) != NULL &&
            file_path(path, dirname(self), words[0]) == 0) {
            execv(path, words);
        }
        execvp(words[0], words);
    }
    return err_set(info, ERR_IO, "cannot run %s: %s", words[0],
                   strerror(errno));
}
