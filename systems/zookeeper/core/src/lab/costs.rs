//! The costs of a read and of a write for a client of a follower (Hunt et al. 2010, §4).

use exhibit::theory::{Measure, delays_until, scripted_run};
use model::NodeId;
use simulator::AnySubject;
use simulator::trace::{EventKind, Trace};

/// Returns the costs in an ensemble of at least two servers.
pub(super) fn measures(ensemble: &AnySubject) -> Vec<Measure> {
    let nodes = ensemble.nodes();
    let followers = nodes as f64 - 1.0;
    let read = run(ensemble, "#3 c0 get /a");
    let write = run(ensemble, "#3 c0 set /a");
    let delays = |trace| f64::from(delays_until(trace, "#3 ").expect("A request has a response."));
    let convention = "between servers, for a client of a follower, without heartbeats";
    let exact =
        |what, measured, formula| Measure::exact(nodes, what, convention, measured, formula);
    vec![
        // The follower answers from its own copy of the tree.
        exact("messages per read", read.messages() as f64, ("0", 0.0)),
        // The follower forwards the write. Each follower then has a Propose, an Ack and a Commit.
        exact("messages per write", write.messages() as f64, ("1 + 3(n-1)", 1.0 + 3.0 * followers)),
        exact("message delays per write", delays(&write), ("Forward, Propose, Ack, Commit", 4.0)),
    ]
}

/// Returns the events of one request to n0, whose client has a session and has created `/a`.
fn run(ensemble: &AnySubject, request: &str) -> Trace {
    // Among servers with equal logs, the last one wins the election.
    let leader = NodeId(ensemble.nodes() as u16 - 1);
    let mut commands = format!("settle\nfire {leader} election\nsettle\n");
    for request in ["#1 c0 open", "#2 c0 create /a", request] {
        commands += &format!("request n0 {request}\nsettle\n");
    }
    let mut trace = scripted_run(ensemble, &commands);
    let start = trace.events.iter().rposition(|event| event.kind == EventKind::Request);
    trace.events.drain(..start.expect("The run has requests."));
    trace
}
