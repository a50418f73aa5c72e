//! The costs of taking a lock, and of passing it to the next of several waiters.

use std::collections::BTreeSet;

use exhibit::theory::{Measure, scripted_run};
use model::NodeId;
use simulator::AnySubject;
use simulator::trace::{EventKind, Trace};

/// Measures a run in which a client of the leader n0 takes the lock and releases it, while a client
/// of each follower waits.
pub(super) fn measures(store: &AnySubject) -> Vec<Measure> {
    let nodes = store.nodes();
    let election = "settle\nfire n0 election\nsettle\n";
    let lock = last_request(store, &format!("{election}{}", campaign(NodeId(0))));
    let entries = lock.messages_called("Append") as f64 / (nodes as f64 - 1.0);

    let campaigns: String = NodeId::first(nodes).map(campaign).collect();
    let followers = NodeId::first(nodes).skip(1);
    let dispatch: String = followers.map(|node| format!("fire {node} dispatch\n")).collect();
    let unlock = "request n0 call 101 unlocks l/1\nsettle\n";
    let commands = format!("{election}{campaigns}{dispatch}{unlock}{dispatch}settle\nsettle\n");
    let release = last_request(store, &commands);
    let mut indications = release.events.iter().flat_map(|event| &event.indications);
    assert!(indications.any(|text| text.starts_with("call 2 wins")), "The first waiter wins.");
    let reads = release
        .events
        .iter()
        .filter(|event| event.sends.iter().any(|message| message.text.starts_with("ReadIndex ")));
    let woken: BTreeSet<_> = reads.map(|event| event.node).collect();
    vec![
        Measure::exact(
            nodes,
            "log entries to take a free lock",
            "Appends to each follower, for a client that brings no lease",
            entries,
            ("the lease and the key", 2.0),
        ),
        // Each waiter watches only the key before its own, so there is no thundering herd.
        Measure::exact(
            nodes,
            "waiters that a release wakes",
            "of n-1 waiters, one at each follower, those that read the store again",
            woken.len() as f64,
            ("1", 1.0),
        ),
        Measure::exact(
            nodes,
            "reads to pass a lock on",
            "ReadIndex requests, from the release until the next waiter has the lock",
            release.messages_called("ReadIndex") as f64,
            ("the older keys and its own", 2.0),
        ),
    ]
}

/// Returns the commands with which a client of a node asks for the lock. A step of a call can leave
/// the node with only the next step to flush, at which the first `settle` ends.
fn campaign(node: NodeId) -> String {
    format!("request {node} call {} campaigns for l with lease 0\nsettle\nsettle\n", node.0 + 1)
}

/// Returns the events of a run from its last request on.
fn last_request(store: &AnySubject, commands: &str) -> Trace {
    let mut trace = scripted_run(store, commands);
    let start = trace.events.iter().rposition(|event| event.kind == EventKind::Request);
    trace.events.drain(..start.expect("The run has requests."));
    trace
}
