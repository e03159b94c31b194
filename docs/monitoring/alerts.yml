# Alert rules for Prometheus, in the order in which they should wake somebody. What to do then
# stands in docs/operations/monitoring.md. `severity: page` is for the night, `ticket` for the morning.
# On Kubernetes, `namespace` and `service` tell the clusters of one job apart.
groups:
  - name: rukun
    rules:
      - alert: RukunNoQuorum
        expr: max by (job, namespace, service) (rukun_quorum) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Rukun: no node sees a quorum, calls are not answered"
      - alert: RukunNodeDown
        expr: up{job="rukun"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun: {{ $labels.instance }} does not answer"
      - alert: RukunDataDamaged
        expr: rukun_data_damaged == 1
        labels: {severity: page}
        annotations:
          summary: "Rukun: data of {{ $labels.instance }} failed a checksum; the node has to be replaced"
      - alert: RukunDiskNearlyFull
        expr: rukun_disk_free_bytes / rukun_disk_size_bytes < 0.1 or rukun_disk_full == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun: the disk of {{ $labels.instance }} is nearly full; then growth is refused"
      - alert: RukunMemoryNearBound
        expr: rukun_memory_used_bytes / rukun_memory_bound_bytes > 0.75
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun: {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory; growth is refused"
      - alert: RukunSnapshotFailed
        expr: increase(rukun_snapshot_failures_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: "Rukun: a snapshot failed on {{ $labels.instance }}; its log grows until one succeeds"
      - alert: RukunBackupFailed
        expr: increase(rukun_backup_failures_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Rukun: a backup from {{ $labels.instance }} failed"
      - alert: RukunBacklogOld
        expr: >-
          max by (job, namespace, service, topic) (rukun_topic_oldest_ready_seconds) > 300
          unless on (job, namespace, service, topic) rukun_topic_paused == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun: a message of {{ $labels.topic }} waits for {{ $value | humanizeDuration }}"
      - alert: RukunBacklogGrows
        expr: >-
          sum by (job, namespace, service, topic) (rukun_topic_ready_messages) > 1000
          and sum by (job, namespace, service, topic) (deriv(rukun_topic_ready_messages[5m])) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Rukun: {{ $labels.topic }} gets more than is taken, {{ $value }} messages wait"
      - alert: RukunDeadLetters
        expr: sum by (job, namespace, service, topic) (delta(rukun_topic_dead_messages[5m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Rukun: messages of {{ $labels.topic }} become dead letters"
      - alert: RukunLocksLost
        expr: sum by (job, namespace, service) (increase(rukun_lock_losses_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Rukun: locks ended without a release"
      - alert: RukunDeadlocks
        expr: sum by (job, namespace, service) (increase(rukun_lock_deadlocks_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Rukun: programs wait for each other's locks"
