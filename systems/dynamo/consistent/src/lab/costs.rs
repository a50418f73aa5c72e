//! The messages and the message delays of a `SET` without faults.
//!
//! The leader sends the entry to each follower, and replies once a majority has stored it. A
//! follower forwards the command first, and replies when it hears of the commit.

use exhibit::Lab;
use exhibit::theory::{Measure, delays_until, even_run};
use model::NodeId;
use served::Input;
use simulator::timed::SECONDS;
use simulator::trace::{EventKind, Trace};

use super::{Node, commands};
use crate::{Batch, Call};

/// The seconds within which a new cluster has a leader.
const FOUNDING: u64 = 2;

const CONVENTION: &str = "between nodes, without heartbeats; the notice of the commit counts \
                          as a delay, but not as a message";

/// Returns the costs in a cluster of this size, which is at least 2.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let lab = Lab::<Node>::new(nodes);
    let founding = even_run(&lab, &[], FOUNDING);
    let led = founding.events.iter().rfind(|event| event.epoch.is_some_and(|it| it.leads));
    let leader = led.and_then(|event| event.node).expect("A cluster without faults has a leader.");
    let follower = NodeId((leader.0 + 1) % nodes as u16);
    let (direct, forwarded) = (write(&lab, leader), write(&lab, follower));
    let round = 2.0 * (nodes as f64 - 1.0);
    let measure =
        |what, measured, formula| Measure::exact(nodes, what, CONVENTION, measured, formula);
    vec![
        measure("messages of SET at the leader", messages(&direct), ("2(n-1)", round)),
        measure("delays of SET at the leader", delays(&direct), ("2", 2.0)),
        measure("messages of SET at a follower", messages(&forwarded), ("1 + 2(n-1)", 1.0 + round)),
        measure("delays of SET at a follower", delays(&forwarded), ("1 + 2 + 1", 4.0)),
    ]
}

/// Simulates a `SET` at a node, and returns the events from its call on, without heartbeats.
fn write(lab: &Lab<Node>, node: NodeId) -> Trace {
    let call = Call::Execute(Batch::new(0, vec![commands::action("set cart milk")]));
    let start = FOUNDING * SECONDS;
    let mut trace = even_run(lab, &[(start, node, Input::Call { id: 1, call })], FOUNDING + 1);
    trace.events.retain(|event| event.at >= start && !event.text.starts_with("Heartbeat"));
    trace
}

fn messages(trace: &Trace) -> f64 {
    let delivered = trace.events.iter().filter(|it| matches!(it.kind, EventKind::Deliver { .. }));
    delivered.filter(|event| !event.text.starts_with("Commit")).count() as f64
}

fn delays(trace: &Trace) -> f64 {
    delays_until(trace, "#1 ").expect("A write without faults has a reply.").into()
}
