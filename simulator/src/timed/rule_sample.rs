//! Chooses the steps in which rules are checked. A check costs several steps, and most steps only
//! handle heartbeats. So the first events of each kind are all checked, and later ones ever more
//! rarely.

use model::NodeId;

use super::Violation;
use super::environment::Environment;
use crate::any::{AnyEvent, AnyHost, AnySubject};

/// After n events of a kind, a check skips the next n / `DENSITY`. That checks 16 of the first 100,
/// and 26 of the first 1,000.
const DENSITY: u32 = 4;

/// Heartbeats, timers and flushes are routine. After n of a kind, a check skips the next
/// `ROUTINE_GAP` × n, except in one run in `THOROUGH_RUNS`. That checks 5 of the first 1,000.
const ROUTINE_GAP: u32 = 3;
const THOROUGH_RUNS: u64 = 8;

/// The progress of the sample in one run.
pub(super) struct RuleSample {
    /// Whether every step is checked.
    is_complete: bool,
    /// Whether routine events are checked as often as others.
    is_thorough: bool,
    /// For each kind, the number of events so far, and the number to skip before the next check.
    kinds: [(u32, u32); 256],
    /// Whether an event was checked since the last flush, which completes its work.
    awaits_flush: bool,
}

impl RuleSample {
    /// Returns a sample, or `None` if there are no rules to check.
    pub(super) fn new(
        subject: &AnySubject,
        seed: u64,
        is_complete: bool,
    ) -> Option<Box<RuleSample>> {
        let is_thorough = seed.is_multiple_of(THOROUGH_RUNS);
        let sample =
            || RuleSample { is_complete, is_thorough, kinds: [(0, 0); 256], awaits_flush: false };
        subject.checks_rules().then(|| Box::new(sample()))
    }

    /// Checks the rules for the event that a node handles next, if it is in the sample.
    #[inline(always)]
    pub(super) fn check(
        &mut self,
        subject: &AnySubject,
        env: &mut Environment,
        (me, host): (NodeId, &AnyHost),
        event: &AnyEvent,
    ) {
        if self.is_complete || self.includes(subject, event) {
            check_rules(subject, env, (me, host), event);
        }
    }

    #[inline(always)]
    fn includes(&mut self, subject: &AnySubject, event: &AnyEvent) -> bool {
        let is_flush = matches!(event, AnyEvent::Flush);
        let kind = if is_flush { 0 } else { subject.kind_of(event) };
        let (count, skipped) = &mut self.kinds[usize::from(kind)];
        *count += 1;
        let is_due = *skipped == 0;
        *skipped = match is_due {
            false => *skipped - 1,
            true if !self.is_thorough && is_routine(subject, event) => *count * ROUTINE_GAP,
            true => *count / DENSITY,
        };
        let is_included = is_due || (is_flush && self.awaits_flush);
        self.awaits_flush = !is_flush && (self.awaits_flush || is_due);
        is_included
    }
}

#[inline(never)]
fn check_rules(
    subject: &AnySubject,
    env: &mut Environment,
    (me, host): (NodeId, &AnyHost),
    event: &AnyEvent,
) {
    if !env.is_byzantine(me)
        && let Some(rule) = subject.broken_rule(host.process(), event, env.clock(me))
    {
        env.violation.get_or_insert(Violation::of_rule(rule, me, event));
    }
}

fn is_routine(subject: &AnySubject, event: &AnyEvent) -> bool {
    match event {
        AnyEvent::Message(_, message) => subject.is_periodic(message),
        AnyEvent::Timer(_) | AnyEvent::Flush => true,
        AnyEvent::Start | AnyEvent::Request(_) => false,
    }
}
