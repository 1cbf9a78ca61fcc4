/*
 * The sections Stats, Commandstats, Errorstats and Latencystats of INFO, and
 * their metrics.
 */
#include "node/report/info_private.h"

#include <inttypes.h>
#include <stdio.h>

static void report_tls(struct report *r, const struct info_process *p)
{
    report_number(r, "tls_refused_clients", p->n_tls_refused_clients,
                  "tls_refused_total{port=\"client\"}",
                  "Connections whose TLS handshake failed.");
    report_number(r, "tls_refused_peers", p->n_tls_refused_peers,
                  "tls_refused_total{port=\"peer\"}", "");
    report_field(r, "cluster_secret_id", p->secret_id);
    report_number(r, "secret_files_unusable", p->has_unusable_secrets,
                  "secret_files_unusable",
                  "1 if a password, secret or TLS file cannot be reloaded.");
    if (p->tls_expiry_s != 0) {
        report_number(r, "tls_certificate_expiry_time", p->tls_expiry_s,
                      "tls_certificate_expiry_timestamp_seconds",
                      "Unix time at which the certificate expires.");
    }
}

static void put_process_stats(struct report *r, const struct info_process *p)
{
    report_number(r, "rejected_connections", p->n_clients_refused,
                  "clients_closed_total{reason=\"rejected\"}",
                  "Client connections that the node closed.");
    report_number(r, "slow_clients_closed", p->n_clients_slow,
                  "clients_closed_total{reason=\"unread_output\"}", "");
    report_number(r, "partial_clients_closed", p->n_clients_partial,
                  "clients_closed_total{reason=\"incomplete_input\"}", "");
    report_number(r, "protocol_errors", p->n_protocol_errors,
                  "clients_closed_total{reason=\"protocol\"}", "");
    report_tls(r, p);
    report_number(r, "server_log_dropped_lines", p->n_server_log_dropped,
                  "server_log_dropped_lines_total",
                  "Lines that stderr did not accept.");
    report_number(r, "total_net_input_bytes", p->net_in_bytes,
                  "client_received_bytes_total",
                  "Bytes received from clients.");
    report_number(r, "total_net_output_bytes", p->net_out_bytes,
                  "client_sent_bytes_total", "Bytes sent to clients.");
    report_printf(r, "instantaneous_input_kbps:%.2f\r\n",
                  (double)p->net_in_bytes_per_s / 1024);
    report_printf(r, "instantaneous_output_kbps:%.2f\r\n",
                  (double)p->net_out_bytes_per_s / 1024);
    report_field(r, "loop_stall_us_max", p->loop_stall_us_max);
    report_field(r, "loop_cpu_us_max", p->loop_cpu_us_max);
}

