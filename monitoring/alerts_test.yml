# promtool test rules alerts_test.yml
# Each alert must fire for the job concordkv-bad, and not for concordkv-good.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: 'up{job="concordkv-bad"}', values: 0+0x80}
      - {series: 'up{job="concordkv-good"}', values: 1+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVNodeDown",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'up{job="concordkv-bad"}', values: 1+0x80}
      - {series: 'up{job="concordkv-good"}', values: 1+0x80}
      - {series: 'concordkv_raft_leader_id{job="concordkv-bad"}', values: 0+0x80}
      - {series: 'concordkv_raft_leader_id{job="concordkv-good"}', values: 2+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVNoLeader",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_ready{job="concordkv-bad"}', values: 0+0x80}
      - {series: 'concordkv_ready{job="concordkv-good"}', values: 1+0x75 0+0x4}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVNodeNotReady",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_peer_connected{peer="2",job="concordkv-bad"}', values: 0+0x80}
      - {series: 'concordkv_peer_connected{peer="2",job="concordkv-good"}', values: 1+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVPeerDisconnected",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_raft_term{job="concordkv-bad"}', values: 1+1x80}
      - {series: 'concordkv_raft_term{job="concordkv-good"}', values: 1+0x40 4+0x40}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVFrequentElections",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_request_errors_total{job="concordkv-bad"}', values: 0+20x80}
      - {series: 'concordkv_request_errors_total{job="concordkv-good"}', values: 0+5x80}
      - {series: 'concordkv_requests_total{job="concordkv-bad"}', values: 0+1000x80}
      - {series: 'concordkv_requests_total{job="concordkv-good"}', values: 0+1000x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVRequestsFailing",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_log_write_duration_seconds_bucket{le="0.065536",job="concordkv-bad"}', values: 0+90x80}
      - {series: 'concordkv_log_write_duration_seconds_bucket{le="0.065536",job="concordkv-good"}', values: 0+100x80}
      - {series: 'concordkv_log_write_duration_seconds_bucket{le="0.131072",job="concordkv-bad"}', values: 0+95x80}
      - {series: 'concordkv_log_write_duration_seconds_bucket{le="0.131072",job="concordkv-good"}', values: 0+100x80}
      - {series: 'concordkv_log_write_duration_seconds_bucket{le="+Inf",job="concordkv-bad"}', values: 0+100x80}
      - {series: 'concordkv_log_write_duration_seconds_bucket{le="+Inf",job="concordkv-good"}', values: 0+100x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVDiskSlow",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_clock_offset_seconds{job="concordkv-bad"}', values: -2+0x80}
      - {series: 'concordkv_clock_offset_seconds{job="concordkv-good"}', values: 0.4+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVClockWrong",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_clock_dispute_seconds{job="concordkv-bad"}', values: 900+0x80}
      - {series: 'concordkv_clock_dispute_seconds{job="concordkv-good"}', values: 0+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVClockDisputed",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_log_no_space{job="concordkv-bad"}', values: 1+0x80}
      - {series: 'concordkv_log_no_space{job="concordkv-good"}', values: 0+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVDiskFull",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_snapshots_total{result="ok",job="concordkv-bad"}', values: 0+0x80}
      - {series: 'concordkv_snapshots_total{result="ok",job="concordkv-good"}', values: 0+1x80}
      - {series: 'concordkv_snapshots_total{result="no_space",job="concordkv-bad"}', values: 0+0x70 1+0x10}
      - {series: 'concordkv_snapshots_total{result="no_space",job="concordkv-good"}', values: 1+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVSnapshotsFailing",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_files_damaged{job="concordkv-bad",instance="a"}', values: 1+0x80}
      - {series: 'concordkv_files_damaged{job="concordkv-good"}', values: 0+0x80}
      - {series: 'concordkv_damage_found_total{job="concordkv-bad",instance="b"}', values: 0+0x70 1+0x10}
      - {series: 'concordkv_damage_found_total{job="concordkv-good"}', values: 0+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVFilesDamaged",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 2}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_memory_data_bytes{job="concordkv-bad"}', values: 81+0x80}
      - {series: 'concordkv_memory_data_bytes{job="concordkv-good"}', values: 79+0x80}
      - {series: 'concordkv_memory_max_bytes{job="concordkv-bad"}', values: 100+0x80}
      - {series: 'concordkv_memory_max_bytes{job="concordkv-good"}', values: 100+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVMemoryNearLimit",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_limit_refusals_total{job="concordkv-bad"}', values: 0+0x60 1+0x20}
      - {series: 'concordkv_limit_refusals_total{job="concordkv-good"}', values: 1+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVRequestsRefused",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_clients{job="concordkv-bad"}', values: 81+0x80}
      - {series: 'concordkv_clients{job="concordkv-good"}', values: 79+0x80}
      - {series: 'concordkv_clients_max{job="concordkv-bad"}', values: 100+0x80}
      - {series: 'concordkv_clients_max{job="concordkv-good"}', values: 100+0x80}
      - {series: 'concordkv_gateway_connections_refused_total{instance="g",job="concordkv-bad"}', values: 0+1x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVClientsNearLimit",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 2}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_denied_requests_total{reason="login",job="concordkv-bad"}', values: 0+2x80}
      - {series: 'concordkv_denied_requests_total{reason="login",job="concordkv-good"}', values: 0+1x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVAccessDenied",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_secret_files_unusable{job="concordkv-bad",instance="node"}', values: 1+0x80}
      - {series: 'concordkv_gateway_secret_files_unusable{job="concordkv-bad",instance="gateway"}', values: 1+0x80}
      - {series: 'concordkv_secret_files_unusable{job="concordkv-good"}', values: 0+0x76 1+0x3}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVSecretFileUnusable",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 2}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_tls_certificate_expiry_timestamp_seconds{job="concordkv-bad"}', values: 1200000+0x80}
      - {series: 'concordkv_tls_certificate_expiry_timestamp_seconds{job="concordkv-good"}', values: 1300000+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVCertificateExpiring",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_tls_refused_total{port="peer",job="concordkv-bad"}', values: 0+2x80}
      - {series: 'concordkv_tls_refused_total{port="peer",job="concordkv-good"}', values: 0+1x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVHandshakesFailing",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_state_diverged{job="concordkv-bad"}', values: 1+0x80}
      - {series: 'concordkv_state_diverged{job="concordkv-good"}', values: 0+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVStateDiverged",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_state_undecided{job="concordkv-bad"}', values: 1+0x80}
      - {series: 'concordkv_state_undecided{job="concordkv-good"}', values: 0+0x78 1+0x1}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVStateUndecided",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_log_backup_timestamp_seconds{job="concordkv-bad"}', values: 0+15x20 0+0x59}
      - {series: 'concordkv_log_backup_timestamp_seconds{job="concordkv-good"}', values: 0+15x75 0+0x4}
      - {series: 'concordkv_log_backup_timestamp_seconds{job="concordkv-never"}', values: 0+0x80}
      - {series: 'concordkv_log_backup_timestamp_seconds{job="concordkv-failing"}', values: 0+0x80}
      - {series: 'concordkv_log_backups{job="concordkv-failing"}', values: 1+0x80}
      - {series: 'concordkv_log_backups{job="concordkv-good",backup="continuous"}', values: 1+0x80}
      - {series: 'concordkv_log_backups{job="concordkv-never"}', values: 0+0x80}
      - {series: 'concordkv_backup_timestamp_seconds{job="concordkv-never"}', values: 0+0x80}
      - {series: 'concordkv_log_backups{job="concordkv-scheduled"}', values: 0+0x80}
      - {series: 'concordkv_log_backup_timestamp_seconds{job="concordkv-scheduled"}', values: 0+0x80}
      - {series: 'concordkv_backup_timestamp_seconds{job="concordkv-scheduled"}', values: 1+0x9 0+0x70}
      - {series: 'concordkv_log_backups{job="concordkv-manual",backup="continuous"}', values: 0+0x80}
      - {series: 'concordkv_log_backup_timestamp_seconds{job="concordkv-manual"}', values: 0+0x80}
      - {series: 'concordkv_backup_timestamp_seconds{job="concordkv-manual"}', values: 1+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVLogBackupAbsent",alertstate="firing"})
        eval_time: 14m
        exp_samples:
          - {labels: '{job="concordkv-never"}', value: 1}
          - {labels: '{job="concordkv-manual"}', value: 1}
      - expr: sum by (job) (ALERTS{alertname="ConcordKVLogBackupMissing",alertstate="firing"})
        eval_time: 14m
        exp_samples: [{labels: '{job="concordkv-failing"}', value: 1}]
      - expr: sum by (job) (ALERTS{alertname="ConcordKVLogBackupBehind",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
  - interval: 15s
    input_series:
      - {series: 'concordkv_gateway_ready{job="gateway-bad"}', values: 0+0x80}
      - {series: 'concordkv_gateway_ready{job="gateway-good"}', values: 1+0x79 0}
      - {series: 'concordkv_gateway_memory_refusals_total{job="gateway-bad"}', values: 0+0x70 1+0x9}
      - {series: 'concordkv_gateway_memory_refusals_total{job="gateway-good"}', values: 0 1+0x79}
      - {series: 'concordkv_gateway_elements_lost_total{job="gateway-bad"}', values: 0+0x70 1+0x9}
      - {series: 'concordkv_gateway_elements_lost_total{job="gateway-good"}', values: 0 1+0x79}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVGatewayElementsLost",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="gateway-bad"}', value: 1}]
      - expr: sum by (job) (ALERTS{alertname="ConcordKVGatewayMemoryFull",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="gateway-bad"}', value: 1}]
      - expr: sum by (job) (ALERTS{alertname="ConcordKVGatewayNotReady",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="gateway-bad"}', value: 1}]
  # In any job, a healthy gateway fires no alert, and a dead one exactly one.
  - interval: 15s
    input_series:
      - {series: 'up{job="concordkv-gateway",instance="good"}', values: 1+0x80}
      - {series: 'concordkv_gateway_ready{job="concordkv-gateway",instance="good"}', values: 1+0x80}
      - {series: 'up{job="concordkv-gateway",instance="dead"}', values: 0+0x80}
      - {series: 'up{job="concordkv-shop",instance="good"}', values: 1+0x80}
      - {series: 'concordkv_gateway_ready{job="concordkv-shop",instance="good"}', values: 1+0x80}
      - {series: 'up{job="concordkv-shop",instance="dead"}', values: 1 0+0x79}
      - {series: 'concordkv_gateway_ready{job="concordkv-shop",instance="dead"}', values: 1 stale}
      - {series: 'up{job="gateway",instance="good"}', values: 1+0x80}
      - {series: 'concordkv_gateway_ready{job="gateway",instance="good"}', values: 1+0x80}
      - {series: 'up{job="gateway",instance="dead"}', values: 1 0+0x79}
      - {series: 'concordkv_gateway_ready{job="gateway",instance="dead"}', values: 1 stale}
      - {series: 'up{job="unrelated",instance="dead"}', values: 0+0x80}
      - {series: 'concordkv_gateway_tls_certificate_expiry_timestamp_seconds{job="concordkv-gateway",instance="good"}', values: 0+0x80}
      - {series: 'concordkv_gateway_tls_certificate_expiry_timestamp_seconds{job="gateway",instance="good"}', values: 9000000+0x80}
      - {series: 'concordkv_gateway_tls_certificate_expiry_timestamp_seconds{job="gateway",instance="old"}', values: 90000+0x80}
    promql_expr_test:
      - expr: sum by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ConcordKVGatewayDown",instance="dead"}', value: 3}
          - {labels: '{alertname="ConcordKVCertificateExpiring",instance="old"}', value: 1}
  # A sickness counts also if it comes and goes, or if only another node reports it.
  - interval: 15s
    input_series:
      - {series: 'concordkv_voter_sick{job="concordkv-bad",instance="b",voter="1",cause="link"}', values: 0+0x60 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0}
      - {series: 'concordkv_voter_sick{job="concordkv-bad",instance="c",voter="1",cause="link"}', values: 0+0x80}
      - {series: 'concordkv_voter_sick{job="concordkv-bad",instance="b",voter="1",cause="disk"}', values: 0+0x80}
      - {series: 'concordkv_voter_sick{job="concordkv-good",instance="b",voter="1",cause="disk"}', values: 0+0x75 1+0x4}
    alert_rule_test:
      - alertname: ConcordKVNodeSick
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: concordkv-bad, voter: 1, cause: link, severity: warning}
            exp_annotations: {summary: Node 1 is sick (link). Run concordctl doctor for a remedy.}
  # Neither a cluster of one voter nor the view of a follower that is cut off counts.
  - interval: 15s
    input_series:
      - {series: 'concordkv_failures_tolerated{job="concordkv-bad"}', values: 0+0x80}
      - {series: 'concordkv_voters_healthy{job="concordkv-bad"}', values: 2+0x80}
      - {series: 'concordkv_voters{job="concordkv-bad"}', values: 3+0x80}
      - {series: 'concordkv_raft_is_leader{job="concordkv-bad"}', values: 1+0x80}
      - {series: 'concordkv_failures_tolerated{job="concordkv-single"}', values: 0+0x80}
      - {series: 'concordkv_voters_healthy{job="concordkv-single"}', values: 1+0x80}
      - {series: 'concordkv_voters{job="concordkv-single"}', values: 1+0x80}
      - {series: 'concordkv_raft_is_leader{job="concordkv-single"}', values: 1+0x80}
      - {series: 'concordkv_failures_tolerated{job="concordkv-five",instance="leader"}', values: 1+0x80}
      - {series: 'concordkv_voters_healthy{job="concordkv-five",instance="leader"}', values: 4+0x80}
      - {series: 'concordkv_voters{job="concordkv-five",instance="leader"}', values: 5+0x80}
      - {series: 'concordkv_raft_is_leader{job="concordkv-five",instance="leader"}', values: 1+0x80}
      - {series: 'concordkv_failures_tolerated{job="concordkv-five",instance="cut"}', values: 0+0x80}
      - {series: 'concordkv_voters_healthy{job="concordkv-five",instance="cut"}', values: 1+0x80}
      - {series: 'concordkv_voters{job="concordkv-five",instance="cut"}', values: 5+0x80}
      - {series: 'concordkv_raft_is_leader{job="concordkv-five",instance="cut"}', values: 0+0x80}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVNoFailureTolerated",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="concordkv-bad"}', value: 1}]
