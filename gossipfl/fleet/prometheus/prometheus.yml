# Settings of Prometheus for the page of `gossipfl watch` or `gossipfl node --page`.
global:
  scrape_interval: 30s
  evaluation_interval: 1m
rule_files: [alerts.yml]
scrape_configs:
  - job_name: gossipfl
    # `gossipfl service monitoring` writes the token beside this file.
    authorization:
      credentials_file: metrics-token
    static_configs:
      - targets: ["127.0.0.1:7480"]
