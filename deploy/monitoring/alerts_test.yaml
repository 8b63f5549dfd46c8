# promtool test rules deploy/monitoring/alerts_test.yaml
# Each alert fires in one of these tests and is silent before; a test in operate/serviceconfig wants that.
rule_files: [alerts.yaml]
evaluation_interval: 10s
tests:
  - name: all is well
    interval: 10s
    input_series:
      - {series: 'up{job="lacre",instance="a"}', values: '1+0x60'}
      - {series: 'lacre_build_info{job="lacre",instance="a",version="1"}', values: '1+0x60'}
      - {series: 'lacre_ledger_stands_still{instance="a"}', values: '0+0x60'}
      - {series: 'lacre_ledger_spare_replicas{instance="a"}', values: '1+0x60'}
      - {series: 'lacre_ledger_signs_from_height_blocks{instance="a"}', values: '0+0x60'}
      - {series: 'lacre_ledger_certified_time_seconds{instance="a"}', values: '0+10x60'}
      - {series: 'lacre_ledger_cosigner_time_seconds{instance="a",replica="replica-a"}', values: '0+10x60'}
      - {series: 'lacre_ledger_raft_leader_known{instance="a"}', values: '1+0x60'}
      - {series: 'lacre_ingest_spare_endorsers{instance="g",module="speed 1.2.0"}', values: '1+0x60'}
      - {series: 'lacre_ingest_pending_samples{instance="g"}', values: '3+0x60'}
      - {series: 'lacre_ingest_certified_samples_total{instance="g"}', values: '0+1x60'}
      - {series: 'lacre_tls_certificate_not_after_seconds{instance="a"}', values: '9e9+0x60'}
      - {series: 'lacre_ledger_disk_free_bytes{instance="a"}', values: '50e9+0x60'}
      - {series: 'lacre_ledger_disk_size_bytes{instance="a"}', values: '100e9+0x60'}
    promql_expr_test:
      - {expr: 'count(ALERTS) or vector(0)', eval_time: 9m, exp_samples: [{labels: '{}', value: 0}]}
  - name: a service dies, and another program of the same Prometheus
    interval: 10s
    input_series:
      - {series: 'up{job="lacre",instance="a"}', values: '1+0x6 0+0x60'}
      - {series: 'up{job="machines",instance="b"}', values: '1+0x6 0+0x60'}
      - {series: 'lacre_build_info{job="machines",instance="b",version="1"}', values: '1+0x6 stale'}
      - {series: 'up{job="printer",instance="c"}', values: '0+0x60'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LacreServiceDown, exp_alerts: []}
      - eval_time: 100s # 30 s after
        alertname: LacreServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, job: lacre, instance: a}
            exp_annotations:
              summary: "a does not answer: the service, its machine or the network to it is down."
              runbook: incidents.md#a-service-is-down
          - exp_labels: {severity: critical, job: machines, instance: b}
            exp_annotations:
              summary: "b does not answer: the service, its machine or the network to it is down."
              runbook: incidents.md#a-service-is-down
  - name: two replicas of four are lost, the second after one minute
    interval: 10s
    input_series:
      - {series: 'lacre_ledger_stands_still{instance="a"}', values: '0+0x6 1+0x60'}
      - {series: 'lacre_ledger_stands_still{instance="b"}', values: '0+0x6 1+0x60'}
      - {series: 'lacre_ledger_spare_replicas{instance="a"}', values: '0+0x6 -1+0x60'}
      - {series: 'lacre_ledger_certified_time_seconds{instance="a"}', values: '0+10x60'} # it goes on all the same
    alert_rule_test:
      - {eval_time: 1m, alertname: LacreNoCertificates, exp_alerts: []}
      - eval_time: 1m
        alertname: LacreNoReplicaToSpare
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: No spare replica is left; certification stalls if one more fails or restarts.
              runbook: incidents.md#missing-replicas
      - eval_time: 90s # 20 s after the replicas said so
        alertname: LacreNoCertificates
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Certification has stalled and meters get no receipts. Run `lacre status` for the cause and remedy.
              runbook: incidents.md#missing-replicas
  - name: certification stands still, as older builds tell it
    interval: 10s
    input_series:
      - {series: 'lacre_ledger_certified_time_seconds{instance="a"}', values: '0+0x60'}
    alert_rule_test:
      - {eval_time: 30s, alertname: LacreNoCertificates, exp_alerts: []}
      - eval_time: 1m
        alertname: LacreNoCertificates
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Certification has stalled and meters get no receipts. Run `lacre status` for the cause and remedy.
              runbook: incidents.md#missing-replicas
  - name: a replica came back with an old disk
    interval: 10s
    input_series:
      - {series: 'lacre_ledger_signs_from_height_blocks{instance="a"}', values: '26+0x12 0+0x60'}
    alert_rule_test:
      - {eval_time: 20s, alertname: LacreReplicaKeepsQuiet, exp_alerts: []}
      - eval_time: 1m
        alertname: LacreReplicaKeepsQuiet
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a signs nothing below block 26. Do not restart another replica until then.
              runbook: incidents.md#a-replica-signs-nothing
      - {eval_time: 3m, alertname: LacreReplicaKeepsQuiet, exp_alerts: []}
  - name: two endorsers of three are lost, the second after two minutes
    interval: 10s
    input_series:
      - {series: 'lacre_ingest_spare_endorsers{instance="g",module="speed 1.2.0"}', values: '0+0x12 -1+0x60'}
      - {series: 'lacre_ingest_spare_endorsers{instance="h",module="speed 1.2.0"}', values: '0+0x12 -1+0x60'}
    alert_rule_test:
      - {eval_time: 2m, alertname: LacreTooFewEndorsers, exp_alerts: []}
      - eval_time: 1m
        alertname: LacreNoEndorserToSpare
        exp_alerts:
          - exp_labels: {severity: warning, module: speed 1.2.0}
            exp_annotations:
              summary: No spare endorser is left for speed 1.2.0; its samples stall if one more fails.
              runbook: incidents.md#missing-endorsers
      - eval_time: 150s
        alertname: LacreTooFewEndorsers
        exp_alerts:
          - exp_labels: {severity: critical, module: speed 1.2.0}
            exp_annotations:
              summary: Too few endorsers respond for speed 1.2.0; its samples are queued and meters get no receipts.
              runbook: incidents.md#missing-endorsers
  - name: one replica of four is lost, and its certificate ends in five days
    interval: 30s
    input_series:
      - {series: 'lacre_ledger_cosigner_time_seconds{instance="a",replica="replica-a"}', values: '0+30x20'}
      - {series: 'lacre_ledger_cosigner_time_seconds{instance="a",replica="replica-b"}', values: '0+0x20'}
      - {series: 'lacre_tls_certificate_not_after_seconds{instance="a"}', values: '432000+0x20'}
      - {series: 'lacre_tls_certificate_not_after_seconds{instance="b"}', values: '1728000+0x20'}
      - {series: 'lacre_tls_certificate_not_after_seconds{instance="c"}', values: '43200+0x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LacreCosignerMissing, exp_alerts: []}
      - eval_time: 4m
        alertname: LacreCosignerMissing
        exp_alerts:
          - exp_labels: {severity: warning, replica: replica-b}
            exp_annotations:
              summary: No replica has received a cosignature from replica-b for a minute. With four replicas, one more failure stalls certification.
              runbook: incidents.md#missing-replicas
      - eval_time: 5m
        alertname: LacreCertificateExpiresIn7Days
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: The TLS certificate of a expires in 4d 23h 55m 0s.
              runbook: certificates.md#renew-or-replace-a-certificate
      - eval_time: 5m
        alertname: LacreCertificateExpiresIn30Days
        exp_alerts:
          - exp_labels: {severity: info, instance: b}
            exp_annotations:
              summary: The TLS certificate of b expires in 19d 23h 55m 0s.
              runbook: certificates.md#renew-or-replace-a-certificate
      - eval_time: 5m
        alertname: LacreCertificateExpired
        exp_alerts:
          - exp_labels: {severity: critical, instance: c}
            exp_annotations:
              summary: The TLS certificate of c expires within a day, or has expired. Nodes continue; third-party TLS clients reject it.
              runbook: certificates.md#renew-or-replace-a-certificate
  - name: one replica is behind, knows no leader, and has a fast clock
    interval: 10s
    input_series:
      - {series: 'lacre_ledger_certified_height_blocks{instance="a"}', values: '100+0x60'}
      - {series: 'lacre_ledger_certified_height_blocks{instance="b"}', values: '40+0x60'}
      - {series: 'lacre_ledger_uncertified_blocks{instance="b"}', values: '12+0x60'}
      - {series: 'lacre_ledger_raft_leader_known{instance="a"}', values: '1+0x60'}
      - {series: 'lacre_ledger_raft_leader_known{instance="b"}', values: '0+0x60'}
      - {series: 'lacre_ledger_cosigner_time_seconds{instance="a",replica="replica-b"}', values: '60+10x60'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LacreReplicaFollowsLate, exp_alerts: []}
      - eval_time: 3m
        alertname: LacreReplicaFollowsLate
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations: {summary: b is 60 blocks behind the others., runbook: incidents.md#missing-replicas}
      - eval_time: 3m
        alertname: LacreUncertifiedBlocks
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: 12 blocks are applied on b and not certified; block production stops near the network's limit.
              runbook: incidents.md#overload
      - eval_time: 30s
        alertname: LacreNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, instance: b}
            exp_annotations: {summary: b knows no leader., runbook: incidents.md#missing-replicas}
      - eval_time: 3m
        alertname: LacreClockIsOff
        exp_alerts:
          - exp_labels: {severity: warning, replica: replica-b}
            exp_annotations:
              summary: The clock of replica-b is 1m 0s ahead of this one; block time is the median of the cosigners' clocks.
              runbook: incidents.md#a-replica-has-a-wrong-clock
  - name: one replica repairs its cold storage, and another cannot
    interval: 1m
    input_series:
      - {series: 'lacre_ledger_cold_damaged_objects{instance="a"}', values: '1+0x5 0+0x20'}
      - {series: 'lacre_ledger_cold_damaged_objects{instance="b"}', values: '1+0x25'}
    alert_rule_test:
      - eval_time: 16m
        alertname: LacreColdObjectIsDamaged
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: Objects in the cold storage of b are missing or altered, and have not been repaired.
              runbook: incidents.md#cold-storage
  - name: an object is repaired between two scrapes
    interval: 1m
    input_series:
      - {series: 'lacre_ledger_cold_damage_total{instance="a"}', values: '0x5 1x70'}
      - {series: 'lacre_ledger_cold_damage_total{instance="b"}', values: '0x75'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LacreColdDamageFound, exp_alerts: []}
      - eval_time: 10m
        alertname: LacreColdDamageFound
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a found an object in its cold storage missing or altered. Find the cause, even if the object was repaired.
              runbook: incidents.md#cold-storage
      - {eval_time: 70m, alertname: LacreColdDamageFound, exp_alerts: []}
  - name: one cold store returns, and another stays away
    interval: 1m
    input_series:
      - {series: 'lacre_ledger_cold_unreachable{instance="a"}', values: '1 1 0x10'}
      - {series: 'lacre_ledger_cold_unreachable{instance="b"}', values: '1x12'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LacreColdStoreUnreachable, exp_alerts: []}
      - eval_time: 6m
        alertname: LacreColdStoreUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: b cannot reach its cold storage, so it moves nothing there and cannot serve what it has moved.
              runbook: incidents.md#cold-storage
  - name: objects are unreadable briefly, for long, and because the whole store is away
    interval: 1m
    input_series:
      - {series: 'lacre_ledger_cold_unreadable_objects{instance="a"}', values: '1 1 0x10'}
      - {series: 'lacre_ledger_cold_unreadable_objects{instance="b"}', values: '3x12'}
      - {series: 'lacre_ledger_cold_unreadable_objects{instance="c"}', values: '3x12'}
      - {series: 'lacre_ledger_cold_unreachable{instance="b"}', values: '0x12'}
      - {series: 'lacre_ledger_cold_unreachable{instance="c"}', values: '1x12'}
    alert_rule_test:
      - eval_time: 6m
        alertname: LacreColdObjectIsUnreadable
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: The cold storage of b answers, but does not return some objects. They may have been archived.
              runbook: incidents.md#cold-storage
  - name: one check of cold storage catches up, and another stays overdue
    interval: 1m
    input_series:
      - {series: 'lacre_ledger_cold_check_overdue{instance="a"}', values: '1x30 0x40'}
      - {series: 'lacre_ledger_cold_check_overdue{instance="b"}', values: '1x70'}
    alert_rule_test:
      - eval_time: 65m
        alertname: LacreColdCheckIsOverdue
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: b has not read all of its cold storage within cold.check_period.
              runbook: incidents.md#cold-storage
  - name: one replica fetches its history, and another stays partial
    interval: 1m
    input_series:
      - {series: 'lacre_ledger_history_from_height_blocks{instance="a"}', values: '900x60 0x310'}
      - {series: 'lacre_ledger_history_from_height_blocks{instance="b"}', values: '900x370'}
    alert_rule_test:
      - {eval_time: 5h, alertname: LacreReplicaStaysPartial, exp_alerts: []}
      - eval_time: 365m
        alertname: LacreReplicaStaysPartial
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: b joined from a snapshot and has lacked the history for six hours, so it is not a full copy.
              runbook: change.md#join-from-a-snapshot
  - name: a disk fills up, and another is slow
    interval: 30s
    input_series:
      - {series: 'lacre_ledger_disk_free_bytes{instance="a"}', values: '9e9+0x40'}
      - {series: 'lacre_ledger_disk_size_bytes{instance="a"}', values: '100e9+0x40'}
      - {series: 'lacre_ledger_commit_duration_seconds_bucket{instance="b",le="1.024"}', values: '0+1x40'}
      - {series: 'lacre_ledger_commit_duration_seconds_bucket{instance="b",le="2.048"}', values: '0+10x40'}
      - {series: 'lacre_ledger_commit_duration_seconds_bucket{instance="b",le="+Inf"}', values: '0+10x40'}
    alert_rule_test:
      - eval_time: 6m
        alertname: LacreDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: The disk of a is nearly full; a replica stops serving when its disk is full.
              runbook: incidents.md#disks
      - {eval_time: 2m, alertname: LacreSlowCommits, exp_alerts: []}
      - eval_time: 12m
        alertname: LacreSlowCommits
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations: {summary: One in ten commits of b takes more than a second., runbook: incidents.md#disks}
  - name: a node appears in an organisation's name, another is revoked, and the network changes
    interval: 1m
    input_series:
      - {series: 'lacre_ledger_node_registrations_total{instance="a",organisation="county"}', values: '0+0x5 1+0x90'}
      - {series: 'lacre_ledger_node_registrations_total{instance="b",organisation="county"}', values: '0+0x5 1+0x90'}
      - {series: 'lacre_ledger_node_registrations_total{instance="a",organisation="institute"}', values: '3+0x95'}
      - {series: 'lacre_ledger_node_revocations_total{instance="a",organisation="institute"}', values: '0+0x5 1+0x90'}
      - {series: 'lacre_ledger_configurations_total{instance="a"}', values: '2+0x20 3+0x90'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LacreNodeRegistered, exp_alerts: []}
      - eval_time: 10m
        alertname: LacreNodeRegistered
        exp_alerts:
          - exp_labels: {severity: warning, organisation: county}
            exp_annotations:
              summary: A node was registered in the name of county, or got a new TLS key. Check that the organisation expected this.
              runbook: change.md#unexpected-nodes-or-changes
      - eval_time: 10m
        alertname: LacreNodeRevoked
        exp_alerts:
          - exp_labels: {severity: info, organisation: institute}
            exp_annotations: {summary: A node of institute was revoked., runbook: change.md#unexpected-nodes-or-changes}
      - {eval_time: 10m, alertname: LacreNetworkChanged, exp_alerts: []}
      - eval_time: 30m
        alertname: LacreNetworkChanged
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations:
              summary: The network configuration has changed; every organisation should review the change.
              runbook: change.md#unexpected-nodes-or-changes
      - {eval_time: 80m, alertname: LacreNodeRegistered, exp_alerts: []}
  - name: a module does not fit its approval
    interval: 1m
    input_series:
      - {series: 'lacre_compute_undefined_results_total{instance="e",algorithm="ab"}', values: '0+0x5 1+0x90'}
      - {series: 'lacre_compute_undefined_results_total{instance="e",algorithm="cd"}', values: '0+0x95'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LacreModuleDoesNotFitItsApproval, exp_alerts: []}
      - eval_time: 10m
        alertname: LacreModuleDoesNotFitItsApproval
        exp_alerts:
          - exp_labels: {severity: critical, instance: e, algorithm: ab}
            exp_annotations:
              summary: Module ab gives results that its approval does not define (e); its samples are refused.
              runbook: approvals.md#a-module-returns-undefined-results
      - {eval_time: 80m, alertname: LacreModuleDoesNotFitItsApproval, exp_alerts: []}
  - name: a leader lies, engines and endorsers differ, and an event is recorded
    interval: 30s
    input_series:
      - {series: 'lacre_ledger_bad_proposals_total{instance="a"}', values: '0+0x8 1+0x40'}
      - {series: 'lacre_compute_divergences_total{instance="e"}', values: '0+0x8 1+0x40'}
      - {series: 'lacre_ingest_disagreements_total{instance="g"}', values: '0+0x8 1+0x40'}
      - {series: 'lacre_ingest_contradicted_refusals_total{instance="g"}', values: '0+0x8 1+0x40'}
      - {series: 'lacre_ledger_records_total{instance="a",kind="security_event"}', values: '0+0x8 1+0x40'}
      - {series: 'lacre_ledger_records_total{instance="a",kind="measurement"}', values: '0+9x48'}
    alert_rule_test:
      - {eval_time: 3m, alertname: LacreBadProposals, exp_alerts: []}
      - eval_time: 6m
        alertname: LacreBadProposals
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: "a applied a proposal as an empty block: it was malformed, or carried a certificate that does not match its ledger."
              runbook: incidents.md#bad-proposals
      - {eval_time: 20m, alertname: LacreBadProposals, exp_alerts: []}
      - {eval_time: 3m, alertname: LacreEnginesDiverge, exp_alerts: []}
      - eval_time: 6m
        alertname: LacreEnginesDiverge
        exp_alerts:
          - exp_labels: {severity: critical, instance: e}
            exp_annotations:
              summary: Compiler and interpreter differ on e; the module stays on the interpreter.
              runbook: incidents.md#signs-of-an-attack-or-a-bug
      - {eval_time: 3m, alertname: LacreEndorsersDisagree, exp_alerts: []}
      - eval_time: 6m
        alertname: LacreEndorsersDisagree
        exp_alerts:
          - exp_labels: {severity: critical, instance: g}
            exp_annotations:
              summary: Endorsers gave different results for a sample (g).
              runbook: incidents.md#signs-of-an-attack-or-a-bug
      - {eval_time: 3m, alertname: LacreRefusalContradicted, exp_alerts: []}
      - eval_time: 6m
        alertname: LacreRefusalContradicted
        exp_alerts:
          - exp_labels: {severity: critical, instance: g}
            exp_annotations:
              summary: A replica refuses samples that no other replica refuses (g).
              runbook: incidents.md#signs-of-an-attack-or-a-bug
      - {eval_time: 3m, alertname: LacreSecurityEvent, exp_alerts: []}
      - eval_time: 6m
        alertname: LacreSecurityEvent
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, kind: security_event}
            exp_annotations:
              summary: A security event was recorded on the ledger (a).
              runbook: incidents.md#signs-of-an-attack-or-a-bug
  - name: queues are full, strangers call, samples wait, and an upgrade is not finished
    interval: 30s
    input_series:
      - {series: 'lacre_rpc_refusals_total{instance="a",reason="OVERLOADED"}', values: '0+30x200'}
      - {series: 'lacre_rpc_refusals_total{instance="a",reason="PERMISSION_DENIED"}', values: '0+60x200'}
      - {series: 'lacre_ingest_pending_samples{instance="g"}', values: '4+0x200'}
      - {series: 'lacre_ingest_certified_samples_total{instance="g"}', values: '0+1x10 10+0x200'}
      - {series: 'lacre_build_info{instance="a",version="1"}', values: '1+0x200'}
      - {series: 'lacre_build_info{instance="g",version="2"}', values: '1+0x200'}
    alert_rule_test:
      - {eval_time: 2m, alertname: LacreOverloaded, exp_alerts: []}
      - eval_time: 12m
        alertname: LacreOverloaded
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, reason: OVERLOADED}
            exp_annotations: {summary: a refuses calls because a queue is full., runbook: incidents.md#overload}
      - {eval_time: 5m, alertname: LacreStrangersCall, exp_alerts: []}
      - eval_time: 25m
        alertname: LacreStrangersCall
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, reason: PERMISSION_DENIED}
            exp_annotations:
              summary: a refuses callers that are not registered for the calls they make.
              runbook: incidents.md#signs-of-an-attack-or-a-bug
      - {eval_time: 5m, alertname: LacreSamplesWait, exp_alerts: []}
      - eval_time: 9m
        alertname: LacreSamplesWait
        exp_alerts:
          - exp_labels: {severity: critical, instance: g}
            exp_annotations:
              summary: Samples wait at g, and none was certified for two minutes.
              runbook: incidents.md#overload
      - {eval_time: 50m, alertname: LacreVersionsDiffer, exp_alerts: []}
      - eval_time: 70m
        alertname: LacreVersionsDiffer
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations:
              summary: Nodes have run different builds for an hour; finish the upgrade.
              runbook: change.md#restart-and-upgrade
  - name: a replica receives nothing and blames the others; another one is missed for a moment
    interval: 10s
    input_series:
      - {series: 'lacre_ledger_takes_part{instance="a",replica="d"}', values: '1x5 0x20'}
      - {series: 'lacre_ledger_takes_part{instance="b",replica="d"}', values: '1x5 0x20'}
      - {series: 'lacre_ledger_takes_part{instance="d",replica="d"}', values: '1x26'}
      - {series: 'lacre_ledger_takes_part{instance="a",replica="a"}', values: '1x26'}
      - {series: 'lacre_ledger_takes_part{instance="b",replica="a"}', values: '1 1 0 0 1x22'}
      - {series: 'lacre_ledger_takes_part{instance="d",replica="a"}', values: '1 1 0x24'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LacreReplicaTakesNoPart, exp_alerts: []}
      - eval_time: 3m
        alertname: LacreReplicaTakesNoPart
        exp_alerts:
          - exp_labels: {severity: warning, replica: d}
            exp_annotations:
              summary: d takes no part in ordering and certifying, according to most of the replicas that are scraped.
              runbook: incidents.md#a-replica-cannot-vote
  - name: one gateway is cut off, and meters are stuck at another
    interval: 10s
    input_series:
      - {series: 'lacre_ingest_answering_replicas{instance="g"}', values: '0 4x5 0x30'}
      - {series: 'lacre_ingest_answering_replicas{instance="h"}', values: '3x36'}
      - {series: 'lacre_ingest_stuck_meters{instance="g"}', values: '0 1 1 0x33'}
      - {series: 'lacre_ingest_stuck_meters{instance="h"}', values: '0x6 2x30'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LacreGatewayCutOff, exp_alerts: []}
      - {eval_time: 1m, alertname: LacreMetersDeliverNothing, exp_alerts: []}
      - eval_time: 4m
        alertname: LacreGatewayCutOff
        exp_alerts:
          - exp_labels: {severity: critical, instance: g}
            exp_annotations:
              summary: g reaches no replica, so its meters get no receipts.
              runbook: incidents.md#a-gateway-is-cut-off
      - eval_time: 4m
        alertname: LacreMetersDeliverNothing
        exp_alerts:
          - exp_labels: {severity: warning, instance: h}
            exp_annotations:
              summary: h gets nothing new from 2 of its connected meters with samples. Its log names them.
              runbook: incidents.md#a-meter-delivers-nothing
  - name: a mirror loses its database, and another sees one replica restart
    interval: 10s
    input_series:
      - {series: 'lacre_mirror_ready{instance="m"}', values: '1+0x6 0+0x60'}
      - {series: 'lacre_mirror_failures_total{instance="m",of="database"}', values: '0+0x6 0+2x60'}
      - {series: 'lacre_mirror_ready{instance="n"}', values: '1+0x6 0 1+0x60'}
      - {series: 'lacre_mirror_failures_total{instance="n",of="replica"}', values: '0+0x6 1+0x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: LacreMirrorNotReady, exp_alerts: []}
      - {eval_time: 1m, alertname: LacreMirrorKeepsFailing, exp_alerts: []}
      - eval_time: 7m
        alertname: LacreMirrorNotReady
        exp_alerts:
          - exp_labels: {severity: warning, instance: m}
            exp_annotations:
              summary: The database of mirror m does not have the current ledger; its outcomes may be out of date.
              runbook: mirror.md#if-the-mirror-is-not-ready
      - eval_time: 7m
        alertname: LacreMirrorKeepsFailing
        exp_alerts:
          - exp_labels: {severity: warning, instance: m, of: database}
            exp_annotations:
              summary: Mirror m has repeated failures of a database.
              runbook: mirror.md#if-the-mirror-is-not-ready
  - name: hourly time stamps stop after the second
    interval: 1m
    input_series:
      - {series: 'lacre_feeder_stamp_time_seconds', values: '1+0x59 3600+0x150'}
      - {series: 'lacre_feeder_stamp_period_seconds', values: '3600+0x210'}
    alert_rule_test:
      - {eval_time: 190m, alertname: LacreTimeStampsStopped, exp_alerts: []}
      - eval_time: 200m
        alertname: LacreTimeStampsStopped
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The ledger is not being time-stamped; new records have no independent date.
              runbook: timestamps.md#if-time-stamps-stop
  - name: the feeder dies
    interval: 1m
    input_series:
      - {series: 'lacre_feeder_stamp_time_seconds', values: '1+0x5 stale'}
      - {series: 'lacre_feeder_stamp_period_seconds', values: '3600+0x5 stale'}
    alert_rule_test:
      - {eval_time: 130m, alertname: LacreTimeStampsStopped, exp_alerts: []}
      - eval_time: 140m
        alertname: LacreTimeStampsStopped
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The ledger is not being time-stamped; new records have no independent date.
              runbook: timestamps.md#if-time-stamps-stop
  - name: the feeder never obtains a stamp # it reports 0, which is decades ago, but this test's clock starts at 0
    interval: 1m
    input_series:
      - {series: 'lacre_feeder_stamp_time_seconds', values: '-1700000000+0x30'}
      - {series: 'lacre_feeder_stamp_period_seconds', values: '86400+0x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LacreTimeStampsStopped, exp_alerts: []}
      - eval_time: 20m
        alertname: LacreTimeStampsStopped
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The ledger is not being time-stamped; new records have no independent date.
              runbook: timestamps.md#if-time-stamps-stop
  - name: the feeder moves to another machine
    interval: 1m
    input_series:
      - {series: 'lacre_feeder_stamp_time_seconds{instance="old"}', values: '1 stale'}
      - {series: 'lacre_feeder_stamp_period_seconds{instance="old"}', values: '60 stale'}
      - {series: 'lacre_feeder_stamp_time_seconds{instance="new"}', values: '0+60x90'}
      - {series: 'lacre_feeder_stamp_period_seconds{instance="new"}', values: '60+0x90'}
    alert_rule_test:
      - {eval_time: 90m, alertname: LacreTimeStampsStopped, exp_alerts: []}
  - name: a network has no time stamps
    interval: 1m
    input_series:
      - {series: 'up{job="lacre"}', values: '1+0x90'}
    alert_rule_test:
      - {eval_time: 90m, alertname: LacreTimeStampsStopped, exp_alerts: []}
  - name: one authority keeps failing, and another fails once
    interval: 1m
    input_series:
      - {series: 'lacre_feeder_authority_failures{authority="a"}', values: '1+0x20 2+0x20'}
      - {series: 'lacre_feeder_authority_failures{authority="b"}', values: '1+0x41'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LacreTimeStampAuthorityFails, exp_alerts: []}
      - eval_time: 40m
        alertname: LacreTimeStampAuthorityFails
        exp_alerts:
          - exp_labels: {severity: warning, authority: a}
            exp_annotations:
              summary: The time-stamping authority a keeps failing.
              runbook: timestamps.md#if-time-stamps-stop
  - name: the index of time stamps cannot be written
    interval: 1m
    input_series:
      - {series: 'lacre_feeder_folder_stale', values: '0+0x20 1+0x20'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LacreTimeStampsUnpublished, exp_alerts: []}
      - eval_time: 40m
        alertname: LacreTimeStampsUnpublished
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The feeder cannot update its folder of time stamps.
              runbook: timestamps.md#if-time-stamps-stop
  - name: one node gets its first backup late, and the backups of another stop
    interval: 5m
    input_series:
      - {series: 'lacre_backup_time_seconds{instance="a"}', values: '0+0x14 4500+0x15'}
      - {series: 'lacre_backup_time_seconds{instance="b"}', values: '-126000+0x30'} # 35 hours old at the start
    alert_rule_test:
      - eval_time: 65m
        alertname: LacreBackupIsOld
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a has had no successful backup in the last 36 hours.
              runbook: change.md#back-up-a-machine
      - {eval_time: 110m, alertname: LacreBackupIsOld, exp_alerts: []}
      - eval_time: 130m
        alertname: LacreBackupIsOld
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: b has had no successful backup in the last 36 hours.
              runbook: change.md#back-up-a-machine
  - name: after a new configuration, one replica is backed up and another is not
    interval: 5m
    input_series:
      - {series: 'lacre_ledger_backup_outdated{instance="a"}', values: '0 1 1 0+0x10'}
      - {series: 'lacre_ledger_backup_outdated{instance="b"}', values: '0 1+0x12'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LacreBackupLacksConfiguration, exp_alerts: []}
      - eval_time: 40m
        alertname: LacreBackupLacksConfiguration
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: The last backup of b is not known to have the configuration in force. Back up now; meters stop if a restore drops a configuration that they know.
              runbook: change.md#back-up-a-machine
  - name: a log is not read
    interval: 10s
    input_series:
      - {series: 'lacre_log_dropped_lines_total{instance="a"}', values: '0+0x6 1+1x60'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LacreLogDropsLines, exp_alerts: []}
      - eval_time: 90s
        alertname: LacreLogDropsLines
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "a drops lines, because its log does not accept them."
              runbook: incidents.md#the-log-is-incomplete
