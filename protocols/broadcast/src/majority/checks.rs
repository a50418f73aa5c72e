//! The invariants and coverage marks of [`Majority`].

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, NodeSet, Protocol, Value};

use super::{Majority, Mutant, Pending};
use crate::BroadcastId;

impl<V: Value> Protocol for Majority<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "counted copies exist", holds: counted_copies_exist },
        Invariant { name: "a majority has what is delivered", holds: majority_has_delivered },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a broadcast waits for its majority",
            seen: |_, node| !node.pending.is_empty(),
        },
        Mark {
            name: "a relay completes a majority",
            seen: |event, node| {
                let Event::Message(from, message) = event else { return false };
                message.name.origin != *from && node.delivered.contains(message.name)
            },
        },
        Mark {
            name: "a later broadcast is delivered first",
            seen: |_, node| node.delivered.has_gap(),
        },
    ];
}

/// Every node that counts as a holder has the broadcast, because it has relayed it and nodes keep
/// what they relay. A node that is down has lost its copies; it is not compared.
fn counted_copies_exist<V: Value>(nodes: &[&Majority<V>]) -> Result<(), String> {
    for node in nodes {
        for (&name, Pending { holders, .. }) in &node.pending {
            let is_wrong = |holder: &&&Majority<V>| {
                holders.contains(holder.me) && holder.has_started && !holder.has_copy(name)
            };
            if let Some(holder) = nodes.iter().find(is_wrong) {
                let (me, holder) = (node.me, holder.me);
                return Err(format!("{me} counts a copy of {name} at {holder}, which has none."));
            }
        }
    }
    Ok(())
}

/// A majority has every delivered broadcast, which is why agreement is uniform. A node that is down
/// counts as a holder, because it may have been one.
fn majority_has_delivered<V: Value>(nodes: &[&Majority<V>]) -> Result<(), String> {
    let delivered: BTreeSet<BroadcastId> =
        nodes.iter().flat_map(|node| node.delivered.iter()).collect();
    for name in delivered {
        let may_hold = |node: &&&Majority<V>| !node.has_started || node.has_copy(name);
        let holders: NodeSet = nodes.iter().filter(may_hold).map(|node| node.me).collect();
        if !NodeSet::first(nodes.len()).has_majority(holders) {
            return Err(format!("{name} was delivered, but only {holders} can have it."));
        }
    }
    Ok(())
}
