//! The metrics of any node, for Prometheus.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, prometheus_text};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use served::Served;

use super::snapshot::Snapshot;
use crate::handle::Handle;

/// The format of [`encode`].
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Returns the metrics of a node. Their names begin with `synod_` for every system, so one
/// dashboard serves them all.
pub fn encode<P: Served + Send>(snapshot: Snapshot, node: Handle<P>) -> String {
    let mut registry = Registry::with_prefix("synod");
    registry.register_collector(Box::new(Metrics { snapshot, node }));
    let mut text = String::new();
    prometheus_text::encode(&mut text, &registry).expect("Writing to a string cannot fail.");
    text
}

struct Metrics<P: Served> {
    snapshot: Snapshot,
    node: Handle<P>,
}

impl<P: Served + Send> Collector for Metrics<P> {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (it, status, queue) = (&self.snapshot, self.node.status(), self.node.queue());
        let connected = it.members.iter().filter(|member| member.is_connected).count();
        let own = [
            ("ready", "Whether this node can serve clients.", i64::from(it.problem.is_none())),
            ("has_leader", "Whether this node knows a leader.", it.leader.is_some().into()),
            ("is_leader", "Whether this node leads.", (it.leader == Some(it.node)).into()),
            ("members", "The members that this node knows.", it.members.len() as i64),
            ("members_connected", "The members that it reaches, itself too.", connected as i64),
            ("requests_pending", "The requests that wait for a response.", it.pending as i64),
        ];
        let reported = it.gauges.iter().map(|gauge| (&*gauge.name, &*gauge.help, gauge.value));
        for (name, help, value) in own.into_iter().chain(reported) {
            write(&mut encoder, name, help, &ConstGauge::new(value))?;
        }
        for (name, help, value) in [
            ("requests", "The requests that this node has accepted.", queue.submitted()),
            ("requests_failed", "The requests that got no response in time.", queue.failed()),
            ("leader_changes", "The leaders that this node has seen.", status.leader_changes()),
            ("spans_sent", "The spans that a collector has accepted.", spans::counts().sent),
            ("spans_dropped", "The sampled spans that were lost.", spans::counts().dropped),
        ] {
            write(&mut encoder, name, help, &ConstCounter::new(value))?;
        }
        write(&mut encoder, "sync_duration_seconds", "The syncs of the log.", &status.syncs)?;
        let sent: Vec<_> = status.traffic.sent.totals().collect();
        let received: Vec<_> = status.traffic.received.totals().collect();
        for (name, help, totals) in [
            ("peer_sent_bytes", "The bytes sent to each member.", sent),
            ("peer_received_bytes", "The bytes received from each member.", received),
        ] {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            for (member, bytes) in totals {
                let labels = [("member", member.to_string())];
                ConstCounter::new(bytes).encode(family.encode_family(&labels)?)?;
            }
        }
        Ok(())
    }
}

fn write(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    metric: &impl EncodeMetric,
) -> fmt::Result {
    metric.encode(encoder.encode_descriptor(name, help, None, metric.metric_type())?)
}

impl<P: Served> fmt::Debug for Metrics<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.snapshot.fmt(f)
    }
}
