# Written by tests/deploy/monitoring/record.
rule_files: [../../../docs/monitoring/alerts.yml]
evaluation_interval: 20s
tests:
  - name: consumers that are missing or fail
    interval: 20s
    input_series:
      - series: "rukun_backlog_corrupt_segments{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_disk_required_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_file_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backup_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_cluster_info{instance=\"n1\",job=\"rukun\",fingerprint=\"0b7faa4c\"}"
        values: 1x23
      - series: "rukun_data_damaged{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_diagnosis_complete{instance=\"n1\",job=\"rukun\"}"
        values: 0 1x22
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"backlogs\",level=\"warning\",topic=\"mail\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"dead_letters\",level=\"warning\",topic=\"images\"}"
        values: _ _ _ _ _ 1x18
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"quorum\",level=\"warning\"}"
        values: 1x23
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"data\",reason=\"stale\"}"
        values: 1
      - series: "rukun_disk_free_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 77447385088 77301407744 77177151488 77153050624 77334720512 77169569792 77054705664 76853047296 76726644736 76729663488 76722888704 76713992192 76686262272 76678500352 76666953728 76644749312 76632039424 76688908288 76677672960 76668469248 76652380160 76600594432 76593537024 76550213632
      - series: "rukun_disk_full{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_disk_size_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 270553174016x23
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_deadlocks_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_losses_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_memory_bound_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 12636768250x23
      - series: "rukun_memory_used_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 3121152 4075694 4075900 4164890 4141450 4209922 4244994 4285294 4324718 4369774 4403502 4448184 4519814 4566214 4564964 4624818 4662880 4651900 4694864 4828594 4838268 4866840 4905752 4934822
      - series: "rukun_quorum{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
      - series: "rukun_snapshot_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_tls_files_unusable{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_topic_delivered_total{instance=\"n1\",job=\"rukun\",topic=\"images\"}"
        values: _ _ _ _ 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20
      - series: "rukun_topic_delivered_total{instance=\"n1\",job=\"rukun\",topic=\"mail\"}"
        values: 0x23
      - series: "rukun_topic_oldest_ready_seconds{instance=\"n1\",job=\"rukun\",topic=\"images\"}"
        values: _ _ _ _ 0x19
      - series: "rukun_topic_oldest_ready_seconds{instance=\"n1\",job=\"rukun\",topic=\"mail\"}"
        values: 0.014 20.008 40.032 60.001 82.138 100.319 120.055 140.145 160.270 180.364 200.318 220.604 240.587 260.718 280.790 300.293 320.341 340.222 360.148 380.411 400.286 420.175 440.216 460.408
      - series: "rukun_topic_paused{instance=\"n1\",job=\"rukun\",topic=\"images\"}"
        values: _ _ _ _ 0x19
      - series: "rukun_topic_paused{instance=\"n1\",job=\"rukun\",topic=\"mail\"}"
        values: 0x23
      - series: "rukun_topic_ready_messages{instance=\"n1\",job=\"rukun\",topic=\"images\"}"
        values: _ _ _ _ 0x19
      - series: "rukun_topic_ready_messages{instance=\"n1\",job=\"rukun\",topic=\"mail\"}"
        values: 100 200 300 400 500 600 700 800 900 1000 1100 1200 1300 1400 1500 1600 1700 1800 1900 2000 2100 2200 2300 2400
      - series: "up{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 60s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 460s
        exp_samples:
          - labels: '{alertname="RukunBacklogGrows"}'
            value: 1
          - labels: '{alertname="RukunBacklogOld"}'
            value: 1
          - labels: '{alertname="RukunDeadLetters"}'
            value: 1
  - name: a node down
    interval: 20s
    input_series:
      - series: "rukun_backlog_corrupt_segments{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_corrupt_segments{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_corrupt_segments{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backlog_disk_required_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_disk_required_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_disk_required_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backlog_file_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_file_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_file_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backup_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backup_failures_total{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backup_failures_total{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_cluster_info{instance=\"n1\",job=\"rukun\",fingerprint=\"b23badbf\"}"
        values: 1x23
      - series: "rukun_cluster_info{instance=\"n2\",job=\"rukun\",fingerprint=\"b23badbf\"}"
        values: 1x23
      - series: "rukun_cluster_info{instance=\"n3\",job=\"rukun\",fingerprint=\"b23badbf\"}"
        values: 1x3
      - series: "rukun_data_damaged{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_data_damaged{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_data_damaged{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_diagnosis_complete{instance=\"n1\",job=\"rukun\"}"
        values: 0 1x22
      - series: "rukun_diagnosis_complete{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_diagnosis_complete{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"down\",level=\"error\",member=\"n3\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"link\",level=\"error\",member=\"n3\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n2\",job=\"rukun\",check=\"down\",level=\"error\",member=\"n3\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n2\",job=\"rukun\",check=\"link\",level=\"error\",member=\"n3\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"data\",reason=\"stale\"}"
        values: 1
      - series: "rukun_diagnosis_unchecked{instance=\"n2\",job=\"rukun\",check=\"data\",reason=\"follower\"}"
        values: 1x23
      - series: "rukun_diagnosis_unchecked{instance=\"n3\",job=\"rukun\",check=\"data\",reason=\"follower\"}"
        values: 1x3
      - series: "rukun_disk_free_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 77448433664 77302464512 77177151488 77154099200 77334990848 77170913280 77054705664 76852989952 76728672256 76731125760 76722589696 76714344448 76687208448 76680626176 76668489728 76644618240 76631719936 76694581248 76677685248 76668723200 76652400640 76601311232 76593672192 76551081984
      - series: "rukun_disk_free_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 77443190784 77302464512 77177151488 77154099200 77334872064 77170913280 77054705664 76852989952 76728549376 76731121664 76722331648 76714053632 76686413824 76678688768 76668239872 76644618240 76631719936 76694581248 76677685248 76668723200 76652400640 76601352192 76593672192 76551127040
      - series: "rukun_disk_free_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 77437947904 77302464512 77177151488 77153050624
      - series: "rukun_disk_full{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_disk_full{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_disk_full{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_disk_size_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 270553174016x23
      - series: "rukun_disk_size_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 270553174016x23
      - series: "rukun_disk_size_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 270553174016x3
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_lock_deadlocks_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_losses_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n2\"}"
        values: 1x23
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n3\"}"
        values: 1x3 0x19
      - series: "rukun_member_healthy{instance=\"n2\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_healthy{instance=\"n2\",job=\"rukun\",member=\"n2\"}"
        values: 1x23
      - series: "rukun_member_healthy{instance=\"n2\",job=\"rukun\",member=\"n3\"}"
        values: 1x3 0x19
      - series: "rukun_member_healthy{instance=\"n3\",job=\"rukun\",member=\"n1\"}"
        values: 1x3
      - series: "rukun_member_healthy{instance=\"n3\",job=\"rukun\",member=\"n2\"}"
        values: 1x3
      - series: "rukun_member_healthy{instance=\"n3\",job=\"rukun\",member=\"n3\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n2\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n3\"}"
        values: 1x3 0x19
      - series: "rukun_member_up{instance=\"n2\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n2\",job=\"rukun\",member=\"n2\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n2\",job=\"rukun\",member=\"n3\"}"
        values: 1x3 0x19
      - series: "rukun_member_up{instance=\"n3\",job=\"rukun\",member=\"n1\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n3\",job=\"rukun\",member=\"n2\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n3\",job=\"rukun\",member=\"n3\"}"
        values: 1x3
      - series: "rukun_memory_bound_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 12636768250x23
      - series: "rukun_memory_bound_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 12636768250x23
      - series: "rukun_memory_bound_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 12636768250x3
      - series: "rukun_memory_used_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 3219456 4154202 4121080 4120056 4099378 4097330 4094258x1 4096306 4098354 4095380 4097330 4098354 4097330x1 4135218 4134194 4083092 4086164 4088114 4087090 4086164x2
      - series: "rukun_memory_used_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 3112960 4051984 4054800x1 4029280 4028252 4026204 4025082 4025180 4014080 4009984x1 4005888x2 4022272x2 4018176x1 4014080x3
      - series: "rukun_memory_used_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 3088384 4034560 4042752 4046200
      - series: "rukun_quorum{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
      - series: "rukun_quorum{instance=\"n2\",job=\"rukun\"}"
        values: 1x23
      - series: "rukun_quorum{instance=\"n3\",job=\"rukun\"}"
        values: 1x3
      - series: "rukun_snapshot_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_snapshot_failures_total{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_snapshot_failures_total{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_tls_files_unusable{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_tls_files_unusable{instance=\"n2\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_tls_files_unusable{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "up{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
      - series: "up{instance=\"n2\",job=\"rukun\"}"
        values: 1x23
      - series: "up{instance=\"n3\",job=\"rukun\"}"
        values: 1x3 0x19
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 60s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 460s
        exp_samples:
          - labels: '{alertname="RukunNodeDown"}'
            value: 1
          - labels: '{alertname="RukunNodeUnreachable"}'
            value: 1
  - name: two nodes of three down
    interval: 20s
    input_series:
      - series: "rukun_backlog_corrupt_segments{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_corrupt_segments{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backlog_corrupt_segments{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backlog_disk_required_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_disk_required_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backlog_disk_required_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backlog_file_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_file_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backlog_file_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backup_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backup_failures_total{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_backup_failures_total{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_cluster_info{instance=\"n1\",job=\"rukun\",fingerprint=\"915043c9\"}"
        values: 1x23
      - series: "rukun_cluster_info{instance=\"n2\",job=\"rukun\",fingerprint=\"915043c9\"}"
        values: 1x3
      - series: "rukun_cluster_info{instance=\"n3\",job=\"rukun\",fingerprint=\"915043c9\"}"
        values: 1x3
      - series: "rukun_data_damaged{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_data_damaged{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_data_damaged{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_diagnosis_complete{instance=\"n1\",job=\"rukun\"}"
        values: 0 1x3 0x18
      - series: "rukun_diagnosis_complete{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_diagnosis_complete{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"down\",level=\"error\",member=\"n2\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"down\",level=\"error\",member=\"n3\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"link\",level=\"error\",member=\"n2\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"link\",level=\"error\",member=\"n3\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"quorum\",level=\"error\"}"
        values: _ _ _ _ _ 1x18
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"data\",reason=\"stale\"}"
        values: 1
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"data\",reason=\"unavailable\"}"
        values: _ _ _ _ _ 1x18
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"tolerance\",reason=\"unavailable\"}"
        values: 1
      - series: "rukun_diagnosis_unchecked{instance=\"n2\",job=\"rukun\",check=\"data\",reason=\"follower\"}"
        values: 1x3
      - series: "rukun_diagnosis_unchecked{instance=\"n2\",job=\"rukun\",check=\"tolerance\",reason=\"unavailable\"}"
        values: 1
      - series: "rukun_diagnosis_unchecked{instance=\"n3\",job=\"rukun\",check=\"data\",reason=\"follower\"}"
        values: 1x3
      - series: "rukun_disk_free_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 77437947904 77302460416 77177151488 77154099200 77335244800 77170913280 77054705664 76852989952 76728545280 76731105280 76722237440 76714160128 76686995456 76680220672 76667973632 76644605952 76631363584 76694581248 76677681152 76668706816 76652392448 76600451072 76593541120 76550815744
      - series: "rukun_disk_free_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 77437947904 77302460416 77177151488 77154099200
      - series: "rukun_disk_free_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 77437947904 77302460416 77177151488 77153050624
      - series: "rukun_disk_full{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_disk_full{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_disk_full{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_disk_size_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 270553174016x23
      - series: "rukun_disk_size_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 270553174016x3
      - series: "rukun_disk_size_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 270553174016x3
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_lock_deadlocks_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x4
      - series: "rukun_lock_losses_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x4
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n2\"}"
        values: 1x3 0x19
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n3\"}"
        values: 1x3 0x19
      - series: "rukun_member_healthy{instance=\"n2\",job=\"rukun\",member=\"n1\"}"
        values: 1x3
      - series: "rukun_member_healthy{instance=\"n2\",job=\"rukun\",member=\"n2\"}"
        values: 1x3
      - series: "rukun_member_healthy{instance=\"n2\",job=\"rukun\",member=\"n3\"}"
        values: 1x3
      - series: "rukun_member_healthy{instance=\"n3\",job=\"rukun\",member=\"n1\"}"
        values: 1x3
      - series: "rukun_member_healthy{instance=\"n3\",job=\"rukun\",member=\"n2\"}"
        values: 1x3
      - series: "rukun_member_healthy{instance=\"n3\",job=\"rukun\",member=\"n3\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n2\"}"
        values: 1x3 0x19
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n3\"}"
        values: 1x3 0x19
      - series: "rukun_member_up{instance=\"n2\",job=\"rukun\",member=\"n1\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n2\",job=\"rukun\",member=\"n2\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n2\",job=\"rukun\",member=\"n3\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n3\",job=\"rukun\",member=\"n1\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n3\",job=\"rukun\",member=\"n2\"}"
        values: 1x3
      - series: "rukun_member_up{instance=\"n3\",job=\"rukun\",member=\"n3\"}"
        values: 1x3
      - series: "rukun_memory_bound_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 12636768250x23
      - series: "rukun_memory_bound_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 12636768250x3
      - series: "rukun_memory_bound_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 12636768250x3
      - series: "rukun_memory_used_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 3178496 4143614 4107518 4108444 4063984 3330048 3325952 3293184x5 3284992x10
      - series: "rukun_memory_used_bytes{instance=\"n2\",job=\"rukun\"}"
        values: 3137536 4096000 4104168 4102218
      - series: "rukun_memory_used_bytes{instance=\"n3\",job=\"rukun\"}"
        values: 3166208 4102186 4106952 4105928
      - series: "rukun_quorum{instance=\"n1\",job=\"rukun\"}"
        values: 1x4 0x18
      - series: "rukun_quorum{instance=\"n2\",job=\"rukun\"}"
        values: 1x3
      - series: "rukun_quorum{instance=\"n3\",job=\"rukun\"}"
        values: 1x3
      - series: "rukun_snapshot_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_snapshot_failures_total{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_snapshot_failures_total{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_tls_files_unusable{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_tls_files_unusable{instance=\"n2\",job=\"rukun\"}"
        values: 0x3
      - series: "rukun_tls_files_unusable{instance=\"n3\",job=\"rukun\"}"
        values: 0x3
      - series: "up{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
      - series: "up{instance=\"n2\",job=\"rukun\"}"
        values: 1x3 0x19
      - series: "up{instance=\"n3\",job=\"rukun\"}"
        values: 1x3 0x19
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 60s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 460s
        exp_samples:
          - labels: '{alertname="RukunNoQuorum"}'
            value: 1
          - labels: '{alertname="RukunNodeDown"}'
            value: 1
  - name: memory near its bound
    interval: 20s
    input_series:
      - series: "rukun_backlog_corrupt_segments{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_disk_required_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_file_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backup_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_cluster_info{instance=\"n1\",job=\"rukun\",fingerprint=\"b4d199f5\"}"
        values: 1x23
      - series: "rukun_data_damaged{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_diagnosis_complete{instance=\"n1\",job=\"rukun\"}"
        values: 0 1x22
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"backlogs\",level=\"warning\",topic=\"waiting\"}"
        values: _ _ _ _ _ _ _ _ 1x15
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"memory\",level=\"warning\",member=\"n1\"}"
        values: _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 1x5
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"quorum\",level=\"warning\"}"
        values: 1x23
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"data\",reason=\"stale\"}"
        values: 1
      - series: "rukun_disk_free_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 77452627968 77302460416 77177151488 77154099200 77209415680 77141688320 76900765696 76809428992 76726386688 76729675776 76722888704 76714442752 76686798848 76678238208 76668030976 76644556800 76632195072 76688908288 76677672960 76668706816 76652392448 76600328192 76593541120 76550873088
      - series: "rukun_disk_full{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_disk_size_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 270553174016x23
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_deadlocks_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_losses_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_memory_bound_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 300000000x23
      - series: "rukun_memory_used_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 2965504 3936084 3953236 3925588 80884952 144107186 206629988 238722960 238321880 237210554 236308824 237250542 236948610 235934440 236075028 235883742 237993984 236179352 236199936 236191744 235147264x3
      - series: "rukun_quorum{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
      - series: "rukun_snapshot_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_tls_files_unusable{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_topic_delivered_total{instance=\"n1\",job=\"rukun\",topic=\"waiting\"}"
        values: _ _ _ _ 0x19
      - series: "rukun_topic_oldest_ready_seconds{instance=\"n1\",job=\"rukun\",topic=\"waiting\"}"
        values: _ _ _ _ 9.713 26.792 42.829 60.433 78.982 98.515 118.640 139.479 158.745 178.900 198.900 218.450 238.358 258.394 278.565 298.309 318.390 338.285 358.302 378.533
      - series: "rukun_topic_paused{instance=\"n1\",job=\"rukun\",topic=\"waiting\"}"
        values: _ _ _ _ 0x19
      - series: "rukun_topic_ready_messages{instance=\"n1\",job=\"rukun\",topic=\"waiting\"}"
        values: _ _ _ _ 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15x5
      - series: "up{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 60s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 460s
        exp_samples:
          - labels: '{alertname="RukunBacklogOld"}'
            value: 1
          - labels: '{alertname="RukunMemoryNearBound"}'
            value: 1
  - name: a disk that fills up
    interval: 20s
    input_series:
      - series: "rukun_backlog_corrupt_segments{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_disk_required_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_file_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backup_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_cluster_info{instance=\"n1\",job=\"rukun\",fingerprint=\"513871f8\"}"
        values: 1x23
      - series: "rukun_data_damaged{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_diagnosis_complete{instance=\"n1\",job=\"rukun\"}"
        values: 0 1x22
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"quorum\",level=\"warning\"}"
        values: 1x23
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"data\",reason=\"stale\"}"
        values: 1
      - series: "rukun_disk_free_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 204455936 200261632x2 60538880 10010624x18
      - series: "rukun_disk_full{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_disk_size_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 209715200x23
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_deadlocks_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_losses_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_memory_bound_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 12636768250x23
      - series: "rukun_memory_used_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 2969600 3937110 3953238 3927638 3927224 3929272 3930198 3956822 3961942x2 3912790x2 3987822 3998062 3997038 3996014x2 3994064 3993040 3996014x1
      - series: "rukun_quorum{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
      - series: "rukun_snapshot_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_tls_files_unusable{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "up{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 60s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 460s
        exp_samples:
          - labels: '{alertname="RukunDiskNearlyFull"}'
            value: 1
  - name: locks in another order
    interval: 20s
    input_series:
      - series: "rukun_backlog_corrupt_segments{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_disk_required_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_file_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backup_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_cluster_info{instance=\"n1\",job=\"rukun\",fingerprint=\"4e12861f\"}"
        values: 1x23
      - series: "rukun_data_damaged{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_diagnosis_complete{instance=\"n1\",job=\"rukun\"}"
        values: 0 1x22
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"quorum\",level=\"warning\"}"
        values: 1x23
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"data\",reason=\"stale\"}"
        values: 1
      - series: "rukun_disk_free_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 77451579392 77302460416 77177151488 77154099200 77330055168 77170913280 77054705664 76853051392 76729430016 76731162624 76722257920 76714160128 76686995456 76680220672 76667973632 76644605952 76631363584 76694581248 76677677056 76668706816 76652392448 76600451072 76593541120 76552347648
      - series: "rukun_disk_full{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_disk_size_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 270553174016x23
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_deadlocks_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x3 1x19
      - series: "rukun_lock_losses_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x5 2x17
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_memory_bound_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 12636768250x23
      - series: "rukun_memory_used_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 2961408 3935080 3952232 3924584 3875090 3987098 4008468 4037042 4037792 3973120x2 4049818 4047868x1 4060058 4058010x5 4056060 4058010
      - series: "rukun_quorum{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
      - series: "rukun_snapshot_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_tls_files_unusable{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "up{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 60s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 460s
        exp_samples:
          - labels: '{alertname="RukunDeadlocks"}'
            value: 1
          - labels: '{alertname="RukunLocksLost"}'
            value: 1
  - name: a hung holder and a full quota
    interval: 20s
    input_series:
      - series: "rukun_backlog_corrupt_segments{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_disk_required_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backlog_file_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_backup_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_cluster_info{instance=\"n1\",job=\"rukun\",fingerprint=\"80154cbf\"}"
        values: 1x23
      - series: "rukun_data_damaged{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_diagnosis_complete{instance=\"n1\",job=\"rukun\"}"
        values: 0 1x22
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"locks\",level=\"warning\",lock=\"stock\"}"
        values: _ _ _ _ 1x19
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"quorum\",level=\"warning\"}"
        values: 1x23
      - series: "rukun_diagnosis_findings{instance=\"n1\",job=\"rukun\",check=\"quotas\",level=\"error\",prefix=\"team\"}"
        values: _ _ _ _ _ 1x18
      - series: "rukun_diagnosis_unchecked{instance=\"n1\",job=\"rukun\",check=\"data\",reason=\"stale\"}"
        values: 1
      - series: "rukun_disk_free_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 77414879232 77298917376 77174005760 77153050624 77334315008 77169778688 77054705664 76853047296 76726652928 76729663488 76722888704 76713734144 76686589952 76678717440 76667138048 76644556800 76632195072 76688908288 76677672960 76668698624 76652380160 76600684544 76593541120 76550631424
      - series: "rukun_disk_full{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_disk_size_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 270553174016x23
      - series: "rukun_last_backup_timestamp_seconds{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_deadlocks_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_lock_losses_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_member_healthy{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_member_up{instance=\"n1\",job=\"rukun\",member=\"n1\"}"
        values: 1x23
      - series: "rukun_memory_bound_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 12636768250x23
      - series: "rukun_memory_used_bytes{instance=\"n1\",job=\"rukun\"}"
        values: 3006464 3845882 3839384 3837770 3860050 3886094 3896366 3893294 3901292 3902316x1 3904266 3907230 3909376 3902110 3911326 3909278x1 3906304 3914398 3913374 3914398 3911424 3888050
      - series: "rukun_quorum{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
      - series: "rukun_snapshot_failures_total{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "rukun_tls_files_unusable{instance=\"n1\",job=\"rukun\"}"
        values: 0x23
      - series: "up{instance=\"n1\",job=\"rukun\"}"
        values: 1x23
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 60s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        eval_time: 460s
        exp_samples:
          - labels: '{alertname="RukunLockStuck"}'
            value: 1
          - labels: '{alertname="RukunQuotaFull"}'
            value: 1
