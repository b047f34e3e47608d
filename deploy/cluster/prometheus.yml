# For the compose.yaml in the root of the repository.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: carillon
    scheme: https
    tls_config:
      ca_file: /run/ca/ca.pem
    authorization:
      credentials_file: /run/secrets/prometheus/metrics-token
    static_configs:
      - targets: ["s1:8080", "s2:8080", "s3:8080"]

  # Agents have no certificate, so they get a token that is worthless on a server.
  - job_name: carillon-agents
    authorization:
      credentials_file: /run/secrets/prometheus/agent-metrics-token
    dns_sd_configs:
      - names: [agent]
        type: A
        port: 8080
        refresh_interval: 15s
    # The alerts expect all nodes in one job.
    relabel_configs:
      - target_label: job
        replacement: carillon
