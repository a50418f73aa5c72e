//! The invariants, rules and coverage marks of [`Chain`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule, Transition, Value};

use super::{Chain, Message, Mutant};
use crate::Request;

impl<V: Value> Protocol for Chain<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "update propagation", holds: updates_propagate },
        Invariant { name: "acknowledged updates are everywhere", holds: acked_are_everywhere },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a client accepts only the reply to its current operation",
            holds: |step| {
                let Some((_, Message::Reply { number, .. })) = step.received() else { return true };
                *number == step.before.operations || step.is_ignored()
            },
        },
        Rule {
            name: "a node keeps exactly the updates that the tail has not acknowledged",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                after.kept.keys().copied().eq(after.acked + 1..=after.last)
                    && after.acked >= before.acked
                    && (after.successor().is_some() || after.kept.is_empty())
            },
        },
        Rule {
            name: "acknowledgements travel towards the head",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let previous = |node: &Self| node.up.iter().filter(|other| *other < node.me).last();
                let is_news = after.acked > before.acked || previous(before) != previous(after);
                let told = step.receivers(&Message::Ack { slot: after.acked });
                !is_news || previous(after).is_none_or(|node| told.contains(node))
            },
        },
        Rule {
            name: "the head orders, the tail reads, and no update is applied twice",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                match step.received() {
                    Some((from, Message::Write { number, .. })) => {
                        after.up.iter().next() == Some(after.me)
                            && after.applied.get(&from) >= Some(number)
                    }
                    Some((_, Message::Read { .. })) => after.successor().is_none(),
                    Some((_, Message::Update(update))) => {
                        update.slot > before.last || before == after
                    }
                    Some((_, Message::Ack { slot })) => after.acked >= *slot,
                    _ => true,
                }
            },
        },
        Rule {
            name: "a write that is retried after a crash takes effect once, and is answered",
            holds: |step| {
                let answers = |step: &Transition<Self>| {
                    step.sends(|sent| matches!(sent, Message::Reply { .. }))
                };
                match step.received() {
                    Some((from, Message::Write { number, .. })) => {
                        let again = step.then(step.event.clone());
                        let ack = Event::Message(from, Message::Ack { slot: step.after.last });
                        let is_open =
                            step.after.kept.values().any(|it| it.operation == (from, *number));
                        again.after.last == step.after.last
                            && answers(&again) != is_open
                            && (!is_open || answers(&again.then(ack)))
                    }
                    Some((_, Message::Update(_))) => step
                        .then(step.event.clone())
                        .sent()
                        .all(|(_, sent)| matches!(sent, Message::Ack { .. })),
                    Some((_, Message::Ack { .. })) => step.is_idempotent(),
                    _ => true,
                }
            },
        },
        Rule {
            name: "a client may know of a new head or tail before that node does",
            holds: |step| {
                let Event::Request(Request::Write(value)) = &step.event else { return true };
                let (me, number, value) = (step.after.me, step.after.operations, value.clone());
                let head = step.then(Event::Message(me, Message::Write { number, value })).after;
                let tail = step.then(Event::Message(me, Message::Read { number })).after;
                head.predecessor().is_none() && tail.successor().is_none()
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node passes an update on",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Update(_))) && !node.kept.is_empty()
            },
        },
        Mark {
            name: "a new tail continues",
            seen: |_, node| {
                let crashed = node.detector.crashed();
                node.successor().is_none() && crashed.iter().any(|other| other > node.me)
            },
        },
        Mark {
            name: "an update is on its way when a crash is noticed",
            seen: |event, node| {
                let has_crashed = !node.detector.crashed().is_empty();
                matches!(event, Event::Timer(_)) && has_crashed && !node.kept.is_empty()
            },
        },
    ];

    fn is_periodic(message: &Message<V>) -> bool {
        matches!(message, Message::Detector(_))
    }
}

/// A node has applied no more updates than those before it in the chain. A node that is down is not
/// compared.
fn updates_propagate<V: Value>(nodes: &[&Chain<V>]) -> Result<(), String> {
    let mut up = nodes.iter().filter(|node| node.detector.has_started());
    let Some(mut before) = up.next() else { return Ok(()) };
    for node in up {
        if node.last > before.last {
            let (me, last, before) = (node.me, node.last, before.me);
            return Err(format!("{me} has applied update {last}, which {before} does not have."));
        }
        before = node;
    }
    Ok(())
}

/// Every node that is up has the updates that another one believes to be at the tail.
fn acked_are_everywhere<V: Value>(nodes: &[&Chain<V>]) -> Result<(), String> {
    let acked = nodes.iter().map(|node| node.acked).max().unwrap_or(0);
    let lacks = |node: &&&Chain<V>| node.detector.has_started() && node.last < acked;
    match nodes.iter().find(lacks) {
        Some(node) => Err(format!("Update {acked} is acknowledged, but {} lacks it.", node.me)),
        None => Ok(()),
    }
}
