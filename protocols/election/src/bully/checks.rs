//! The invariants, rules and coverage marks of [`Bully`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{Bully, Mutant, Phase, Timer};
use crate::Elected;

impl Protocol for Bully {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "at most one node leads", holds: one_leader },
        Invariant { name: "a leader is not lower than its followers", holds: leader_is_higher },
    ];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "a node in an election has a timeout and no leader",
        holds: |step| {
            let (before, after) = (step.before, &step.after);
            let elected = step.indications().last().map(|Elected(leader)| *leader);
            match after.phase {
                Phase::Idle => after.leader == elected.or(before.leader),
                _ => {
                    elected.is_none()
                        && after.leader.is_none()
                        && step.sets(&Timer::Silence) == (after.phase != before.phase)
                }
            }
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node leads", seen: |_, node| node.leader == Some(node.me) },
        Mark {
            name: "a node leads after the silence of all higher nodes",
            seen: |event, node| matches!(event, Event::Timer(_)) && node.leader == Some(node.me),
        },
        Mark {
            name: "a node yields to a higher one",
            seen: |_, node| node.phase == Phase::Yielding,
        },
    ];
}

/// A node that is down appears in its initial state, without a leader.
fn one_leader(nodes: &[&Bully]) -> Result<(), String> {
    let mut leaders = nodes.iter().filter(|node| node.leader == Some(node.me));
    match (leaders.next(), leaders.next()) {
        (Some(first), Some(second)) => Err(format!("{} and {} both lead.", first.me, second.me)),
        _ => Ok(()),
    }
}

fn leader_is_higher(nodes: &[&Bully]) -> Result<(), String> {
    let is_above = |node: &&&Bully| node.leader.is_some_and(|leader| leader < node.me);
    match nodes.iter().find(is_above) {
        Some(node) => Err(format!("{} follows a lower node.", node.me)),
        None => Ok(()),
    }
}
