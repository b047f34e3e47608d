global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: carillon
    authorization:
      credentials_file: /run/secrets/api-token
    static_configs:
      - targets: ["s1:8080", "s2:8080", "s3:8080"]
    # Agents come and go: the name of their service leads to all of them.
    dns_sd_configs:
      - names: [agent]
        type: A
        port: 8080
        refresh_interval: 15s
