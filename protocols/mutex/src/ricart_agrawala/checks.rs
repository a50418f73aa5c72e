//! The invariants and coverage marks of [`RicartAgrawala`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, NodeSet, Protocol};

use super::{Message, Mutant, Phase, RicartAgrawala};

impl Protocol for RicartAgrawala {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "counted replies permit entry", holds: counted_replies_permit },
        Invariant { name: "oldest request first", holds: oldest_first },
        Invariant { name: "only younger requests are deferred", holds: deferred_are_younger },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node enters", seen: |_, node| node.is_inside() },
        Mark {
            name: "a node inside defers a reply",
            seen: |event, node| node.is_inside() && node.has_deferred(event) == Some(true),
        },
        Mark {
            name: "a waiting node defers a reply",
            seen: |event, node| node.is_waiting() && node.has_deferred(event) == Some(true),
        },
        Mark {
            name: "a waiting node replies to an older request",
            seen: |event, node| node.is_waiting() && node.has_deferred(event) == Some(false),
        },
        Mark {
            name: "two requests have the same timestamp",
            seen: |event, node| {
                let Event::Message(_, Message::Request(other)) = event else { return false };
                matches!(node.phase, Phase::Waiting { timestamp, .. } if timestamp == *other)
            },
        },
    ];
}

/// Every node whose reply has been counted has seen the request, and has no older one itself: a
/// node with an older request defers its reply, and a later request has a higher timestamp. A node
/// that is down has forgotten what it has seen; it is not compared.
fn counted_replies_permit(nodes: &[&RicartAgrawala]) -> Result<(), String> {
    for node in nodes {
        let (timestamp, missing) = match node.phase {
            Phase::Outside => continue,
            Phase::Waiting { timestamp, missing } => (timestamp, missing),
            Phase::Inside { timestamp } => (timestamp, NodeSet::EMPTY),
        };
        let permits = |other: &RicartAgrawala| {
            let has_older = other.own_request().is_some_and(|own| own < (timestamp, node.me));
            other.highest >= timestamp && !has_older
        };
        let mut counted = nodes.iter().filter(|other| {
            other.has_started && node.others.contains(other.me) && !missing.contains(other.me)
        });
        if let Some(other) = counted.find(|other| !permits(other)) {
            return Err(format!(
                "{} counts a reply of {} to request #{timestamp}, which {} has not permitted.",
                node.me, other.me, other.me
            ));
        }
    }
    Ok(())
}

/// Fairness (RA §3): no waiting node has an older request than the node inside.
fn oldest_first(nodes: &[&RicartAgrawala]) -> Result<(), String> {
    for inside in nodes.iter().filter(|node| node.is_inside()) {
        let is_older = |node: &&&RicartAgrawala| {
            node.is_waiting() && node.own_request() < inside.own_request()
        };
        if let Some(older) = nodes.iter().find(is_older) {
            return Err(format!("{} is inside, but {} has an older request.", inside.me, older.me));
        }
    }
    Ok(())
}

/// A node defers a reply only if it has a request itself, and if the other node waits for the reply
/// with a younger request. So no node waits without a reason.
fn deferred_are_younger(nodes: &[&RicartAgrawala]) -> Result<(), String> {
    for node in nodes {
        for other in nodes.iter().filter(|other| node.deferred.contains(other.me)) {
            let is_younger = match (node.own_request(), other.phase) {
                (None, _) | (_, Phase::Inside { .. }) => false,
                (own, Phase::Waiting { missing, .. }) => {
                    missing.contains(node.me) && own < other.own_request()
                }
                // The other node is down. It appears in its initial state, in which it has not seen
                // this request.
                (Some((timestamp, _)), Phase::Outside) => other.highest < timestamp,
            };
            if !is_younger {
                return Err(format!(
                    "{} defers its reply to {} without a reason.",
                    node.me, other.me
                ));
            }
        }
    }
    Ok(())
}
