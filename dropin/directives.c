/* The configuration directives of Redis and Valkey, and whether
 * concordkv-dropin applies, ignores or refuses each; see directives.h. A
 * directive that is OF_NODE is applied by a node, and ignored by a gateway. */
#include "dropin/directives.h"

#include <stdio.h>
#include <string.h>

#include "util/value.h"

#define ROW(names_, effect_, form_, ...)                                       \
    {.names = (names_),                                                        \
     .effect = DIRECTIVE_##effect_,                                            \
     .form = DIRECTIVE_##form_,                                                \
     __VA_ARGS__}
#define CHOICE(names, values_) ROW(names, APPLIED, CHOICE, .values = (values_))
#define OF_NODE(names, max_)                                                   \
    ROW(names, OF_NODE, NUMBER, .max = (max_),                                 \
        .text = "set the option on the nodes of the cluster")
#define IGNORED(names, why) ROW(names, IGNORED, WORDS, .text = (why))
#define REFUSED(names, unless, remedy)                                         \
    ROW(names, REFUSED, WORDS, .values = (unless), .text = (remedy))
#define USERS                                                                  \
    "remove it, set requirepass, and create users once with ACL SETUSER; "     \
    "they are stored with the data"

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

    /* Error replies name these options, so they must be valid here. */
    ROW("memory-max password-file cluster-user cluster-password-file", APPLIED,
        TEXT, .is_option = true),
    ROW("request-bytes-max script-timeout-ms script-memory-max "
        "token-memory-max client-memory-bytes feature-level-max "
        "stale-read-max-ms",
        OF_NODE, TEXT, .is_option = true,
        .text = "set the option on the nodes of the cluster"),

    REFUSED("user", NULL, USERS),
    REFUSED("aclfile", "", USERS),
    REFUSED("rename-command", NULL,
            "remove it, and give clients a user without that command: ACL "
            "SETUSER app on >PASSWORD ~* &* +@all -COMMAND"),
    REFUSED("replicaof", "no one",
            "remove it; for replicas, set CONCORDKV_ENDPOINTS to a cluster"),
    REFUSED("cluster-enabled", "no",
            "remove it; for failover, set CONCORDKV_ENDPOINTS to a cluster"),
    REFUSED("sentinel", NULL,
            "remove this service; for failover, set CONCORDKV_ENDPOINTS of the "
            "master's service to a cluster"),
    REFUSED("min-replicas-to-write", "0",
            "remove it; with CONCORDKV_ENDPOINTS, a majority of the cluster "
            "has every write"),
    REFUSED("loadmodule", NULL, "remove it, if no client needs the module"),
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
    IGNORED("save appendfsync no-appendfsync-on-rewrite rdbcompression "
            "rdbchecksum stop-writes-on-bgsave-error rdb-del-sync-files "
            "rdb-save-incremental-fsync rdb-version-check "
            "auto-aof-rewrite-percentage auto-aof-rewrite-min-size "
            "aof-use-rdb-preamble aof-timestamp-enabled aof-disable-auto-gc "
            "aof-rewrite-incremental-fsync shutdown-on-sigint "
            "shutdown-on-sigterm shutdown-timeout sanitize-dump-payload",
            "the log and snapshots are always on"),
    IGNORED("daemonize supervised pidfile logfile syslog-enabled syslog-ident "
            "syslog-facility log-format log-timestamp-format always-show-logo "
            "set-proc-title proc-title-template crash-log-enabled "
            "crash-memcheck-enabled hide-user-data-from-log ignore-warnings",
            "the server stays in the foreground and logs to stderr"),
    IGNORED("databases", "there are always 16"),
    IGNORED("enable-debug-command enable-module-command "
            "enable-protected-configs acl-pubsub-default acllog-max-len "
            "extended-redis-compatibility locale-collate",
            "the behavior is fixed"),
    IGNORED("slowlog-log-slower-than slowlog-max-len busy-reply-threshold "
            "lua-time-limit proto-max-bulk-len client-output-buffer-limit "
            "client-query-buffer-limit maxmemory-clients",
            "nodes have their own limits, which variables set"),
    IGNORED(
        "masterauth masteruser primaryauth primaryuser replica-priority "
        "replica-read-only replica-serve-stale-data replica-lazy-flush "
        "replica-announce-ip replica-announce-port replica-announced "
        "replica-ignore-maxmemory replica-ignore-disk-write-errors "
        "replica-full-sync-buffer-limit min-replicas-max-lag repl-timeout "
        "repl-diskless-sync repl-diskless-sync-delay repl-diskless-load "
        "repl-diskless-sync-max-replicas repl-disable-tcp-nodelay "
        "repl-backlog-size repl-backlog-ttl repl-ping-replica-period "
        "dual-channel-replication-enabled propagation-error-behavior "
        "bind-source-addr availability-zone tls-replication tls-cluster "
        "tls-client-cert-file tls-client-key-file tls-client-key-file-pass "
        "cluster-config-file cluster-node-timeout cluster-port "
        "cluster-require-full-coverage cluster-migration-barrier "
        "cluster-replica-no-failover cluster-replica-validity-factor "
        "cluster-allow-reads-when-down cluster-allow-replica-migration "
        "cluster-allow-pubsubshard-when-down cluster-link-sendbuf-limit "
        "cluster-announce-ip cluster-announce-port cluster-announce-bus-port "
        "cluster-announce-tls-port cluster-announce-hostname "
        "cluster-announce-human-nodename cluster-announce-client-ipv4 "
        "cluster-announce-client-ipv6 cluster-preferred-endpoint-type "
        "cluster-blacklist-ttl cluster-slot-stats-enabled",
        "the replication of Redis is not used"),
    IGNORED(
        "tcp-backlog tcp-keepalive socket-mark-id hz dynamic-hz io-threads "
        "io-threads-do-reads events-per-io-thread prefetch-batch-max-size "
        "max-new-connections-per-cycle max-new-tls-connections-per-cycle "
        "server-cpulist bio-cpulist aof-rewrite-cpulist bgsave-cpulist "
        "oom-score-adj oom-score-adj-values disable-thp jemalloc-bg-thread "
        "activerehashing activedefrag active-defrag-ignore-bytes "
        "active-defrag-threshold-lower active-defrag-threshold-upper "
        "active-defrag-cycle-min active-defrag-cycle-max "
        "active-defrag-cycle-us active-defrag-max-scan-fields "
        "active-expire-effort maxmemory-samples maxmemory-eviction-tenacity "
        "lfu-log-factor lfu-decay-time lazyfree-lazy-eviction "
        "lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del "
        "lazyfree-lazy-user-flush hash-max-listpack-entries "
        "hash-max-listpack-value list-max-listpack-size list-compress-depth "
        "list-max-listpack-entries list-max-listpack-value "
        "set-max-intset-entries set-max-listpack-entries "
        "set-max-listpack-value zset-max-listpack-entries "
        "zset-max-listpack-value hll-sparse-max-bytes stream-node-max-bytes "
        "stream-node-max-entries tracking-table-max-keys "
        "lua-replicate-commands latency-monitor-threshold latency-tracking "
        "latency-tracking-info-percentiles commandlog-execution-slower-than "
        "commandlog-slow-execution-max-len commandlog-request-larger-than "
        "commandlog-large-request-max-len commandlog-reply-larger-than "
        "commandlog-large-reply-max-len tls-dh-params-file "
        "tls-prefer-server-ciphers tls-session-caching tls-session-cache-size "
        "tls-session-cache-timeout",
        "it tunes the internals of Redis"),
    {0},
};

const struct directive *directives_find(const char *name)
{
    static const char *const former[][2] = {
        {"slave", "replica"}, {"ziplist", "listpack"}, {"_", "-"}};
    char current[64];

    for (size_t i = 0; i < sizeof former / sizeof *former; i++) {
        const char *at = strstr(name, former[i][0]);

        if (at != NULL && (i < 2 || strstr(name, "cpulist") != NULL)) {
            int size =
                snprintf(current, sizeof current, "%.*s%s%s", (int)(at - name),
                         name, former[i][1], at + strlen(former[i][0]));

            return (size_t)size < sizeof current ? directives_find(current)
                                                 : NULL;
        }
    }
    for (const struct directive *d = directives; d->names != NULL; d++) {
        struct bytes rest = bytes_of(d->names), item;

        while (value_next(&rest, ' ', &item)) {
            if (bytes_is(item, name)) {
                return d;
            }
        }
    }
    return NULL;
}
