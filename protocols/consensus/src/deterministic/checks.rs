//! The invariants and coverage marks of [`Deterministic`].

use alloc::format;
use alloc::string::String;

use model::{Epoch, Event, Invariant, Mark, NodeSet, Protocol, Value};

use super::{Deterministic, Message, Mutant};

impl<V: Value> Protocol for Deterministic<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "counted estimates were sent", holds: counted_estimates_were_sent },
        Invariant { name: "acknowledged proposals are adopted", holds: acknowledged_are_adopted },
        Invariant { name: "a majority has adopted a decision", holds: majority_has_adopted },
        Invariant { name: "a decision binds later rounds", holds: decision_binds },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node decides", seen: |_, node| node.decided.is_some() },
        Mark { name: "a second round begins", seen: |_, node| node.round > 0 },
        Mark {
            name: "a node reports an adopted estimate",
            seen: |event, _| {
                let Event::Message(_, Message::Estimate { since, .. }) = event else {
                    return false;
                };
                *since > 0
            },
        },
    ];

    const EPOCH_NAME: &'static str = "round";

    fn epoch(&self) -> Option<Epoch> {
        let leads = self.coordinator(self.round) == self.me;
        Some(Epoch { number: self.round, leads })
    }
}

// A node that is down has no estimate, and neither has a node without a proposal. The invariants
// do not compare such nodes.

/// Every estimate that a coordinator counts is that of its sender, unless the sender has adopted
/// the proposal of the round since then, or has begun a later round. A coordinator proposes after
/// it has counted the estimates of a majority.
fn counted_estimates_were_sent<V: Value>(nodes: &[&Deterministic<V>]) -> Result<(), String> {
    for coordinator in nodes {
        let (me, round) = (coordinator.me, coordinator.round);
        let counted: NodeSet = coordinator.estimates.iter().map(|(&node, _)| node).collect();
        if coordinator.proposed.is_some() && !coordinator.members.has_majority(counted) {
            return Err(format!("{me} has made a proposal with the estimates of {counted} only."));
        }
        for node in nodes {
            let Some(counted) = coordinator.estimates.get(&node.me) else { continue };
            let Some(estimate) = &node.estimate else { continue };
            let has_adopted = estimate.0 > round;
            if node.round < round || (node.round == round && estimate != counted && !has_adopted) {
                let (node, (since, value)) = (node.me, counted);
                return Err(format!(
                    "{me} counts the estimate {value} since {since} of {node} in round {round}, \
                     which {node} does not have."
                ));
            }
        }
    }
    Ok(())
}

/// Every node whose acknowledgement a coordinator counts has adopted the proposal, and since then
/// at most those of later rounds.
fn acknowledged_are_adopted<V: Value>(nodes: &[&Deterministic<V>]) -> Result<(), String> {
    for coordinator in nodes {
        let Deterministic { me, round, proposed: Some(proposed), acks, .. } = coordinator else {
            continue;
        };
        // As in the protocol, there is no round after the last number.
        let since = round.saturating_add(1);
        let has_adopted = |(adopted, value): &(u64, V)| {
            *adopted > since || (*adopted, value) == (since, proposed)
        };
        let mut counted = nodes.iter().filter(|node| acks.contains(node.me));
        if let Some(node) =
            counted.find(|node| node.estimate.as_ref().is_some_and(|e| !has_adopted(e)))
        {
            return Err(format!(
                "{me} counts an acknowledgement of {} in round {round}, but {} has not adopted \
                 {proposed}.",
                node.me, node.me
            ));
        }
    }
    Ok(())
}

/// A majority has adopted a decided value, and keeps it, because later rounds propose the same
/// value.
fn majority_has_adopted<V: Value>(nodes: &[&Deterministic<V>]) -> Result<(), String> {
    for node in nodes {
        let Some(decided) = &node.decided else { continue };
        let differs = |(since, value): &(u64, V)| *since == 0 || value != decided;
        let mut holders = node.members;
        for other in nodes.iter().filter(|other| other.estimate.as_ref().is_some_and(differs)) {
            holders.remove(other.me);
        }
        if !node.members.has_majority(holders) {
            let me = node.me;
            return Err(format!(
                "{me} has decided {decided}, but only {holders} can have adopted it."
            ));
        }
    }
    Ok(())
}

/// Once a majority has acknowledged a proposal, later rounds propose the same value: each later
/// coordinator counts the estimate of a node that has adopted it.
fn decision_binds<V: Value>(nodes: &[&Deterministic<V>]) -> Result<(), String> {
    for coordinator in nodes.iter().filter(|node| node.members.has_majority(node.acks)) {
        let Deterministic { me, round, proposed: Some(proposed), .. } = coordinator else {
            continue;
        };
        for node in nodes {
            let Some((since, value)) = &node.estimate else { continue };
            if *since > *round && value != proposed {
                return Err(format!(
                    "A majority adopted {proposed} from {me} in round {round}, but {} adopted \
                     {value} later.",
                    node.me
                ));
            }
        }
    }
    Ok(())
}
