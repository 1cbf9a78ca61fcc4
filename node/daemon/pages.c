/* The pages of --listen-http. They are public, so they contain no keys, values,
 * user names or paths, and only the status page has addresses of members. */
#include "node/daemon/private.h"

#include <string.h>

#include "node/report/info.h"

enum {
    HTTP_TIMEOUT_MS = 10000, /* the default of Prometheus */
    HTTP_LOOP_PERCENT = 5,
    DISK_STALL_MS = 5000
};

/* A full disk and the memory limit are no reasons: they tend to affect all
 * nodes at once, and reads continue. Neither is an online restore, whose
 * program must reach the nodes. */
const char *daemon_unready(struct daemon *d)
{
    struct replica_status status;
    struct raftlog_stats log;
    struct standing standing;

    replica_status(d->replica, &status);
    replica_log_stats(d->replica, &log);
    if (d->phase != DAEMON_RUNNING) {
        return "stopping: the node has received a signal to stop";
    }
    daemon_standing(d, &status, &standing);
    if (d->halt[0] != '\0') {
        return "halted: the node must not serve; see its server log";
    }
    if (standing.refuses) {
        return "not_member: the cluster refuses this node; see its server log";
    }
    if (log.oldest_write_ms >= DISK_STALL_MS) {
        return "disk_stalled: a write to the log does not complete";
    }
    if (status.voting_suspended) {
        return "voting_suspended: the node may have lost entries, and waits "
               "for the other nodes";
    }
    if (condition_is_stuck(replica_diagnosis(d->replica, status.id))) {
        return "sick: the node loses packets, and a majority works without "
               "it; see 'concordctl doctor'";
    }
    if (status.leader_id == 0) {
        return "no_leader: the node is not connected to a majority, or an "
               "election is in progress";
    }
    if (status.installing) {
        return "lagging: the node is installing a snapshot";
    }
    if (status.commits_stalled) {
        return "stalled: the leader has committed no write for 5 s; see "
               "'concordctl status'";
    }
    if (status.lagging) {
        return "lagging: the node has not caught up with the leader";
    }
    return NULL;
}

static enum http_status page(void *ctx, const char *path, struct http_page *out)
{
    struct daemon *d = ctx;
    struct buffer *body = &out->body;
    const char *reason = NULL;

    if (strcmp(path, "/metrics") == 0) {
        struct info_process process;
        daemon_describe(d, &process);
        service_metrics(d->service, &process, body);
        return HTTP_OK;
    }
    if (strcmp(path, "/readyz") == 0) {
        reason = daemon_unready(d);
    } else if (strcmp(path, "/livez") != 0) {
        if (daemon_status_page(d, path, out)) {
            return HTTP_OK;
        }
        buffer_printf(body, "not found: use /, /metrics, /livez or /readyz\n");
        return HTTP_NOT_FOUND;
    }
    buffer_printf(body, "%s\n", reason != NULL ? reason : "ok");
    return reason != NULL ? HTTP_UNAVAILABLE : HTTP_OK;
}

int daemon_open_http(struct daemon *d, struct err_info *info)
{
    const struct http_options options = {page, d, HTTP_TIMEOUT_MS,
                                         HTTP_LOOP_PERCENT};
    int rc;

    if (d->config->listen_http[0] == '\0') {
        return 0;
    }
    rc = http_open(&d->loop, &options, &d->http, info);
    return rc != 0 ? rc : http_listen(d->http, d->config->listen_http, info);
}
