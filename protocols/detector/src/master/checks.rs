//! The invariants, rules and coverage marks of [`MasterDetector`].

use model::{Event, Invariant, Mark, NodeId, Protocol, Rule};

use super::{Heartbeat, MasterDetector, Mutant};
use crate::heartbeat::Period;
use crate::reported_have_crashed;

impl Protocol for MasterDetector {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[Invariant {
        name: "reported nodes have crashed",
        holds: |nodes| {
            reported_have_crashed(nodes, |node| (node.me, node.has_started, node.crashed))
        },
    }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "heartbeats pass only between the master and live nodes",
            holds: |step| {
                let after = &step.after;
                let master = after.all.iter().find(|node| !after.crashed.contains(*node));
                step.sent().all(|(to, _)| {
                    !after.crashed.contains(to)
                        && (master == Some(to)) != (master == Some(after.me))
                })
            },
        },
        Rule {
            name: "a new master has time to learn of its role",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                if before.master() == after.master() {
                    return true;
                }
                // The others may notice the change two periods later, and be silent until then.
                let first = step.then(Event::Timer(Period));
                first.then(Event::Timer(Period)).after.crashed == after.crashed
                    && step.sent().count() == after.watched().count()
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node hears of a crash",
            seen: |event, node| {
                let Event::Message(_, Heartbeat { crashed }) = event else { return false };
                !crashed.is_empty() && node.crashed == *crashed
            },
        },
        Mark {
            name: "the master is replaced",
            seen: |_, node| node.crashed.contains(NodeId(0)) && node.master() == node.me,
        },
    ];

    fn is_periodic(_: &Heartbeat) -> bool {
        true
    }
}
