# Each cluster is one job, whose name begins with "concordkv".
# Gateways are the job "concordkv-gateway". In any other job, a target counts as a gateway
# for a day after it has served the metrics of one.
# Give the nodes the label backup="continuous" if `concordctl backup --follow` must run.
# critical: clients are affected. warning: they will be if nobody acts.
groups:
  - name: concordkv
    rules:
      - record: concordkv:gateway:up
        expr: up{job="concordkv-gateway"} or (up and last_over_time(concordkv_gateway_ready[1d]))
      - alert: ConcordKVNodeDown
        expr: up{job=~"concordkv.*"} == 0 unless concordkv:gateway:up
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: The node does not answer. Start it, or replace it (docs/RECOVERY.md).
      - alert: ConcordKVNoLeader
        expr: >
          count by (job) (up{job=~"concordkv.*"} unless concordkv:gateway:up)
          unless on (job) concordkv_raft_leader_id > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: No node knows a leader. Start or reconnect a majority of the nodes.
      - alert: ConcordKVNodeNotReady
        expr: concordkv_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The node lags or is cut off. Its /readyz gives the reason.
      - alert: ConcordKVStateDiverged
        expr: concordkv_state_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: The node has other data than a majority, and has stopped serving. Replace it.
      - alert: ConcordKVStateUndecided
        expr: concordkv_state_undecided == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Nodes serve different data. See 'Diverged nodes' in docs/MONITORING.md.
      - alert: ConcordKVPeerDisconnected
        expr: min without (peer) (concordkv_peer_connected) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node cannot reach a member. Run concordctl status.
      # Each node reports all voters, because a sick one may fail its own scrape.
      - alert: ConcordKVNodeSick
        expr: max by (job, voter, cause) (max_over_time(concordkv_voter_sick[1m])) == 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.voter }} is sick ({{ $labels.cause }}). Run concordctl doctor for a remedy.
      # By the leader: a node that is cut off sees no healthy voter but itself.
      - alert: ConcordKVNoFailureTolerated
        expr: >
          max by (job) (concordkv_failures_tolerated == 0
          and concordkv_voters_healthy < concordkv_voters and concordkv_raft_is_leader == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One more failure would stop the cluster. Run concordctl status, and repair the voters that it names.
      - alert: ConcordKVFrequentElections
        expr: max by (job) (delta(concordkv_raft_term[15m])) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The leader changes often. Check network, disks and processor load.
      - alert: ConcordKVRequestsFailing
        expr: >
          sum by (job) (rate(concordkv_request_errors_total[1m]))
          > 0.01 * sum by (job) (rate(concordkv_requests_total[1m]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Over 1% of requests fail. See 'Clients get errors' in docs/TROUBLESHOOTING.md.
      - alert: ConcordKVDiskSlow
        expr: histogram_quantile(0.99, rate(concordkv_log_write_duration_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Over 1% of log writes take 100 ms. Check the disk.
      - alert: ConcordKVClockWrong
        expr: abs(concordkv_clock_offset_seconds) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The clock of the node differs from that of a majority. Repair its time service before another clock fails.
      - alert: ConcordKVClockDisputed
        expr: concordkv_clock_dispute_seconds > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: No majority agrees on the time, so keys live longer. Start all voters, and repair their time service.
      - alert: ConcordKVDiskFull
        expr: concordkv_log_no_space == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The log cannot grow. Free space on the disk of the node.
      - alert: ConcordKVSnapshotsFailing
        expr: sum without (result) (increase(concordkv_snapshots_total{result!="ok"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A snapshot failed, so the log grows. Read the server log.
      - alert: ConcordKVFilesDamaged
        expr: concordkv_files_damaged == 1 or increase(concordkv_damage_found_total[6h]) > 0
        labels: {severity: warning}
        annotations:
          summary: The node has found damaged or missing files. Run concordctl doctor before any restart, and check the disk.
      - alert: ConcordKVMemoryNearLimit
        expr: concordkv_memory_data_bytes > 0.8 * concordkv_memory_max_bytes
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The data exceed 80% of --memory-max. Delete keys or raise the limit.
      - alert: ConcordKVRequestsRefused
        expr: increase(concordkv_limit_refusals_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Requests have reached a limit. Read request_refused in the server log.
      - alert: ConcordKVClientsNearLimit
        expr: concordkv_clients > 0.8 * concordkv_clients_max or increase(concordkv_gateway_connections_refused_total[10m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Connections exceed 80% of --max-clients. Find a leak with CLIENT LIST.
      - alert: ConcordKVAccessDenied
        expr: sum without (reason) (rate(concordkv_denied_requests_total[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Access is denied more than 6 times a minute. Read the server log.
      - alert: ConcordKVHandshakesFailing
        expr: rate(concordkv_tls_refused_total[5m]) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: TLS fails more than 6 times a minute. Find tls_refused in the server log.
      - alert: ConcordKVSecretFileUnusable
        expr: concordkv_secret_files_unusable == 1 or concordkv_gateway_secret_files_unusable == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A password, secret or TLS file is unusable. Repair it before the next restart.
      - alert: ConcordKVCertificateExpiring
        expr: >
          (concordkv_tls_certificate_expiry_timestamp_seconds
           or concordkv_gateway_tls_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: A certificate or CA expires within 14 days. Renew it (docs/TLS.md).
      # A restarted node reports 0, so the earlier samples count too.
      - alert: ConcordKVBackupTooOld
        expr: >
          time() - max by (job) (max_over_time(concordkv_backup_timestamp_seconds[26h])) > 26 * 3600
          and on (job) last_over_time(concordkv_backup_timestamp_seconds[1h] offset 26h)
        labels: {severity: warning}
        annotations:
          summary: No backup was completed for 26 hours. Read 'journalctl -u concordkv-backup', or schedule one (docs/BACKUP.md).
      # Only where a continuous backup has run during the last day.
      - alert: ConcordKVLogBackupBehind
        expr: time() - (max by (job) (max_over_time(concordkv_log_backup_timestamp_seconds[1d])) > 0) > 600
        labels: {severity: warning}
        annotations:
          summary: The continuous backup lacks the last 10 minutes. Read the output of 'concordctl backup --follow' (docs/BACKUP.md).
      - alert: ConcordKVLogBackupMissing
        expr: max by (job) (concordkv_log_backups) > 0 and max by (job) (concordkv_log_backup_timestamp_seconds) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The continuous backup runs, but has completed no copy. Read its output, and check its --copy-to or --exec (docs/BACKUP.md).
      # A cluster with scheduled backups needs no continuous one; BackupTooOld covers it.
      # A manual backup looks the same, so none counts if the nodes have backup="continuous".
      - alert: ConcordKVLogBackupAbsent
        expr: >
          max by (job) (concordkv_log_backups) == 0
          and max by (job) (max_over_time(concordkv_log_backup_timestamp_seconds[1d])) == 0
          and on (job) concordkv_log_backups offset 10m
          unless (max by (job) (max_over_time(concordkv_backup_timestamp_seconds[26h])) > 0
                  unless on (job) concordkv_log_backups{backup="continuous"})
        labels: {severity: warning}
        annotations:
          summary: The backup does not run. Start its service, or read why it fails (docs/BACKUP.md).
      - alert: ConcordKVGatewayDown
        expr: concordkv:gateway:up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The gateway does not answer, so its application cannot reach the cluster. Start it.
      - alert: ConcordKVGatewayNotReady
        expr: concordkv_gateway_ready == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The gateway reaches no node with a leader, so its requests fail. Its /readyz gives the reason.
      - alert: ConcordKVGatewayMemoryFull
        expr: increase(concordkv_gateway_memory_refusals_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The gateway has refused requests or closed clients. Give it more memory, or raise its --memory-max.
      - alert: ConcordKVGatewayElementsLost
        expr: increase(concordkv_gateway_elements_lost_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Popped jobs may have reached neither a worker nor their queue. The event elements_lost gives the reason (docs/GATEWAY.md).
