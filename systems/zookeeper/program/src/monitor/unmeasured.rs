//! The metrics of Apache ZooKeeper 3.9 whose events never happen here, because a node lacks that
//! stage or feature. Exporters and dashboards still look their names up.

/// The counters.
pub const COUNTERS: &str = "\
    add_dead_watcher_stall_time dead_watchers_cleared dead_watchers_queued \
    digest_mismatches_count ensemble_auth_fail ensemble_auth_skip ensemble_auth_success \
    outstanding_changes_queued outstanding_changes_removed prep_processor_request_queued \
    quit_leading_due_to_disloyal_voter request_commit_queued request_throttle_wait_count \
    requests_not_forwarded_to_commit_processor response_packet_cache_hits \
    response_packet_cache_misses response_packet_get_children_cache_hits \
    response_packet_get_children_cache_misses restore_error_count restore_rate_limited_count \
    skip_learner_request_to_next_processor_count snapshot_error_count \
    snapshot_rate_limited_count stale_replies stale_requests stale_requests_dropped \
    sync_processor_request_queued throttled_ops tls_handshake_exceeded unrecoverable_error_count";

/// The summaries without percentiles.
pub const SUMMARIES: &str = "\
    commit_commit_proc_req_queued commit_process_time \
    concurrent_request_processing_in_commit_processor connection_token_deficit \
    learner_request_processor_queue_size netty_queued_buffer_capacity pending_session_queue_size \
    prep_process_time prep_processor_queue_size proposal_process_time read_commit_proc_issued \
    read_commit_proc_req_queued reads_after_write_in_session_queue \
    reads_issued_from_session_queue requests_in_session_queue restore_time \
    session_queues_drained socket_closing_time sync_processor_queue_size \
    time_waiting_empty_pool_in_commit_processor_read_ms write_batch_time_in_commit_processor \
    write_commit_proc_issued write_commit_proc_req_queued";

/// The summaries with percentiles.
pub const DISTRIBUTIONS: &str = "\
    close_session_prep_time dead_watchers_cleaner_latency jvm_pause_time_ms \
    local_write_committed_time_ms om_commit_process_time_ms om_proposal_process_time_ms \
    prep_processor_queue_time_ms read_commitproc_time_ms read_final_proc_time_ms \
    request_throttle_queue_time_ms server_write_committed_time_ms \
    sync_processor_queue_and_flush_time_ms sync_processor_queue_flush_time_ms \
    sync_processor_queue_time_ms write_commitproc_time_ms write_final_proc_time_ms";

/// The metrics that have a series for each follower or top-level znode in ZooKeeper, and none here.
pub const FAMILIES: &str = "\
    # TYPE ack_latency summary\n\
    # TYPE learner_handler_qp_size summary\n\
    # TYPE learner_handler_qp_time_ms summary\n\
    # TYPE quota_bytes_limit_per_namespace gauge\n\
    # TYPE quota_bytes_usage_per_namespace gauge\n\
    # TYPE quota_count_limit_per_namespace gauge\n\
    # TYPE quota_count_usage_per_namespace gauge\n\
    # TYPE quota_exceeded_error_per_namespace counter\n\
    # TYPE read_per_namespace summary\n\
    # TYPE write_per_namespace summary\n";
