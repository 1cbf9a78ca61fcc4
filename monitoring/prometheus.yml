# Scrapes the nodes and the gateway of docker-compose.yml. Elsewhere, the targets are the
# addresses of --listen-http and --http-listen.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: concordkv
    static_configs:
      - {targets: ["127.0.0.1:8001"], labels: {instance: node1}}
      - {targets: ["127.0.0.1:8002"], labels: {instance: node2}}
      - {targets: ["127.0.0.1:8003"], labels: {instance: node3}}
  - job_name: concordkv-gateway
    static_configs:
      - {targets: ["127.0.0.1:8010"], labels: {instance: gateway}}
