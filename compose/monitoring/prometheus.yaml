# Prometheus for a cluster of `docker compose up`. For members with TLS, as on dstack, replace `static_configs` as
# docs/operate/monitoring.md describes.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [rules.yaml]

scrape_configs:
  - job_name: dstack-cluster
    static_configs:
      - targets: ["node1:8080", "node2:8080", "node3:8080"]
