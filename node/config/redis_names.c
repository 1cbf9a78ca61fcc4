/* The options of Redis and their equivalents. */
#include "node/config/redis_names.h"

#include <string.h>

#include "util/value.h"

static const struct {
    const char *names, *advice;
} rows[] = {
    {"bind,port", "use --listen-client"},
    {"dir,appendfilename,appenddirname", "use --data-dir"},
    {"dbfilename", "use --data-dir; for an RDB file, add --rdb-file"},
    {"requirepass", "use --password-file"},
    {"masterauth,masteruser,tls-replication,tls-cluster",
     "use --cluster-secret-file"},
    {"user,aclfile", "use ACL SETUSER; the cluster stores its users"},
    {"tls-port", "use --tls-cert-file and --tls-key-file"},
    {"tls-ca-cert-file,tls-auth-clients", "use --tls-client-ca-file"},
    {"replicaof,slaveof,cluster-enabled", "use --initial-cluster or --join"},
    {"replica-announce-ip,replica-announce-port,cluster-announce-ip",
     "use --advertise-client"},
    {"replica-priority,slave-priority",
     "use --leader-priority, where the highest number wins"},
    {"cluster-node-timeout", "use --election-timeout-ms"},
    {"sentinel", "use --listen-sentinel"},
    {"maxmemory", "use --memory-max"},
    {"maxmemory-policy", "omit it, because nothing is evicted"},
    {"appendonly", "omit it, because log and snapshots are always on"},
    {"save", "log and snapshots are always on; for an RDB file, use --rdb-file "
             "and --rdb-save"},
    {"appendfsync", "use --sync"},
    {"maxclients", "use --max-clients"},
    {"timeout", "use --client-idle-timeout-ms"},
    {"client-output-buffer-limit,client-query-buffer-limit,maxmemory-clients",
     "use --client-memory-bytes"},
    {"lua-time-limit,busy-reply-threshold",
     "use --request-timeout-ms and --script-timeout-ms"},
    {"loglevel", "use --log-level"},
    {"logfile,daemonize,pidfile",
     "a node stays in the foreground and logs to stderr"},
    {"databases", "omit it, because there are always 16"},
    {"unixsocket", "use --unix-socket"},
    {"unixsocketperm", "use --unix-socket-mode"}};

const char *redis_names_advice(const char *name, size_t size)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct bytes rest = bytes_of(rows[i].names), item;

        while (value_next(&rest, ',', &item)) {
            if (item.size == size && memcmp(item.data, name, size) == 0) {
                return rows[i].advice;
            }
        }
    }
    return NULL;
}

int redis_names_check(int argc, char *const *argv, struct err_info *info)
{
    for (int i = 1; i < argc && strncmp(argv[i], "--", 2) == 0; i++) {
        size_t size = strcspn(argv[i], "=");
        const char *advice = redis_names_advice(argv[i] + 2, size - 2);

        if (advice != NULL) {
            return err_set(info, ERR_INVALID, "%.*s is not an option; %s",
                           (int)size, argv[i], advice);
        }
        i += argv[i][size] == '\0'; /* every option has a value */
    }
    return 0;
}
