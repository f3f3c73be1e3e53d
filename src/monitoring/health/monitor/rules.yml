# Alerts for Lifeboat. Put this file where `rule_files` of prometheus.yml finds it.
# The limits are the [objectives] of lifeboat.toml, which come along as metrics.
groups:
  - name: lifeboat
    rules:
      # Another host is judged as of the time at which the repository was read; ViewStale guards that time.
      - alert: BackupOverdue
        expr: >
          time() - lifeboat_backup_last_success_timestamp_seconds > lifeboat_rpo_objective_seconds
          and lifeboat_backup_last_success_timestamp_seconds > 0
          unless lifeboat_backup_known_timestamp_seconds - lifeboat_backup_last_success_timestamp_seconds
          <= lifeboat_rpo_objective_seconds
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job_name }} on {{ $labels.host }} was last backed up {{ $value | humanizeDuration }} ago"
          command: >-
            lifeboat backup
            {{ $labels.job_name | reReplaceAll "'" "'\\''" | reReplaceAll "(?s).*[^\\w.@+-].*" "'$0'" }}
      - alert: BackupNeverSucceeded
        expr: lifeboat_backup_last_success_timestamp_seconds == 0
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job_name }} on {{ $labels.host }} has never been backed up"
          command: >-
            lifeboat backup
            {{ $labels.job_name | reReplaceAll "'" "'\\''" | reReplaceAll "(?s).*[^\\w.@+-].*" "'$0'" }}
      - alert: BackupFailed
        expr: lifeboat_backup_exit_status > 0 unless lifeboat_backup_exit_status == 3
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.job_name }} on {{ $labels.host }} ended with status {{ $value }}"
          command: lifeboat status
      - alert: BackupPartial
        expr: lifeboat_backup_exit_status == 3
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.job_name }} on {{ $labels.host }} is incomplete"
          command: lifeboat status
      - alert: BackupShrank
        expr: lifeboat_backup_source_bytes < 0.5 * max_over_time(lifeboat_backup_source_bytes[7d])
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job_name }} on {{ $labels.host }} is less than half as large as within the last week"
          command: lifeboat status
      - alert: BackupMassChange
        expr: lifeboat_backup_suspicious == 1
        labels: {severity: critical}
        annotations:
          summary: "Contents were destroyed in {{ $labels.job_name }} on {{ $labels.host }}"
          command: lifeboat status
      - alert: BackupStateStale
        expr: time() - lifeboat_state_timestamp_seconds > 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has told nothing for {{ $value | humanizeDuration }}"
          command: lifeboat monitor prometheus
      # Metrics that were there within a week are gone, or the target of a job called lifeboat is down, or there are none.
      - alert: ExporterDown
        expr: >
          (last_over_time(lifeboat_state_timestamp_seconds[7d]) unless lifeboat_state_timestamp_seconds)
          or on (instance) up{job="lifeboat"} == 0
          or on () absent(lifeboat_state_timestamp_seconds)
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "There are no metrics of Lifeboat{{ with $labels.instance }} from {{ . }}{{ end }}, so nothing is watched"
          command: lifeboat monitor prometheus
      - alert: ViewStale
        expr: time() - lifeboat_view_timestamp_seconds > lifeboat_view_objective_seconds
        labels: {severity: critical}
        annotations:
          summary: "The hosts of {{ $labels.repository }} were last looked at {{ $value | humanizeDuration }} ago"
          command: lifeboat status --refresh
      - alert: ScheduleInactive
        expr: lifeboat_schedule_inactive == 1
        labels: {severity: warning}
        annotations:
          summary: "A scheduled task on {{ $labels.instance }} will not start"
          command: lifeboat schedule install
      - alert: RepositoryDamaged
        expr: lifeboat_check_damaged_objects > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} objects of {{ $labels.repository }} are damaged"
          command: >-
            lifeboat check --repo
            {{ $labels.repository | reReplaceAll "'" "'\\''" | reReplaceAll "(?s).*[^\\w.@+-].*" "'$0'" }}
      - alert: VerificationOld
        expr: >
          time() - lifeboat_check_oldest_verified_timestamp_seconds
          > on (instance, repository) group_left () min by (instance, repository) (lifeboat_verification_objective_seconds)
        labels: {severity: warning}
        annotations:
          summary: "Some packs of {{ $labels.repository }} were last read {{ $value | humanizeDuration }} ago"
          command: >-
            lifeboat check --read-data --repo
            {{ $labels.repository | reReplaceAll "'" "'\\''" | reReplaceAll "(?s).*[^\\w.@+-].*" "'$0'" }}
      - alert: DrillDueOrTooSlow
        expr: >
          lifeboat_drill_due_timestamp_seconds < time()
          or lifeboat_drill_recovery_seconds > lifeboat_rto_objective_seconds
        labels: {severity: warning}
        annotations:
          summary: "The recovery of {{ $labels.job_name }} on {{ $labels.host }} is to be drilled, or took too long"
          command: >-
            lifeboat drill
            {{ $labels.job_name | reReplaceAll "'" "'\\''" | reReplaceAll "(?s).*[^\\w.@+-].*" "'$0'" }}
      - alert: ReplicaBehind
        expr: lifeboat_replica_up == 0 or lifeboat_replica_missing_objects > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The replica {{ $labels.replica }} of {{ $labels.repository }} is down or behind"
          command: >-
            lifeboat replica sync --repo
            {{ $labels.repository | reReplaceAll "'" "'\\''" | reReplaceAll "(?s).*[^\\w.@+-].*" "'$0'" }}
      - alert: LockExpiring
        expr: >
          lifeboat_lock_earliest_expiry_timestamp_seconds - time()
          < on (instance, repository) group_left () max by (instance, repository) (lifeboat_lock_objective_seconds)
        labels: {severity: critical}
        annotations:
          summary: "A lock in {{ $labels.repository }} ends in {{ $value | humanizeDuration }}"
          command: >-
            lifeboat lock extend --repo
            {{ $labels.repository | reReplaceAll "'" "'\\''" | reReplaceAll "(?s).*[^\\w.@+-].*" "'$0'" }}