static void put_limits(struct report *r, const struct service_stats *s)
{
#define PUT_LIMIT(name, label)                                                 \
    report_number(r, "limit_refusals_" label, s->n_limited[LIMIT_##name],      \
                  "limit_refusals_total{limit=\"" label "\"}",                 \
                  LIMIT_##name == 0                                            \
                      ? "Requests refused for a limit that Redis lacks."       \
                      : "");
    LIMITS(PUT_LIMIT)
#undef PUT_LIMIT
}

void info_put_stats(struct report *r, const struct info_facts *f)
{
    const struct service_stats *s = f->service;
    report_number(r, "total_connections_received", s->n_sessions_total,
                  "connections_total", "Client connections accepted.");
    report_field(r, "total_commands_processed", s->n_commands);
    report_field(r, "instantaneous_ops_per_sec", s->commands_per_s);
    put_limits(r, s);
    report_number(r, "keyspace_hits", s->n_hits,
                  "key_lookups_total{result=\"hit\"}",
                  "Keys that reads looked up.");
    report_number(r, "keyspace_misses", s->n_misses,
                  "key_lookups_total{result=\"miss\"}", "");
    report_field(r, "evicted_keys", 0);
    report_number(r, "total_reads", s->n_reads, "requests_total{kind=\"read\"}",
                  "Reads and writes received.");
    report_number(r, "total_writes", s->n_writes,
                  "requests_total{kind=\"write\"}", "");
    report_number(r, "forwarded_writes", s->n_forwarded,
                  "forwarded_writes_total", "Writes sent to the leader.");
    report_number(r, "retried_requests", s->n_retried, "request_retries_total",
                  "Requests that the node sent again.");
    report_number(r, "unknown_replies", s->n_unknown,
                  "request_errors_total{reason=\"unknown\"}",
                  "Replies -UNKNOWN, -CLUSTERDOWN, and refusals such as -OOM.");
    report_number(r, "clusterdown_replies", s->n_clusterdown,
                  "request_errors_total{reason=\"clusterdown\"}", "");
    report_field(r, "refused_requests", s->n_refused);
    report_number(r, "refusal_replies", s->n_refusal_replies,
                  "request_errors_total{reason=\"refused\"}", "");
    report_number(r, "total_error_replies", s->n_error_replies,
                  "error_replies_total", "Replies that are errors.");
    report_number(r, "slow_requests", s->n_slow, "slow_requests_total",
                  "Commands that ran for --slowlog-log-slower-than.");
    report_number(r, "returned_elements", s->n_returned,
                  "returned_elements_total",
                  "Elements put back because their blocked client had gone.");
    report_number(r, "unreturned_pops", s->n_unreturned,
                  "unreturned_pops_total",
                  "Blocking pops whose elements may be lost.");
    report_number(r, "stale_reads", s->n_stale, "stale_reads_total",
                  "Reads answered without the leader.");
    report_number(r, "moved_replies", s->n_moved, "redirects_total",
                  "Replies -MOVED.");
    report_number(r, "acl_access_denied_auth", s->n_denied_auth,
                  "denied_requests_total{reason=\"login\"}",
                  "Refused logins, and replies -NOPERM.");
    report_number(r, "acl_access_denied_cmd", s->n_denied_command,
                  "denied_requests_total{reason=\"command\"}", "");
    report_number(r, "acl_access_denied_key", s->n_denied_key,
                  "denied_requests_total{reason=\"key\"}", "");
    report_number(r, "acl_access_denied_channel", s->n_denied_channel,
                  "denied_requests_total{reason=\"channel\"}", "");
    report_field(r, "pubsub_channels", s->n_channels);
    report_field(r, "pubsub_patterns", s->n_patterns);
    report_field(r, "pubsubshard_channels", s->n_shard_channels);
    report_number(r, "subscribers_closed", s->n_subscribers_closed,
                  "subscribers_closed_total",
                  "Subscribers that were disconnected, because they would have "
                  "missed a message.");
    if (f->status != NULL) {
        report_number(r, "expired_keys", f->status->n_expired,
                      "expired_keys_total", "Keys deleted after their expiry.");
    }
    if (f->process != NULL) {
        put_process_stats(r, f->process);
    }
}

static void put_call(struct report *r, const char *name,
                     const struct service_calls *c)
{
    /* n_refused can exceed n if CONFIG RESETSTAT came between a request and its
     * refusal. */
    uint64_t n = c->n > c->n_refused ? c->n - c->n_refused : 0;
    report_printf(r,
                  "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64
                  ",usec_per_call=%.2f,rejected_calls=%" PRIu64
                  ",failed_calls=%" PRIu64 "\r\n",
                  name, n, c->us, n > 0 ? (double)c->us / (double)n : 0.0,
                  c->n_rejected + c->n_refused, c->n_failed);
}

void info_put_calls(struct report *r, const struct info_facts *f)
{
    unsigned n;
    const struct command *table = command_table(&n);
    char name[COMMAND_NAME_MAX], metric[REPORT_METRIC_MAX];
    for (unsigned i = 0; i < n && f->calls != NULL; i++) {
        if (f->calls[i].n == 0 && f->calls[i].n_rejected == 0) {
            continue;
        }
        (void)command_name_lower(table[i].name, name);
        snprintf(metric, sizeof metric, "commands_total{command=\"%s\"}", name);
        report_number(r, NULL, f->calls[i].n, metric, "Commands received.");
        put_call(r, name, &f->calls[i]);
    }
}

/* Errors are counted by their prefix only in INFO, not in the metrics: a script
 * can return any prefix, and each would become a new series. */
void info_put_errors(struct report *r, const struct info_facts *f)
{
    for (unsigned i = 0; i < f->service->n_error_kinds; i++) {
        const struct error_kind *kind = &f->service->error_kinds[i];
        report_printf(r, "errorstat_%s:count=%" PRIu64 "\r\n", kind->prefix,
                      kind->n);
    }
}

/* These lines have only percentiles: redis_exporter drops any other line. */
static void put_call_latencies(struct report *r, const struct info_facts *f)
{
    unsigned n;
    const struct command *table = command_table(&n);
    char name[COMMAND_NAME_MAX];
    for (unsigned i = 0; i < n && f->calls != NULL && !r->metrics; i++) {
        const struct histogram *h = f->calls[i].times_us;
        if (h != NULL) {
            (void)command_name_lower(table[i].name, name);
            report_printf(r,
                          "latency_percentiles_usec_%s:p50=%" PRIu64
                          ",p99=%" PRIu64 ",p99.9=%" PRIu64 "\r\n",
                          name, histogram_quantile(h, 0.5),
                          histogram_quantile(h, 0.99),
                          histogram_quantile(h, 0.999));
        }
    }
}

/* ConcordKV's operations come first, then the commands, as in Redis. All times
 * are whole microseconds. */
void info_put_latency(struct report *r, const struct info_facts *f)
{
    report_histogram(r, "latency_percentiles_usec_write", f->write_us,
                     "request_duration_seconds{kind=\"write\"}",
                     "Time from request to reply.");
    report_histogram(r, "latency_percentiles_usec_read", f->read_us,
                     "request_duration_seconds{kind=\"read\"}", "");
    if (f->latency != NULL) {
        report_histogram(
            r, "latency_percentiles_usec_log_write", &f->latency->write_us,
            "log_write_duration_seconds",
            "Time of a log write; until durable under --sync always.");
        report_histogram(r, "latency_percentiles_usec_log_sync",
                         &f->latency->sync_us, "log_sync_duration_seconds",
                         "Time of a sync under a relaxed sync policy.");
        report_histogram(r, "latency_percentiles_usec_log_wait",
                         &f->latency->wait_us, "log_wait_duration_seconds",
                         "Time from an append to the start of its write.");
        report_histogram(r, "log_batch_entries", &f->latency->batch_entries,
                         NULL, NULL);
        report_histogram(r, "log_batch_bytes", &f->latency->batch_bytes, NULL,
                         NULL);
    }
    if (f->process != NULL) {
        report_histogram(r, "latency_percentiles_usec_loop",
                         f->process->loop_us, "loop_iteration_duration_seconds",
                         "Busy time of a loop iteration.");
    }
    if (f->status != NULL) {
        report_histogram(r, "latency_percentiles_usec_replication",
                         f->status->lag_us, "replication_lag_seconds",
                         "Time from the leader's append to a follower's "
                         "acknowledgment; sampled.");
    }
    if (f->compactions != NULL) {
        report_histogram(r, "latency_percentiles_usec_compaction",
                         &f->compactions->us, "snapshot_duration_seconds",
                         "Time to take a snapshot.");
        report_histogram(r, "compaction_bytes_written",
                         &f->compactions->written_bytes, NULL, NULL);
        report_histogram(r, "compaction_bytes_saved",
                         &f->compactions->saved_bytes, NULL, NULL);
    }
    put_call_latencies(r, f);
}
