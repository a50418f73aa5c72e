//! The invariants, rules and coverage marks of [`Quorums`].

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::{Event, Invariant, Mark, NodeId, NodeSet, Protocol, Rule, Value};

use super::{Message, Mutant, Phase, Quorums, Setup, Timer};
use crate::abd::Version;

impl<V: Value> Protocol for Quorums<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "counted copies are stored", holds: counted_are_stored },
        Invariant { name: "a timestamp has one value", holds: timestamps_are_unique },
        Invariant { name: "a complete write is on W nodes", holds: complete_are_on_w_nodes },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "all messages wait for the disk",
            holds: |step| step.waits_for_disk(|_| true),
        },
        Rule {
            name: "no name of a query or a version is used twice",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                match (&before.phase, &after.phase) {
                    (Phase::Idle, Phase::Get { .. }) if before.queries == 0 => {
                        after.incarnation > before.incarnation
                    }
                    (Phase::Idle, Phase::Get { .. }) => after.queries > before.queries,
                    (Phase::Get { .. }, Phase::Put { .. }) => after.chosen > before.chosen,
                    _ => step.event != Event::Start || after.queries == 0,
                }
            },
        },
        Rule {
            name: "a reply counts for its own query, and an old copy is repaired",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Some((_, Message::Copy { id, home, version })) = step.received() else {
                    return true;
                };
                if matches!(&before.phase, Phase::Get { id: own, .. } if own == id) {
                    return after.phase != Phase::Idle || after.last_read != before.last_read;
                }
                let read = before.last_read.as_ref().filter(|(read, _)| read == id);
                let is_old = read.is_some_and(|(_, latest)| version.timestamp < latest.timestamp);
                after.phase == before.phase
                    && step.sent().map(|(to, _)| to).eq(is_old.then_some(*home))
            },
        },
        Rule {
            name: "a fallback node offers a hint until the primary has stored it",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let is_delivered = |home: &NodeId, copy: &Version<V>| {
                    matches!(step.received(), Some((from, Message::Stored { timestamp, .. }))
                        if from == *home && *timestamp >= copy.timestamp)
                };
                let has_hints = after.copies.iter().any(|(home, _)| *home != after.setup.me);
                let is_due = matches!(step.event, Event::Start | Event::Timer(Timer::Handoff));
                let mut dropped =
                    before.copies.iter().filter(|(home, _)| !after.copies.contains_key(home));
                dropped.all(|(home, copy)| is_delivered(home, copy))
                    && if step.sets(&Timer::Handoff) { has_hints } else { !(is_due && has_hints) }
            },
        },
        Rule {
            name: "a sloppy quorum asks a fallback node for each primary that is late",
            holds: |step| {
                let Setup { nodes, copies, is_sloppy, .. } = step.before.setup;
                let asked = step
                    .sent()
                    .filter(|(_, sent)| matches!(sent, Message::Get { .. } | Message::Put { .. }));
                let (homes, others): (Vec<_>, Vec<_>) =
                    asked.partition(|(to, _)| to.index() < copies);
                let is_late =
                    is_sloppy && copies < nodes && step.event == Event::Timer(Timer::Repeat);
                others.len() == if is_late { homes.len() } else { 0 }
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a write is stored", seen: |_, node| !node.copies.is_empty() },
        Mark {
            name: "a read finds copies of different age",
            seen: |event, node| {
                let Event::Message(_, Message::Copy { id, version, .. }) = event else {
                    return false;
                };
                let read = node.last_read.as_ref().filter(|(read, _)| read == id);
                read.is_some_and(|(_, latest)| latest.timestamp > version.timestamp)
            },
        },
    ];

    /// Every home that is up has received the copies that others have stored for it.
    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        for home in nodes.iter().map(|node| node.setup.me) {
            let mut others = nodes.iter().filter(|node| node.setup.me != home);
            if let Some(node) = others.find(|node| node.copies.contains_key(&home)) {
                return Err(format!("{} still has a copy for {home}.", node.setup.me));
            }
        }
        Ok(())
    }
}

/// Every home that a write counts has stored it or a later one, or another node has for it.
fn counted_are_stored<V: Value>(nodes: &[&Quorums<V>]) -> Result<(), String> {
    for coordinator in nodes {
        let Phase::Put { version, stored } = &coordinator.phase else { continue };
        for (&home, _) in stored.0.iter() {
            let has_copy = |node: &&Quorums<V>| {
                node.copies.get(&home).is_some_and(|copy| copy.timestamp >= version.timestamp)
            };
            if !nodes.iter().any(has_copy) {
                let (me, timestamp) = (coordinator.setup.me, version.timestamp);
                return Err(format!(
                    "{me} counts {home} as a primary for the write at {timestamp}, but no node has \
                     stored it."
                ));
            }
        }
    }
    Ok(())
}

/// `W` different nodes have every write that has returned, or a later one. A handoff moves a copy,
/// and loses none.
fn complete_are_on_w_nodes<V: Value>(nodes: &[&Quorums<V>]) -> Result<(), String> {
    for coordinator in nodes {
        let Some(timestamp) = coordinator.last_write else { continue };
        let has_copy =
            |node: &&&Quorums<V>| node.copies.values().any(|copy| copy.timestamp >= timestamp);
        let holders: NodeSet = nodes.iter().filter(has_copy).map(|node| node.setup.me).collect();
        let Setup { me, writes, .. } = coordinator.setup;
        if holders.len() < writes {
            return Err(format!(
                "{me} has acknowledged the write at {timestamp} with W = {writes}, but it is only \
                 on {holders}."
            ));
        }
    }
    Ok(())
}

/// Two copies with the same timestamp have the same value.
fn timestamps_are_unique<V: Value>(nodes: &[&Quorums<V>]) -> Result<(), String> {
    let mut versions: Vec<&Version<V>> =
        nodes.iter().flat_map(|node| node.copies.values()).collect();
    versions.sort_by_key(|version| version.timestamp);
    let is_wrong = |pair: &&[&Version<V>]| {
        pair[0].timestamp == pair[1].timestamp && pair[0].value != pair[1].value
    };
    match versions.windows(2).find(is_wrong) {
        Some(pair) => Err(format!("Two values have the timestamp {}.", pair[0].timestamp)),
        None => Ok(()),
    }
}
