//! The metrics of `mntr`, under ZooKeeper's names, in its three formats.

use std::fmt::Write;

use node::Histogram;
use node::metrics::Metrics;
use node::request_queue::lock;
use rustix::process::{Resource, getrlimit};
use serde_json::{Value, json};
use zookeeper::server::Mode;

use super::meter::Readings;
use super::statistics::{Distribution, Statistics, Summary, millis};
use super::view::{VERSION, View};
use super::{followers, unmeasured};

/// The percentiles of `mntr`, and the quantiles for Prometheus.
const PERCENTILES: [(&str, f64); 4] = [("p50", 0.5), ("p95", 0.95), ("p99", 0.99), ("p999", 0.999)];
const QUANTILES: [f64; 3] = [0.5, 0.9, 0.99];

/// The metrics of a node, each with its name.
pub type Measurements = Vec<(&'static str, Metric)>;

pub enum Metric {
    Text(String),
    Gauge(Value),
    Counter(u64),
    Summary(Summary),
    Distribution(Distribution),
}

/// Returns all metrics.
pub async fn measure(view: &View<'_>) -> Measurements {
    let mut all = states(view);
    all.extend(gauges(view).into_iter().map(|(name, value)| (name, Metric::Gauge(value))));
    if view.mode == Mode::Leader {
        let [last, min, max] = view.proposal_sizes().sizes();
        let elected = view.front.node.status().elections().last().map(|it| it.at);
        let uptime = elected.and_then(|at| at.elapsed().ok()).unwrap_or_default();
        let mut own = vec![
            ("leader_uptime", json!(uptime.as_millis() as u64)),
            // The followers answer `sync` themselves, after a barrier.
            ("pending_syncs", json!(0)),
            ("last_proposal_size", json!(last)),
            ("min_proposal_size", json!(min)),
            ("max_proposal_size", json!(max)),
        ];
        let counts = followers::count(&view.overview, view.front).await;
        own.extend(counts.map(|(name, count)| (name, json!(count))));
        all.extend(own.into_iter().map(|(name, value)| (name, Metric::Gauge(value))));
    }
    all.extend(of_clients(&view.statistics));
    all.extend(of_replication(view));
    let readings = lock(&view.front.metering.readings).clone();
    all.extend(of_meter(readings));
    let without_samples = |names: &'static str, metric: fn() -> Metric| {
        names.split_whitespace().map(move |name| (name, metric()))
    };
    all.extend(without_samples(unmeasured::COUNTERS, || Metric::Counter(0)));
    all.extend(without_samples(unmeasured::SUMMARIES, || Metric::Summary(Summary::default())));
    all.extend(without_samples(unmeasured::DISTRIBUTIONS, || {
        Metric::Distribution(Distribution::default())
    }));
    all
}

/// Returns the response to `mntr`.
pub async fn as_lines(view: &View<'_>) -> String {
    let line = |(name, value)| match value {
        Value::String(text) => format!("zk_{name}\t{text}\n"),
        number => format!("zk_{name}\t{number}\n"),
    };
    fields(view).await.into_iter().map(line).collect()
}

/// Returns the fields of `mntr`. As in ZooKeeper, the provider of metrics decides their names.
pub async fn fields(view: &View<'_>) -> Vec<(String, Value)> {
    let all = measure(view).await;
    if view.front.flags.metrics_listen.is_none() {
        return flatten(&all);
    }
    all.iter().flat_map(|(name, metric)| samples(name, metric)).collect()
}

/// Returns the text that ZooKeeper's provider for Prometheus serves.
pub fn as_prometheus(all: &Measurements) -> String {
    let mut text = String::from(unmeasured::FAMILIES);
    for (name, metric) in all {
        let kind = match metric {
            Metric::Text(_) => continue,
            Metric::Gauge(_) => "gauge",
            Metric::Counter(_) => "counter",
            Metric::Summary(_) | Metric::Distribution(_) => "summary",
        };
        _ = writeln!(text, "# TYPE {name} {kind}");
        for (name, value) in samples(name, metric) {
            _ = writeln!(text, "{name} {}", value.to_string().trim_matches('"'));
        }
    }
    text
}

/// Returns the series of a metric, under their names for Prometheus.
fn samples(name: &str, metric: &Metric) -> Vec<(String, Value)> {
    let unknown = || json!("NaN");
    let (summary, quantiles) = match metric {
        Metric::Text(text) => return vec![(name.into(), json!(text))],
        Metric::Gauge(value) => return vec![(name.into(), value.clone())],
        Metric::Counter(value) => return vec![(name.into(), json!(value))],
        Metric::Summary(summary) => (summary, vec![(QUANTILES[0], unknown())]),
        Metric::Distribution(it) => {
            let value =
                |share| if it.summary.count == 0 { unknown() } else { json!(it.quantile(share)) };
            (&it.summary, QUANTILES.map(|share| (share, value(share))).into())
        }
    };
    let named = |(share, value)| (format!("{name}{{quantile=\"{share}\"}}"), value);
    let totals = [
        (format!("{name}_count"), json!(summary.count)),
        (format!("{name}_sum"), json!(summary.sum)),
    ];
    quantiles.into_iter().map(named).chain(totals).collect()
}

