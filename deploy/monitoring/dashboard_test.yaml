# Tests the panel "Can the network measure now?": 1 is yes, 0 is "one more loss", -0.5 is unknown and -1 is no.
# `make monitoring` writes the dashboard's queries to panels.yaml, as recording rules.
rule_files: [panels.yaml]
evaluation_interval: 1m
tests:
  - name: the only gateway goes down, and later certification stops
    interval: 1m
    input_series:
      - {series: lacre_ledger_spare_replicas, values: 1 0 1 0 -1}
      - {series: lacre_ledger_stands_still, values: 0 0 0 0 1}
      - {series: lacre_ingest_spare_endorsers, values: 1 1 stale}
      - {series: lacre_ingest_answering_replicas, values: 4 3 stale}
    promql_expr_test:
      - {expr: sum(panel:49:0), eval_time: 0m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: sum(panel:49:0), eval_time: 1m, exp_samples: [{labels: "{}", value: 0}]}
      - {expr: sum(panel:49:0), eval_time: 2m, exp_samples: [{labels: "{}", value: -0.5}]}
      - {expr: sum(panel:49:0), eval_time: 3m, exp_samples: [{labels: "{}", value: -0.5}]}
      - {expr: sum(panel:49:0), eval_time: 4m, exp_samples: [{labels: "{}", value: -1}]}
  - name: only a gateway is seen, and later it reaches no replica
    interval: 1m
    input_series:
      - {series: lacre_ingest_spare_endorsers, values: 1 1}
      - {series: lacre_ingest_answering_replicas, values: 1 0}
    promql_expr_test:
      - {expr: sum(panel:49:0), eval_time: 0m, exp_samples: [{labels: "{}", value: -0.5}]}
      - {expr: sum(panel:49:0), eval_time: 1m, exp_samples: [{labels: "{}", value: -1}]}
