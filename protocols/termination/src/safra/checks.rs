//! The invariants, rules and coverage marks of [`Safra`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{Message, Mutant, Safra};
use crate::{Indication, ROOT};

impl Protocol for Safra {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "there is one token", holds: one_token },
        Invariant { name: "received tasks were sent", holds: received_were_sent },
        Invariant { name: "no node is active after the end", holds: no_node_is_active },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "an active node assigns tasks, and a task activates",
            holds: |step| {
                let after = &step.after;
                crate::runs_tasks(step, after.me, &Message::Task, |node| node.is_active)
                    && (!step.outputs(&Indication::Terminated) || after.has_terminated)
            },
        },
        Rule {
            name: "black reaches the root, and forces another round",
            holds: |step| {
                let before = step.before;
                let token = match step.received() {
                    Some((_, Message::Token(token))) => Some(token),
                    _ => before.token.as_ref(),
                };
                let is_black = before.is_black || token.is_some_and(|token| token.is_black);
                let is_lost = match before.me {
                    ROOT => before.nodes > 1 && step.outputs(&Indication::Terminated),
                    _ => step.sends(|sent| matches!(sent, Message::Token(next) if !next.is_black)),
                };
                !(is_black && is_lost)
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "an active node keeps the token",
            seen: |_, node| node.is_active && node.token.is_some(),
        },
        Mark {
            name: "the token returns black",
            seen: |event, node| {
                let Event::Message(_, Message::Token(token)) = event else { return false };
                node.me == ROOT && token.is_black
            },
        },
        Mark { name: "the termination is detected", seen: |_, node| node.has_terminated },
    ];
}

/// At most one node has the token.
fn one_token(nodes: &[&Safra]) -> Result<(), String> {
    let mut holders = nodes.iter().filter(|node| node.token.is_some());
    match (holders.next(), holders.next()) {
        (Some(one), Some(other)) => Err(format!("{} and {} both have a token.", one.me, other.me)),
        _ => Ok(()),
    }
}

/// The counts of all nodes add up to the number of tasks in flight (EWD998, P0), so the sum is not
/// negative.
fn received_were_sent(nodes: &[&Safra]) -> Result<(), String> {
    match nodes.iter().map(|node| node.count).sum::<i64>() {
        0.. => Ok(()),
        sum => Err(format!("{} more tasks have been received than sent.", -sum)),
    }
}

/// All nodes are passive, and no task is in flight, once the root has detected the termination.
fn no_node_is_active(nodes: &[&Safra]) -> Result<(), String> {
    if !nodes.iter().any(|node| node.has_terminated) {
        return Ok(());
    }
    match nodes.iter().find(|node| node.is_active) {
        Some(node) => Err(format!("{} is active, but the end was detected.", node.me)),
        None if nodes.iter().map(|node| node.count).sum::<i64>() != 0 => {
            Err(String::from("A task is in flight, but the end was detected."))
        }
        None => Ok(()),
    }
}
