/* The pages of --http-listen. They are public, so they contain no addresses. */
#include "gateway/daemon.h"

#include <inttypes.h>
#include <string.h>

enum { HTTP_LOOP_PERCENT = 5 };

static const char *unserved(const struct daemon *d)
{
    return gateway_is_stalled(d->gateway)
               ? "stalled: the leader has committed no write for 5 s"
               : gateway_unready(d->gateway);
}

static const char *unready(const struct daemon *d)
{
    return d->delay_ms != 0
               ? "stopping: the gateway has received a signal to stop"
               : unserved(d);
}

static uint64_t earlier_expiry_s(uint64_t a, uint64_t b)
{
    return a != 0 && (b == 0 || a < b) ? a : b;
}

static void put_metrics(const struct daemon *d, struct buffer *out)
{
    const struct gateway_stats s = gateway_get_stats(d->gateway);
    const struct tls_stats clients = tls_get_stats(d->tls);
    const struct tls_stats nodes = tls_get_stats(d->node_tls);
    const struct {
        const char *name, *help;
        uint64_t value;
    } metrics[] = {
        {"ready", "1 if requests can be served",
         d->stop_ms == 0 && unserved(d) == NULL},
        {"clients", "Open connections of clients", s.n_clients},
        {"clients_max", "Limit of open connections; see --max-clients",
         d->max_clients},
        {"nodes", "Known addresses of nodes", s.n_nodes},
        {"nodes_connected", "Nodes that answer", s.n_connected},
        {"buffered_bytes", "Bytes of requests and replies; see --memory-max",
         s.memory},
        {"tls_certificate_expiry_timestamp_seconds",
         "Unix time at which a certificate or CA expires; 0 without any",
         earlier_expiry_s(clients.expiry_s, nodes.expiry_s)},
        {"secret_files_unusable",
         "1 if a TLS or password file cannot be reloaded",
         clients.has_failed || nodes.has_failed || d->secrets.has_failed},
        {"connections_total", "Accepted clients", s.n_clients_total},
        {"connections_refused_total",
         "Clients refused because of --max-clients", d->n_refused},
        {"connections_closed_total", "Clients closed by the gateway or a node",
         s.n_closed},
        {"requests_total", "Requests of clients", s.n_requests},
        {"failovers_total", "Moves of all clients to a new connection",
         s.n_failovers},
        {"requests_repeated_total", "Requests that were sent again",
         s.n_repeated},
        {"replies_recovered_total", "Lost replies that the cluster had stored",
         s.n_recovered},
        {"batches_total", "Pipelines that were sent as one write", s.n_batches},
        {"elements_returned_total",
         "Popped elements that were pushed back, because their client had gone",
         s.n_elements_returned},
        {"elements_lost_total",
         "Popped elements that may have reached neither their client nor their "
         "key",
         s.n_elements_lost},
        {"clusterdown_total", "Requests that failed without an effect",
         s.n_clusterdown},
        {"unknown_total", "Requests that failed and may have run", s.n_unknown},
        {"memory_refusals_total",
         "Requests refused and clients closed because of --memory-max",
         s.n_memory_refusals},
    };

    for (size_t i = 0; i < sizeof metrics / sizeof *metrics; i++) {
        const char *name = metrics[i].name;

        buffer_printf(out,
                      "# HELP concordkv_gateway_%s %s.\n"
                      "# TYPE concordkv_gateway_%s %s\n"
                      "concordkv_gateway_%s %" PRIu64 "\n",
                      name, metrics[i].help, name,
                      strstr(name, "_total") != NULL ? "counter" : "gauge",
                      name, metrics[i].value);
    }
}

static enum http_status page(void *ctx, const char *path, struct http_page *out)
{
    const struct daemon *d = ctx;
    const char *reason = NULL;

    if (strcmp(path, "/metrics") == 0) {
        put_metrics(d, &out->body);
        return HTTP_OK;
    }
    if (strcmp(path, "/readyz") == 0) {
        reason = unready(d);
    } else if (strcmp(path, "/livez") != 0 && strcmp(path, "/healthz") != 0) {
        buffer_printf(&out->body,
                      "not found: use /metrics, /livez or /readyz\n");
        return HTTP_NOT_FOUND;
    }
    buffer_printf(&out->body, "%s\n", reason != NULL ? reason : "ok");
    return reason != NULL ? HTTP_UNAVAILABLE : HTTP_OK;
}

int pages_open(struct daemon *d, struct err_info *info)
{
    static const char name[] = "--http-listen";
    const struct http_options options = {page, d, HTTP_TIMEOUT_MS,
                                         HTTP_LOOP_PERCENT};
    int rc;

    if (d->options->http_listen[0] == '\0') {
        return 0;
    }
    rc = http_open(&d->loop, &options, &d->http, info);
    rc = rc != 0 ? rc : http_listen(d->http, d->options->http_listen, info);
    /* The message names the option of a node. */
    if (rc != 0 &&
        strncmp(info->message, "--listen-http", sizeof name - 1) == 0) {
        memcpy(info->message, name, sizeof name - 1);
    }
    return rc;
}
