/* Each section is a function that writes its lines. The lines of a NULL fact
 * are omitted, so that "unknown" differs from 0. A put_ function writes to INFO
 * only; report.h writes the metrics too. */
#include "node/report/info.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "node/resp/resp.h"
#include "node/report/report.h"

static void put_text(struct report *r, const char *name, const char *value)
{
    if (value != NULL) {
        report_printf(r, "%s:%s\r\n", name, value);
    }
}

static void put_number(struct report *r, const char *name, uint64_t value)
{
    if (!r->metrics) {
        report_number(r, name, value, NULL, NULL);
    }
}

/* The form that Redis gives to people. */
static void put_human(struct report *r, const char *name, uint64_t bytes)
{
    static const char units[] = "KMGT";
    double n = (double)bytes / 1024;
    unsigned i = 0;
    if (bytes < 1024) {
        report_printf(r, "%s:%" PRIu64 "B\r\n", name, bytes);
        return;
    }
    for (; n >= 1024 && i < 3; i++) {
        n /= 1024;
    }
    report_printf(r, "%s:%.2f%c\r\n", name, n, units[i]);
}

static void put_hex(struct report *r, const char *name, const uint8_t *bytes,
                    size_t n)
{
    if (bytes == NULL) {
        return;
    }
    report_printf(r, "%s:", name);
    for (size_t i = 0; i < n; i++) {
        report_printf(r, "%02x", bytes[i]);
    }
    report_printf(r, "\r\n");
}

static void put_server(struct report *r, const struct info_facts *f)
{
    const struct info_process *p = f->process;
    char metric[REPORT_METRIC_MAX];
    put_text(r, "redis_version", INFO_REDIS_VERSION);
    put_text(r, "server_name", "concordkv");
    if (p == NULL) {
        return;
    }
    put_text(r, "redis_mode", p->redirect ? "cluster" : "standalone");
    put_text(r, "version", p->version);
    put_text(r, "build", p->build);
    snprintf(metric, sizeof metric, "build_info{version=\"%s\"}",
             p->version != NULL ? p->version : "");
    report_number(r, NULL, 1, metric, "Always 1.");
    report_number(r, NULL, p->ready, "ready", "1 if /readyz succeeds.");
    put_number(r, "process_id", p->pid);
    put_hex(r, "run_id", p->run_id, INFO_RUN_ID_SIZE);
    put_number(r, "tcp_port", p->port);
    put_text(r, "listen_client", p->listen_client);
    put_text(r, "listen_peer", p->listen_peer);
    put_text(r, "advertise_client", p->client_address);
    put_text(r, "data_dir", p->data_dir);
    report_number(r, "uptime_in_seconds", p->uptime_ms / 1000, "uptime_seconds",
                  "Time since the start.");
    put_number(r, "uptime_in_days", p->uptime_ms / 86400000);
}

static void put_clients(struct report *r, const struct info_facts *f)
{
    report_number(r, "connected_clients", f->service->n_sessions, "clients",
                  "Connected clients.");
    report_number(r, "blocked_clients",
                  f->service->n_blocked + f->service->n_operating,
                  "blocked_clients", "Clients in BLPOP, WAIT or the like.");
    report_number(r, "pending_requests", f->n_pending, "pending_requests",
                  "Requests that wait for their reply.");
    report_number(r, "pending_bytes", f->service->pending_bytes,
                  "pending_request_bytes", "Memory of pending requests.");
    report_number(r, "pubsub_clients", f->service->n_subscribers, "subscribers",
                  "Clients with a subscription.");
    put_number(r, "watching_clients", f->service->n_watching);
    put_number(r, "total_watched_keys", f->service->n_watched);
    report_number(r, "transaction_bytes", f->service->transaction_bytes,
                  "transaction_bytes",
                  "Memory of queued commands and watched keys.");
    if (f->process != NULL) {
        report_number(r, "maxclients", f->process->clients_max, "clients_max",
                      "Limit of connected clients.");
        report_number(r, "query_bytes", f->process->query_bytes,
                      "client_input_bytes",
                      "Memory of input that was not parsed yet.");
        report_number(r, "output_bytes", f->process->waiting_bytes,
                      "client_output_bytes", "Memory of unread replies.");
    }
}

