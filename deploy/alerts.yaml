# Alert rules for every system. List this file under `rule_files` in prometheus.yml.
# They need no particular names of jobs. See docs/operations/metrics.md.
groups:
  - name: synod
    rules:
      - alert: SynodDown
        expr: up == 0 and on (job, instance) last_over_time(synod_build_info[1d])
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: The node does not answer. Read its log.
      - alert: SynodNotReady
        expr: synod_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The node cannot serve clients. /readyz has the reason.
      - alert: SynodUnhealthy
        expr: synod_healthy == 0 and synod_ready == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Some requests may fail. /health has the reason.
      - alert: SynodMemberUnreachable
        expr: synod_members_connected < synod_members
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The node does not reach every member. Start or remove the missing one.
      - alert: SynodLeaderChangesOften
        expr: increase(synod_leader_changes_total[15m]) > 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The leader changes often. Check the disks and the network, or raise --election-timeout.
      - alert: SynodRequestsTimeOut
        expr: rate(synod_requests_failed_total[5m]) / rate(synod_requests_total[5m]) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: More than 1% of the requests get no response in time.
      - alert: SynodRequestsFail
        expr: >-
          sum by (job, instance) (rate(synod_responses_total{outcome="failed"}[5m]))
          / sum by (job, instance) (rate(synod_responses_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: More than 1% of the requests fail for lack of a quorum, of time or of room.
      - alert: SynodDataNearLimit
        expr: >-
          synod_data_bytes / synod_max_data_bytes > 0.9
          unless on (job, instance) synod_evicted_keys_total > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Writes that add data fail at the limit. Delete data, or raise --max-data-bytes.
      - alert: SynodRequestsSlow
        expr: histogram_quantile(0.9, rate(synod_request_duration_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A tenth of the requests take more than a second.
      - alert: SynodDiskSlow
        expr: histogram_quantile(0.99, rate(synod_sync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Syncs take more than half a second. Give the log a faster disk, or one of its own.
      - alert: SynodDiskFull
        expr: synod_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The node refuses writes. Delete data, or enlarge its disk.
      - alert: SynodDiskFillsUp
        expr: >-
          synod_disk_free_bytes / synod_disk_size_bytes < 0.2
          and predict_linear(synod_disk_free_bytes[1h], 86400) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: At this rate, the disk is full within a day.
      - alert: SynodFilesRunOut
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) synod_build_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The process is near its limit of open files. Raise LimitNOFILE or ulimit -n.
      - alert: SynodRestartsOften
        expr: changes(process_start_time_seconds[30m]) > 3 and on (job, instance) synod_build_info
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The process starts again and again. Read its log.
      - alert: SynodMemberNumbersRunOut
        expr: synod_member_numbers_left < 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Few further members can join. Restoring a backup resets their numbers.
      - alert: SynodChunksMissing
        expr: synod_missing_chunks > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: >-
            GFS has chunks without a live replica. Start the nodes that are down, and remove none.
      - alert: SynodUnderReplicated
        expr: synod_endangered_chunks > 0 or synod_ranges_short > 0 or synod_filling_partitions > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Some data has too few replicas. Stop no further node.
      - alert: SynodDataDamaged
        expr: increase(synod_damaged_replicas_total[1h]) > 0 or synod_tracing_damaged_bytes > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Checksums have failed. Check the disk.
      - alert: SynodWritesLost
        expr: increase(synod_lost_writes_total[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Unstable writes of NFS have failed, and their clients must retry them. Check GFS.
      - alert: SynodBackupTooOld
        expr: synod_backup_age_seconds > 1.5 * synod_backup_interval_seconds
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: The last good backup is too old. /health of the backup's process has the reason.
      - alert: SynodBackupChangesLate
        expr: synod_backup_changes_age_seconds > 30
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Recent changes have not reached the repository. Read the log of the backup.
