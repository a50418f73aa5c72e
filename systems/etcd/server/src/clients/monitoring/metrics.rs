//! The metrics of a node, with the names that etcd's dashboards and alerts use.
//!
//! Requests only add to atomic counters. A scrape reads them, and `prometheus-client` writes the
//! text. It appends `_total` to the name of each counter.

use std::fmt::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};

use node::metrics::Metrics;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeLabelSet, EncodeMetric, prometheus_text,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use store::etcd::Alarm;
use tonic::Code;

use crate::clients::services::maintenance::VERSION;
use crate::clients::services::users::visible_revision;
use crate::clients::shared::EtcdService;

impl EtcdService {
    /// Returns all metrics in the format of Prometheus.
    pub(crate) fn metrics(&self) -> String {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(Scrape(self.clone())));
        let mut text = String::new();
        prometheus_text::encode(&mut text, &registry).expect("Writing to a string cannot fail.");
        // In etcd these counters lack `_total`, so the library cannot write them.
        let names = ["etcd_server_health_success", "etcd_server_health_failures"];
        for (name, count) in names.into_iter().zip(&self.handled.health) {
            _ = writeln!(text, "# TYPE {name} counter\n{name} {}", read(count));
        }
        text + &self.common_metrics().encode()
    }

    /// Returns the metrics that all systems have. Unlike the probes, a scrape reads no key.
    fn common_metrics(&self) -> Metrics {
        let EtcdService { status, config, queue, .. } = self;
        let has_problem = status.has_no_space() || status.health().problem().is_some();
        let directory = status.directory();
        let connected = status.connected();
        let is_connected = |member| member == config.me() || connected.contains(&member);
        let reaches_leader = status.leader().is_some_and(is_connected);
        let is_ready = status.is_ready() && reaches_leader && !status.is_corrupt();
        let reached = directory.members().filter(|(member, _)| is_connected(*member)).count();
        let mut metrics = Metrics::new("etcd");
        metrics.probes(is_ready, is_ready && !has_problem);
        metrics.members(directory.members().count(), reached);
        metrics.node(status, queue, status.leader() == Some(config.me()));
        let help = "The release whose formats the cluster has, as far as this node knows.";
        metrics.gauge("cluster_version", help, status.version().0.into());
        if config.holds_upgrade {
            metrics.gauge("upgrade_held", "Exists while this node runs with --hold-upgrade.", 1);
        }
        metrics
    }
}

/// The source of the metrics for one request.
struct Scrape(EtcdService);

/// The writer of the metrics, each with its name and its meaning.
struct Families<'a>(DescriptorEncoder<'a>);

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let out = &mut Families(encoder);
        self.write_consensus(out)?;
        self.write_store(out)?;
        self.write_calls(out)?;
        self.write_traffic(out)
    }
}

impl Scrape {
    fn write_consensus(&self, out: &mut Families<'_>) -> fmt::Result {
        let EtcdService { status, config, queue, .. } = &self.0;
        let (leader, directory, applied) =
            (status.leader(), status.directory(), status.applied_slot());
        let (leads, learns) = (leader == Some(config.me()), directory.is_learner(config.me()));
        out.gauge("etcd_server_has_leader", "1 if a leader is known.", leader.is_some().into())?;
        out.gauge("etcd_server_is_leader", "1 if this member leads.", leads.into())?;
        out.gauge("etcd_server_is_learner", "1 if this member is a learner.", learns.into())?;
        let left = directory.numbers_left() as u64;
        out.gauge("synod_member_numbers_left", "The members that can still be added.", left)?;
        out.gauge("etcd_server_proposals_applied_total", "The last applied slot.", applied)?;
        out.gauge("etcd_server_proposals_committed_total", "The last applied slot.", applied)?;
        out.gauge("etcd_server_proposals_pending", "The requests that wait.", queue.pending())?;
        let failed = ConstCounter::new(queue.failed());
        out.one("etcd_server_proposals_failed", "The requests that have failed.", &failed)?;
        let changes = ConstCounter::new(status.leader_changes());
        out.one("etcd_server_leader_changes_seen", "The changes of the leader.", &changes)?;
        out.one("etcd_disk_wal_fsync_duration_seconds", "The syncs of the log.", &status.syncs)
    }

