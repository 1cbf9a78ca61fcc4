#include "gateway/options.h"

#include <ctype.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "gateway/logic/gateway.h"
#include "node/net/memory_limit.h"
#include "util/value.h"

#define LEVELS "error|warn|info|debug"

struct option {
    const char *name, *unit; /* unit NULL: a flag */
    size_t offset;
    const char *value; /* the default */
    const char *help;
    enum value_kind kind;
    uint64_t min, max; /* max 0: a text */
};

#define TEXT(name, field, unit, value, help)                                   \
    {name, unit, offsetof(struct options, field), value, help, VALUE_NUMBER,   \
     0,    0}
#define NUMBER(name, field, unit, value, kind, min, max, help)                 \
    {name, unit, offsetof(struct options, field), value, help, kind, min, max}

static const struct option table[] = {
    TEXT("endpoints", endpoints, "host:port,...", "",
         "Find the cluster at these client addresses of nodes. Required."),
    TEXT("listen", listen, "host:port", "127.0.0.1:6379",
         "Accept clients on this address. Empty disables."),
    TEXT("unix-socket", unix_socket, "path", "",
         "Accept clients on this Unix socket, without TLS."),
    TEXT("http-listen", http_listen, "host:port", "",
         "Serve /metrics, /livez and /readyz on this address."),
    NUMBER("wait-ms", wait_ms, "ms", "", VALUE_MS, 100, 300000,
           "Fail a request that no node has served for this long.\n"
           "        Without this option, close its connection after 30 s."),
    NUMBER(
        "stop-delay-ms", stop_delay_ms, "ms", "0", VALUE_MS, 0, 86400000,
        "After SIGTERM, serve until all clients have left, at most this long."),
    NUMBER("max-clients", max_clients, "n", "10000", VALUE_NUMBER, 1,
           GATEWAY_CLIENTS_MAX,
           "Refuse new clients while this many are connected."),
    NUMBER("memory-max", memory_max, "size", "0", VALUE_SIZE, 0,
           UINT64_C(1) << 40,
           "Limit the buffers of all clients. 0 selects half of the RAM."),
    TEXT("log-level", log_level, LEVELS, "info",
         "Write the events of at least this level to stderr."),
    TEXT("tls-cert-file", tls_cert_file, "path", "",
         "Require TLS from clients, with this certificate chain (PEM)."),
    TEXT("tls-key-file", tls_key_file, "path", "",
         "The private key of that certificate (PEM)."),
    TEXT("tls-client-ca-file", tls_client_ca_file, "path", "",
         "Require from each client a certificate of this CA (PEM)."),
    NUMBER("tls", tls, NULL, "no", VALUE_NUMBER, 0, 1,
           "Use TLS to the nodes; without --cacert, trust this machine's CAs."),
    TEXT("cacert", cacert, "path", "",
         "Trust this CA (PEM) for the nodes. Implies --tls."),
    TEXT("cert", cert, "path", "",
         "Present this certificate (PEM) to the nodes. Implies --tls."),
    TEXT("key", key, "path", "", "The private key of that certificate (PEM)."),
    TEXT("tls-name", tls_name, "name", "",
         "Expect this name in the nodes' certificates. Implies --tls."),
};

enum { N_OPTIONS = sizeof table / sizeof *table, LABEL_MAX = 64 };
/* The rest of the RAM is for the replies to writes, and for the links. */
enum { MEMORY_SHARE = 2, MEMORY_MIN = 1024 * 1024 };

static int set(struct options *o, const struct option *option,
               const char *label, const char *text, struct err_info *info)
{
    char *field = (char *)o + option->offset;
    struct err_info cause;
    uint64_t number = 0;
    int rc;

    if (option->max == 0) {
        memcpy(field, (const void *)&text, sizeof text);
        return 0;
    }
    if (option->unit == NULL) {
        rc = value_choose(bytes_of(text), "no|yes", NULL, &cause);
        number = rc > 0;
    } else {
        rc = value_parse(bytes_of(text), option->kind, option->min, option->max,
                         &number, &cause);
    }
    memcpy(field, &number, sizeof number);
    return rc < 0 ? err_set(info, ERR_INVALID, "%s: %s", label, cause.message)
                  : 0;
}

static int read_environment(struct options *o, struct err_info *info)
{
    int rc = 0;

    for (unsigned i = 0; i < N_OPTIONS && rc == 0; i++) {
        char name[LABEL_MAX];
        const char *text;

        (void)snprintf(name, sizeof name, "CONCORDKV_GATEWAY_%s",
                       table[i].name);
        for (char *at = name; *at != '\0'; at++) {
            *at = (char)(*at == '-' ? '_' : toupper(*at));
        }
        text = getenv(name);
        if (text == NULL || (text[0] == '\0' && table[i].max != 0)) {
            text = table[i].value;
        }
        if (text[0] != '\0' || table[i].max == 0) {
            rc = set(o, &table[i], name, text, info);
        }
    }
    return rc;
}

/* Take the option at argv[*at], with its value. */
static int read_argument(struct options *o, int argc, char **argv, int *at,
                         struct err_info *info)
{
    const char *word = argv[(*at)++];
    size_t size = strcspn(word, "=");
    char label[LABEL_MAX];

    err_escape(label, sizeof label, word, size);
    for (const struct option *option = table; option < table + N_OPTIONS;
         option++) {
        if (strncmp(label, "--", 2) != 0 ||
            strcmp(label + 2, option->name) != 0) {
            continue;
        }
        if (word[size] == '=' || option->unit == NULL) {
            return set(o, option, label,
                       word[size] == '=' ? word + size + 1 : "yes", info);
        }
        return *at < argc
                   ? set(o, option, label, argv[(*at)++], info)
                   : err_set(info, ERR_INVALID, "%s needs a value", label);
    }
    return err_set(info, ERR_INVALID, "unknown option %s; see --help", label);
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
        : o->memory_max > 0 && o->memory_max < MEMORY_MIN
            ? "--memory-max must be 0 or at least 1MiB"
            : NULL;

    if (problem != NULL) {
        return err_set(info, ERR_INVALID, "%s", problem);
    }
    if (value_choose(bytes_of(o->log_level), LEVELS, NULL, &cause) < 0) {
        return err_set(info, ERR_INVALID, "--log-level: %s", cause.message);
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
    int rc;

    *out = (struct options){0};
    for (int i = 1; i < argc; i++) {
        out->wants_help |=
            strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0;
        out->wants_version |= strcmp(argv[i], "--version") == 0;
    }
    if (out->wants_help || out->wants_version) {
        return 0;
    }
    rc = read_environment(out, info);
    for (int at = 1; at < argc && rc == 0;) {
        rc = read_argument(out, argc, argv, &at, info);
    }
    return rc != 0 ? rc : check(out, info);
}

void options_print_help(FILE *out)
{
    fputs("Usage: concordkv-gateway --endpoints host:port,... [option]...\n\n"
          "Show a ConcordKV cluster to applications as one Redis master that "
          "does not fail.\nEach option is also a variable: --wait-ms is "
          "CONCORDKV_GATEWAY_WAIT_MS.\n\nOptions:\n",
          out);
    for (const struct option *o = table; o < table + N_OPTIONS; o++) {
        fprintf(out, "  --%s", o->name);
        if (o->unit != NULL) {
            fprintf(out, " <%s>", o->unit);
        }
        if (o->unit != NULL && o->value[0] != '\0') {
            fprintf(out, "  (default %s)", o->value);
        }
        fprintf(out, "\n        %s\n", o->help);
    }
    fputs("  --help\n        Print this text.\n"
          "  --version\n        Print the version.\n",
          out);
}
