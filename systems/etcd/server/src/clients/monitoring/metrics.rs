//! The metrics of a node as text, with the names that etcd's dashboards and alerts use.

use std::fmt::Write;
use std::sync::atomic::Ordering;

use crate::clients::services::maintenance::VERSION;
use crate::clients::services::users::visible_revision;
use crate::clients::shared::EtcdService;

impl EtcdService {
    /// Returns all metrics in the format of Prometheus.
    pub(crate) fn metrics(&self) -> String {
        let status = &self.status;
        let (me, leader) = (self.config.me, status.leader());
        let (revision, compacted) = status.revisions();
        let (revision, compacted) = (revision as u64, compacted.max(0) as u64);
        let (streams, watchers) = self.watches.counts();
        let gauges = [
            ("etcd_debugging_mvcc_watch_stream_total", streams),
            ("etcd_debugging_mvcc_watcher_total", watchers),
            ("etcd_server_has_leader", u64::from(leader.is_some())),
            ("etcd_server_is_leader", u64::from(leader == Some(me))),
            ("etcd_server_is_learner", u64::from(status.directory().is_learner(me))),
            ("synod_member_numbers_left", status.directory().numbers_left() as u64),
            ("etcd_server_proposals_applied_total", status.applied_slot()),
            ("etcd_server_proposals_committed_total", status.applied_slot()),
            ("etcd_server_proposals_pending", self.queue.pending()),
            ("etcd_server_quota_backend_bytes", self.config.quota),
            ("etcd_mvcc_db_total_size_in_bytes", status.size()),
            ("etcd_mvcc_db_total_size_in_use_in_bytes", status.size()),
            ("etcd_debugging_mvcc_current_revision", revision),
            ("etcd_debugging_mvcc_compact_revision", compacted),
            ("etcd_debugging_auth_revision", visible_revision(&status.auth())),
        ];
        let counters = [
            ("etcd_server_leader_changes_seen_total", status.leader_changes()),
            ("etcd_server_proposals_failed_total", self.queue.failed()),
            ("etcd_server_health_success", self.handled.health[0].load(Ordering::Relaxed)),
            ("etcd_server_health_failures", self.handled.health[1].load(Ordering::Relaxed)),
        ];
        let mut text = String::new();
        for (name, value) in gauges {
            _ = writeln!(text, "# TYPE {name} gauge\n{name} {value}");
        }
        for (name, value) in counters {
            _ = writeln!(text, "# TYPE {name} counter\n{name} {value}");
        }
        _ = writeln!(text, "# TYPE etcd_server_version gauge");
        _ = writeln!(text, "etcd_server_version{{server_version=\"{VERSION}\"}} 1");
        status.syncs.write("etcd_disk_wal_fsync_duration_seconds", &mut text);
        self.handled.calls.write(&mut text);
        self.handled.write_versions(&mut text);
        self.write_traffic(&mut text);
        self.write_alarms(&mut text);
        write_process(&mut text);
        text
    }

    fn write_traffic(&self, text: &mut String) {
        let traffic = &self.status.traffic;
        for (name, label, bytes) in [
            ("etcd_network_peer_sent_bytes_total", "To", &traffic.sent),
            ("etcd_network_peer_received_bytes_total", "From", &traffic.received),
        ] {
            _ = writeln!(text, "# TYPE {name} counter");
            for (peer, total) in bytes.totals() {
                let id = self.config.member_id(peer);
                _ = writeln!(text, "{name}{{{label}=\"{id:x}\"}} {total}");
            }
        }
    }
}

/// Returns the memory of this process in bytes, if the system tells it.
pub(crate) fn memory() -> Option<u64> {
    // The second number is the resident memory in pages, which have 4 KiB on most machines.
    let numbers = std::fs::read_to_string("/proc/self/statm").ok()?;
    Some(numbers.split(' ').nth(1)?.parse::<u64>().ok()? * 4096)
}

/// Writes the metrics of the process, as far as the system tells them.
fn write_process(text: &mut String) {
    let files = std::fs::read_dir("/proc/self/fd").ok().map(|files| files.count() as u64);
    let all = [
        ("process_resident_memory_bytes", memory()),
        ("process_open_fds", files),
        ("process_max_fds", rustix::process::getrlimit(rustix::process::Resource::Nofile).current),
    ];
    for (name, value) in all.into_iter().filter_map(|(name, value)| Some((name, value?))) {
        _ = writeln!(text, "# TYPE {name} gauge\n{name} {value}");
    }
}
