//! The invariants, rules and coverage marks of [`HirschbergSinclair`].

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{HirschbergSinclair, Message, Mutant, Role};

impl Protocol for HirschbergSinclair {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "a candidate has beaten its neighbours", holds: neighbours_are_lower }];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "a probe of phase k travels 2^k hops",
        holds: |step| {
            let (before, after) = (step.before, &step.after);
            step.sent().all(|(_, sent)| match (sent, step.received()) {
                (&Message::Probe { number, phase, left, .. }, _) if number == before.me => {
                    let next = match before.role {
                        Role::Idle => 0,
                        Role::Candidate { phase, .. } => phase + 1,
                        Role::Done(_) => return false,
                    };
                    phase == next && left == 1 << phase
                }
                (Message::Probe { left, .. }, Some((_, Message::Probe { left: was, .. }))) => {
                    *left > 0 && left + 1 == *was
                }
                (Message::Reply { .. }, Some((_, Message::Probe { left, .. }))) => *left == 1,
                (Message::Elected(leader), _) => after.role == Role::Done(*leader),
                _ => true,
            })
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node leads", seen: |_, node| node.leader() == Some(node.me) },
        Mark {
            name: "a candidate begins another phase",
            seen: |_, node| matches!(node.role, Role::Candidate { phase: 1.., .. }),
        },
        Mark {
            name: "a node discards a lower number",
            seen: |event, node| {
                let Event::Message(_, Message::Probe { number, .. }) = event else { return false };
                *number < node.me && node.leader().is_none()
            },
        },
    ];
}

/// The replies that a candidate has counted are real: in phase k, all nodes up to 2^(k-1) away are
/// lower. This bounds the number of candidates, and with it the number of messages.
fn neighbours_are_lower(nodes: &[&HirschbergSinclair]) -> Result<(), String> {
    for candidate in nodes {
        let Role::Candidate { phase: phase @ 1.., .. } = candidate.role else { continue };
        let distance = (1usize << (phase - 1).min(16)).min(nodes.len() - 1);
        let mut at = candidate.next;
        let mut around = Vec::new();
        while at != candidate.me {
            around.push(at);
            let Some(node) = nodes.iter().find(|node| node.me == at) else { return Ok(()) };
            at = node.next;
        }
        let mut near = around.iter().take(distance).chain(around.iter().rev().take(distance));
        if let Some(higher) = near.find(|node| **node > candidate.me) {
            return Err(format!(
                "{} is a candidate in phase {phase}, but {higher} is at most {distance} away.",
                candidate.me
            ));
        }
    }
    Ok(())
}
