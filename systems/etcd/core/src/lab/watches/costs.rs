//! The cost of a write that watchers follow.

use exhibit::theory::{Measure, delays_until, scripted_run};
use model::NodeId;
use simulator::AnySubject;
use simulator::trace::EventKind;

/// Measures one put at the leader n0, while every node has a watcher of its key.
pub(super) fn measures(store: &AnySubject) -> Vec<Measure> {
    let nodes = store.nodes();
    let mut commands = String::from("settle\nfire n0 election\nsettle\n");
    for node in NodeId::first(nodes) {
        commands += &format!("request {node} watch\n");
    }
    commands += "settle\nrequest n0 #1 Put a=1\nsettle\n";
    let mut put = scripted_run(store, &commands);
    let start = put.events.iter().rposition(|event| event.kind == EventKind::Request);
    put.events.drain(..start.expect("The run has requests."));

    let indications = put.events.iter().flat_map(|event| &event.indications);
    let events = indications.filter(|text| text.contains("a written at")).count();
    let delays = delays_until(&put, "watcher ").expect("The watchers see the put.");
    vec![
        Measure::exact(
            nodes,
            "events per put",
            "with one watcher of the key at each node",
            events as f64,
            ("n", nodes as f64),
        ),
        // Each node feeds its watchers from its own state, so only Raft sends messages.
        Measure::exact(
            nodes,
            "messages per watched put",
            "between nodes, for a put at the leader, without heartbeats; watchers add none",
            put.messages() as f64,
            ("3(n-1)", 3.0 * (nodes as f64 - 1.0)),
        ),
        Measure::exact(
            nodes,
            "message delays until all watchers have the event",
            "between nodes, from the put at the leader",
            delays.into(),
            ("Append, AppendReply, Commit", 3.0),
        ),
    ]
}
