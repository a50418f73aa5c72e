//! The metrics of any server, in the text format of Prometheus.
//!
//! What servers have in common has the same name in all of them, so that one set of alert rules
//! and one dashboard serve every system.

mod process;

use prometheus_client::encoding::prometheus_text;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::{Metric, Registry};
use spans::responses::{self, Outcome};

use crate::health::Space;
use crate::histogram::Histogram;
use crate::request_queue::RequestQueue;
use crate::status::Status;
pub use process::resident_bytes;

/// The format of [`Metrics::encode`].
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

type Labels = Vec<(&'static str, String)>;

/// The response to one scrape. Every name that a method takes gets the prefix `synod_`.
#[derive(Debug)]
pub struct Metrics(Registry);

impl Metrics {
    /// Begins with the metrics of this process, which belongs to a system such as `dynamo`.
    pub fn new(system: &str) -> Metrics {
        let mut metrics = Metrics(Registry::default());
        process::register(metrics.0.sub_registry_with_prefix("process"));
        let labels = vec![("system", system.into()), ("version", env!("CARGO_PKG_VERSION").into())];
        let build = Family::<Labels, Gauge>::default();
        build.get_or_create(&labels).set(1);
        metrics.add("build_info", "The system and its version.", build);
        let spans::Counts { sent, dropped } = spans::counts();
        metrics.counter("spans_sent", "The spans that a collector has accepted.", sent);
        metrics.counter("spans_dropped", "The sampled spans that were lost.", dropped);
        metrics.add("responses", "The responses to clients.", count_responses());
        metrics
    }

    /// Adds the results of `/readyz` and `/health`.
    pub fn probes(&mut self, is_ready: bool, is_healthy: bool) {
        self.gauge("ready", "Whether this node can serve clients.", is_ready.into());
        self.gauge("healthy", "Whether it also knows of no problem.", is_healthy.into());
    }

    /// Adds the file system of the data directory.
    pub fn disk(&mut self, space: Option<Space>, is_full: bool) {
        self.gauge("disk_full", "Whether the disk has no room for writes.", is_full.into());
        if let Some(Space { free, total }) = space {
            self.gauge("disk_free_bytes", "The room for the data directory.", free as i64);
            self.gauge("disk_size_bytes", "The size of its file system.", total as i64);
        }
    }

    /// Adds the time from each request to its response.
    pub fn request_durations(&mut self, durations: &Histogram) {
        self.add("request_duration_seconds", "The latencies of requests.", durations.copy());
    }

    /// Adds other durations. The name must end with `_seconds`.
    pub fn histogram(&mut self, name: &str, help: &str, durations: &Histogram) {
        self.add(name, help, durations.copy());
    }

    /// Adds the number of members, and of those that this one reaches.
    pub fn members(&mut self, known: usize, connected: usize) {
        self.gauge("members", "The members that this node knows.", known as i64);
        self.gauge(
            "members_connected",
            "The members that it reaches, itself too.",
            connected as i64,
        );
    }

    /// Adds what every node with an event loop counts, its disk and its requests included.
    pub fn node<O, R>(&mut self, status: &Status, queue: &RequestQueue<O, R>, is_leader: bool) {
        self.disk(status.health().space(), status.health().is_disk_full());
        self.request_durations(queue.durations());
        self.add("sync_duration_seconds", "The syncs of the log.", status.syncs.copy());
        for (name, help, value) in [
            ("has_leader", "Whether this node knows a leader.", status.leader().is_some().into()),
            ("is_leader", "Whether this node leads.", is_leader.into()),
            ("requests_pending", "The requests that wait for a response.", queue.pending() as i64),
        ] {
            self.gauge(name, help, value);
        }
        for (name, help, value) in [
            ("requests", "The requests that this node has accepted.", queue.submitted()),
            ("requests_failed", "The requests that got no response in time.", queue.failed()),
            ("leader_changes", "The leaders that this node has seen.", status.leader_changes()),
        ] {
            self.counter(name, help, value);
        }
        let traffic = &status.traffic;
        for (name, help, bytes) in [
            ("peer_sent_bytes", "The bytes sent to each member.", &traffic.sent),
            ("peer_received_bytes", "The bytes received from each member.", &traffic.received),
        ] {
            let family = Family::<Labels, Counter>::default();
            for (member, total) in bytes.totals() {
                family.get_or_create(&vec![("member", member.to_string())]).inc_by(total);
            }
            self.add(name, help, family);
        }
    }

    /// Adds a number that goes up and down.
    pub fn gauge(&mut self, name: &str, help: &str, value: i64) {
        self.add(name, help, ConstGauge::new(value));
    }

    /// Adds such a number for each value of a label.
    pub fn gauges(
        &mut self,
        name: &str,
        help: &str,
        label: &'static str,
        series: &[(&'static str, i64)],
    ) {
        let family = Family::<Labels, Gauge>::default();
        for &(word, value) in series {
            family.get_or_create(&vec![(label, word.into())]).set(value);
        }
        self.add(name, help, family);
    }

    /// Adds a number that only rises. Its name gets the suffix `_total`, and `_micros` become
    /// `_seconds`, which is the unit of Prometheus.
    pub fn counter(&mut self, name: &str, help: &str, value: u64) {
        match name.strip_suffix("_micros") {
            Some(stem) => {
                self.add(&format!("{stem}_seconds"), help, ConstCounter::new(value as f64 / 1e6));
            }
            None => self.add(name, help, ConstCounter::new(value)),
        }
    }

    /// Returns the text.
    pub fn encode(&self) -> String {
        let mut text = String::new();
        prometheus_text::encode(&mut text, &self.0).expect("Writing to a string cannot fail.");
        text
    }

    fn add(&mut self, name: &str, help: &str, metric: impl Metric) {
        // The registry ends each text with a full stop.
        self.0.register(format!("synod_{name}"), help.trim_end_matches('.'), metric);
    }
}

fn count_responses() -> Family<Labels, Counter> {
    let family = Family::<Labels, Counter>::default();
    for tally in responses::tallies() {
        for outcome in Outcome::ALL {
            let labels =
                vec![("operation", tally.operation.into()), ("outcome", outcome.name().into())];
            family.get_or_create(&labels).inc_by(tally.of(outcome));
        }
    }
    family
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_has_the_suffix_and_the_unit_of_prometheus() {
        let mut metrics = Metrics::new("spanner");
        metrics.counter("wait_micros", "The waits.", 1_500_000);
        let expected = "# HELP synod_wait_seconds_total The waits.\n\
            # TYPE synod_wait_seconds_total counter\nsynod_wait_seconds_total 1.5\n";
        assert!(metrics.encode().contains(expected), "{}", metrics.encode());
    }
}