fn flatten(all: &Measurements) -> Vec<(String, Value)> {
    let mut flat = Vec::new();
    for (name, metric) in all {
        let summary = match metric {
            Metric::Text(text) => {
                flat.push((name.to_string(), json!(text)));
                continue;
            }
            Metric::Gauge(value) => {
                flat.push((name.to_string(), value.clone()));
                continue;
            }
            Metric::Counter(value) => {
                flat.push((name.to_string(), json!(value)));
                continue;
            }
            Metric::Summary(summary) => summary,
            Metric::Distribution(distribution) => &distribution.summary,
        };
        let mut parts = vec![
            ("avg", json!(summary.mean())),
            ("min", json!(summary.min as u64)),
            ("max", json!(summary.max as u64)),
            ("cnt", json!(summary.count)),
            ("sum", json!(summary.sum as u64)),
        ];
        if let Metric::Distribution(it) = metric {
            parts.extend(PERCENTILES.map(|(part, share)| (part, json!(it.quantile(share) as u64))));
        }
        flat.extend(parts.into_iter().map(|(part, value)| (format!("{part}_{name}"), value)));
    }
    flat
}

fn states(view: &View<'_>) -> Measurements {
    let mut states = vec![
        ("version", Metric::Text(VERSION.into())),
        ("server_state", Metric::Text(view.mode.to_string())),
    ];
    let state = match view.mode {
        Mode::Standalone | Mode::ReadOnly => return states,
        Mode::Leader => "leading",
        Mode::Follower => "following",
        Mode::Observer => "observing",
    };
    let voters = view.overview.configuration.matches(":participant").count();
    states.push(("peer_state", Metric::Text(format!("{state} - broadcast"))));
    if view.mode != Mode::Leader {
        states.push(("quorum_size", Metric::Gauge(json!(voters))));
        // Observers follow only the leader.
        states.push(("synced_observers", Metric::Gauge(json!(0))));
    }
    states
}

fn gauges(view: &View<'_>) -> Vec<(&'static str, Value)> {
    let View { overview, statistics, front, .. } = view;
    let traffic = statistics.traffic;
    let [last, min, max] = statistics.response_sizes.sizes();
    let open_files = std::fs::read_dir("/dev/fd").map_or(-1, |files| files.count() as i64);
    vec![
        ("min_latency", json!(traffic.latencies.min as u64)),
        ("avg_latency", json!(traffic.latencies.mean())),
        ("max_latency", json!(traffic.latencies.max as u64)),
        ("packets_received", json!(traffic.received)),
        ("packets_sent", json!(traffic.sent)),
        ("num_alive_connections", json!(overview.connection_count)),
        ("outstanding_requests", json!(overview.outstanding)),
        ("znode_count", json!(view.node_count())),
        ("watch_count", json!(overview.watches.2)),
        ("ephemerals_count", json!(overview.totals.ephemerals)),
        ("approximate_data_size", json!(overview.size)),
        ("global_sessions", json!(overview.totals.sessions)),
        ("uptime", json!(front.started.elapsed().as_millis() as u64)),
        ("open_file_descriptor_count", json!(open_files)),
        (
            "max_file_descriptor_count",
            json!(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)),
        ),
        ("last_client_response_size", json!(last)),
        ("min_client_response_size", json!(min)),
        ("max_client_response_size", json!(max)),
        ("auth_failed_count", json!(statistics.failed_logins)),
        ("outstanding_tls_handshake", json!(statistics.open_tls_handshakes)),
        ("non_mtls_local_conn_count", json!(statistics.local_without_certificate)),
        ("non_mtls_remote_conn_count", json!(statistics.remote_without_certificate)),
        // Every session is global, and no connection is dropped at random.
        ("local_sessions", json!(0)),
        ("connection_drop_probability", json!(0.0)),
    ]
}

