#include "gateway/options.h"

#include <stdlib.h>
#include <string.h>

#include "gateway/logic/gateway.h"
#include "node/net/memory_limit.h"

#define PASSWORD "CONCORDKV_GATEWAY_PASSWORD"
#define CLUSTER_PASSWORD "CONCORDKV_GATEWAY_CLUSTER_PASSWORD"

#define ROW(kind_, name_, field_, unit_, value_, ...)                          \
    {.kind = (kind_),                                                          \
     .name = (name_),                                                          \
     FLAG_FIELD(struct options, field_),                                       \
     .unit = (unit_),                                                          \
     .value = (value_),                                                        \
     .help = __VA_ARGS__}
#define TEXT(...) ROW(FLAG_POINTER, __VA_ARGS__)
#define NUMBER(name, field, unit, value, number_, min_, max_, help)            \
    ROW(FLAG_NUMBER, name, field, unit, value, help, .number = (number_),      \
        .min = (min_), .max = (max_))

const struct flag gateway_options[] = {
    TEXT("endpoints", endpoints, "host:port,...", "",
         "Find the cluster at these client addresses of nodes. Required."),
    TEXT("listen", listen, "host:port", "127.0.0.1:6379",
         "Accept clients on this address. Empty disables."),
    TEXT("unix-socket", unix_socket, "path", "",
         "Accept clients on this Unix socket, without TLS."),
    TEXT("unix-socket-mode", unix_socket_mode, "octal", "",
         "Set the permissions of that socket. Empty follows the umask."),
    TEXT("http-listen", http_listen, "host:port", "",
         "Serve /metrics, /livez and /readyz on this address."),
    TEXT("keyspace-events", keyspace_events, "letters", "",
         "Set notify-keyspace-events of the cluster at each start."),
    ROW(FLAG_CHOICE, "route", route, "leader|nearest", "leader",
        "Send requests to the leader, or to the nearest up-to-date voter."),
    NUMBER("wait-ms", wait_ms, "ms", NULL, VALUE_MS, 100, 300000,
           "Fail a request that no node has served for this long.\n"
           "        Without this option, close its connection after 30 s."),
    NUMBER(
        "stop-delay-ms", stop_delay_ms, "ms", "0", VALUE_MS, 0, 86400000,
        "After SIGTERM, serve until all clients have left, at most this long."),
    NUMBER("max-clients", max_clients, "n", "10000", VALUE_NUMBER, 1,
           GATEWAY_CLIENTS_MAX,
           "Refuse new clients while this many are connected."),
    NUMBER(
        "client-stall-timeout-ms", stall_timeout_ms, "ms", "0", VALUE_MS, 0,
        86400000,
        "Close a client that has stopped in the middle of a command, or has\n"
        "        read none of its replies, for this long. 0 disables."),
    NUMBER("memory-max", memory_max, "size", "0", VALUE_SIZE, 0,
           UINT64_C(1) << 40,
           "Limit the buffers of all clients. 0 selects half of the RAM."),
    ROW(FLAG_BOOL, "io-uring", io_uring, "yes|no", "yes",
        "Serve many clients with one system call, if the kernel allows it."),
    ROW(FLAG_BOOL, "refuse-save", refuses_save, "yes|no", "no",
        "Fail SAVE and BGSAVE even if the only node writes an RDB file."),
    ROW(FLAG_CHOICE, "log-level", log_level, "error|warn|info|debug", "info",
        "Write the events of at least this level to stderr."),
    TEXT("password-file", password_file, "path", "",
         "Require the password in this file from clients, and accept no other\n"
         "        login. " PASSWORD " gives the password itself."),
    TEXT("cluster-user", cluster_user, "name", "",
         "Log those clients in to the cluster as this user, not as default."),
    TEXT("cluster-password-file", cluster_password_file, "path", "",
         "Send this password to the cluster, not that of --password-file.\n"
         "        " CLUSTER_PASSWORD " gives the password itself."),
    ROW(FLAG_BOOL, "other-users", other_users, "yes|no", "no",
        "With a password, also let the users of the cluster log in."),
    TEXT("tls-cert-file", tls_cert_file, "path", "",
         "Require TLS from clients, with this certificate chain (PEM)."),
    TEXT("tls-key-file", tls_key_file, "path", "",
         "The private key of that certificate (PEM)."),
    TEXT("tls-client-ca-file", tls_client_ca_file, "path", "",
         "Require from each client a certificate of this CA (PEM)."),
    ROW(FLAG_BOOL, "tls", tls, NULL, NULL,
        "Use TLS to the nodes; without --cacert, trust this machine's CAs."),
    TEXT("cacert", cacert, "path", "",
         "Trust this CA (PEM) for the nodes. Implies --tls."),
    TEXT("cert", cert, "path", "",
         "Present this certificate (PEM) to the nodes. Implies --tls."),
    TEXT("key", key, "path", "", "The private key of that certificate (PEM)."),
    TEXT("tls-name", tls_name, "name", "",
         "Expect this name in the nodes' certificates. Implies --tls."),
    {0},
};

