//! The invariants, rules and coverage marks of [`PartitionedKeys`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{COORDINATOR, Message, Mutant, PartitionedKeys, Query};
use crate::{KeyRequest, KeyResult};

impl Protocol for PartitionedKeys {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "no key is on two nodes", holds: keys_are_on_one_node },
        Invariant { name: "nodes that count as ready have their keys", holds: ready_have_keys },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "the coordinator adds one node at a time, and reports when all are ready",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                if step.event != Event::Request(KeyRequest::Grow) {
                    let has_ended = !before.unready.is_empty() && after.unready.is_empty();
                    return step.outputs(&KeyResult::Grown(after.view)) == has_ended;
                }
                match before.me == COORDINATOR
                    && before.unready.is_empty()
                    && before.view < before.nodes
                {
                    true => after.view == before.view + 1,
                    false => step.is_ignored(),
                }
            },
        },
        Rule {
            name: "a view costs one message from each old node to each other node",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let moves = step.sent().filter(|(_, sent)| matches!(sent, Message::Move { .. }));
                let hands_over = after.view > before.view && before.me.index() < before.view;
                moves.count() == if hands_over { before.nodes - 1 } else { 0 }
            },
        },
        Rule {
            name: "a request waits only for its own key or a later view",
            holds: |step| {
                let node = &step.after;
                node.queries.iter().all(|(view, Query { key, .. })| {
                    *view > node.view
                        || (node.owner(*key, node.view) == node.me
                            && node.awaited.contains(node.owner(*key, node.view - 1)))
                })
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "keys move",
            seen: |event, _| {
                let Event::Message(_, Message::Move { keys, .. }) = event else { return false };
                !keys.is_empty()
            },
        },
        Mark {
            name: "a request waits for its key",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Ask { .. })) && !node.queries.is_empty()
            },
        },
    ];

    /// Every view that has begun is finished.
    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        match nodes.iter().find(|node| !node.unready.is_empty()) {
            Some(node) => Err(format!("{} still waits for {}.", node.me, node.unready)),
            None => Ok(()),
        }
    }

    /// A node has only keys for which it is responsible.
    fn check_step(_: &Self, after: &Self) -> Result<(), String> {
        match after.keys.iter().find(|&&key| after.owner(key, after.view) != after.me) {
            None => Ok(()),
            Some(key) => Err(format!("{} has key {key}, which is another node's.", after.me)),
        }
    }
}

fn ready_have_keys(nodes: &[&PartitionedKeys]) -> Result<(), String> {
    let PartitionedKeys { view, unready, .. } = nodes[COORDINATOR.index()];
    let mut ready = nodes.iter().filter(|node| !unready.contains(node.me));
    match ready.find(|node| node.view != *view || !node.awaited.is_empty()) {
        Some(node) => {
            Err(format!("{} counts as ready, but has not finished view {view}.", node.me))
        }
        None => Ok(()),
    }
}

fn keys_are_on_one_node(nodes: &[&PartitionedKeys]) -> Result<(), String> {
    for (index, node) in nodes.iter().enumerate() {
        for other in &nodes[index + 1..] {
            if let Some(key) = node.keys.intersection(&other.keys).next() {
                return Err(format!("Both {} and {} have key {key}.", node.me, other.me));
            }
        }
    }
    Ok(())
}