static void put_memory(struct report *r, const struct info_facts *f)
{
    report_number(r, "maxmemory", f->status != NULL ? f->status->memory_max : 0,
                  "memory_max_bytes",
                  "Size of the data at which writes fail with -OOM.");
    put_text(r, "maxmemory_policy", "noeviction");
    put_text(r, "mem_allocator", "jemalloc");
    if (f->process != NULL) {
        put_number(r, "used_memory", f->process->rss_bytes);
        put_human(r, "used_memory_human", f->process->rss_bytes);
        put_number(r, "used_memory_peak", f->process->rss_peak_bytes);
        put_human(r, "used_memory_peak_human", f->process->rss_peak_bytes);
        report_number(r, "total_system_memory", f->process->system_bytes,
                      "memory_system_bytes",
                      "Memory of the machine or container.");
        report_number(r, "used_memory_rss", f->process->rss_bytes,
                      "memory_resident_bytes",
                      "Resident memory of the process.");
    }
    if (f->process != NULL && f->process->allocated_bytes != 0) {
        report_number(r, "allocator_allocated", f->process->allocated_bytes,
                      "memory_allocated_bytes",
                      "Memory that the process has allocated and not freed.");
        report_printf(r, "mem_fragmentation_ratio:%.2f\r\n",
                      (double)f->process->rss_bytes /
                          (double)f->process->allocated_bytes);
    }
    if (f->status != NULL) {
        put_number(r, "number_of_cached_scripts", f->n_scripts);
        put_number(r, "used_memory_scripts", f->scripts_bytes);
        put_number(r, "once_tokens", f->n_tokens);
        put_number(r, "used_memory_tokens", f->tokens_bytes);
        report_number(r, "used_memory_dataset", f->store_bytes,
                      "memory_data_bytes", "Memory of keys and values.");
    }
    if (f->log != NULL) {
        report_number(r, "log_cache_bytes", f->log->cache_bytes,
                      "log_cache_bytes", "Memory of cached log entries.");
    }
}

static void put_compaction(struct report *r, const struct compaction_stats *c)
{
    put_number(r, "compaction_pending_entries", c->pending_entries);
    report_number(r, "compaction_pending_bytes", c->pending_bytes,
                  "snapshot_pending_bytes",
                  "Log written since the last snapshot.");
    put_number(r, "compaction_superseded_percent", c->superseded_percent);
    report_number(r, "compactions", c->n_done, "snapshots_total{result=\"ok\"}",
                  "Snapshots that were due.");
    report_number(r, "compactions_failed", c->n_failed,
                  "snapshots_total{result=\"failed\"}", "");
    report_number(r, "compactions_skipped_no_space", c->n_without_space,
                  "snapshots_total{result=\"no_space\"}", "");
    put_number(r, "compaction_log_bytes", c->log_bytes);
    put_number(r, "compaction_saved_bytes", c->saved_bytes);
    report_number(r, "compaction_written_bytes", c->written_bytes,
                  "snapshot_written_bytes_total",
                  "Bytes written to snapshot files.");
    put_number(r, "compaction_ms_mean",
               c->n_done == 0 ? 0 : c->ms_total / c->n_done);
    put_number(r, "compaction_ms_max", c->ms_max);
    put_number(r, "compaction_reserve_bytes", c->reserve_bytes);
    report_number(r, "snapshot_deltas", c->n_deltas, "snapshot_deltas",
                  "Deltas in the snapshot chain.");
    report_number(r, "snapshot_delta_bytes", c->delta_bytes,
                  "snapshot_delta_size_bytes", "Disk space of these deltas.");
    put_number(r, "log_first_index", c->first_index);
    put_number(r, "log_used_bytes", c->frame_bytes);
    report_number(r, "log_retained_bytes", c->kept_bytes, "log_retained_bytes",
                  "Log that is kept although a snapshot covers it.");
    put_number(r, "log_retained_s", c->kept_ms / 1000);
    put_number(r, "log_early_releases", c->n_early_releases);
}

