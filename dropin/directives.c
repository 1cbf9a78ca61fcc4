/* The configuration directives of Redis and Valkey, and whether
 * concordkv-dropin applies, ignores or refuses each; see directives.h. A
 * directive that is OF_NODE is applied by a node, and ignored by a gateway. */
#include "dropin/directives.h"

#include <fnmatch.h>
#include <stdio.h>

#include "cli/verb/suggest.h"
#include "gateway/options.h"
#include "node/config/config.h"
#include "util/value.h"

#define ROW(names_, effect_, form_, ...)                                       \
    {.names = (names_),                                                        \
     .effect = DIRECTIVE_##effect_,                                            \
     .form = DIRECTIVE_##form_,                                                \
     __VA_ARGS__}
#define CHOICE(names, values_) ROW(names, APPLIED, CHOICE, .values = (values_))
#define OF_NODE(names, ...)                                                    \
    ROW(names, OF_NODE, NUMBER, .text = DIRECTIVE_ON_NODES, .max = __VA_ARGS__)
#define IGNORED(names, why) ROW(names, IGNORED, WORDS, .text = (why))
#define REFUSED(names, unless, remedy)                                         \
    ROW(names, REFUSED, WORDS, .values = (unless), .text = (remedy))
#define USERS                                                                  \
    "set requirepass, or the server is open; then remove this, and create "    \
    "users once with ACL SETUSER"

enum { NAME_BYTES = 64 };

const struct directive directives[] = {
    ROW("bind", APPLIED, WORDS, .max = 0),
    ROW("dir dbfilename appendfilename appenddirname requirepass unixsocket "
        "tls-cert-file tls-key-file tls-ca-cert-file notify-keyspace-events",
        APPLIED, TEXT, .max = 0),
    ROW("port tls-port", APPLIED, NUMBER, .max = 65535),
    ROW("maxclients", APPLIED, NUMBER, .max = UINT32_MAX),
    ROW("unixsocketperm", APPLIED, OCTAL, .max = 0777),
    CHOICE("protected-mode aof-load-truncated", "yes|no"),
    CHOICE("tls-auth-clients", "yes|no|optional"),
    CHOICE("loglevel", "debug|verbose|notice|warning|nothing"),
    OF_NODE("maxmemory", UINT64_C(1) << 40),
    OF_NODE("timeout", INT32_MAX),
    OF_NODE("slowlog-max-len", INT64_MAX),
    OF_NODE("slowlog-log-slower-than", INT64_MAX, .can_be_off = true),

    /* Error replies name these options, so they must be valid here. */
    ROW("memory-max password-file cluster-user cluster-password-file", APPLIED,
        TEXT, .is_option = true),
    ROW("request-bytes-max script-timeout-ms script-memory-max "
        "token-memory-max client-memory-bytes feature-level-max "
        "stale-read-max-ms",
        OF_NODE, TEXT, .is_option = true, .text = DIRECTIVE_ON_NODES),

    REFUSED("user", NULL, USERS),
    REFUSED("aclfile", "", USERS),
    REFUSED("rename-command", NULL,
            "remove it, set requirepass, and give clients a user without that "
            "command: ACL SETUSER app on >PASSWORD ~* &* +@all -COMMAND"),
    REFUSED("replicaof slaveof", "no one",
            "remove it; for replicas, set CONCORDKV_ENDPOINTS to a cluster"),
    REFUSED("cluster-enabled", "no",
            "remove it; for failover, set CONCORDKV_ENDPOINTS to a cluster"),
    REFUSED("sentinel", NULL,
            "remove this service; for failover, set CONCORDKV_ENDPOINTS of the "
            "master's service to a cluster"),
    REFUSED("min-replicas-to-write min-slaves-to-write", "0",
            "remove it; with CONCORDKV_ENDPOINTS, a majority of the cluster "
            "has every write"),
    REFUSED("loadmodule", NULL, "remove it, if no client needs the module"),
    REFUSED("preload-file", "",
            "remove it, and give an RDB file to 'redis-server --restore'"),
    REFUSED("unixsocketgroup", "",
            "remove it, and give the socket's directory that group and the "
            "set-group-ID bit"),
    ROW("tls-protocols", REFUSED_WITH_TLS, WORDS,
        .values = "|TLSv1.2 TLSv1.3|TLSv1.3 TLSv1.2",
        .text = "remove it to accept TLS 1.2 and 1.3"),
    ROW("tls-ciphers tls-ciphersuites tls-key-file-pass tls-ca-cert-dir "
        "tls-auth-clients-user",
        REFUSED_WITH_TLS, WORDS, .values = "|off",
        .text = "remove it; use the default ciphers, an unencrypted key and "
                "tls-ca-cert-file"),

    ROW("appendonly", IGNORED, CHOICE, .values = "yes|no",
        .text = "every write is synced to disk before its reply"),
    ROW("maxmemory-policy", IGNORED, CHOICE,
        .values = "noeviction|allkeys-lru|allkeys-lfu|allkeys-lrm|"
                  "allkeys-random|volatile-lru|volatile-lfu|volatile-lrm|"
                  "volatile-random|volatile-ttl",
        .text = "no key is evicted"),
    IGNORED("save appendfsync", "the log and snapshots are always on"),

    /* These names seem to concern access, but ignoring them admits nobody. */
    IGNORED("masterauth masteruser primaryauth primaryuser bind-source-addr "
            "replica-announce-port slave-announce-port cluster-port "
            "cluster-announce-port cluster-announce-bus-port "
            "cluster-announce-tls-port tls-replication tls-cluster "
            "tls-client-cert-file tls-client-key-file tls-client-key-file-pass",
            "the replication of Redis is not used"),
    IGNORED("enable-protected-configs acl-pubsub-default acllog-max-len "
            "hide-user-data-from-log lazyfree-lazy-user-del "
            "lazyfree-lazy-user-flush socket-mark-id "
            "max-new-tls-connections-per-cycle tls-dh-params-file "
            "tls-prefer-server-ciphers tls-session-caching "
            "tls-session-cache-size tls-session-cache-timeout",
            "the behavior is fixed"),

    /* The last row takes all other names. */
    ROW("", UNKNOWN, WORDS, .text = "ConcordKV has no such settings"),
    {0},
};

