//! The invariants, rules and coverage marks of [`ChandyMisraHaasAnd`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, NodeId, NodeSet, Protocol, Rule};

use super::{ChandyMisraHaasAnd, Message, Mutant};
use crate::{Indication, Request};

impl Protocol for ChandyMisraHaasAnd {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "requesters wait", holds: requesters_wait },
        Invariant { name: "forwarded probes were sent", holds: forwarded_were_sent },
        Invariant { name: "reported deadlocks exist", holds: reported_deadlocks_exist },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "only an active node blocks and grants",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                match step.event {
                    Event::Request(Request::Block(nodes)) if before.waiting.is_empty() => {
                        after.waiting == nodes.intersection(before.others)
                            && step.is_ignored() == after.waiting.is_empty()
                    }
                    Event::Request(Request::Grant(to)) if before.waiting.is_empty() => {
                        step.outputs(&Indication::Granted(to)) == before.requesters.contains(to)
                    }
                    Event::Message(from, Message::Request) => {
                        step.outputs(&Indication::Asked(from)) != before.requesters.contains(from)
                    }
                    _ => true,
                }
            },
        },
        Rule {
            name: "a detection ends at its initiator, once",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                match step.received() {
                    Some((_, Message::Probe { .. })) if before.waiting.is_empty() => {
                        step.is_ignored()
                    }
                    Some((_, Message::Probe { initiator, .. })) if *initiator == before.me => {
                        step.sent().count() == 0
                            && step.outputs(&Indication::Deadlock) == (after.found > before.found)
                    }
                    _ => true,
                }
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a deadlock is found", seen: |_, node| node.found > 0 },
        Mark { name: "a node waits for two nodes", seen: |_, node| node.waiting.len() > 1 },
        Mark {
            name: "a node becomes active again",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Grant)) && !node.is_blocked()
            },
        },
        Mark {
            name: "a probe arrives after the grant to its sender",
            seen: |event, node| {
                probe_sender(event).is_some_and(|from| !node.requesters.contains(from))
            },
        },
        Mark {
            name: "a probe arrives at an active node",
            seen: |event, node| probe_sender(event).is_some() && !node.is_blocked(),
        },
    ];
}

/// Returns the sender, if the event is the arrival of a probe.
fn probe_sender(event: &Event<ChandyMisraHaasAnd>) -> Option<NodeId> {
    match event {
        Event::Message(from, Message::Probe { .. }) => Some(*from),
        _ => None,
    }
}

/// A node whose request has not been granted waits for the grant.
fn requesters_wait(nodes: &[&ChandyMisraHaasAnd]) -> Result<(), String> {
    for node in nodes {
        let waits = |other: &&&ChandyMisraHaasAnd| other.waiting.contains(node.me);
        let has_requested = |other: &&&ChandyMisraHaasAnd| node.requesters.contains(other.me);
        if let Some(other) = nodes.iter().filter(has_requested).find(|other| !waits(other)) {
            return Err(format!(
                "{} has yet to grant a request of {}, which does not wait for it.",
                node.me, other.me
            ));
        }
    }
    Ok(())
}

/// No node has forwarded a probe of a detection that its initiator has not begun.
fn forwarded_were_sent(nodes: &[&ChandyMisraHaasAnd]) -> Result<(), String> {
    for initiator in nodes {
        let (from, begun) = (initiator.me, initiator.detections);
        let newest = |node: &ChandyMisraHaasAnd| node.forwarded.get(&from).copied().unwrap_or(0);
        if let Some(node) = nodes.iter().find(|node| newest(node) > begun) {
            let (me, newest) = (node.me, newest(node));
            return Err(format!(
                "{me} has forwarded probe #{newest} of {from}, which has begun {begun} detections."
            ));
        }
    }
    Ok(())
}

/// A node that has reported a deadlock waits for itself, through other nodes. Since blocked nodes
/// grant nothing, it waits forever.
fn reported_deadlocks_exist(nodes: &[&ChandyMisraHaasAnd]) -> Result<(), String> {
    for node in nodes.iter().filter(|node| node.found > 0) {
        let mut reached = node.waiting;
        for _ in nodes {
            for other in nodes {
                if reached.contains(other.me) {
                    reached = NodeSet::from_bits(reached.bits() | other.waiting.bits());
                }
            }
        }
        if !reached.contains(node.me) {
            return Err(format!("{} has reported a deadlock, but is on no cycle.", node.me));
        }
    }
    Ok(())
}
