//! The costs of a record append under a lease that its client knows (§3.1 to §3.3).

use exhibit::Lab;
use exhibit::theory::{Measure, even_run};
use model::NodeId;
use simulator::timed::MILLIS;
use simulator::trace::{Trace, TraceEvent};

use super::{Action, Change, Request, Server};

/// The time of the append that creates the file and gets the lease. A master leads by then.
const FIRST_APPEND: u64 = 1_500 * MILLIS;

/// The time of the append that is measured.
const SECOND_APPEND: u64 = 1_900 * MILLIS;

/// Returns the costs for a chunk that has a replica at every node.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let trace = run(nodes);
    let secondaries = nodes as f64 - 1.0;
    let pushes_from = |node| {
        let events = trace.events.iter().filter(|event| event.node == Some(node));
        events.flat_map(|event| &event.sends).filter(|it| it.text.starts_with("Push ")).count()
    };
    let most_pushes = NodeId::first(nodes).map(pushes_from).max().unwrap_or(0);
    let ordering = trace.messages_called("Apply") + trace.messages_called("Applied");
    let sends = trace.events.iter().flat_map(|event| &event.sends);
    let log_messages = sends.filter(|message| message.text.starts_with("Append term=")).count();
    let convention = "n replicas, one of them at the client's node, under a lease that it knows";
    let exact =
        |what, measured, formula| Measure::exact(nodes, what, convention, measured, formula);
    vec![
        exact("transfers of a record", trace.messages_called("Push") as f64, ("n-1", secondaries)),
        // The bytes flow along a chain, so no node divides its bandwidth (§3.2).
        exact("most transfers of a record from one node", most_pushes as f64, ("1", 1.0)),
        exact("messages to order a record", ordering as f64, ("2(n-1)", 2.0 * secondaries)),
        Measure::exact(
            nodes,
            "entries in the master's log per record",
            "Raft's Appends to each follower; the paper's master logs no mutations",
            log_messages as f64 / secondaries,
            ("the new length of the chunk", 1.0),
        ),
    ]
}

/// Returns the events from the second append on.
fn run(nodes: usize) -> Trace {
    let lab = Lab::<Server>::new(nodes).with(&format!("replication={nodes} joins=false"));
    let action = Action::Change { file: 0, change: Change::Append, letter: b'a', length: 4 };
    let append = |id, at| (at, NodeId(0), Request { id, action });
    let mut trace = even_run(&lab, &[append(1, FIRST_APPEND), append(2, SECOND_APPEND)], 2);
    trace.events.retain(|event| event.at >= SECOND_APPEND);
    let succeeds = |it: &TraceEvent| it.indications.iter().any(|it| it.starts_with("#2 written"));
    assert!(trace.events.iter().any(succeeds), "An append without faults succeeds.");
    trace
}
