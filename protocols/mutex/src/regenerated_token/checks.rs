//! The invariants, rules and coverage marks of [`RegeneratedToken`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{Message, Mutant, Phase, RegeneratedToken, Timer};

impl Protocol for RegeneratedToken {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "at most one token", holds: one_token },
        Invariant { name: "the token has the highest number", holds: token_is_highest },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a node without the token notices its loss",
            holds: |step| {
                let begins_to_wait = step.event == Event::Start || step.before.has_token;
                step.after.has_token
                    || !begins_to_wait
                    || (step.sets(&Timer::Search) && !step.after.is_searching)
            },
        },
        Rule {
            name: "a search ends at its origin, at the token, or at a lower node that searches",
            holds: |step| {
                let Some((_, &Message::Search { origin, .. })) = step.received() else {
                    return true;
                };
                let node = step.before;
                let ends =
                    origin == node.me || node.has_token || (node.is_searching && node.me < origin);
                step.sent().count() == usize::from(!ends)
            },
        },
        Rule {
            name: "a token has a higher number than all before it",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                before.has_token || !after.has_token || after.highest > before.highest
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node enters", seen: |_, node| node.phase == Phase::Inside },
        Mark {
            name: "a node creates a new token",
            seen: |event, node| {
                let Event::Message(_, Message::Search { origin, highest, .. }) = event else {
                    return false;
                };
                *origin == node.me && node.has_token && node.highest == highest + 1
            },
        },
        Mark {
            name: "the node with the token stops a search",
            seen: |event, node| {
                let Event::Message(_, Message::Search { origin, .. }) = event else { return false };
                node.has_token && *origin != node.me
            },
        },
        Mark {
            name: "a search stops another",
            seen: |event, node| {
                let Event::Message(_, Message::Search { origin, .. }) = event else { return false };
                node.is_searching && *origin > node.me
            },
        },
    ];

    /// The token travels even if no node wants to enter.
    fn is_periodic(message: &Message) -> bool {
        matches!(message, Message::Token(_))
    }
}

fn one_token(nodes: &[&RegeneratedToken]) -> Result<(), String> {
    let mut holders = nodes.iter().filter(|node| node.has_token);
    match (holders.next(), holders.next()) {
        (Some(first), Some(second)) => {
            Err(format!("{} and {} both have a token.", first.me, second.me))
        }
        _ => Ok(()),
    }
}

/// No node ignores the token that another has: the next hop has a higher number than any known.
fn token_is_highest(nodes: &[&RegeneratedToken]) -> Result<(), String> {
    let Some(holder) = nodes.iter().find(|node| node.has_token) else { return Ok(()) };
    match nodes.iter().find(|node| node.highest > holder.highest) {
        Some(node) => Err(format!(
            "{} has token #{}, but {} knows of #{}.",
            holder.me, holder.highest, node.me, node.highest
        )),
        None => Ok(()),
    }
}
