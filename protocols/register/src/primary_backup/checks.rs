//! The invariants, rules and coverage marks of [`PrimaryBackup`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule, Value};

use super::{Message, Mode, Mutant, PrimaryBackup, Waiting};
use crate::Request;

impl<V: Value> Protocol for PrimaryBackup<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "acknowledged versions are at the backup", holds: acked_are_there }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a client accepts only the reply to its current operation",
            holds: |step| {
                let Some((_, Message::Reply { number, .. })) = step.received() else { return true };
                *number == step.before.operations || step.is_ignored()
            },
        },
        Rule {
            name: "a node keeps the latest copy that it has seen",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                match step.received() {
                    Some((_, Message::State(copy) | Message::Update(copy))) => {
                        after.copy.version >= copy.version.max(before.copy.version)
                    }
                    _ => true,
                }
            },
        },
        Rule {
            name: "a primary executes once it has the state of every backup",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let has_all = after.backups().all(|node| after.states.contains(node));
                let is_new = before.primary() != after.primary();
                let is_addressed = matches!(
                    step.received(),
                    Some((_, Message::Execute { .. } | Message::State(_)))
                );
                let updates = step.sends(|sent| matches!(sent, Message::Update(_)));
                (if has_all { after.early.is_empty() } else { !updates })
                    && (!is_new || after.states.len() <= 1)
                    && (!is_addressed || after.primary() == after.me)
            },
        },
        Rule {
            name: "a synchronous primary answers once all backups have the version",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let is_safe = |version| {
                    after
                        .backups()
                        .all(|node| after.acked.get(&node).copied().unwrap_or_default() >= version)
                };
                let is_kept =
                    |old: &Waiting<V>| is_safe(old.version) || after.waiting.contains(old);
                after.mode != Mode::Synchronous
                    || (before.waiting.iter().all(is_kept)
                        && !after.waiting.iter().any(|it| is_safe(it.version)))
            },
        },
        Rule {
            name: "a write takes effect once",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Some((from, Message::Execute { number, request: Request::Write(_) })) =
                    step.received()
                else {
                    return true;
                };
                let has_it = |node: &Self| node.copy.written.get(&from) >= Some(number);
                let is_direct = before.early.is_empty() && after.early.is_empty();
                !is_direct
                    || (has_it(after) && (!has_it(before) || before.copy.value == after.copy.value))
            },
        },
        Rule {
            name: "an operation that is retried after a crash creates no version",
            holds: |step| {
                !matches!(step.received(), Some((_, Message::Execute { .. })))
                    || step.then(step.event.clone()).after.copy == step.after.copy
            },
        },
        Rule {
            name: "a late copy changes nothing, and others may know of a new primary first",
            holds: |step| {
                let Some((from, Message::Update(_))) = step.received() else { return true };
                let next = |message| step.then(Event::Message(from, message)).after;
                let (node, old) = (&step.after, &step.before.copy);
                let told = next(Message::State(old.clone()));
                next(Message::Update(old.clone())).copy == node.copy
                    && told.copy.version >= node.copy.version
                    && told.primary() == node.me
                    && next(Message::Execute { number: 0, request: Request::Read }).primary()
                        == node.me
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a backup takes over",
            seen: |_, node| node.me.0 > 0 && node.copy.version.primary == node.me,
        },
        Mark {
            name: "an operation waits for a new primary",
            seen: |_, node| !node.early.is_empty(),
        },
    ];

    fn is_periodic(message: &Message<V>) -> bool {
        matches!(message, Message::Detector(_))
    }
}

/// Every version that a primary counts as acknowledged is at the backup, or a later one is. A node
/// that is down is not compared.
fn acked_are_there<V: Value>(nodes: &[&PrimaryBackup<V>]) -> Result<(), String> {
    for primary in nodes {
        let lacks = |node: &&&PrimaryBackup<V>| {
            let acked = primary.acked.get(&node.me);
            node.detector.has_started() && acked.is_some_and(|&acked| acked > node.copy.version)
        };
        if let Some(node) = nodes.iter().find(lacks) {
            return Err(format!(
                "{} counts an acknowledgement of {}, which does not have that version.",
                primary.me, node.me
            ));
        }
    }
    Ok(())
}
