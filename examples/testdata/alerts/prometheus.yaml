global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [/run/rules.yaml]
scrape_configs:
  - {job_name: drover-cluster, static_configs: [{targets: ["10.0.0.5:9180", "10.0.0.6:9180"]}]}
  - {job_name: drover-routed, static_configs: [{targets: ["10.0.0.7:9180", "10.0.0.8:9180"]}]}
  - {job_name: drover-standalone, scrape_interval: 10s, scrape_timeout: 9s, static_configs: [{targets: ["10.0.0.9:9180"]}]}
  - {job_name: drover-distributor, static_configs: [{targets: ["10.0.0.20:9181"]}]}
