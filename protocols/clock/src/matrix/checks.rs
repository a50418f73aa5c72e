//! The invariants, rules and coverage marks of [`MatrixClock`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, NodeId, Protocol, Rule, Value};

use super::{MatrixClock, Message, Mutant};

impl<V: Value> Protocol for MatrixClock<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "no event counted before it is known", holds: rows_are_bounded },
        Invariant { name: "discarded events are known everywhere", holds: discarded_are_known },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "every event is stamped, and every message sent",
            holds: crate::stamps_and_sends,
        },
        Rule {
            name: "a node learns all that the sender knows",
            holds: |step| {
                let after = &step.after;
                let mut rows =
                    step.received().into_iter().flat_map(|(_, message)| message.rows.0.iter());
                rows.all(|(node, row)| after.rows.0.get(node).is_some_and(|own| row <= own))
            },
        },
        Rule {
            name: "the log has the sent events that some node may lack",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let known_at = |node| after.rows.get(node, after.me);
                let sent = step.sent().map(|_| known_at(after.me));
                let all = before.log.keys().copied().chain(sent);
                let needed =
                    all.filter(|event| after.nodes.iter().any(|node| known_at(node) < *event));
                needed.eq(after.log.keys().copied())
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "an event is known everywhere", seen: |_, node| node.discarded > 0 },
        Mark {
            name: "the sender knows more of a third node's knowledge",
            seen: |event, node| {
                let Event::Message(from, Message { rows, .. }) = event else { return false };
                let third = |other: &NodeId| *other != *from && *other != node.me;
                rows.0
                    .iter()
                    .any(|(other, row)| third(other) && node.rows.0.get(other) == Some(row))
            },
        },
    ];
}

// A node that is down has lost its matrix, and seems to know nothing. It is not compared.

/// No node believes that another knows more than it does.
fn rows_are_bounded<V: Value>(nodes: &[&MatrixClock<V>]) -> Result<(), String> {
    for other in nodes.iter().filter(|node| node.rows.get(node.me, node.me) > 0) {
        let vector = other.vector();
        for node in nodes {
            let row = node.rows.0.get(&other.me).cloned().unwrap_or_default();
            if !row.within(&vector) {
                let (me, other) = (node.me, other.me);
                return Err(format!("{me} believes that {other} knows {row}; it knows {vector}."));
            }
        }
    }
    Ok(())
}

/// Every node knows of the events whose payloads another has discarded.
fn discarded_are_known<V: Value>(nodes: &[&MatrixClock<V>]) -> Result<(), String> {
    for node in nodes {
        let lacks = |other: &&&MatrixClock<V>| {
            let vector = other.vector();
            vector.get(other.me) > 0 && vector.get(node.me) < node.discarded
        };
        if let Some(other) = nodes.iter().find(lacks) {
            let (me, discarded) = (node.me, node.discarded);
            return Err(format!(
                "{me} has discarded its first {discarded} events, but {} does not know them all.",
                other.me
            ));
        }
    }
    Ok(())
}
