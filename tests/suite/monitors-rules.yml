# Unit tests of the alert rules that `lifeboat monitor prometheus --rules` prints, for `promtool test rules`.
# The clock begins at 0, so that times below are seconds since the first scrape.
rule_files: [lifeboat.yml]
evaluation_interval: 1h
tests:
  - interval: 1h
    input_series:
      # A nightly backup that ends after the second day.
      - series: 'lifeboat_backup_last_success_timestamp_seconds{job_name="home", host="web1"}'
        values: '3600x23 86400x100'
      - series: 'lifeboat_rpo_objective_seconds{job_name="home", host="web1"}'
        values: '93600x124'
      # Never backed up at all.
      - series: 'lifeboat_backup_last_success_timestamp_seconds{job_name="new", host="web1"}'
        values: '0x124'
      - series: 'lifeboat_rpo_objective_seconds{job_name="new", host="web1"}'
        values: '93600x124'
    alert_rule_test:
      - eval_time: 49h
        alertname: BackupOverdue
        exp_alerts: []
      - eval_time: 51h
        alertname: BackupOverdue
        exp_alerts:
          - exp_labels: {severity: critical, job_name: home, host: web1}
            exp_annotations:
              summary: home on web1 was last backed up 1d 3h 0m 0s ago
              command: lifeboat backup home
      - eval_time: 2h
        alertname: BackupNeverSucceeded
        exp_alerts:
          - exp_labels: {severity: critical, job_name: new, host: web1}
            exp_annotations:
              summary: new on web1 has never been backed up
              command: lifeboat backup new
  - interval: 1h
    input_series:
      - series: 'lifeboat_backup_exit_status{job_name="good", host="web1"}'
        values: '0x10'
      - series: 'lifeboat_backup_exit_status{job_name="failed", host="web1"}'
        values: '1x10'
      - series: 'lifeboat_backup_exit_status{job_name="partial", host="web1"}'
        values: '3x10'
      - series: 'lifeboat_backup_source_bytes{job_name="home", host="web1"}'
        values: '1000x5 499x5'
      - series: 'lifeboat_backup_source_bytes{job_name="good", host="web1"}'
        values: '1000x5 900x5'
      - series: 'lifeboat_backup_suspicious{job_name="home", host="web1"}'
        values: '0x5 1x5'
    alert_rule_test:
      - eval_time: 1h
        alertname: BackupFailed
        exp_alerts:
          - exp_labels: {severity: warning, job_name: failed, host: web1}
            exp_annotations:
              summary: The last backup of failed on web1 ended with status 1
              command: lifeboat status
      - eval_time: 1h
        alertname: BackupPartial
        exp_alerts:
          - exp_labels: {severity: warning, job_name: partial, host: web1}
            exp_annotations:
              summary: The last backup of partial on web1 is incomplete
              command: lifeboat status
      - eval_time: 4h
        alertname: BackupShrank
        exp_alerts: []
      - eval_time: 8h
        alertname: BackupShrank
        exp_alerts:
          - exp_labels: {severity: warning, job_name: home, host: web1}
            exp_annotations:
              summary: home on web1 is less than half as large as within the last week
              command: lifeboat status
      - eval_time: 4h
        alertname: BackupMassChange
        exp_alerts: []
      - eval_time: 8h
        alertname: BackupMassChange
        exp_alerts:
          - exp_labels: {severity: critical, job_name: home, host: web1}
            exp_annotations:
              summary: Contents were destroyed in home on web1
              command: lifeboat status
  - interval: 1h
    input_series:
      - series: 'lifeboat_state_timestamp_seconds{instance="web1"}'
        values: '3600x100'
      - series: 'lifeboat_check_damaged_objects{instance="web1", repository="main"}'
        values: '0x5 2x100'
      - series: 'lifeboat_check_oldest_verified_timestamp_seconds{instance="web1", repository="main"}'
        values: '0x100'
      # The strictest of two jobs counts.
      - series: 'lifeboat_verification_objective_seconds{instance="web1", repository="main", job_name="a"}'
        values: '36000x100'
      - series: 'lifeboat_verification_objective_seconds{instance="web1", repository="main", job_name="b"}'
        values: '360000x100'
      - series: 'lifeboat_lock_earliest_expiry_timestamp_seconds{instance="web1", repository="main"}'
        values: '72000x100'
      - series: 'lifeboat_lock_objective_seconds{instance="web1", repository="main", job_name="a"}'
        values: '36000x100'
      - series: 'lifeboat_replica_up{instance="web1", repository="main", replica="near"}'
        values: '1x100'
      - series: 'lifeboat_replica_up{instance="web1", repository="main", replica="far"}'
        values: '0x100'
    alert_rule_test:
      - eval_time: 24h
        alertname: BackupStateStale
        exp_alerts: []
      - eval_time: 26h
        alertname: BackupStateStale
        exp_alerts:
          - exp_labels: {severity: warning, instance: web1}
            exp_annotations:
              summary: web1 has told nothing for 1d 1h 0m 0s
              command: lifeboat monitor prometheus
      - eval_time: 4h
        alertname: RepositoryDamaged
        exp_alerts: []
      - eval_time: 8h
        alertname: RepositoryDamaged
        exp_alerts:
          - exp_labels: {severity: critical, instance: web1, repository: main}
            exp_annotations:
              summary: 2 objects of main are damaged
              command: lifeboat check --repo main
      - eval_time: 9h
        alertname: VerificationOld
        exp_alerts: []
      - eval_time: 11h
        alertname: VerificationOld
        exp_alerts:
          - exp_labels: {severity: warning, instance: web1, repository: main}
            exp_annotations:
              summary: Some packs of main were last read 11h 0m 0s ago
              command: lifeboat check --read-data --repo main
      - eval_time: 9h
        alertname: LockExpiring
        exp_alerts: []
      - eval_time: 11h
        alertname: LockExpiring
        exp_alerts:
          - exp_labels: {severity: critical, instance: web1, repository: main}
            exp_annotations:
              summary: A lock in main ends in 9h 0m 0s
              command: lifeboat lock extend --repo main
      - eval_time: 2h
        alertname: ReplicaBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: web1, repository: main, replica: far}
            exp_annotations:
              summary: The replica far of main is down or behind
              command: lifeboat replica sync --repo main
  - interval: 1h
    input_series:
      - series: 'lifeboat_drill_due_timestamp_seconds{job_name="home", host="web1"}'
        values: '36000x100'
      - series: 'lifeboat_drill_recovery_seconds{job_name="slow", host="web1"}'
        values: '7201x100'
      - series: 'lifeboat_rto_objective_seconds{job_name="slow", host="web1"}'
        values: '7200x100'
    alert_rule_test:
      - eval_time: 11h
        alertname: DrillDueOrTooSlow
        exp_alerts:
          - exp_labels: {severity: warning, job_name: home, host: web1}
            exp_annotations:
              summary: The recovery of home on web1 is to be drilled, or took too long
              command: lifeboat drill home
          - exp_labels: {severity: warning, job_name: slow, host: web1}
            exp_annotations:
              summary: The recovery of slow on web1 is to be drilled, or took too long
              command: lifeboat drill slow
  - interval: 1m
    input_series:
      - series: 'lifeboat_state_timestamp_seconds{instance="gone:9100"}'
        values: '0+60x60 stale'
      - series: 'lifeboat_state_timestamp_seconds{instance="there:9100"}'
        values: '0+60x300'
    alert_rule_test:
      - eval_time: 4h
        alertname: ExporterDown
        exp_alerts:
          - exp_labels: {severity: critical, instance: "gone:9100"}
            exp_annotations:
              summary: There are no metrics of Lifeboat from gone:9100, so nothing is watched
              command: lifeboat monitor prometheus
