//! The invariants, rules and coverage marks of [`Batched`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule, Value};

use super::{Batched, Message, Mutant, Timer};

impl<V: Value> Protocol for Batched<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "acknowledged broadcasts have arrived", holds: acknowledged_arrived }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "new broadcasts do not delay older ones",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let waits =
                    |node: &Self| node.links.iter().any(|link| link.sent < link.pending.len());
                let is_open = |node: &Self| node.links.iter().any(|link| link.sent > 0);
                let needs_timer = !is_open(before) || step.event == Event::Timer(Timer::Repeat);
                step.sets(&Timer::Leave) == (!waits(before) && waits(after))
                    && step.sets(&Timer::Repeat) == (needs_timer && is_open(after))
            },
        },
        Rule {
            name: "only a link without progress repeats its broadcasts",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                before.links.iter().zip(&after.links).all(|(old, new)| {
                    let is_repeat = step.event == Event::Timer(Timer::Repeat);
                    let skipped = if is_repeat && !old.has_progress { 0 } else { old.sent };
                    let is_right = step.sent().all(|(to, sent)| match sent {
                        Message::Batch { items, .. } if to == old.to => {
                            !items.is_empty() && skipped + items.len() == old.pending.len()
                        }
                        _ => true,
                    });
                    let has_progress = old.has_progress || new.acknowledged > old.acknowledged;
                    is_right
                        && new.sent <= new.pending.len()
                        && new.has_progress == (has_progress && !is_repeat)
                })
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "two broadcasts share a batch",
            seen: |event, _| {
                let Event::Message(_, Message::Batch { items, .. }) = event else { return false };
                items.len() > 1
            },
        },
        Mark {
            name: "every broadcast is acknowledged",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Acknowledge { .. }))
                    && node.links.iter().all(|link| link.pending.is_empty())
            },
        },
    ];
}

/// Every acknowledged broadcast has arrived, and every one that arrived was sent.
fn acknowledged_arrived<V: Value>(nodes: &[&Batched<V>]) -> Result<(), String> {
    for node in nodes {
        let me = node.setup.me;
        for link in &node.links {
            let neighbour = nodes.iter().find(|other| other.setup.me == link.to);
            let reverse = neighbour.and_then(|other| other.links.iter().find(|link| link.to == me));
            let Some(received) = reverse.map(|link| link.received) else { continue };
            let (low, high) = (link.acknowledged, link.acknowledged + link.sent as u64);
            if !(low..=high).contains(&received) {
                let to = link.to;
                return Err(format!(
                    "{to} has {received} broadcasts from {me}, which has sent {high} and counts \
                     {low} as acknowledged."
                ));
            }
        }
    }
    Ok(())
}