fn of_clients(statistics: &Statistics) -> Measurements {
    let counter = Metric::Counter;
    vec![
        ("readlatency", Metric::Distribution(statistics.read_latencies.clone())),
        ("updatelatency", Metric::Distribution(statistics.update_latencies.clone())),
        ("node_created_watch_count", Metric::Summary(statistics.created_watches)),
        ("node_deleted_watch_count", Metric::Summary(statistics.deleted_watches)),
        ("node_changed_watch_count", Metric::Summary(statistics.changed_watches)),
        ("node_children_watch_count", Metric::Summary(statistics.children_watches)),
        ("bytes_received_count", counter(statistics.received_bytes)),
        ("response_bytes", counter(statistics.response_bytes)),
        ("watch_bytes", counter(statistics.event_bytes)),
        ("connection_request_count", counter(statistics.handshakes)),
        ("connection_revalidate_count", counter(statistics.resumed_sessions)),
        ("connection_rejected", counter(statistics.rejected_connections)),
        ("connection_drop_count", counter(statistics.dropped_connections)),
        ("sessionless_connections_expired", counter(statistics.connections_without_session)),
        ("cnxn_closed_without_zk_server_running", counter(statistics.early_connections)),
        ("insecure_admin_count", counter(statistics.plain_admin_connections)),
        ("large_requests_rejected", counter(statistics.large_requests)),
        ("unsuccessful_handshake", counter(statistics.failed_tls_handshakes)),
    ]
}

fn of_replication(view: &View<'_>) -> Measurements {
    let status = view.front.node.status();
    let Statistics { elections, recovery_times, checkpoint_times, .. } = view.statistics;
    let syncs = summarize(&status.syncs);
    vec![
        // A node writes and syncs in one step.
        ("fsynctime", Metric::Summary(syncs)),
        ("sync_process_time", Metric::Summary(syncs)),
        ("dbinittime", Metric::Summary(recovery_times)),
        ("snapshottime", Metric::Summary(checkpoint_times)),
        ("election_time", Metric::Summary(elections.all)),
        ("unavailable_time", Metric::Summary(elections.all)),
        ("leader_unavailable_time", Metric::Summary(elections.won)),
        ("looking_count", Metric::Counter(status.leader_changes())),
        // Both are the length of the log, whose growth is the rate of commits.
        ("commit_count", Metric::Counter(view.overview.committed)),
        ("proposal_count", Metric::Counter(view.overview.committed)),
    ]
}

fn of_meter(readings: Readings) -> Measurements {
    vec![
        ("proposal_latency", Metric::Distribution(readings.proposal_latencies)),
        ("proposal_ack_creation_latency", Metric::Distribution(readings.ack_latencies)),
        ("quorum_ack_latency", Metric::Distribution(readings.quorum_latencies)),
        ("commit_propagation_latency", Metric::Distribution(readings.commit_latencies)),
        ("propagation_latency", Metric::Distribution(readings.apply_latencies)),
        ("sync_processor_batch_size", Metric::Summary(readings.batch_sizes)),
        ("learner_proposal_received_count", Metric::Counter(readings.received_proposals)),
        ("learner_commit_received_count", Metric::Counter(readings.received_commits)),
        ("diff_count", Metric::Counter(readings.diffs.count)),
        ("snap_count", Metric::Counter(readings.snaps.count)),
        ("inflight_diff_count", Metric::Summary(readings.diffs)),
        ("inflight_snap_count", Metric::Summary(readings.snaps)),
        ("follower_sync_time", Metric::Summary(readings.follower_sync_times)),
        ("observer_sync_time", Metric::Summary(readings.observer_sync_times)),
        ("revalidate_count", Metric::Counter(readings.revalidations)),
        ("stale_sessions_expired", Metric::Counter(readings.expired_sessions)),
        ("startup_snap_load_time", Metric::Summary(readings.state_load_times)),
        ("startup_txns_load_time", Metric::Summary(readings.log_load_times)),
        ("startup_txns_loaded", Metric::Summary(readings.loaded_entries)),
    ]
}

/// Returns the totals of a histogram in milliseconds. Its extremes are the limits of buckets, which
/// only its text for Prometheus shows.
fn summarize(histogram: &Histogram) -> Summary {
    let (count, sum) = histogram.totals();
    let mut summary = Summary { count, sum: millis(sum), ..Summary::default() };
    let mut metrics = Metrics::new("zookeeper");
    metrics.histogram("summarized", "", histogram);
    let bucket = |line: &str| {
        let (limit, below) = line.split_once("summarized_bucket{le=\"")?.1.split_once("\"} ")?;
        let limit = limit.parse::<f64>().ok().filter(|it| it.is_finite())?;
        Some((limit * 1e3, below.parse::<u64>().ok()?))
    };
    let mut counted = 0;
    for (limit, below) in metrics.encode().lines().filter_map(bucket) {
        if below == 0 && count > 0 {
            summary.min = limit;
        }
        if counted < count {
            summary.max = limit;
        }
        counted = below;
    }
    summary
}
