//! The commit wait and the messages of a transaction that meets no other.
//!
//! The timestamp is `latest`, which is 2ε after `earliest`. So `earliest` passes it one tick of the
//! clock after 2ε, if the clock's error stays the same.

use exhibit::Lab;
use exhibit::theory::{Measure, scripted_run};
use simulator::AnySubject;
use simulator::trace::EventKind;

use super::CommitNode;

/// The milliseconds after which a commit wait counts as endless.
const LONGEST_WAIT: usize = 100;

/// The costs of one commit.
struct Costs {
    wait_millis: f64,
    messages: f64,
}

/// Returns the costs of a commit in one range with ε = 1 ms, and in two with ε = 4 ms.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let (one, two) = (commit(nodes, "x", 1), commit(nodes, "xy", 4));
    let wait = |what, costs: &Costs, epsilon: f64| {
        let convention = "the clock ticks each millisecond, and its error stays the same";
        Measure::exact(nodes, what, convention, costs.wait_millis, ("2ε + 1", 2.0 * epsilon + 1.0))
    };
    let messages = |what, costs: &Costs, ranges: f64| {
        let convention = "k ranges: k prepares, k-1 votes, and k outcomes with the client's";
        Measure::exact(nodes, what, convention, costs.messages, ("3k - 1", 3.0 * ranges - 1.0))
    };
    vec![
        wait("commit wait in ms, ε=1", &one, 1.0),
        wait("commit wait in ms, ε=4", &two, 4.0),
        messages("messages of a commit, k=1", &one, 1.0),
        messages("messages of a commit, k=2", &two, 2.0),
    ]
}

/// Writes these keys, and lets one millisecond after another pass until the client has its reply.
fn commit(nodes: usize, keys: &str, epsilon: u8) -> Costs {
    let usage = if keys.len() == 1 { "writes=1" } else { "writes=0 pairs=1" };
    let lab = Lab::<CommitNode>::new(nodes).with(&format!("epsilon={epsilon} {usage}"));
    let subject: AnySubject = lab.into();
    let mut story = format!("request C #1 write {keys}\nsettle\n");
    for millis in 0..LONGEST_WAIT {
        let events = scripted_run(&subject, &story).events;
        if events.iter().any(|event| !event.indications.is_empty()) {
            let messages = events.iter().filter(|it| matches!(it.kind, EventKind::Deliver { .. }));
            return Costs { wait_millis: millis as f64, messages: messages.count() as f64 };
        }
        story += "wait 1ms\nfire A commit wait\nsettle\n";
    }
    panic!("The commit wait does not end.");
}
