# Prometheus alert rules for Rukun. docs/operations/monitoring.md explains each alert.
# `severity: page` needs immediate attention. `severity: ticket` can wait for working hours.
# The target labels `cluster`, `namespace` and `service` distinguish clusters that share a job.
groups:
  - name: rukun
    rules:
      - alert: RukunNoQuorum
        expr: max by (job, cluster, namespace, service) (rukun_quorum) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Rukun cluster has no quorum"
          description: >-
            No node reports a quorum, so some or all requests fail. Run "rukun doctor". Start the
            nodes or the Redis that are down, or recover the cluster if the nodes' data is lost.
      - alert: RukunRedisShardDown
        expr: rukun_redis_up == 0 and rukun_quorum == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.instance }} cannot use a master of its Redis Cluster"
          description: >-
            Requests for the topics, keys or locks on that master fail. Run "rukun doctor", which
            names the master and the reason.
      - alert: RukunNodeDown
        expr: up{job="rukun"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.instance }} is down"
          description: >-
            Prometheus cannot scrape the node. Check its log and restart it before another node
            fails.
      - alert: RukunNodeRestarting
        expr: >-
          changes(process_start_time_seconds[15m]) >= 3
          and on (job, cluster, namespace, service, instance) rukun_build_info
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.instance }} keeps restarting"
          description: >-
            The node has restarted three times in 15 minutes. Find the cause in its log, and check
            whether the kernel kills it for lack of memory.
      - alert: RukunNodeUnreachable
        # A node without a quorum is ignored, because it may be the one that is cut off.
        expr: >-
          count by (job, cluster, namespace, service, member)
          (rukun_member_up == 0 and ignoring (member) rukun_quorum == 1)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.member }} cannot exchange messages with other nodes"
          description: >-
            The node is down, or the network lets messages pass in one direction at most. Run "rukun
            doctor", and do not stop another node.
      - alert: RukunNodeUnhealthy
        expr: >-
          count by (job, cluster, namespace, service, member)
          ((rukun_member_healthy == 0 and rukun_member_up == 1)
          and ignoring (member) rukun_quorum == 1)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Rukun node {{ $labels.member }} is up but not healthy, so redundancy is reduced"
          description: >-
            The node lags or stalls, its disk is low, slow or hung, or it has another fault. Run
            "rukun doctor" for the cause, and do not stop another node.
      - alert: RukunDataDamaged
        expr: rukun_data_damaged == 1
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.instance }} has corrupt data"
          description: >-
            The node's data failed a checksum, so it no longer votes or leads. Replace it with the
            command shown at /raft/state.
      - alert: RukunTlsFilesUnusable
        expr: rukun_tls_files_unusable == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Rukun node {{ $labels.instance }} has unusable TLS files"
          description: >-
            A renewal or revocation has not taken effect, and the node would not work after a
            restart. Run "rukun doctor" for the cause, and replace the file.
      - alert: RukunDiskNearlyFull
        expr: rukun_disk_free_bytes / rukun_disk_size_bytes < 0.1 or rukun_disk_full == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.instance }} is low on disk space"
          description: >-
            A node whose data disk is full falls behind. If no majority has space, the cluster
            rejects writes that add data. Free up space, enlarge the disk or purge unused topics.
      - alert: RukunBacklogFillsDisk
        expr: >-
          deriv(rukun_backlog_file_bytes[15m]) * 4 * 3600
          > rukun_disk_free_bytes - rukun_backlog_disk_required_bytes
          and deriv(rukun_backlog_file_bytes[15m]) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "The backlog will fill the disk of Rukun node {{ $labels.instance }} within 4 hours"
          description: >-
            The cluster rejects publishes when the disk is full. Find the largest topics with "rukun
            doctor", then add consumers, purge them or enlarge the disk.
      - alert: RukunSegmentNotRepaired
        expr: rukun_backlog_corrupt_segments > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.instance }} has corrupt or missing segment files"
          description: >-
            No other node has supplied a valid copy, and the messages in them cannot be delivered
            from this node. Run "rukun doctor", and start the nodes that are down.
      - alert: RukunMemoryNearBound
        expr: rukun_memory_used_bytes / rukun_memory_bound_bytes > 0.75
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.instance }} is at {{ $value | humanizePercentage }} of its memory limit"
          description: >-
            From 80%, the cluster rejects publishes and cache writes until usage falls below 75%.
            Limit caches and the messages in flight, consume or purge large topics, or add memory.
      - alert: RukunSnapshotFailed
        expr: increase(rukun_snapshot_failures_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: "Rukun node {{ $labels.instance }} failed to write or load a snapshot"
          description: >-
            The Raft log grows until a snapshot succeeds. Find the cause in the node's log, and
            free up disk space or memory.
      - alert: RukunBackupFailed
        expr: increase(rukun_backup_failures_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Rukun backup from node {{ $labels.instance }} failed"
          description: >-
            Search the node's log for "backup failed", fix the cause and back up again.
      - alert: RukunBackupMissing
        expr: max by (job, cluster, namespace, service) (rukun_last_backup_timestamp_seconds) == 0
        for: 36h
        labels: {severity: ticket}
        annotations:
          summary: "Rukun has recorded no backup"
          description: >-
            Schedule rukun snapshot save, or remove this rule if the data needs no backup.
      # The backlog alerts skip the topics in which the Celery transport keeps its records.
      # Only those have rukun_topic_paused but no rukun_topic_oldest_ready_seconds.
      # They also skip a present or former dead_topic that has never been consumed.
      - alert: RukunBacklogOld
        expr: >-
          max by (job, cluster, namespace, service, topic) (rukun_topic_oldest_ready_seconds) > 300
          unless on (job, cluster, namespace, service, topic) rukun_topic_paused == 1
          unless on (job, cluster, namespace, service, topic)
          ((rukun_topic_is_dead_topic or max_over_time(rukun_diagnosis_former_dead_topic[5m]))
          unless on (job, cluster, namespace, service, topic) rukun_topic_delivered_total > 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Rukun topic {{ $labels.topic }} has a message waiting for {{ $value | humanizeDuration }}"
          description: >-
            Consumers are missing or too slow. Start or add consumers.
      - alert: RukunBacklogGrows
        expr: >-
          sum by (job, cluster, namespace, service, topic) (rukun_topic_ready_messages) > 1000
          and sum by (job, cluster, namespace, service, topic)
          (deriv(rukun_topic_ready_messages[5m])) > 0
          unless on (job, cluster, namespace, service, topic)
          (rukun_topic_paused unless rukun_topic_oldest_ready_seconds)
          unless on (job, cluster, namespace, service, topic)
          ((rukun_topic_is_dead_topic or max_over_time(rukun_diagnosis_former_dead_topic[5m]))
          unless on (job, cluster, namespace, service, topic) rukun_topic_delivered_total > 0)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Rukun topic {{ $labels.topic }} has a growing backlog of {{ $value }} messages"
          description: >-
            Messages are published faster than they are consumed. Add consumers, and check whether
            the topic is paused.
      - alert: RukunJobsExpired
        expr: >-
          (sum by (job, cluster, namespace, service, topic) (increase(rukun_topic_expired_total[10m])) > 0
          or sum by (job, cluster, namespace, service, topic) (rukun_topic_expired_total) > 0
          unless on (job, cluster, namespace, service, topic)
          last_over_time(rukun_topic_expired_total[1h] offset 10m)
          and on (job, cluster, namespace, service) increase(rukun_queue_expired_total[10m]) > 0)
          unless on (job, cluster, namespace, service, topic)
          (rukun_topic_paused unless rukun_topic_oldest_ready_seconds)
        labels: {severity: ticket}
        annotations:
          summary: "Messages of Rukun topic {{ $labels.topic }} have expired before they were handled"
          description: >-
            Add consumers, or raise the TTL. If the topic is meant to drop old messages, exclude it.
      - alert: RukunLocksLost
        expr: sum by (job, cluster, namespace, service) (increase(rukun_lock_losses_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Rukun locks were lost without being released"
          description: >-
            Look for clients that crashed or paused, and for leases that are too short.
      - alert: RukunDeadlocks
        expr: sum by (job, cluster, namespace, service) (increase(rukun_lock_deadlocks_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Rukun detected a deadlock"
          description: >-
            Clients acquire the same locks in different orders. The error returned to the client
            lists the cycle.
      # The following rules use the diagnosis, like "rukun doctor". Their ranges bridge a change of
      # the leader, which reports the findings about data.
      - alert: RukunBackupOld
        expr: >-
          max by (job, cluster, namespace, service)
          (max_over_time(rukun_diagnosis_findings{check="backup"}[2m]))
        labels: {severity: ticket}
        annotations:
          summary: "The last Rukun backup is over 36 hours old"
          description: >-
            Run the backup job by hand and read its error. Check its token and its free space.
      # The diagnosis names the ten topics with the most dead letters. The other terms name a topic
      # for five minutes after it has gained one.
      - alert: RukunDeadLetters
        expr: >-
          max by (job, cluster, namespace, service, topic)
          (max_over_time(rukun_diagnosis_findings{check="dead_letters"}[2m]))
          or max by (job, cluster, namespace, service, topic) (rukun_topic_dead_messages{rest=""})
          > min by (job, cluster, namespace, service, topic)
          (min_over_time(rukun_topic_dead_messages[5m]))
          or max by (job, cluster, namespace, service, topic)
          (rukun_topic_ready_messages and rukun_topic_is_dead_topic)
          > min by (job, cluster, namespace, service, topic)
          (min_over_time(rukun_topic_ready_messages[5m]))
          or (max by (job, cluster, namespace, service, topic) (rukun_topic_dead_messages > 0
          or (rukun_topic_ready_messages > 0 and rukun_topic_is_dead_topic))
          unless on (job, cluster, namespace, service, topic)
          last_over_time(rukun_topic_dead_messages[1h] offset 5m))
        labels: {severity: ticket}
        annotations:
          summary: "Rukun has dead letters{{ with $labels.topic }} in topic {{ . }}{{ end }}"
          description: >-
            Inspect them with "rukun queue failures TOPIC", fix the consumer, then run "rukun queue
            redrive TOPIC". The alert ends when they are redriven or deleted.
      # The diagnosis knows the topic, and the relay knows the reason. Either one is enough.
      - alert: RukunRelayBlocked
        expr: >-
          max by (job, cluster, namespace, service, topic, reason)
          (max by (job, cluster, namespace, service, topic)
          (max_over_time(rukun_diagnosis_findings{check="outboxes", level="error"}[2m]))
          * on (job, cluster, namespace, service) group_left (reason)
          (max by (job, cluster, namespace, service, reason)
          (max_over_time(rukun_relay_blocked_lanes{reason="full"}[2m]) > 0)
          or on (job, cluster, namespace, service) max by (job, cluster, namespace, service, reason)
          (max_over_time(rukun_relay_blocked_lanes{reason="unavailable"}[2m]) > 0)))
          or on (job, cluster, namespace, service, topic)
          max by (job, cluster, namespace, service, topic)
          (max_over_time(rukun_diagnosis_findings{check="outboxes", level="error"}[2m]))
          or on (job, cluster, namespace, service, reason)
          sum by (job, cluster, namespace, service, reason) (rukun_relay_blocked_lanes) > 0
        for: 4m
        labels: {severity: ticket}
        annotations:
          summary: "Rukun cannot move messages{{ with $labels.topic }} from topic {{ . }}{{ end }} to their destination{{ with $labels.reason }} ({{ . }}){{ end }}"
          description: >-
            Run "rukun doctor", which names the destination. Then add consumers there, or raise its
            limit or quota.
      # RukunBacklogOld covers the topics that have series of their own.
      - alert: RukunTopicUnconsumed
        expr: >-
          max by (job, cluster, namespace, service, topic)
          (max_over_time(rukun_diagnosis_findings{check="backlogs"}[2m]))
          unless on (job, cluster, namespace, service, topic) rukun_topic_oldest_ready_seconds
        for: 4m
        labels: {severity: page}
        annotations:
          summary: "Rukun has messages without a consumer{{ with $labels.topic }} in topic {{ . }}{{ end }}"
          description: >-
            Start a consumer, or pause the topic. "rukun doctor" lists all such topics.
      - alert: RukunGroupBlocked
        expr: >-
          max by (job, cluster, namespace, service, topic)
          (max_over_time(rukun_diagnosis_findings{check="groups"}[2m]))
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A running job blocks its Rukun ordering group{{ with $labels.topic }} in topic {{ . }}{{ end }}"
          description: >-
            "rukun doctor" names the job. If its handler hangs, stop the worker or delete the job.
      - alert: RukunScheduleBlocked
        expr: >-
          max by (job, cluster, namespace, service)
          (max_over_time(rukun_diagnosis_findings{check="schedules"}[2m]))
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "A Rukun schedule keeps skipping its firings"
          description: >-
            Its previous message is not acknowledged. "rukun doctor" names the schedule and its topic.
      - alert: RukunJobSetAbandoned
        expr: >-
          max by (job, cluster, namespace, service, topic)
          (max_over_time(rukun_diagnosis_findings{check="abandoned_jobsets"}[2m]))
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A Rukun job set was never sealed{{ with $labels.topic }} in topic {{ . }}{{ end }}"
          description: >-
            Its creator may have died. "rukun doctor" names the set. Submit it again, or cancel it.
      - alert: RukunClientsRefused
        expr: >-
          max by (job, cluster, namespace, service, member, reason)
          (max_over_time(rukun_diagnosis_findings{check="refusals"}[2m]))
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Rukun node {{ $labels.member }} keeps rejecting clients ({{ $labels.reason }})"
          description: >-
            Run "rukun doctor" for the remedy.
      # A quota that rejects only large batches can stay far from its limit.
      - alert: RukunQuotaFull
        expr: >-
          max by (job, cluster, namespace, service, prefix)
          (max_over_time(rukun_diagnosis_findings{check="quotas", level="error"}[2m])
          or increase(rukun_quota_rejected_total[2m]) > 0)
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "A Rukun quota is full{{ with $labels.prefix }}: {{ . }}{{ end }}"
          description: >-
            Writes that add data under the prefix are rejected. Consume or delete data there, or
            raise the limit with "rukun quota set".
      - alert: RukunCacheNearlyFull
        expr: >-
          max by (job, cluster, namespace, service, cache)
          (max_over_time(rukun_diagnosis_findings{check="caches", level="warning"}[2m]))
          unless max by (job, cluster, namespace, service, cache)
          (max_over_time(rukun_diagnosis_findings{check="caches", level="error"}[2m]))
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A Rukun cache that cannot evict is nearly full{{ with $labels.cache }}: {{ . }}{{ end }}"
          description: >-
            At its limit, it rejects new entries such as task results. Shorten their TTL, or raise
            the limit. "rukun doctor" shows which limit applies.
      - alert: RukunCacheFull
        expr: >-
          max by (job, cluster, namespace, service, cache)
          (max_over_time(rukun_diagnosis_findings{check="caches", level="error"}[2m]))
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "A Rukun cache that cannot evict is full{{ with $labels.cache }}: {{ . }}{{ end }}"
          description: >-
            It rejects new entries, so task results are lost. Delete entries, or raise the limit.
            "rukun doctor" shows which limit applies.
      # The range also bridges the pauses of clients that give up and retry.
      - alert: RukunLockStuck
        expr: >-
          max by (job, cluster, namespace, service, lock)
          (max_over_time(rukun_diagnosis_findings{check="locks"}[3m]))
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Clients cannot get a Rukun lock{{ with $labels.lock }}: {{ . }}{{ end }}"
          description: >-
            Find the holder with "rukun lock info LOCK". If it hangs, stop it or run "rukun lock
            break LOCK".
      - alert: RukunCertificateExpiring
        expr: >-
          max by (job, cluster, namespace, service, member)
          (max_over_time(rukun_diagnosis_findings{check="certificate", level="error"}[2m]))
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A certificate or CRL of Rukun node {{ $labels.member }} expires soon or is not valid"
          description: >-
            Peers and clients reject an expired certificate. Run "rukun doctor" for the file and the
            date, and renew it with "rukun certs renew".
      - alert: RukunTokenExpiring
        expr: >-
          max by (job, cluster, namespace, service, token)
          (max_over_time(rukun_diagnosis_findings{check="tokens"}[2m]))
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "A Rukun token expires soon{{ with $labels.token }}: {{ . }}{{ end }}"
          description: >-
            Run "rukun token rotate TOKEN" and give its clients the new secret, or revoke it if it
            is no longer used.
      # The errors that have no alert of their own.
      - alert: RukunDiagnosisError
        expr: >-
          max by (job, cluster, namespace, service, check, member)
          (rukun_diagnosis_findings{level="error",
          check!~"quorum|down|link|replication|corruption|memory|disk|tls|certificate|quotas|caches|outboxes"})
          and on (job, cluster, namespace, service) rukun_quorum == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The Rukun check {{ $labels.check }} reports an error{{ with $labels.member }} on node {{ . }}{{ end }}"
          description: >-
            Run "rukun doctor" for the cause and the remedy.
      # No node has a recent result of the checks that the rules above need. A limit of another
      # check than "topics" omits only the least important objects.
      - alert: RukunDiagnosisIncomplete
        expr: >-
          count by (job, cluster, namespace, service) (rukun_quorum == 1)
          unless count by (job, cluster, namespace, service)
          (rukun_diagnosis_complete unless ignoring (check, reason)
          (rukun_diagnosis_unchecked{reason!="limit"} or rukun_diagnosis_unchecked{check="topics"}))
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Rukun's diagnosis is incomplete, so other alerts may be missing"
          description: >-
            rukun_diagnosis_unchecked has the reason. Scrape every node at least once a minute.
      - alert: RukunClustersMixed
        expr: >-
          count by (job, cluster, namespace, service)
          (count by (job, cluster, namespace, service, fingerprint) (rukun_cluster_info)) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} Rukun clusters have the same labels, so one can hide another's alerts"
          description: >-
            Give each cluster's targets their own value of the label "cluster". If there should be
            only one cluster, run "rukun doctor".
