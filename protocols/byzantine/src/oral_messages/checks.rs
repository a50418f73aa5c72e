//! The invariants, rules and coverage marks of [`OralMessages`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};
use protocols_consensus::Decide;

use super::{Claim, Mutant, OralMessages};
use crate::{COMMANDER, Order, only_commander_orders};

impl Protocol for OralMessages {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "claims of loyal generals are true", holds: claims_are_true }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "only the commander gives an order, before the first round",
            holds: |step| only_commander_orders(step, step.after.me),
        },
        Rule {
            name: "round k relays paths of k generals to those who are not on them",
            holds: |step| {
                let round = step.after.rounds.current();
                step.sent()
                    .all(|(to, Claim { path, .. })| path.len() == round && !path.contains(&to))
            },
        },
        Rule {
            name: "a claim counts if its sender can have relayed it in this round or the next",
            holds: |step| {
                let Some((from, Claim { path, .. })) = step.received() else { return true };
                let (node, round) = (step.before, step.before.rounds.current());
                let others = node.generals.iter().filter(|it| *it != node.me && path.contains(it));
                let is_possible = others.count() == path.len()
                    && path.starts_with(&[COMMANDER])
                    && path.ends_with(&[from])
                    && (round..=round + 1).contains(&path.len());
                if is_possible { step.after.claims.contains_key(path) } else { step.is_ignored() }
            },
        },
        Rule {
            name: "in OM(1), an attack needs the claims of most lieutenants",
            holds: |step| {
                let node = step.before;
                let attacks = node.claims.values().filter(|order| **order == Order::Attack).count();
                node.me == COMMANDER
                    || node.rounds.count() != 2
                    || !step.outputs(&Decide(Order::Attack))
                    || attacks > (node.generals.len() - 1) / 2
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a lieutenant relays an order",
            seen: |event, _| matches!(event, Event::Message(_, claim) if claim.path.len() > 1),
        },
        Mark {
            name: "a lieutenant obeys another order than he received",
            seen: |_, node| {
                let has_ended = node.me != COMMANDER && node.rounds.have_ended();
                has_ended && node.decide() != node.claim(&[COMMANDER])
            },
        },
    ];
}

/// Every claim of a loyal general is what he has received himself, or his own order if he is the
/// commander. Invariants do not see the traitors.
fn claims_are_true(nodes: &[&OralMessages]) -> Result<(), String> {
    for node in nodes {
        for (path, order) in &node.claims {
            let Some((from, before)) = path.split_last() else { continue };
            let Some(sender) = nodes.iter().find(|other| other.me == *from) else { continue };
            let received = if before.is_empty() {
                sender.own_order
            } else {
                sender.claims.get(before).copied()
            };
            if received != Some(*order) {
                let me = node.me;
                return Err(format!(
                    "{me} has received {order} from {from}, who has not received that order."
                ));
            }
        }
    }
    Ok(())
}
