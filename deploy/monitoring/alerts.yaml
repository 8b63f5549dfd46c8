# Prometheus alert rules for the metrics in docs/reference/metrics.md. The annotation `runbook` names the section
# under docs/operate that explains what to do. `make monitoring` checks the rules and runs alerts_test.yaml.
# machine.yaml and central.yaml load them. In a custom configuration, start the job names with lacre, and scrape and
# evaluate every 10 s, so that an outage is reported within a minute.
groups:
  - name: lacre
    rules:
      - alert: LacreServiceDown
        expr: up{job=~"lacre.*"} == 0 or up == 0 and on (job, instance) last_over_time(lacre_build_info[1h])
        for: 20s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer: the service, its machine or the network to it is down."
          runbook: incidents.md#a-service-is-down
      - alert: LacreNoCertificates
        expr: avg(lacre_ledger_stands_still) >= 0.5 or time() - max(lacre_ledger_certified_time_seconds) > 30
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: Certification has stalled and meters get no receipts. Run `lacre status` for the cause and remedy.
          runbook: incidents.md#missing-replicas
      - alert: LacreNoReplicaToSpare
        expr: max(lacre_ledger_spare_replicas) == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: No spare replica is left; certification stalls if one more fails or restarts.
          runbook: incidents.md#missing-replicas
      - alert: LacreReplicaTakesNoPart
        expr: avg by (replica) (lacre_ledger_takes_part) < 0.5
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.replica }} takes no part in ordering and certifying, according to most of the replicas that are scraped."
          runbook: incidents.md#a-replica-cannot-vote
      - alert: LacreGatewayCutOff
        expr: lacre_ingest_answering_replicas == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no replica, so its meters get no receipts."
          runbook: incidents.md#a-gateway-is-cut-off
      - alert: LacreMetersDeliverNothing
        expr: lacre_ingest_stuck_meters > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets nothing new from {{ $value }} of its connected meters with samples. Its log names them."
          runbook: incidents.md#a-meter-delivers-nothing
      - alert: LacreReplicaKeepsQuiet
        expr: lacre_ledger_signs_from_height_blocks > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} signs nothing below block {{ $value }}. Do not restart another replica until then."
          runbook: incidents.md#a-replica-signs-nothing
      - alert: LacreTooFewEndorsers
        expr: min by (module) (lacre_ingest_spare_endorsers) < 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: Too few endorsers respond for {{ $labels.module }}; its samples are queued and meters get no receipts.
          runbook: incidents.md#missing-endorsers
      - alert: LacreNoEndorserToSpare
        expr: min by (module) (lacre_ingest_spare_endorsers) == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: No spare endorser is left for {{ $labels.module }}; its samples stall if one more fails.
          runbook: incidents.md#missing-endorsers
      - alert: LacreCosignerMissing
        expr: time() - max by (replica) (lacre_ledger_cosigner_time_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: No replica has received a cosignature from {{ $labels.replica }} for a minute. With four replicas, one more failure stalls certification.
          runbook: incidents.md#missing-replicas
      - alert: LacreReplicaFollowsLate
        expr: scalar(max(lacre_ledger_certified_height_blocks)) - lacre_ledger_certified_height_blocks > 16
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} blocks behind the others."
          runbook: incidents.md#missing-replicas
      - alert: LacreUncertifiedBlocks
        expr: lacre_ledger_uncertified_blocks > 8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} blocks are applied on {{ $labels.instance }} and not certified; block production stops near the network's limit."
          runbook: incidents.md#overload
      - alert: LacreNoLeader
        expr: lacre_ledger_raft_leader_known == 0
        for: 20s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader."
          runbook: incidents.md#missing-replicas
      - alert: LacreBadProposals
        expr: increase(lacre_ledger_bad_proposals_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} applied a proposal as an empty block: it was malformed, or carried a certificate that does not match its ledger."
          runbook: incidents.md#bad-proposals
      - alert: LacreSlowCommits
        expr: histogram_quantile(0.9, sum by (instance, le) (rate(lacre_ledger_commit_duration_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One in ten commits of {{ $labels.instance }} takes more than a second.
          runbook: incidents.md#disks
      - alert: LacreDiskFillsUp
        expr: lacre_ledger_disk_free_bytes / lacre_ledger_disk_size_bytes < 0.1 or lacre_ledger_disk_free_bytes < 2e9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full; a replica stops serving when its disk is full.
          runbook: incidents.md#disks
      - alert: LacreColdStoreUnreachable
        expr: lacre_ledger_cold_unreachable == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach its cold storage, so it moves nothing there and cannot serve what it has moved."
          runbook: incidents.md#cold-storage
      - alert: LacreColdObjectIsUnreadable
        expr: lacre_ledger_cold_unreadable_objects > 0 unless lacre_ledger_cold_unreachable == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cold storage of {{ $labels.instance }} answers, but does not return some objects. They may have been archived.
          runbook: incidents.md#cold-storage
      - alert: LacreColdCheckIsOverdue
        expr: lacre_ledger_cold_check_overdue == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not read all of its cold storage within cold.check_period."
          runbook: incidents.md#cold-storage
      - alert: LacreColdObjectIsDamaged
        expr: lacre_ledger_cold_damaged_objects > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Objects in the cold storage of {{ $labels.instance }} are missing or altered, and have not been repaired.
          runbook: incidents.md#cold-storage
      - alert: LacreColdDamageFound
        expr: increase(lacre_ledger_cold_damage_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found an object in its cold storage missing or altered. Find the cause, even if the object was repaired."
          runbook: incidents.md#cold-storage
      - alert: LacreReplicaStaysPartial
        expr: lacre_ledger_history_from_height_blocks > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} joined from a snapshot and has lacked the history for six hours, so it is not a full copy."
          runbook: change.md#join-from-a-snapshot
      - alert: LacreClockIsOff
        expr: max by (replica) (lacre_ledger_cosigner_time_seconds) - time() > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.replica }} is {{ $value | humanizeDuration }} ahead of this one; block time is the median of the cosigners' clocks.
          runbook: incidents.md#a-replica-has-a-wrong-clock
      - alert: LacreSecurityEvent
        expr: increase(lacre_ledger_records_total{kind="security_event"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: A security event was recorded on the ledger ({{ $labels.instance }}).
          runbook: incidents.md#signs-of-an-attack-or-a-bug
      - alert: LacreNodeRegistered
        expr: max by (organisation) (increase(lacre_ledger_node_registrations_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: A node was registered in the name of {{ $labels.organisation }}, or got a new TLS key. Check that the organisation expected this.
          runbook: change.md#unexpected-nodes-or-changes
      - alert: LacreNodeRevoked
        expr: max by (organisation) (increase(lacre_ledger_node_revocations_total[1h])) > 0
        labels: {severity: info}
        annotations:
          summary: A node of {{ $labels.organisation }} was revoked.
          runbook: change.md#unexpected-nodes-or-changes
      - alert: LacreNetworkChanged
        expr: max(increase(lacre_ledger_configurations_total[1h])) > 0
        labels: {severity: info}
        annotations:
          summary: The network configuration has changed; every organisation should review the change.
          runbook: change.md#unexpected-nodes-or-changes
      - alert: LacreEnginesDiverge
        expr: increase(lacre_compute_divergences_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: Compiler and interpreter differ on {{ $labels.instance }}; the module stays on the interpreter.
          runbook: incidents.md#signs-of-an-attack-or-a-bug
      - alert: LacreModuleDoesNotFitItsApproval
        expr: increase(lacre_compute_undefined_results_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: Module {{ $labels.algorithm }} gives results that its approval does not define ({{ $labels.instance }}); its samples are refused.
          runbook: approvals.md#a-module-returns-undefined-results
      - alert: LacreEndorsersDisagree
        expr: increase(lacre_ingest_disagreements_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: Endorsers gave different results for a sample ({{ $labels.instance }}).
          runbook: incidents.md#signs-of-an-attack-or-a-bug
      - alert: LacreRefusalContradicted
        expr: increase(lacre_ingest_contradicted_refusals_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: A replica refuses samples that no other replica refuses ({{ $labels.instance }}).
          runbook: incidents.md#signs-of-an-attack-or-a-bug
      - alert: LacreOverloaded
        expr: rate(lacre_rpc_refusals_total{reason="OVERLOADED"}[5m]) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses calls because a queue is full."
          runbook: incidents.md#overload
      - alert: LacreSamplesWait
        expr: lacre_ingest_pending_samples > 0 and on (instance) increase(lacre_ingest_certified_samples_total[2m]) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Samples wait at {{ $labels.instance }}, and none was certified for two minutes.
          runbook: incidents.md#overload
      - alert: LacreLogDropsLines
        expr: increase(lacre_log_dropped_lines_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops lines, because its log does not accept them."
          runbook: incidents.md#the-log-is-incomplete
      - alert: LacreStrangersCall
        expr: rate(lacre_rpc_refusals_total{reason="PERMISSION_DENIED"}[10m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses callers that are not registered for the calls they make."
          runbook: incidents.md#signs-of-an-attack-or-a-bug
      - alert: LacreCertificateExpiresIn30Days
        expr: lacre_tls_certificate_not_after_seconds - time() < 30 * 86400 and lacre_tls_certificate_not_after_seconds - time() >= 7 * 86400
        labels: {severity: info}
        annotations:
          summary: The TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          runbook: certificates.md#renew-or-replace-a-certificate
      - alert: LacreCertificateExpiresIn7Days
        expr: lacre_tls_certificate_not_after_seconds - time() < 7 * 86400 and lacre_tls_certificate_not_after_seconds - time() >= 86400
        labels: {severity: warning}
        annotations:
          summary: The TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          runbook: certificates.md#renew-or-replace-a-certificate
      - alert: LacreCertificateExpired
        expr: lacre_tls_certificate_not_after_seconds - time() < 86400
        labels: {severity: critical}
        annotations:
          summary: The TLS certificate of {{ $labels.instance }} expires within a day, or has expired. Nodes continue; third-party TLS clients reject it.
          runbook: certificates.md#renew-or-replace-a-certificate
      - alert: LacreBackupIsOld
        expr: time() - lacre_backup_time_seconds > 36 * 3600 or lacre_backup_time_seconds == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has had no successful backup in the last 36 hours."
          runbook: change.md#back-up-a-machine
      - alert: LacreBackupLacksConfiguration
        expr: lacre_ledger_backup_outdated == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The last backup of {{ $labels.instance }} is not known to have the configuration in force. Back up now; meters stop if a restore drops a configuration that they know.
          runbook: change.md#back-up-a-machine
      - alert: LacreVersionsDiffer
        expr: count(count by (version) (lacre_build_info)) > 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: Nodes have run different builds for an hour; finish the upgrade.
          runbook: change.md#restart-and-upgrade
      - alert: LacreMirrorNotReady
        expr: lacre_mirror_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The database of mirror {{ $labels.instance }} does not have the current ledger; its outcomes may be out of date.
          runbook: mirror.md#if-the-mirror-is-not-ready
      - alert: LacreMirrorKeepsFailing
        expr: increase(lacre_mirror_failures_total[10m]) > 10
        labels: {severity: warning}
        annotations:
          summary: Mirror {{ $labels.instance }} has repeated failures of a {{ $labels.of }}.
          runbook: mirror.md#if-the-mirror-is-not-ready
  - name: lacre-timestamps
    interval: 1m # one rule reads a week of samples, so that it outlasts a dead feeder
    rules:
      - alert: LacreTimeStampsStopped
        expr: time() - max(last_over_time(lacre_feeder_stamp_time_seconds[7d])) > 3600 + (max(lacre_feeder_stamp_period_seconds) or max(last_over_time(lacre_feeder_stamp_period_seconds[7d])))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The ledger is not being time-stamped; new records have no independent date.
          runbook: timestamps.md#if-time-stamps-stop
      - alert: LacreTimeStampAuthorityFails
        expr: lacre_feeder_authority_failures >= 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The time-stamping authority {{ $labels.authority }} keeps failing.
          runbook: timestamps.md#if-time-stamps-stop
      - alert: LacreTimeStampsUnpublished
        expr: lacre_feeder_folder_stale == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The feeder cannot update its folder of time stamps.
          runbook: timestamps.md#if-time-stamps-stop
