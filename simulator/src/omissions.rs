//! Draws the omission faults of a plan (Perry and Toueg, "Distributed Agreement in the Presence of
//! Processor and Communication Faults", 1986).
//!
//! A node with omission faults follows its protocol, but fails to send some messages, to receive
//! some, or both. Unlike a crashed node it continues, and it does not know what it has missed.
//! Unlike on a lossy link, messages between two correct nodes always arrive.
//!
//! Nodes that crash and nodes that omit count against the same limit. Faulty nodes stop when the
//! faults heal, so liveness is required only of the others. Safety is checked at all nodes, as a
//! uniform guarantee demands.

use model::{NodeId, NodeSet, Random};

use crate::failures::Failures;
use crate::schedule::{Scale, ScheduledFault, log_uniform};
use crate::timed::{Fault, MILLIS};

/// The maximum number of periods in which one node omits messages.
const MAX_PERIODS: u64 = 4;

/// Adds omissions to the faults of a plan, and returns the correct nodes. Nodes that crash and
/// nodes that omit count against the same limit.
pub(crate) fn add(
    seed: u64,
    nodes: usize,
    failures: &Failures,
    scale: &Scale,
    faults: &mut Vec<ScheduledFault>,
) -> NodeSet {
    let mut random = Random::child(seed, "omissions");
    let crashes = faults.iter().filter_map(|scheduled| match scheduled.fault {
        Fault::Crash { node, .. } => Some(node),
        _ => None,
    });
    let mut faulty: NodeSet = crashes.collect();
    let most = failures.crashes.min(nodes.saturating_sub(failures.core.max(1))) as u64;
    let count = if random.chance(1, 2) { most } else { random.below(most + 1) };
    while faulty.len() < count as usize {
        faulty.insert(NodeId(random.below(nodes as u64) as u16));
    }
    for node in faulty.iter() {
        for _ in 0..1 + random.below(MAX_PERIODS) {
            faults.push(draw_period(&mut random, node, scale));
        }
    }
    faults.sort_by_key(|scheduled| scheduled.at);
    NodeId::first(nodes).filter(|node| !faulty.contains(*node)).collect()
}

/// Draws a period of send omissions, receive omissions, or both. Half of the periods begin with the
/// run, because many protocols end after a few rounds.
fn draw_period(random: &mut Random, node: NodeId, scale: &Scale) -> ScheduledFault {
    let at = if random.chance(1, 2) { 0 } else { random.below(scale.faults) };
    let span = log_uniform(random, MILLIS, scale.faults.max(MILLIS));
    let rate = [250_000, 500_000, 750_000, 1_000_000][random.below(4) as usize];
    let (sent_ppm, received_ppm) = [(rate, 0), (0, rate), (rate, rate)][random.below(3) as usize];
    let fault = Fault::Omission { node, sent_ppm, received_ppm, span };
    ScheduledFault { at, fault, at_leader: false }
}
