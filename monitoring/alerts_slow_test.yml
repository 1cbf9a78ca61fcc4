# As alerts_test.yml, for alerts that take hours to fire.
rule_files: [alerts.yml]
evaluation_interval: 30m
tests:
  - interval: 1h
    input_series:
      - {series: 'concordkv_backup_timestamp_seconds{job="concordkv-bad"}', values: 3600+0x30}
      - {series: 'concordkv_backup_timestamp_seconds{job="concordkv-never"}', values: 0+0x30}
      - {series: 'concordkv_backup_timestamp_seconds{job="concordkv-good"}', values: 0+3600x30}
      - {series: 'concordkv_backup_timestamp_seconds{job="concordkv-restarted"}', values: 0+3600x10 0+0x19}
      - {series: 'concordkv_backup_timestamp_seconds{job="concordkv-new"}', values: _x20 0+0x10}
    promql_expr_test:
      - expr: sum by (job) (ALERTS{alertname="ConcordKVBackupTooOld",alertstate="firing"})
        eval_time: 27h30m
        exp_samples:
          - {labels: '{job="concordkv-bad"}', value: 1}
          - {labels: '{job="concordkv-never"}', value: 1}
