//! The invariants, rules and coverage marks of [`ConfirmingDetector`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{ConfirmingDetector, Message, Mutant, Period, Settings};
use crate::Status;

impl Protocol for ConfirmingDetector {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "heartbeats were sent", holds: heartbeats_were_sent }];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "a node asks its suspects, and only a new heartbeat clears one",
        holds: |step| {
            let (before, after) = (step.before, &step.after);
            match step.event {
                Event::Timer(Period) => {
                    let suspects =
                        after.peers.iter().filter(|(_, it)| it.status == Status::Suspected);
                    step.receivers(&Message::Ask) == suspects.map(|(node, _)| *node).collect()
                }
                Event::Message(_, Message::Ask) => step.sent().count() == 1,
                Event::Message(from, Message::Heartbeat { period }) => {
                    before.peers.get(&from).is_none_or(|peer| period > peer.heard)
                        || step.is_ignored()
                }
                _ => true,
            }
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node is declared failed",
            seen: |_, node| node.peers.values().any(|peer| peer.status == Status::Failed),
        },
        Mark {
            name: "a suspected node is asked",
            seen: |event, _| matches!(event, Event::Message(_, Message::Ask)),
        },
    ];

    fn is_periodic(_: &Message) -> bool {
        true
    }

    /// A node is declared failed only if it was suspected, and has been silent for long enough.
    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        let Settings { suspect, confirm, .. } = after.settings;
        for (node, peer) in after.peers.iter() {
            let was_failed = before.peers.get(node).is_some_and(|old| old.status == Status::Failed);
            if peer.status == Status::Failed && !was_failed && peer.silent <= suspect + confirm {
                return Err(format!(
                    "{} declares {node} failed after {} silent periods.",
                    after.me, peer.silent
                ));
            }
        }
        Ok(())
    }
}

fn heartbeats_were_sent(nodes: &[&ConfirmingDetector]) -> Result<(), String> {
    let heard =
        |node: &ConfirmingDetector, other| node.peers.get(&other).map_or(0, |peer| peer.heard);
    crate::heartbeats_were_sent(nodes, |node| (node.me, node.period), heard)
}
