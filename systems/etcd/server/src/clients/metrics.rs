//! The metrics of a node as text, with the names that etcd's dashboards and alerts use.

use std::fmt::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};

use tonic::codegen::http::HeaderMap;

use super::EtcdService;
use super::auth::visible_revision;
use super::call_metrics::CallMetrics;
use super::maintenance::VERSION;

/// The counts of requests.
#[derive(Debug, Default)]
pub struct Handled {
    pub calls: CallMetrics,
    /// The number of answers to `/health`: that the node is healthy, and that it is not.
    health: [AtomicU64; 2],
    /// The number of requests by the version of the API that the client's library names.
    versions: RwLock<Vec<(String, AtomicU64)>>,
}

/// The number of versions of client libraries that are counted apart. A client could name any.
const MAX_VERSIONS: usize = 32;

impl Handled {
    /// Counts an answer to `/health`.
    pub fn add_health(&self, is_healthy: bool) {
        self.health[usize::from(!is_healthy)].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a request of a client with these headers.
    pub fn add_client(&self, headers: &HeaderMap) {
        let is_plain = |version: &&str| version.chars().all(|c| c.is_ascii_digit() || c == '.');
        let version = headers.get("client-api-version").and_then(|version| version.to_str().ok());
        let version = version.filter(is_plain).unwrap_or("unknown");
        let add = |versions: &[(String, AtomicU64)]| {
            let known = versions.iter().find(|(known, _)| known == version);
            known.map(|(_, count)| count.fetch_add(1, Ordering::Relaxed)).is_some()
        };
        if !add(&self.versions.read().unwrap_or_else(PoisonError::into_inner)) {
            let mut versions = self.versions.write().unwrap_or_else(PoisonError::into_inner);
            if !add(&versions) && versions.len() < MAX_VERSIONS {
                versions.push((version.to_string(), AtomicU64::new(1)));
            }
        }
    }

    fn write_versions(&self, text: &mut String) {
        const NAME: &str = "etcd_server_client_requests_total";
        _ = writeln!(text, "# TYPE {NAME} counter");
        for (version, count) in self.versions.read().unwrap_or_else(PoisonError::into_inner).iter()
        {
            let count = count.load(Ordering::Relaxed);
            _ = writeln!(text, "{NAME}{{client_api_version=\"{version}\",type=\"unary\"}} {count}");
        }
    }
}

impl EtcdService {
    /// Returns all metrics in the format of Prometheus.
    pub(super) fn metrics(&self) -> String {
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
            ("etcd_server_is_learner", u64::from(status.directory().learners().contains(me))),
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
            ("etcd_network_peer_sent_bytes_total", "To", &*traffic.sent),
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
pub(super) fn memory() -> Option<u64> {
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