static void put_persistence(struct report *r, const struct info_facts *f)
{
    const struct raftlog_stats *l = f->log;
    const struct replica_status *st = f->status;
    if (l != NULL) {
        report_number(r, "log_size_bytes", l->bytes_on_disk, "log_size_bytes",
                      "Disk space of the log.");
        put_number(r, "log_segments", l->n_segments);
        put_number(r, "log_segments_pooled", l->n_pooled);
        report_number(r, "log_pending_bytes", l->pending_bytes,
                      "log_pending_bytes", "Log that waits to be written.");
        report_number(r, "log_appends", l->n_appends, "log_entries_total",
                      "Entries appended to the log.");
        put_number(r, "log_frames", l->n_frames);
        report_number(r, "log_truncations", l->n_truncations,
                      "log_truncations_total",
                      "Times that a leader replaced uncommitted entries.");
        put_number(r, "log_payload_bytes", l->payload_bytes);
        report_number(r, "log_written_bytes", l->written_bytes,
                      "log_written_bytes_total",
                      "Bytes written to the log, with padding.");
        put_number(r, "log_write_us_mean",
                   l->n_frames == 0 ? 0 : l->write_us_total / l->n_frames);
        put_number(r, "log_write_us_max", l->write_us_max);
        report_ms(r, "log_oldest_write_ms", l->oldest_write_ms,
                  "log_oldest_write_seconds",
                  "Age of the log write in progress.");
        report_number(r, "log_no_space", l->no_space ? 1 : 0, "log_no_space",
                      "1 if the disk is full.");
        put_text(r, "log_sync_method", "thread"); /* 0.1 also had "aio" */
        put_text(r, "sync_policy", l->sync_policy);
        report_number(r, "sync_pending_bytes", l->unsynced_bytes,
                      "log_unsynced_bytes",
                      "Log that is persisted but not durable.");
        put_number(r, "sync_pending_entries", l->unsynced_entries);
        put_number(r, "log_syncs", l->n_syncs);
        put_number(r, "log_sync_us_mean",
                   l->n_syncs == 0 ? 0 : l->sync_us_total / l->n_syncs);
        put_number(r, "log_sync_us_max", l->sync_us_max);
    }
    if (st != NULL) {
        put_number(r, "log_durable_index", st->durable_index);
        put_number(r, "log_persisted_index", st->persisted_index);
        report_number(r, "voting_suspended", st->voting_suspended ? 1 : 0,
                      "raft_voting_suspended",
                      "1 if the node may have lost entries and does not vote.");
        report_number(r, "snapshot_index", st->snapshot_index, "snapshot_index",
                      "Last entry in the snapshot.");
        report_number(r, "snapshot_bytes", st->snapshot_bytes,
                      "snapshot_size_bytes",
                      "Disk space of the snapshot chain.");
        report_number(r, "rdb_last_save_time", st->snapshot_ms / 1000,
                      "snapshot_timestamp_seconds",
                      "Time of the last snapshot; 0: none.");
        report_number(r, "snapshot_in_progress", st->snapshot_running ? 1 : 0,
                      "snapshot_in_progress", "1 while a snapshot is taken.");
        put_number(r, "snapshot_slice_us_max", st->snapshot_slice_us_max);
        report_number(r, "snapshot_install_in_progress", st->installing ? 1 : 0,
                      "snapshot_install_in_progress",
                      "1 while the leader's snapshot is installed.");
        put_number(r, "snapshot_install_bytes_done", st->install_bytes_done);
        put_number(r, "snapshot_install_bytes_total", st->install_bytes_total);
    }
    if (f->service != NULL) {
        report_number(r, "last_backup_time", f->service->backup_ms / 1000,
                      "backup_timestamp_seconds",
                      "Time of the last backup; 0: none since the start.");
    }
    if (f->compaction != NULL) {
        put_compaction(r, f->compaction);
    }
}

/* The format of Redis, but whole microseconds and ConcordKV's names. */
static void put_latency(struct report *r, const struct info_facts *f)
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
}

static const char *server_role(int role)
{
    switch (role) {
    case RAFT_VOTER:
        return "voter";
    case RAFT_STANDBY:
        return "learner";
    default:
        return "spare";
    }
}

/* End the line of a node with the tag of its data directory, if it has one. */
static void put_disk(struct report *r, uint64_t id)
{
    if (member_is_seat(id)) {
        report_printf(r, ",disk=none");
    } else if (!member_id_is_plain(id)) {
        report_printf(r, ",disk=%08" PRIx32, member_tag(id));
    }
    report_printf(r, "\r\n");
}

static void put_raft_servers(struct report *r, const struct replica_status *st)
{
    report_number(r, "raft_servers", st->n_servers, "raft_members",
                  "Voters and learners.");
    for (unsigned i = 0; i < st->n_servers && i < CLUSTER_MEMBERS_MAX; i++) {
        const struct cluster_member *server = &st->servers[i];
        report_printf(r, "raft_server%u:id=%llu,address=%s,role=%s", i,
                      member_number(server->id), server->address,
                      server_role(server->role));
        if (st->role == REPLICA_LEADER) {
            report_printf(r, ",match=%" PRIu64, st->match[i]);
        }
        put_disk(r, server->id);
    }
}

