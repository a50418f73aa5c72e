//! The traffic of anti-entropy (Petersen 1997, 3), which depends on the writes and not on the
//! number of sessions.

use std::ops::Range;

use exhibit::Lab;
use exhibit::theory::{Measure, scripted_run};
use simulator::trace::Trace;

use super::server::Server;

/// Returns the costs of one write at each replica but the primary, n0.
///
/// A version vector keeps a write from being sent twice, so each of the other n - 1 replicas gets
/// it once. All but the primary have it before it commits, so they then need only a notice.
pub fn measures(nodes: usize) -> Vec<Measure> {
    let writes = (1..nodes).map(|node| format!("request n{node} reserve m{node}\nsettle\n"));
    let story = String::from_iter(writes) + &meet_all(1..nodes) + &meet_all(0..nodes);
    let trace = scripted_run(&Lab::<Server>::new(nodes).into(), &story);

    let convention = "each replica but the primary accepts a write; each of them pulls from each \
                      other one, and then all do so again with the primary, which begins; one \
                      session at a time";
    let per_write = |what, items: usize| {
        let others = (nodes - 1) as f64;
        Measure::exact(nodes, what, convention, items as f64 / others, ("n - 1", others))
    };
    let transfers = count_items(&trace, "tentative:") + count_items(&trace, "committed:");
    vec![
        per_write("transfers per write", transfers),
        per_write("commit notices per write", count_items(&trace, "notice:")),
    ]
}

/// Returns the commands by which each of these nodes pulls from each other one.
fn meet_all(nodes: Range<usize>) -> String {
    let mut story = String::new();
    for receiver in nodes.clone() {
        for sender in nodes.clone().filter(|sender| *sender != receiver) {
            // A node chooses among all nodes but itself.
            let choice = if sender > receiver { sender - 1 } else { sender };
            story += &format!("choose {choice}\nfire n{receiver} meet\nsettle\n");
        }
    }
    story
}

/// Counts the items of one kind in all batches.
fn count_items(trace: &Trace, kind: &str) -> usize {
    let messages = trace.events.iter().flat_map(|event| &event.sends);
    messages.map(|message| message.text.matches(kind).count()).sum()
}
