//! The invariants, rules and coverage marks of [`General`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Never, NodeId, Protocol, Rule};

use super::{Dawn, General, Messenger, Order};

impl Protocol for General {
    type Mutant = Never;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "each messenger is counted once", holds: counted_once }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a duplicate has no effect, and neither has anything after dawn",
            holds: |step| match step.event {
                Event::Timer(Dawn) => {
                    let late = Event::Message(NodeId(1 - step.after.me.0), Messenger(u32::MAX));
                    step.then(late).is_ignored() && step.then(Event::Request(Order)).is_ignored()
                }
                Event::Start => true,
                _ => step.is_idempotent(),
            },
        },
        Rule {
            name: "messengers take turns until there were k",
            holds: |step| {
                let node = step.before;
                let next = match step.event {
                    Event::Start => return !node.is_day && !node.has_order,
                    Event::Request(Order) if node.me == NodeId(0) && !node.has_order => 1,
                    Event::Message(_, Messenger(number)) if number > node.last => {
                        number.saturating_add(1)
                    }
                    _ => return step.sent().count() == 0,
                };
                let is_due = !node.is_day && next <= node.rules.messengers;
                step.sent().eq(is_due.then_some((NodeId(1 - node.me.0), &Messenger(next))))
            },
        },
        Rule {
            name: "a general who has the order and enough messengers attacks",
            holds: |step| {
                let General { me, rules, has_order, arrived, .. } = *step.before;
                let is_sure = (has_order || arrived > 0) && arrived >= rules.enough[me.index()];
                !is_sure || step.indications().all(|decision| bool::from(*decision))
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[Mark {
        name: "a messenger arrives",
        seen: |event, _| matches!(event, Event::Message(_, Messenger(_))),
    }];
}

/// Every other messenger is sent to the same general, and he counts each of them once.
fn counted_once(generals: &[&General]) -> Result<(), String> {
    for general in generals {
        let sent = [general.last / 2, general.last.div_ceil(2)][general.me.index()];
        if general.arrived != sent {
            let (me, arrived) = (general.me, general.arrived);
            return Err(format!("{me} counts {arrived} messengers, but {sent} were sent to him."));
        }
    }
    Ok(())
}
