//! The invariants, rules and coverage marks of [`LaiYang`].

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::{Invariant, Mark, Protocol, Rule};

use super::{LaiYang, Message, Mutant};
use crate::Application;

impl<A: Application> Protocol for LaiYang<A> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "received messages were sent", holds: received_were_sent },
        Invariant { name: "the sender has recorded its state", holds: sender_has_recorded },
    ];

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
                    let Message::History { snapshot, .. } = message else { return true };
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
    ];
}

/// Every message in the history of a receiver is in that of its sender.
fn received_were_sent<A: Application>(nodes: &[&LaiYang<A>]) -> Result<(), String> {
    for receiver in nodes {
        for sender in nodes {
            let received = receiver.received.get(&sender.me).map_or(0, Vec::len);
            let sent = sender.sent.get(&receiver.me).map_or(0, Vec::len);
            if received > sent {
                let (me, from) = (receiver.me, sender.me);
                return Err(format!(
                    "{me} has received {received} messages from {from}, which has sent {sent}."
                ));
            }
        }
    }
    Ok(())
}

/// The recorded state of a channel is complete only if its sender has recorded its own state.
fn sender_has_recorded<A: Application>(nodes: &[&LaiYang<A>]) -> Result<(), String> {
    for receiver in nodes {
        for (snapshot, recording) in &receiver.recordings {
            let is_white = |node: &&&LaiYang<A>| {
                let is_red =
                    node.finished.contains(snapshot) || node.recordings.contains_key(snapshot);
                recording.channels.contains_key(&node.me) && !is_red
            };
            if let Some(sender) = nodes.iter().find(is_white) {
                let (me, from) = (receiver.me, sender.me);
                return Err(format!(
                    "{me} has the state of the channel from {from} for #{snapshot}, but {from} has \
                     not recorded its own."
                ));
            }
        }
    }
    Ok(())
}
