//! The invariants, rules and coverage marks of [`SignedMessages`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{Mutant, SignedMessages, SignedOrder};
use crate::{COMMANDER, only_commander_orders};

impl Protocol for SignedMessages {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "loyal signers have the order", holds: signers_have_order },
        Invariant { name: "loyal lieutenants have the same orders", holds: orders_are_equal },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "only the commander gives an order, before the first round",
            holds: |step| only_commander_orders(step, step.after.me),
        },
        Rule {
            name: "a general sends an order once, to those who have not signed it",
            holds: |step| {
                let node = step.before;
                step.sent().all(|(to, SignedOrder { order, signatures })| {
                    let is_first = match node.me {
                        COMMANDER => node.rounds.current() == 0,
                        _ => !node.orders.contains_key(order),
                    };
                    is_first
                        && signatures.len() <= node.rounds.count()
                        && signatures.iter().all(|(signer, _)| *signer != to)
                })
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a lieutenant sends an order on",
            seen: |event, _| {
                let Event::Message(_, SignedOrder { signatures, .. }) = event else { return false };
                signatures.len() > 1
            },
        },
        Mark { name: "a lieutenant has two orders", seen: |_, node| node.orders.len() > 1 },
    ];
}

/// Every signature of a loyal general exists because he has the order himself. Invariants do not
/// see the traitors.
fn signers_have_order(nodes: &[&SignedMessages]) -> Result<(), String> {
    for node in nodes {
        for (order, signers) in &node.orders {
            let lacks_order = |signer: &&&SignedMessages| {
                signers.contains(signer.me) && !signer.orders.contains_key(order)
            };
            if let Some(signer) = nodes.iter().find(lacks_order) {
                let (me, signer) = (node.me, signer.me);
                return Err(format!(
                    "{me} has the order {order} with a signature of {signer}, who has not signed \
                     it."
                ));
            }
        }
    }
    Ok(())
}

/// After the last round, all loyal lieutenants have the same orders (LSP §4, proof of theorem 2).
fn orders_are_equal(nodes: &[&SignedMessages]) -> Result<(), String> {
    let is_done = |node: &&&SignedMessages| node.me != COMMANDER && node.rounds.have_ended();
    let mut lieutenants = nodes.iter().filter(is_done);
    let Some(first) = lieutenants.next() else { return Ok(()) };
    match lieutenants.find(|other| !other.orders.keys().eq(first.orders.keys())) {
        Some(other) => {
            Err(format!("{} and {} have not received the same orders.", first.me, other.me))
        }
        None => Ok(()),
    }
}