static void put_peer(struct report *r, uint64_t id, uint64_t value,
                     const char *name, const char *help)
{
    char metric[REPORT_METRIC_MAX];
    snprintf(metric, sizeof metric, "%s{peer=\"%llu\"}", name,
             member_number(id));
    report_number(r, NULL, value, metric, help);
}

static void put_peers(struct report *r, const struct info_facts *f)
{
    const struct replica_status *st = f->status;
    for (unsigned i = 0; i < st->n_servers; i++) {
        if (st->servers[i].id != st->id) {
            put_peer(r, st->servers[i].id, f->process->connected[i],
                     "peer_connected", "1 if the member is connected.");
        }
    }
    for (unsigned i = 0; i < st->n_servers; i++) {
        /* 0: unknown, as the member has not answered this node as leader. */
        if (st->servers[i].id != st->id && st->match[i] != 0) {
            put_peer(
                r, st->servers[i].id, st->last_index - st->match[i],
                "peer_lag_entries",
                "Entries that the member has not acknowledged to this leader.");
        }
    }
}

static void put_waiting(struct report *r, const struct info_process *p)
{
    for (unsigned i = 0; i < p->n_waiting; i++) {
        report_printf(r, "raft_waiting%u:id=%llu,address=%s", i,
                      member_number(p->waiting[i].id), p->waiting[i].address);
        put_disk(r, p->waiting[i].id);
    }
}

/* The role in the fields that Redis tools expect. */
static void put_redis_role(struct report *r, const struct info_facts *f)
{
    const struct replica_status *st = f->status;
    const char *leader =
        f->process != NULL ? f->process->leader_client_address : NULL;
    struct address address;
    unsigned n_online = 0;
    put_text(r, "role", st->role == REPLICA_LEADER ? "master" : "slave");
    if (st->role != REPLICA_LEADER) {
        if (leader != NULL && address_parse(leader, &address, NULL) == 0) {
            put_text(r, "master_host", address.host);
            put_text(r, "master_port", address.port);
        }
        put_text(r, "master_link_status", st->leader_id != 0 ? "up" : "down");
    }
    for (unsigned i = 0; i < st->n_servers && i < CLUSTER_MEMBERS_MAX; i++) {
        n_online += st->role == REPLICA_LEADER && st->match[i] > 0 &&
                    st->servers[i].id != st->id;
    }
    put_number(r, "connected_slaves", n_online);
    put_number(r, "master_repl_offset", st->applied_index);
}

static void put_level(struct report *r, const struct upgrade *u)
{
    static const char *const reasons[] = {
        [UPGRADE_NONE] = "none",
        [UPGRADE_NOT_CONNECTED] = "not_connected",
        [UPGRADE_CAPPED] = "capped",
        [UPGRADE_OLD_RELEASE] = "old_release"};
    bool is_held = u->limit.node != 0 && u->level < LEVEL_MAX;
    report_number(r, "feature_level", u->level, "feature_level",
                  "Feature level of the cluster, as applied on this node.");
    report_number(r, "feature_level_supported", LEVEL_MAX,
                  "feature_level_supported",
                  "Highest feature level of this release.");
    report_number(r, "feature_level_held_by",
                  is_held ? member_number(u->limit.node) : 0,
                  "feature_level_held_by",
                  "Id of a member that holds the level back; 0: none.");
    put_text(r, "feature_level_held_reason",
             reasons[is_held ? u->limit.reason : UPGRADE_NONE]);
}

