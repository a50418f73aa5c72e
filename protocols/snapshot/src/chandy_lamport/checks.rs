//! The invariants, rules and coverage marks of [`ChandyLamport`].

use alloc::format;
use alloc::string::String;

use model::{Invariant, Mark, NodeId, NodeSet, Protocol, Rule};

use super::{ChandyLamport, Message, Mutant};
use crate::Application;

impl<A: Application> Protocol for ChandyLamport<A> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "the sender has recorded its state", holds: sender_has_recorded }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "the application runs undisturbed",
            holds: |step| crate::is_transparent(step, |node| &node.application),
        },
        Rule {
            name: "a node records each snapshot once",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                step.sent().all(|(_, message)| {
                    let Message::Marker(snapshot) = message else { return true };
                    let has = |node: &Self| {
                        node.finished.contains(snapshot) || node.recordings.contains_key(snapshot)
                    };
                    !has(before) && has(after)
                })
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node finishes a snapshot", seen: |_, node| !node.finished.is_empty() },
        Mark {
            name: "a message is recorded in a channel",
            seen: |_, node| {
                let mut channels = node.recordings.values().flat_map(|r| r.channels.values());
                channels.any(|messages| !messages.is_empty())
            },
        },
        Mark { name: "two snapshots are in progress", seen: |_, node| node.recordings.len() > 1 },
    ];
}

/// The recorded state of a channel is complete only if its sender has recorded its own state.
fn sender_has_recorded<A: Application>(nodes: &[&ChandyLamport<A>]) -> Result<(), String> {
    for receiver in nodes {
        let finished = receiver.finished.iter().map(|&snapshot| (snapshot, NodeSet::EMPTY));
        let in_progress = receiver.recordings.iter().map(|(&snapshot, r)| (snapshot, r.open));
        for (snapshot, open) in finished.chain(in_progress) {
            let has_recorded = |node: &ChandyLamport<A>| {
                node.finished.contains(&snapshot) || node.recordings.contains_key(&snapshot)
            };
            let is_complete = |from: NodeId| receiver.others.contains(from) && !open.contains(from);
            let is_wrong = |node: &&&ChandyLamport<A>| is_complete(node.me) && !has_recorded(node);
            if let Some(sender) = nodes.iter().find(is_wrong) {
                return Err(format!(
                    "{} has the state of the channel from {} for #{snapshot}, but {} has not \
                     recorded its own.",
                    receiver.me, sender.me, sender.me
                ));
            }
        }
    }
    Ok(())
}