static const struct directive other_option =
    ROW("", OTHER_OPTION, WORDS, .max = 0);

/* Passwords, users, TLS, addresses and protection. One slip in requirepass
 * leaves either "requir" or "pass". */
static bool concerns_access(const char *name)
{
    return fnmatch("@(requir*|rename*|?(*-)port*|*@(pass|secret|auth|user|acl|"
                   "tls|ssl|cert|bind|addr|listen|socket|protect)*)",
                   name, FNM_EXTMATCH) == 0;
}

static bool has_option(const struct flag *f, const char *name, size_t n_slips)
{
    while (f->name != NULL && suggest_distance(name, f->name) != n_slips) {
        f++;
    }
    return f->name != NULL;
}

const struct directive *directives_find(const char *name)
{
    const struct directive *d = directives;
    bool is_refused = concerns_access(name);

    for (; d->effect != DIRECTIVE_UNKNOWN; d++) {
        struct bytes rest = bytes_of(d->names), item;

        while (value_next(&rest, ' ', &item)) {
            char known[NAME_BYTES];

            if (bytes_is(item, name)) {
                return d;
            }
            /* Ignoring a slip such as "appendonyl" would serve old data. */
            (void)snprintf(known, sizeof known, "%.*s", (int)item.size,
                           (const char *)item.data);
            is_refused |= suggest_distance(name, known) == 1;
        }
    }
    if (has_option(config_options, name, 0) ||
        has_option(gateway_options, name, 0)) {
        return &other_option;
    }
    is_refused |= has_option(config_options, name, 1) ||
                  has_option(gateway_options, name, 1);
    return is_refused ? NULL : d;
}