static void put_replication(struct report *r, const struct info_facts *f)
{
    const struct replica_status *st = f->status;
    if (f->process != NULL) {
        put_hex(r, "cluster_id", f->process->cluster_id,
                RAFTLOG_CLUSTER_ID_SIZE);
    }
    if (st == NULL) {
        return;
    }
    put_redis_role(r, f);
    report_number(r, "node_id", member_number(st->id), "node_id",
                  "Id of this node.");
    put_text(r, "raft_role",
             f->process != NULL && f->process->standing != NULL
                 ? f->process->standing
                 : replica_role_name(st->role));
    report_number(r, NULL, st->role == REPLICA_LEADER, "raft_is_leader",
                  "1 if this node leads.");
    report_number(r, "raft_leader_id", member_number(st->leader_id),
                  "raft_leader_id", "Id of the leader; 0: none is known.");
    if (f->process != NULL) {
        put_text(r, "raft_leader_address", f->process->leader_client_address);
    }
    report_number(r, "raft_term", st->term, "raft_term", "Current term.");
    report_number(r, "raft_last_index", st->last_index, "raft_last_index",
                  "Last entry in the log.");
    report_number(r, "raft_durable_index", st->durable_index,
                  "raft_durable_index", "Last durable entry.");
    report_number(r, "raft_commit_index", st->commit_index, "raft_commit_index",
                  "Last committed entry.");
    report_number(r, "raft_applied_index", st->applied_index,
                  "raft_applied_index", "Last applied entry.");
    put_number(r, "raft_clock_ms", st->clock_ms);
    put_number(r, "raft_accepts_writes", st->accepts ? 1 : 0);
    put_number(r, "raft_election_timeout_ms", st->election_timeout_ms);
    report_number(r, "raft_elections_started", st->n_elections_started,
                  "raft_elections_started_total",
                  "Elections that this node started.");
    report_number(r, "raft_elections_won", st->n_elections_won,
                  "raft_elections_won_total", "Elections that this node won.");
    put_text(r, "raft_leader_transfer_reason", st->transfer_reason);
    report_number(r, "raft_dropped_frames", st->n_dropped_frames,
                  "raft_invalid_frames_total", "Invalid messages of peers.");
    if (f->upgrade != NULL) {
        put_level(r, f->upgrade);
    }
    put_raft_servers(r, st);
    if (f->process != NULL) {
        put_text(r, "raft_refusal", f->process->refusal);
        put_number(r, "raft_joined", f->process->has_joined);
        put_number(r, "raft_replacement", f->process->is_replacement);
        put_waiting(r, f->process);
        put_peers(r, f);
    }
}

static void report_tls(struct report *r, const struct info_process *p)
{
    report_number(r, "tls_refused_clients", p->n_tls_refused_clients,
                  "tls_refused_total{port=\"client\"}",
                  "Connections whose TLS handshake failed.");
    report_number(r, "tls_refused_peers", p->n_tls_refused_peers,
                  "tls_refused_total{port=\"peer\"}", "");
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
    put_number(r, "loop_stall_us_max", p->loop_stall_us_max);
    put_number(r, "loop_cpu_us_max", p->loop_cpu_us_max);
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

static void put_stats(struct report *r, const struct info_facts *f)
{
    const struct service_stats *s = f->service;
    report_number(r, "total_connections_received", s->n_sessions_total,
                  "connections_total", "Client connections accepted.");
    put_number(r, "total_commands_processed", s->n_commands);
    put_number(r, "instantaneous_ops_per_sec", s->commands_per_s);
    put_limits(r, s);
    report_number(r, "keyspace_hits", s->n_hits,
                  "key_lookups_total{result=\"hit\"}",
                  "Keys that reads looked up.");
    report_number(r, "keyspace_misses", s->n_misses,
                  "key_lookups_total{result=\"miss\"}", "");
    put_number(r, "evicted_keys", 0);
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
    report_number(r, "refused_requests", s->n_refused,
                  "request_errors_total{reason=\"refused\"}", "");
    report_number(r, "total_error_replies", s->n_error_replies,
                  "error_replies_total", "Replies that are errors.");
    report_number(r, "slow_requests", s->n_slow, "slow_requests_total",
                  "Requests that reached --slowlog-log-slower-than.");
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
    put_number(r, "pubsub_channels", s->n_channels);
    put_number(r, "pubsub_patterns", s->n_patterns);
    put_number(r, "pubsubshard_channels", s->n_shard_channels);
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

static void put_cpu(struct report *r, const struct info_facts *f)
{
    if (f->process != NULL) {
        report_seconds(r, "used_cpu_user", f->process->cpu_user_us,
                       "cpu_seconds_total{mode=\"user\"}", "Processor time.");
        report_seconds(r, "used_cpu_sys", f->process->cpu_system_us,
                       "cpu_seconds_total{mode=\"system\"}", "");
        put_number(r, "used_cpu_user_ms", f->process->cpu_user_us / 1000);
        put_number(r, "used_cpu_sys_ms", f->process->cpu_system_us / 1000);
    }
}

static void put_divergence(struct report *r, const struct info_facts *f)
{
    bool diverged = f->status->divergence == REPLICA_DIVERGED ||
                    (f->process != NULL && f->process->has_diverged);
    bool undecided = f->status->divergence == REPLICA_UNDECIDED;
    report_number(r, "state_verified_index", f->status->verified_index,
                  "state_verified_index",
                  "Last entry after which a majority had this node's state.");
    put_text(r, "state_divergence",
             diverged    ? "diverged"
             : undecided ? "undecided"
                         : "none");
    report_number(r, NULL, diverged, "state_diverged",
                  "1 if a majority of the voters has another state.");
    report_number(r, NULL, undecided, "state_undecided",
                  "1 if a voter has another state, and no majority decides.");
}

static void put_keyspace(struct report *r, const struct info_facts *f)
{
    uint64_t n_keys = 0;
    if (f->status == NULL) {
        return;
    }
    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        n_keys += f->keyspace[i].n_keys;
    }
    report_number(r, "keys", n_keys, "keys", "Keys in all databases.");
    if (!f->loading) {
        report_printf(r, "state_hash:%016" PRIx64 "%016" PRIx64 "\r\n",
                      f->state_hash.high, f->state_hash.low);
    }
    put_number(r, "state_index", f->status->applied_index);
    put_divergence(r, f);
    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        const struct store_keyspace *k = &f->keyspace[i];
        if (k->n_keys > 0) {
            report_printf(r,
                          "db%u:keys=%" PRIu64 ",expires=%" PRIu64
                          ",avg_ttl=%" PRIu64 "\r\n",
                          i, k->n_keys, k->n_expires, k->mean_ttl_ms);
        }
    }
}

