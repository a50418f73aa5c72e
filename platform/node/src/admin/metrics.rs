//! The metrics of a node, from its snapshot.

use super::any_node::AnyNode;
use super::snapshot::{Gauge, Snapshot};
pub use crate::metrics::CONTENT_TYPE;
use crate::metrics::Metrics;

/// Returns the metrics of a node.
pub fn encode(snapshot: Snapshot, node: &dyn AnyNode) -> String {
    let status = node.status();
    let is_ready = snapshot.problem.is_none();
    let connected = snapshot.members.iter().filter(|member| member.is_connected).count();
    let mut metrics = Metrics::new(&snapshot.system);
    metrics.probes(is_ready, snapshot.illness(status.health()).is_none());
    metrics.members(snapshot.members.len(), connected);
    // An event loop that hangs cannot learn of its successor.
    node.add_metrics(&mut metrics, snapshot.is_live && snapshot.leader == Some(snapshot.node));
    let sent = status.traffic.sent_messages();
    metrics.counter("peer_sent_messages", "The messages sent to all members.", sent);
    for Gauge { name, help, value } in &snapshot.gauges {
        if status.is_counter(name) {
            metrics.counter(name, help, value.unsigned_abs());
            metrics.gauge(name, "Deprecated: use the counter.", *value);
        } else {
            metrics.gauge(name, help, *value);
        }
    }
    metrics.encode()
}