    fn write_store(&self, out: &mut Families<'_>) -> fmt::Result {
        let EtcdService { status, config, watches, .. } = &self.0;
        let ((revision, compacted), (streams, watchers)) = (status.revisions(), watches.counts());
        let (revision, compacted, size) = (revision as u64, compacted.max(0) as u64, status.size());
        out.gauge("etcd_debugging_mvcc_watch_stream_total", "The streams of watchers.", streams)?;
        out.gauge("etcd_debugging_mvcc_watcher_total", "The watchers.", watchers)?;
        out.gauge("etcd_server_quota_backend_bytes", "The quota of the store.", config.quota)?;
        out.gauge("etcd_mvcc_db_total_size_in_bytes", "The size of the store.", size)?;
        out.gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "The size of the store.", size)?;
        out.gauge("etcd_debugging_mvcc_current_revision", "The newest revision.", revision)?;
        out.gauge("etcd_debugging_mvcc_compact_revision", "The last compaction.", compacted)?;
        let users = visible_revision(&status.auth());
        out.gauge("etcd_debugging_auth_revision", "The revision of users and roles.", users)?;
        let version = [([("server_version", VERSION)], 1)];
        out.gauges("etcd_server_version", "The version of etcd's API.", version)?;
        let alarms = self.0.alarms().into_iter().map(|Alarm { kind, member }| {
            ([("alarm_type", kind.to_string()), ("server_id", format!("{member:x}"))], 1)
        });
        out.gauges("etcd_debugging_server_alarms", "1 for each raised alarm.", alarms)
    }

    fn write_calls(&self, out: &mut Families<'_>) -> fmt::Result {
        let calls = &self.0.handled.calls;
        let started = calls.methods().map(|method| (&method.labels[..], read(&method.started)));
        out.counters("grpc_server_started", "The calls that have begun.", started)?;
        let handled = calls.methods().flat_map(|method| {
            (0..).zip(&method.handled).map(|(code, count)| {
                (([("grpc_code", code_name(code))], &method.labels[..]), read(count))
            })
        });
        out.counters("grpc_server_handled", "The calls that have ended.", handled)?;
        let (name, help) = ("grpc_server_handling_seconds", "The latencies of calls.");
        let mut family = out.0.encode_descriptor(name, help, None, MetricType::Histogram)?;
        for method in calls.methods().filter(|method| read(&method.started) > 0) {
            method.latencies.encode(family.encode_family(&method.labels)?)?;
        }
        let ranges = calls.range_latencies();
        out.one("etcd_server_range_duration_seconds", "The latencies of reads.", ranges)?;
        let versions = self.0.handled.versions().into_iter().map(|(version, count)| {
            ([("client_api_version", version), ("type", "unary".into())], count)
        });
        out.counters("etcd_server_client_requests", "The requests of each library.", versions)
    }

    fn write_traffic(&self, out: &mut Families<'_>) -> fmt::Result {
        let EtcdService { status, config, .. } = &self.0;
        for (name, label, bytes) in [
            ("etcd_network_peer_sent_bytes", "To", &status.traffic.sent),
            ("etcd_network_peer_received_bytes", "From", &status.traffic.received),
        ] {
            let labels = |peer| [(label, format!("{:x}", config.member_id(peer)))];
            let totals = bytes.totals().map(|(peer, total)| (labels(peer), total));
            out.counters(name, "The traffic with each member.", totals)?;
        }
        let messages = ConstCounter::new(status.traffic.sent_messages());
        out.one("synod_peer_sent_messages", "The messages sent to all members.", &messages)
    }
}

impl fmt::Debug for Scrape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Scrape").field(&self.0.config.me()).finish()
    }
}

impl Families<'_> {
    /// Writes a metric without labels.
    fn one(&mut self, name: &str, help: &str, metric: &impl EncodeMetric) -> fmt::Result {
        metric.encode(self.0.encode_descriptor(name, help, None, metric.metric_type())?)
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        self.one(name, help, &ConstGauge::new(value))
    }

    /// Writes a gauge for each set of labels.
    fn gauges(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (impl EncodeLabelSet, u64)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        series.into_iter().try_for_each(|(labels, value)| {
            ConstGauge::new(value).encode(family.encode_family(&labels)?)
        })
    }

    /// Writes a counter for each set of labels.
    fn counters(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (impl EncodeLabelSet, u64)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        series.into_iter().try_for_each(|(labels, value)| {
            ConstCounter::new(value).encode(family.encode_family(&labels)?)
        })
    }
}

/// Returns the name that Go's library has for a code.
fn code_name(code: i32) -> String {
    match Code::from_i32(code) {
        Code::Ok => "OK".into(),
        Code::Cancelled => "Canceled".into(),
        code => format!("{code:?}"),
    }
}

fn read(count: &AtomicU64) -> u64 {
    count.load(Ordering::Relaxed)
}