static void put_calls(struct report *r, const struct info_facts *f)
{
    unsigned n;
    const struct command *table = command_table(&n);
    char name[COMMAND_NAME_MAX], metric[REPORT_METRIC_MAX];
    for (unsigned i = 0; i < n && f->calls != NULL; i++) {
        if (f->calls[i].n == 0) {
            continue;
        }
        (void)command_name_lower(table[i].name, name);
        snprintf(metric, sizeof metric, "commands_total{command=\"%s\"}", name);
        report_number(r, NULL, f->calls[i].n, metric, "Commands received.");
        report_printf(r,
                      "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64
                      ",usec_per_call=%.2f\r\n",
                      name, f->calls[i].n, f->calls[i].us,
                      (double)f->calls[i].us / (double)f->calls[i].n);
    }
}

static void put_cluster(struct report *r, const struct info_facts *f)
{
    (void)f;
    put_number(r, "cluster_enabled", 1);
}

static const struct {
    const char *name;
    void (*put)(struct report *r, const struct info_facts *f);
    bool asked; /* only if requested by name, or with all sections */
} sections[] = {
    {"Server", put_server, false},
    {"Clients", put_clients, false},
    {"Memory", put_memory, false},
    {"Persistence", put_persistence, false},
    {"Stats", put_stats, false},
    {"Replication", put_replication, false},
    {"CPU", put_cpu, false},
    {"Commandstats", put_calls, true},
    {"Latencystats", put_latency, true},
    {"Cluster", put_cluster, false},
    {"Keyspace", put_keyspace, false},
};

static bool is_word(struct bytes b, const char *word)
{
    return b.size == strlen(word) &&
           strncasecmp((const char *)b.data, word, b.size) == 0;
}

static bool is_wanted(const char *name, bool asked, uint32_t argc,
                      const struct bytes *argv)
{
    for (uint32_t i = 1; i < argc; i++) {
        if (is_word(argv[i], name) || is_word(argv[i], "all") ||
            is_word(argv[i], "everything") ||
            (!asked && is_word(argv[i], "default"))) {
            return true;
        }
        /* "raft", the prefix of its fields, also selects this section. */
        if (is_word(argv[i], "raft") && strcmp(name, "Replication") == 0) {
            return true;
        }
    }
    return argc <= 1 && !asked;
}

void info_reply(const struct info_facts *facts, uint32_t argc,
                const struct bytes *argv, struct buffer *reply)
{
    struct buffer text;
    struct report report = {.text = &text};
    buffer_init(&text);
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        if (is_wanted(sections[i].name, sections[i].asked, argc, argv)) {
            buffer_printf(&text, "%s# %s\r\n",
                          buffer_size(&text) == 0 ? "" : "\r\n",
                          sections[i].name);
            sections[i].put(&report, facts);
        }
    }
    if (text.failed) {
        resp_error(reply, "ERR out of memory");
    } else {
        resp_bulk(reply, buffer_data(&text), buffer_size(&text));
    }
    buffer_close(&text);
}

void info_metrics(const struct info_facts *facts, struct buffer *text)
{
    struct report report = {.text = text, .metrics = true};
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        sections[i].put(&report, facts);
    }
}