/* The rest of the RAM is for the replies to writes, and for the links. */
enum { MEMORY_SHARE = 2, MEMORY_MIN = 1024 * 1024 };

static const struct flag_table table = {.rows = gateway_options,
                                        .prefix = "CONCORDKV_GATEWAY_",
                                        .skips_empty = true};

int options_check_variable(const char *entry, struct err_info *info)
{
    char name[FLAG_NAME_MAX];

    return flag_is_unknown_variable(&table, entry, name) &&
                   !bytes_starts(bytes_of(entry), bytes_of(PASSWORD "=")) &&
                   !bytes_starts(bytes_of(entry),
                                 bytes_of(CLUSTER_PASSWORD "="))
               ? flag_fail_variable(&table, entry, name, NULL, info)
               : 0;
}

static const char *environment(const char *name)
{
    return getenv(name);
}

bool options_has_password(const struct options *o)
{
    return o->password_file[0] != '\0' || o->password[0] != '\0';
}

static int take_password(const char *name, const char **out,
                         struct err_info *info)
{
    const char *text = getenv(name);

    *out = text != NULL ? text : "";
    return strlen(*out) > PASSWORD_MAX
               ? err_set(info, ERR_INVALID, "%s has more than %d bytes", name,
                         PASSWORD_MAX)
               : 0;
}

static int check(struct options *o, struct err_info *info)
{
    struct err_info cause;
    const char *problem =
        o->endpoints[0] == '\0' ? "--endpoints is required; see --help"
        : o->listen[0] == '\0' && o->unix_socket[0] == '\0'
            ? "no client can connect: set --listen or --unix-socket"
        : (o->tls_cert_file[0] == '\0') != (o->tls_key_file[0] == '\0')
            ? "--tls-cert-file and --tls-key-file need each other"
        : o->tls_client_ca_file[0] != '\0' && o->tls_cert_file[0] == '\0'
            ? "--tls-client-ca-file needs --tls-cert-file"
        : (o->cert[0] == '\0') != (o->key[0] == '\0')
            ? "--cert and --key need each other"
        : !options_has_password(o) &&
                (o->cluster_user[0] != '\0' || o->cluster_password[0] != '\0' ||
                 o->cluster_password_file[0] != '\0')
            ? "a login at the cluster needs --password-file or " PASSWORD
              ": otherwise every client would have its rights"
        : o->memory_max > 0 && o->memory_max < MEMORY_MIN
            ? "--memory-max must be 0 or at least 1MiB"
            : NULL;

    if (problem != NULL) {
        return err_set(info, ERR_INVALID, "%s", problem);
    }
    if (address_refuse_url(o->endpoints, &cause) != 0) {
        return err_set(info, ERR_INVALID, "--endpoints: %s", cause.message);
    }
    if (o->memory_max == 0) {
        o->memory_max = memory_limit() / MEMORY_SHARE;
    }
    o->tls |=
        o->cacert[0] != '\0' || o->cert[0] != '\0' || o->tls_name[0] != '\0';
    return 0;
}

int options_parse(int argc, char **argv, struct options *out,
                  struct err_info *info)
{
    int rc = (int)flag_request(argc, argv);

    *out = (struct options){0};
    rc = rc != 0 ? rc : flag_load(&table, out, argc, argv, environment, info);
    rc = rc != 0 ? rc : take_password(PASSWORD, &out->password, info);
    rc = rc != 0
             ? rc
             : take_password(CLUSTER_PASSWORD, &out->cluster_password, info);
    return rc != 0 ? rc : check(out, info);
}

void options_print_help(FILE *out)
{
    fputs("Usage: concordkv-gateway --endpoints host:port,... [option]...\n\n"
          "Show a ConcordKV cluster to applications as one Redis master that "
          "does not fail.\nEach option is also a variable: --wait-ms is "
          "CONCORDKV_GATEWAY_WAIT_MS.\n\nOptions:\n",
          out);
    for (const struct flag *o = gateway_options; o->name != NULL; o++) {
        fprintf(out, "  --%s", o->name);
        if (o->unit != NULL) {
            fprintf(out, " <%s>", o->unit);
        }
        if (o->value != NULL && o->value[0] != '\0') {
            fprintf(out, "  (default %s)", o->value);
        }
        fprintf(out, "\n        %s\n", o->help);
    }
    fputs("  --help\n        Print this text.\n"
          "  --version\n        Print the version.\n",
          out);
}
