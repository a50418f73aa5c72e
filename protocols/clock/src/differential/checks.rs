//! The invariants, rules and coverage marks of [`DifferentialClock`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule, Value};

use super::{DifferentialClock, Message, Mutant};

impl<V: Value> Protocol for DifferentialClock<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "no event counted before it happens", holds: counts_are_bounded }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "every event is stamped, and every message sent",
            holds: crate::stamps_and_sends,
        },
        Rule {
            name: "a message has only the entries that have changed",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                step.sent().all(|(to, message)| {
                    let is_new = |(node, _)| after.last_update.get(node) > before.last_sent.get(to);
                    message.changes.iter().all(is_new)
                        && after.last_sent.get(to) == after.vector.get(after.me)
                })
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a message leaves out a count",
            seen: |event, clock| {
                let Event::Message(_, Message { changes, .. }) = event else { return false };
                changes.iter().count() < clock.vector.iter().count()
            },
        },
        Mark {
            name: "a message has the newest count of a third node",
            seen: |event, clock| {
                let Event::Message(from, Message { changes, .. }) = event else { return false };
                changes.iter().any(|(node, count)| {
                    node != *from && node != clock.me && count == clock.vector.get(node)
                })
            },
        },
    ];
}

/// No node counts more events of a node than that node does. A node that is down has lost its
/// vector, so it seems to have no events; it is not compared.
fn counts_are_bounded<V: Value>(clocks: &[&DifferentialClock<V>]) -> Result<(), String> {
    for node in clocks {
        let own = node.vector.get(node.me);
        let counts_more =
            |clock: &&&DifferentialClock<V>| own > 0 && clock.vector.get(node.me) > own;
        if let Some(clock) = clocks.iter().find(counts_more) {
            let (me, known) = (clock.me, clock.vector.get(node.me));
            return Err(format!("{me} counts {known} events of {}, which has had {own}.", node.me));
        }
    }
    Ok(())
}
