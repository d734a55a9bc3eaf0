# An example configuration of Prometheus for one Quorate cluster. See docs/operating/monitoring.md.
#
# Replace the targets by the `metrics_listen` addresses of your processes. Keep the names of the jobs: alerts and dashboards
# use them. The label `cluster` keeps several clusters apart.

global:
  scrape_interval: 15s
  scrape_timeout: 10s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

# Without an Alertmanager, alerts are shown but sent to nobody.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets:
#             - alertmanager.example:9093

scrape_configs:
  - job_name: quorate-node
    static_configs:
      - targets: [node-1.example:7591, node-2.example:7591, node-3.example:7591]
        labels:
          cluster: national

  # Gateways for terminals and for the public.
  - job_name: quorate-gateway
    static_configs:
      - targets: [gateway-1.example:7490, gateway-2.example:7490, public-1.example:7491]
        labels:
          cluster: national

  # Remove this job if the cluster has no archiver.
  - job_name: quorate-archiver
    static_configs:
      - targets: [archiver-1.example:7492]
        labels:
          cluster: national
