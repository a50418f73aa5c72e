//! The invariants, rules and coverage marks of [`Raymond`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, NodeId, Protocol, Rule};

use super::{Message, Mutant, Raymond};
use crate::Request;

impl Protocol for Raymond {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "exactly one token", holds: one_token },
        Invariant { name: "queued neighbours have asked", holds: queued_neighbours_have_asked },
    ];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "requests wait in the order of their arrival",
        holds: |step| {
            let (before, after) = (step.before, &step.after);
            after.queue.len() <= before.queue.len()
                || before.queue.iter().zip(&after.queue).all(|(old, new)| old == new)
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node enters", seen: |_, node| node.using },
        Mark {
            name: "a node gives the token away and asks for it back",
            seen: |event, node| matches!(event, Event::Request(Request::Leave)) && node.asked,
        },
        Mark {
            name: "the token passes through a node that does not enter",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Privilege)) && node.holder != node.me
            },
        },
        Mark {
            name: "a request overtakes the token",
            seen: |event, node| {
                let Event::Message(from, Message::Request) = event else { return false };
                node.holder == *from
            },
        },
    ];
}

/// A node has the token, or it is in flight. In flight it is on the one edge whose two ends point
/// to each other: the sender already points after it, and the receiver still points to the sender.
fn one_token(nodes: &[&Raymond]) -> Result<(), String> {
    let holder_of = |node: NodeId| nodes.iter().find(|other| other.me == node).map(|n| n.holder);
    let held = nodes.iter().filter(|node| node.holder == node.me).count();
    let is_flying =
        |node: &&&Raymond| node.holder > node.me && holder_of(node.holder) == Some(node.me);
    match held + nodes.iter().filter(is_flying).count() {
        1 => Ok(()),
        count => Err(format!("There are {count} tokens.")),
    }
}

/// A neighbour in a queue has asked the node, and still waits for its answer.
fn queued_neighbours_have_asked(nodes: &[&Raymond]) -> Result<(), String> {
    for node in nodes {
        let has_not_asked = |other: &&&Raymond| {
            let is_queued = other.me != node.me && node.queue.contains(&other.me);
            is_queued && !(other.asked && other.holder == node.me)
        };
        if let Some(other) = nodes.iter().find(has_not_asked) {
            return Err(format!("{} is in the queue of {}, but has not asked.", other.me, node.me));
        }
    }
    Ok(())
}
