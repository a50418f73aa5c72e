# For `promtool test rules`. After an hour, each alert fires for the instance "bad" alone.
rule_files: [../../../../deploy/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - series: up{instance="bad"}
        values: 1x20 0x70
      - series: synod_build_info{instance="bad"}
        values: 1x20
      - series: up{instance="good"}
        values: 1x58 0 1x30
      - series: synod_build_info{instance="good"}
        values: 1x20
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodDown", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_ready{instance="bad"}
        values: 0x90
      - series: synod_ready{instance="good"}
        values: 1x57 0x3
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodNotReady", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_healthy{instance="bad"}
        values: 0x90
      - series: synod_ready{instance="bad"}
        values: 1x90
      - series: synod_healthy{instance="good"}
        values: 1x90
      - series: synod_ready{instance="good"}
        values: 1x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodUnhealthy", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_members_connected{instance="bad"}
        values: 2x90
      - series: synod_members{instance="bad"}
        values: 3x90
      - series: synod_members_connected{instance="good"}
        values: 3x55 2x5
      - series: synod_members{instance="good"}
        values: 3x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodMemberUnreachable", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_leader_changes_total{instance="bad"}
        values: 0+1x90
      - series: synod_leader_changes_total{instance="good"}
        values: 1x50 3x40
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodLeaderChangesOften", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_requests_failed_total{instance="bad"}
        values: 0+20x90
      - series: synod_requests_total{instance="bad"}
        values: 0+1000x90
      - series: synod_requests_failed_total{instance="good"}
        values: 0+1x90
      - series: synod_requests_total{instance="good"}
        values: 0+1000x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodRequestsTimeOut", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_responses_total{operation="set",outcome="failed",instance="bad"}
        values: 0+20x90
      - series: synod_responses_total{operation="get",outcome="ok",instance="bad"}
        values: 0+1000x90
      - series: synod_responses_total{operation="set",outcome="failed",instance="good"}
        values: 0+1x90
      - series: synod_responses_total{operation="set",outcome="rejected",instance="good"}
        values: 0+1000x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodRequestsFail", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_data_bytes{instance="bad"}
        values: 95x90
      - series: synod_max_data_bytes{instance="bad"}
        values: 100x90
      - series: synod_data_bytes{instance="cache"}
        values: 100x90
      - series: synod_max_data_bytes{instance="cache"}
        values: 100x90
      - series: synod_evicted_keys_total{instance="cache"}
        values: 7x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodDataNearLimit", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_request_duration_seconds_bucket{le="0.001",instance="bad"}
        values: 0+50x90
      - series: synod_request_duration_seconds_bucket{le="8.192",instance="bad"}
        values: 0+100x90
      - series: synod_request_duration_seconds_bucket{le="+Inf",instance="bad"}
        values: 0+100x90
      - series: synod_request_duration_seconds_bucket{le="0.001",instance="good"}
        values: 0+100x90
      - series: synod_request_duration_seconds_bucket{le="8.192",instance="good"}
        values: 0+100x90
      - series: synod_request_duration_seconds_bucket{le="+Inf",instance="good"}
        values: 0+100x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodRequestsSlow", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_sync_duration_seconds_bucket{le="0.001",instance="bad"}
        values: 0+50x90
      - series: synod_sync_duration_seconds_bucket{le="8.192",instance="bad"}
        values: 0+100x90
      - series: synod_sync_duration_seconds_bucket{le="+Inf",instance="bad"}
        values: 0+100x90
      - series: synod_sync_duration_seconds_bucket{le="0.001",instance="good"}
        values: 0+100x90
      - series: synod_sync_duration_seconds_bucket{le="8.192",instance="good"}
        values: 0+100x90
      - series: synod_sync_duration_seconds_bucket{le="+Inf",instance="good"}
        values: 0+100x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodDiskSlow", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_disk_full{instance="bad"}
        values: 1x90
      - series: synod_disk_full{instance="good"}
        values: 0x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodDiskFull", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_disk_free_bytes{instance="bad"}
        values: 190-1x90
      - series: synod_disk_size_bytes{instance="bad"}
        values: 1000x90
      - series: synod_disk_free_bytes{instance="good"}
        values: 150x90
      - series: synod_disk_size_bytes{instance="good"}
        values: 1000x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodDiskFillsUp", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: process_open_fds{instance="bad"}
        values: 900x90
      - series: process_max_fds{instance="bad"}
        values: 1024x90
      - series: synod_build_info{instance="bad"}
        values: 1x90
      - series: process_open_fds{instance="good"}
        values: 100x90
      - series: process_max_fds{instance="good"}
        values: 1024x90
      - series: synod_build_info{instance="good"}
        values: 1x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodFilesRunOut", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: process_start_time_seconds{instance="bad"}
        values: 0+60x90
      - series: synod_build_info{instance="bad"}
        values: 1x90
      - series: process_start_time_seconds{instance="good"}
        values: 0x50 9x40
      - series: synod_build_info{instance="good"}
        values: 1x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodRestartsOften", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_member_numbers_left{instance="bad"}
        values: 50x90
      - series: synod_member_numbers_left{instance="good"}
        values: 60000x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodMemberNumbersRunOut", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_missing_chunks{instance="bad"}
        values: 1x90
      - series: synod_missing_chunks{instance="good"}
        values: 0x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodChunksMissing", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_ranges_short{instance="bad"}
        values: 1x90
      - series: synod_ranges_short{instance="good"}
        values: 0x45 1x15
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodUnderReplicated", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_damaged_replicas_total{instance="bad"}
        values: 0x40 1x50
      - series: synod_damaged_replicas_total{instance="good"}
        values: 1x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodDataDamaged", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_lost_writes_total{instance="bad"}
        values: 0x40 1x50
      - series: synod_lost_writes_total{instance="good"}
        values: 0x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodWritesLost", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_backup_age_seconds{instance="bad"}
        values: 0+60x90
      - series: synod_backup_interval_seconds{instance="bad"}
        values: 600x90
      - series: synod_backup_age_seconds{instance="good"}
        values: 0+60x90
      - series: synod_backup_interval_seconds{instance="good"}
        values: 3600x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodBackupTooOld", instance="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - series: synod_backup_changes_age_seconds{instance="bad"}
        values: 3x50 60+60x40
      - series: synod_backup_changes_age_seconds{instance="good"}
        values: 3x59 60 3x30
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SynodBackupChangesLate", instance="bad"}', value: 1}]
