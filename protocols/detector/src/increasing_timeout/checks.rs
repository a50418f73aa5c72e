//! The invariants, rules and coverage marks of [`IncreasingTimeout`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{IncreasingTimeout, Mutant, Timer, acknowledged_arrived};
use crate::Suspicion;

impl Protocol for IncreasingTimeout {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "acknowledged heartbeats have arrived", holds: acknowledged_arrived }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "the period grows only after a mistake",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let restores = step.indications().any(|it| matches!(it, Suspicion::Restore(_)));
                restores == (after.period > before.period)
            },
        },
        Rule {
            name: "a node has one open request to each other node",
            holds: |step| {
                let before = step.before;
                step.event != Event::Timer(Timer::Period)
                    || step.sent().all(|(to, _)| to != before.me && !before.requested.contains(to))
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node is suspected", seen: |_, node| !node.suspected.is_empty() },
        Mark {
            name: "a mistake makes the period longer",
            seen: |_, node| node.has_longer_period(),
        },
    ];

    /// All messages serve heartbeats.
    fn is_periodic(_: &Self::Message) -> bool {
        true
    }

    /// At the end of a period, no node that has replied in it is suspected. If one of them was
    /// suspected before, the next period is longer.
    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        let replied = before.alive;
        // Only the end of a period removes nodes from `alive`.
        if replied.intersection(after.alive) == replied {
            return Ok(());
        }
        let wrongly_suspected = replied.intersection(after.suspected);
        if !wrongly_suspected.is_empty() {
            return Err(format!("{wrongly_suspected} have replied, but are suspected."));
        }
        let restored = replied.intersection(before.suspected);
        if !restored.is_empty() && after.period <= before.period {
            return Err(format!(
                "{restored} were suspected by mistake, but the period has not become longer."
            ));
        }
        Ok(())
    }
}
