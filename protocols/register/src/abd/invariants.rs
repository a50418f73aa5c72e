//! The invariants of ABD, and the situations that a good campaign reaches.

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule, Transition, Value};

use super::{Abd, Indication, Message, Mutant, Phase, Request, Version};

impl<V: Value> Protocol for Abd<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "acknowledged versions are stored", holds: acknowledged_are_stored },
        Invariant { name: "reported versions are stored", holds: reported_are_stored },
        Invariant { name: "writers keep their timestamps", holds: writers_keep_timestamps },
        Invariant { name: "one value per timestamp", holds: one_value_per_timestamp },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "all messages wait for the disk",
            holds: |step| step.waits_for_disk(|_| true),
        },
        Rule { name: "replies to other phases are ignored", holds: ignores_other_replies },
        Rule { name: "a write is later than all that its node knows", holds: writes_are_latest },
        Rule {
            name: "a node counts its queries from its start",
            holds: |step| step.event != Event::Start || step.after.queries == 0,
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a read writes back a value",
            seen: |_, node| node.write_back().is_some_and(|version| version.value.is_some()),
        },
        Mark {
            name: "a node refuses an older version",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Propagate { version })
                    if version.timestamp < node.version.timestamp)
            },
        },
        Mark {
            name: "a read finds a later version than the node's own",
            seen: |event, node| {
                let is_value = matches!(event, Event::Message(_, Message::Value { .. }));
                let is_later = |found: &Version<V>| found.timestamp > node.version.timestamp;
                is_value && node.write_back().is_some_and(is_later)
            },
        },
    ];

    /// The timestamp of a node's version never decreases, and no two queries have the same name.
    /// The first query after a start begins an incarnation, because a crash forgets the number of
    /// queries.
    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        if after.version.timestamp < before.version.timestamp {
            let (me, before, after) = (after.setup.me, &before.version, &after.version);
            return Err(format!("{me} replaced {before} by the older {after}."));
        }
        let begins_query = !matches!(before.phase, Phase::Query { .. })
            && matches!(after.phase, Phase::Query { .. });
        let is_new = match before.queries {
            0 => after.incarnation > before.incarnation,
            last => after.queries > last,
        };
        if begins_query && !is_new {
            return Err(format!("{} uses the name of an earlier query again.", after.setup.me));
        }
        Ok(())
    }
}

impl<V> Abd<V> {
    /// Returns the version that a read of this node is writing back.
    fn write_back(&self) -> Option<&Version<V>> {
        match &self.phase {
            Phase::Propagate { version, result: Indication::ReadReturns(_), .. } => Some(version),
            _ => None,
        }
    }

    /// Returns the versions that a node has: its own, and that of its operation.
    fn versions(&self) -> impl Iterator<Item = &Version<V>> {
        let of_operation = match &self.phase {
            Phase::Idle => None,
            Phase::Query { latest, .. } => Some(latest),
            Phase::Propagate { version, .. } => Some(version),
        };
        core::iter::once(&self.version).chain(of_operation)
    }
}

fn ignores_other_replies<V: Value>(step: &Transition<Abd<V>>) -> bool {
    let is_other = match (step.received(), &step.before.phase) {
        (Some((_, Message::Value { id, .. })), Phase::Query { id: own, .. }) => id != own,
        (Some((_, Message::Ack { timestamp })), Phase::Propagate { version, .. }) => {
            *timestamp != version.timestamp
        }
        _ => false,
    };
    !is_other || step.is_ignored()
}

/// Only a single writer knows the latest timestamp without a query.
fn writes_are_latest<V: Value>(step: &Transition<Abd<V>>) -> bool {
    let node = step.before;
    let Phase::Propagate { version, .. } = &step.after.phase else { return true };
    match node.phase {
        Phase::Idle => node.setup.writer == Some(node.setup.me),
        Phase::Query { operation: Request::Write(_), .. } => {
            node.versions().all(|known| known.timestamp < version.timestamp)
        }
        _ => true,
    }
}

/// Every node that has acknowledged a version stores it or a later one. The acknowledgement is sent
/// once the version is durable, and only a later version replaces it.
fn acknowledged_are_stored<V: Value>(nodes: &[&Abd<V>]) -> Result<(), String> {
    for node in nodes {
        let Phase::Propagate { version, acks, .. } = &node.phase else { continue };
        let mut counted = nodes.iter().filter(|other| acks.contains(other.setup.me));
        if let Some(other) = counted.find(|other| other.version.timestamp < version.timestamp) {
            let (me, other, stored) = (node.setup.me, other.setup.me, &other.version);
            return Err(format!(
                "{me} counts {version} as stored at {other}, which only has {stored}."
            ));
        }
    }
    Ok(())
}

/// One of the nodes that have replied to a query stores the latest version of all replies, or a
/// later one. Like an acknowledgement, a reply is sent once the version is durable.
fn reported_are_stored<V: Value>(nodes: &[&Abd<V>]) -> Result<(), String> {
    for node in nodes {
        let Phase::Query { replies, latest, .. } = &node.phase else { continue };
        let mut counted = nodes.iter().filter(|other| replies.contains(other.setup.me));
        if !counted.any(|other| other.version.timestamp >= latest.timestamp) && !replies.is_empty()
        {
            let me = node.setup.me;
            return Err(format!("{me} has found {latest}, but none of {replies} stores it."));
        }
    }
    Ok(())
}

/// The writer of a version stores it or a later one. It stores the version in the step that chooses
/// the timestamp, and sends it once it is durable, so a crash cannot make it use the timestamp
/// again.
fn writers_keep_timestamps<V: Value>(nodes: &[&Abd<V>]) -> Result<(), String> {
    for version in nodes.iter().flat_map(|node| node.versions()) {
        let Version { timestamp, .. } = version;
        let mut writers = nodes.iter().filter(|node| node.setup.me == timestamp.writer);
        if let Some(writer) = writers.find(|writer| writer.version.timestamp < *timestamp) {
            let (writer, stored) = (writer.setup.me, &writer.version);
            return Err(format!("{writer} has written {version}, but stores only {stored}."));
        }
    }
    Ok(())
}

fn one_value_per_timestamp<V: Value>(nodes: &[&Abd<V>]) -> Result<(), String> {
    let versions = || nodes.iter().flat_map(|node| node.versions());
    for version in versions() {
        let differs = |other: &&Version<V>| {
            other.timestamp == version.timestamp && other.value != version.value
        };
        if let Some(other) = versions().find(differs) {
            return Err(format!("Two values have the same timestamp: {version} and {other}."));
        }
    }
    Ok(())
}
