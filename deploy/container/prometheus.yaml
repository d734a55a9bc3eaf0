# Prometheus for compose.yaml. The alerts and dashboards expect these names of jobs.

global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yaml]

scrape_configs:
  - job_name: quorate-node
    static_configs:
      - targets: ["node-1:7591", "node-2:7591", "node-3:7591"]
  - job_name: quorate-gateway
    static_configs:
      - targets: ["gateway:7490", "public:7491"]
