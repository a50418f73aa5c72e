//! The invariants, rules and coverage marks of [`Berkeley`].

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::{Event, Invariant, Mark, Protocol, Rule, Transition};

use super::{Berkeley, Message, Mutant, Role};
use crate::shift;

impl Protocol for Berkeley {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "counted clocks were reported", holds: counted_were_reported }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "the master averages a largest group of clocks that agree",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Role::Master { reports, is_over: true, .. } = &after.role else { return true };
                if after.round == before.round {
                    return true;
                }
                let clocks: Vec<i128> =
                    reports.values().map(|it| it.nanos.into()).chain([0]).collect();
                let tolerance = after.settings.tolerance.as_nanos() as i128;
                let group = |least: i128| {
                    clocks.iter().filter(move |clock| (least..=least + tolerance).contains(clock))
                };
                let rank = |least| (group(least).count(), group(least).any(|clock| *clock == 0));
                let best = clocks.iter().map(|least| rank(*least)).max();
                let shift = i128::from(after.clock.nanos) - i128::from(before.clock.nanos);
                clocks.iter().any(|&least| {
                    Some(rank(least)) == best
                        && group(least).sum::<i128>() / rank(least).0 as i128 == shift
                })
            },
        },
        Rule {
            name: "a round ends when all have reported, or at its timeout",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Role::Master { round, reports, is_over, .. } = &after.role else { return true };
                match step.event {
                    Event::Timer(_) => {
                        matches!(before.role, Role::Master { round, .. } if round == after.round)
                    }
                    Event::Message(..) => {
                        *is_over == (reports.len() + 1 == after.nodes)
                            && *is_over == (*round == after.round)
                    }
                    _ => true,
                }
            },
        },
        Rule {
            name: "a duplicate has no effect, however late it is",
            holds: |step| {
                let later = shift(step.now, 1_000);
                step.received().is_none()
                    || Transition::new(&step.after, step.event.clone(), later).is_ignored()
            },
        },
        Rule {
            name: "a node answers the question of every new round",
            holds: |step| {
                let Some((_, &Message::Ask { round })) = step.received() else { return true };
                let is_new = matches!(step.before.role, Role::Member { open: None, .. })
                    && round > step.before.round;
                !is_new || step.sent().count() == 1
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a clock is corrected",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Correct { round, .. })
                    if *round == node.round)
            },
        },
        Mark {
            name: "a clock that is wrong does not count",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Correct { nanos, .. })
                    if u128::from(nanos.unsigned_abs()) > node.settings.tolerance.as_nanos())
            },
        },
    ];

    fn is_periodic(_: &Message) -> bool {
        true
    }

    /// The common clock changes only to a time that is within γ of some clock: one that is wrong
    /// does not pull it away from all others.
    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        let (Role::Master { reports: earlier, .. }, Role::Master { reports, .. }) =
            (&before.role, &after.role)
        else {
            return Ok(());
        };
        // The last report of a round arrives in the step that ends it.
        let reports = if reports.len() > earlier.len() { reports } else { earlier };
        let change = after.clock.nanos.saturating_sub(before.clock.nanos);
        let tolerance = before.settings.tolerance;
        let mut all = reports.values().map(|report| report.nanos).chain([0]);
        if all.any(|clock| u128::from(clock.abs_diff(change)) <= tolerance.as_nanos()) {
            return Ok(());
        }
        Err(format!("The new common clock differs from every clock by more than {tolerance:?}."))
    }
}

/// The master counts the clock of a node only if that node has reported it in this round.
fn counted_were_reported(nodes: &[&Berkeley]) -> Result<(), String> {
    let masters = nodes.iter().filter_map(|node| match &node.role {
        Role::Master { round, reports, .. } => Some((round, reports)),
        Role::Member { .. } => None,
    });
    for (round, reports) in masters {
        let is_invented = |node: &&&Berkeley| match node.role {
            // A node that is down has lost its reports.
            Role::Member { reported, .. } => {
                (1..*round).contains(&reported) && reports.contains_key(&node.me)
            }
            Role::Master { .. } => false,
        };
        if let Some(node) = nodes.iter().find(is_invented) {
            return Err(format!(
                "The master counts the clock of {} in round {round}, which has reported none.",
                node.me
            ));
        }
    }
    Ok(())
}
