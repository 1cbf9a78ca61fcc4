# prometheus.yml for a cluster with docker-compose.backup.yml. The label `backup` makes
# LogBackupAbsent fire without that service, even after a manual backup.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: concordkv
    static_configs:
      - {targets: ["127.0.0.1:8001"], labels: {instance: node1, backup: continuous}}
      - {targets: ["127.0.0.1:8002"], labels: {instance: node2, backup: continuous}}
      - {targets: ["127.0.0.1:8003"], labels: {instance: node3, backup: continuous}}
  - job_name: concordkv-gateway
    static_configs:
      - {targets: ["127.0.0.1:8010"], labels: {instance: gateway}}
