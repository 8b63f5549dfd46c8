# Prometheus beside the nodes of one machine, whose admin ports answer on loopback only. It needs alerts.yaml beside it:
#   prometheus --config.file=machine.yaml --web.config.file=web.yaml
# Without a central Prometheus, leave web.yaml out and add --web.listen-address=127.0.0.1:9090.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
  external_labels:
    machine: institute.example # the name of this machine in the central Prometheus
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: lacre
    static_configs: # admin.listen in each node's config.yaml; remove the nodes that this machine does not run
      - targets:
          - 127.0.0.1:7403 # ledger
          - 127.0.0.1:7413 # compute
          - 127.0.0.1:7423 # ingest
          - 127.0.0.1:7433 # approval
          - 127.0.0.1:7443 # public
          # - 127.0.0.1:7451 # feeder; needed for the alerts on time stamps
          # - 127.0.0.1:7463 # mirror
# alerting: {alertmanagers: [{static_configs: [{targets: ["127.0.0.1:9093"]}]}]}
