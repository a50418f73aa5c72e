//! Shrinking: reduces a failing run to a small one with the same violation.

use std::time::{Duration, Instant};

use crate::explain::{self, Explanation};
use crate::timed::{CRASH_TIMEOUT, Conditions, CrashPoint, Fault};
use crate::{AnySubject, Timing, Violation};
use model::NodeId;
use serde::{Deserialize, Serialize};

use crate::plan::Plan;
use crate::run::{Options, Outcome, failures, perform, perform_with_notes};
use crate::schedule::ScheduledFault;
use crate::story_search::{StoryGoal, count_events};

/// A failing run after shrinking. It can be saved as JSON and replayed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Failure {
    /// The name of the subject.
    pub subject: String,
    /// The seed that found the failure.
    pub seed: u64,
    /// The variant of the subject. [`shrink`] leaves it empty; the caller, who built the subject,
    /// fills it in.
    pub variant: Variant,
    /// The violation of the run.
    pub violation: Violation,
    /// The plan of the run.
    pub plan: Plan,
    /// The number of wake-ups of nodes after which invariants are checked in this run.
    pub check_every: u32,
    /// The number of operations and of faults that the seed had drawn.
    pub drawn: (usize, usize),
    /// The number of events that lead to the violation.
    #[serde(default)]
    pub events: Events,
    /// The number of runs that shrinking made.
    pub shrink_runs: u64,
    /// The shortest story found that shows the same violation. There is none if the model is
    /// synchronous or a node is Byzantine. If liveness is violated, it is the run up to where
    /// progress stops, also in a synchronous model.
    #[serde(default)]
    pub story: Option<String>,
    /// The explanation of the violation: of the story if that shows it, otherwise of the run.
    #[serde(default)]
    pub explanation: Option<Explanation>,
    /// The last events of the run, up to the violation, as lines.
    pub trace: Vec<String>,
}

/// The variant of a subject, in the terms of the command line. The number of nodes is in the plan.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Variant {
    /// The mutant, if it is not the sound protocol.
    pub mutant: Option<String>,
    /// The parameters that differ from their defaults, with their values.
    pub parameters: Vec<(String, String)>,
    /// The assumption of the system model that the run dropped.
    pub without: Option<String>,
}

/// The number of events that lead to a violation: requests, deliveries, timers and faults of nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Events {
    /// In the run that the seed had drawn.
    pub drawn: u64,
    /// In the run of the smaller plan.
    pub plan: u64,
    /// In the story.
    pub story: Option<u64>,
}

impl Failure {
    /// Returns the failure of a run without repeating the run.
    pub(crate) fn as_drawn(
        subject: &AnySubject,
        plan: Plan,
        violation: Violation,
        options: &Options,
    ) -> Failure {
        Failure {
            subject: subject.name().to_string(),
            seed: plan.seed,
            variant: Variant::default(),
            check_every: options.check_every,
            drawn: (plan.operations.len(), plan.faults.len()),
            plan,
            events: Events::default(),
            shrink_runs: 0,
            story: None,
            explanation: None,
            trace: Vec::new(),
            violation,
        }
    }

    /// Returns the story if it shows the violation itself, which no story does for liveness.
    pub fn counterexample(&self) -> Option<&String> {
        self.story.as_ref().filter(|_| !matches!(self.violation, Violation::Liveness(_)))
    }

    /// Returns the failure as JSON.
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("a failure can be written as JSON")
    }

    /// Reads a failure from JSON.
    ///
    /// # Errors
    /// Returns what is wrong with the text, and where.
    pub fn from_json(text: &str) -> Result<Failure, String> {
        let failure: Failure = serde_json::from_str(text).map_err(|error| error.to_string())?;
        failure.plan.check()?;
        Ok(failure)
    }

    /// Replays the run and keeps the last `trace` events. The subject must have the plan's number
    /// of nodes.
    pub fn replay(&self, subject: &AnySubject, trace: usize) -> Outcome {
        perform(subject, &self.plan, self.check_every, trace)
    }
}

/// The maximum number of faults and operations of a plan for which shrinking also tries other
/// seeds.
const MAX_SMALL_PLAN: usize = 12;

/// The number of other seeds that are tried. With five, a coincidence that occurs for one seed in
/// four is found more often than not.
const OTHER_SEEDS: u64 = 5;

/// The number of events that the trace for the explanation keeps: many times more than a small run
/// has.
const TRACE_LIMIT: usize = 30_000;

/// The number of stories that are tried per allowed run: a story is about a hundred times shorter
/// than a run.
const STORIES_PER_RUN: u64 = 20;

/// Finds a smaller run with the same violation: less time before and after it, fewer faults,
/// operations and nodes, calmer network conditions. Then turns it into a story with fewer
/// deliveries and timers.
pub fn shrink(
    subject: &AnySubject,
    plan: &Plan,
    violation: &Violation,
    options: &Options,
) -> Failure {
    let mut shrinking = Shrinking {
        subject,
        wanted: violation,
        check_every: 1,
        is_tolerated: plan.is_possible_under(&subject.failures()),
        plan: plan.clone(),
        ended: u64::MAX,
        runs: 0,
        runs_limit: options.shrink_runs,
        deadline: Instant::now() + Duration::from_millis(options.shrink_millis),
    };
    // Checking more often may stop the run earlier, at another violation.
    if !shrinking.try_plan(plan.clone()) {
        shrinking.check_every = options.check_every;
        shrinking.try_plan(plan.clone());
    }
    let check_every = shrinking.check_every;
    let (_, drawn) = perform_with_notes(subject, plan, check_every, 0, true);
    shrinking.reduce();
    let Shrinking { plan: small, runs, .. } = shrinking;
    let resized = (small.nodes != subject.nodes()).then(|| subject.resized(small.nodes)).flatten();
    let subject_now = &resized.as_ref().unwrap_or(subject).with_parameters(&small.parameters);
    let (outcome, notes) = perform_with_notes(subject_now, &small, check_every, TRACE_LIMIT, true);
    let violation = outcome.violation.unwrap_or_else(|| violation.clone());
    let mut trace = outcome.trace.expect("the run keeps a trace");
    let end = notes.standstill.as_ref();
    let explain_run = || explain::run(subject_now, &trace, &notes.interface, &violation, end);
    let goal = story_goal(subject_now, &small, &violation, plan.seed, options);
    let (story, explanation) = if let Violation::Liveness(_) = violation {
        let explanation = explain_run();
        (goal.and_then(|goal| goal.transcribe(&small, &notes, &explanation)), explanation)
    } else {
        let story = goal.and_then(|goal| goal.find(&small, &notes.steps));
        // The story explains nothing if only the client history shows the violation.
        let explanation =
            story.as_ref().and_then(|it| explain::story(subject_now, &it.text).ok()?);
        (story, explanation.unwrap_or_else(explain_run))
    };
    if let Violation::Liveness(_) = violation {
        explain::cut_repetition(&mut trace);
    }
    trace.events.drain(..trace.events.len().saturating_sub(options.trace));
    Failure {
        subject: subject.name().to_string(),
        seed: plan.seed,
        variant: Variant::default(),
        plan: small,
        check_every,
        drawn: (plan.operations.len(), plan.faults.len()),
        events: Events {
            drawn: count_events(&drawn.steps),
            plan: count_events(&notes.steps),
            story: story.as_ref().map(|story| story.events),
        },
        shrink_runs: runs + story.as_ref().map_or(0, |story| story.runs),
        story: story.map(|story| story.text),
        explanation: Some(explanation),
        trace: trace.lines(),
        violation,
    }
}

/// Returns what the story of the small run must show, if its model permits a story.
fn story_goal<'a>(
    subject: &'a AnySubject,
    plan: &Plan,
    wanted: &'a Violation,
    seed: u64,
    options: &Options,
) -> Option<StoryGoal<'a>> {
    let timing = options.model.unwrap_or(subject.model()).timing;
    let has_no_forgeries = plan.byzantine.is_empty() && plan.conditions.corrupt_ppm == 0;
    // The story of a run without progress delays no step.
    let keeps_timing = timing != Timing::Synchronous || matches!(wanted, Violation::Liveness(_));
    if !keeps_timing || !has_no_forgeries || options.shrink_millis == 0 {
        return None;
    }
    Some(StoryGoal {
        subject,
        wanted,
        seed,
        failures: failures(subject, options),
        runs_limit: options.shrink_runs.saturating_mul(STORIES_PER_RUN),
        deadline: Instant::now() + Duration::from_millis(options.shrink_millis),
    })
}

struct Shrinking<'a> {
    subject: &'a AnySubject,
    wanted: &'a Violation,
    check_every: u32,
    /// Whether the plan stays within the failures that the subject claims to tolerate. If so, a
    /// plan with fewer nodes must stay within the failures that the smaller subject tolerates.
    /// Otherwise even a sound protocol might fail, and the run would prove nothing.
    is_tolerated: bool,
    /// The smallest failing plan so far.
    plan: Plan,
    /// The time of its violation.
    ended: u64,
    runs: u64,
    runs_limit: u64,
    deadline: Instant,
}

impl Shrinking<'_> {
    /// Applies all reductions until none of them makes the plan smaller.
    fn reduce(&mut self) {
        self.remove_settling();
        self.remove_parameters();
        self.silence_clients();
        loop {
            let before = self.plan.clone();
            self.cut_tail();
            self.remove_faults();
            self.simplify_faults();
            self.remove_operations();
            self.remove_nodes();
            self.calm_conditions();
            self.heal_earlier();
            if self.plan == before || self.is_spent() {
                return;
            }
        }
    }

    fn is_spent(&self) -> bool {
        self.runs >= self.runs_limit || Instant::now() >= self.deadline
    }

    /// Runs a plan and returns whether it shows the same violation; if so, it becomes the smallest
    /// plan.
    fn try_plan(&mut self, plan: Plan) -> bool {
        if self.is_spent() {
            return false;
        }
        self.runs += 1;
        let outcome = if plan.nodes == self.subject.nodes() {
            perform(self.subject, &plan, self.check_every, 0)
        } else if let Some(subject) = self.resized(&plan) {
            perform(&subject, &plan, self.check_every, 0)
        } else {
            return false;
        };
        let is_same = outcome.violation.is_some_and(|violation| violation.is_like(self.wanted));
        if is_same {
            self.plan = plan;
            self.ended = outcome.ended;
        }
        is_same
    }

    /// Returns the subject with the plan's number of nodes, if it claims to tolerate the plan at
    /// that size.
    fn resized(&self, plan: &Plan) -> Option<AnySubject> {
        let stays_within_failures = |subject: &AnySubject| {
            !self.is_tolerated || plan.is_possible_under(&subject.failures())
        };
        self.subject.resized(plan.nodes).filter(stays_within_failures)
    }

    /// Removes the settling phase, so that the run has only planned events.
    fn remove_settling(&mut self) {
        let plan = Plan { settle: 0, ..self.plan.clone() };
        self.try_plan(plan);
    }

    /// Gives the drawn parameters their usual values, unless the violation needs them.
    fn remove_parameters(&mut self) {
        let items = self.plan.parameters.clone();
        minimize(items, |parameters| {
            self.try_plan(Plan { parameters: parameters.to_vec(), ..self.plan.clone() })
        });
    }

    /// Removes the requests after faults have healed.
    fn silence_clients(&mut self) {
        if !self.plan.quiet {
            self.try_plan(Plan { quiet: true, ..self.plan.clone() });
        }
    }

    /// Does the same as `try_plan`, and tries a few other seeds once the plan is small: with fewer
    /// events, the random delays fall on other messages, and a message that came late may now come
    /// early.
    fn try_seeds(&mut self, plan: Plan) -> bool {
        let is_small = plan.faults.len() + plan.operations.len() <= MAX_SMALL_PLAN;
        let seed = plan.seed;
        let mut others =
            (1..=if is_small { OTHER_SEEDS } else { 0 }).map(|turn| seed.wrapping_add(turn));
        self.try_plan(plan.clone())
            || others.any(|seed| self.try_plan(Plan { seed, ..plan.clone() }))
    }

    fn remove_nodes(&mut self) {
        let mut node = self.plan.nodes;
        while node > 0 {
            node -= 1;
            if self.plan.nodes > 1 {
                let smaller = self.plan.without(NodeId(node as u16));
                self.try_seeds(smaller);
            }
        }
    }

    /// Removes everything that is planned for after the violation.
    fn cut_tail(&mut self) {
        let mut plan = self.plan.clone();
        plan.operations.retain(|operation| operation.at <= self.ended);
        plan.faults.retain(|scheduled| scheduled.at <= self.ended);
        if plan != self.plan {
            self.try_plan(plan);
        }
    }

    fn remove_faults(&mut self) {
        let base = self.plan.clone();
        let items = base.faults.clone();
        minimize(items, |faults| {
            self.try_seeds(Plan { faults: faults.to_vec(), ..self.plan.clone() })
        });
    }

    fn remove_operations(&mut self) {
        let items = self.plan.operations.clone();
        minimize(items, |operations| {
            self.try_seeds(Plan { operations: operations.to_vec(), ..self.plan.clone() })
        });
    }

    /// Simplifies crashes: a crash at a save stays at the same point when earlier events change,
    /// and a crash that loses everything not yet durable is the simplest one.
    fn simplify_faults(&mut self) {
        let changes: [fn(&mut ScheduledFault); 6] = [
            |scheduled| scheduled.at_leader = false,
            |scheduled| change_crash_point(scheduled, |_| CrashPoint::Saves(1)),
            |scheduled| {
                change_crash_point(scheduled, |_| CrashPoint::Saves(1));
                scheduled.at = scheduled.at.saturating_sub(CRASH_TIMEOUT / 2);
            },
            |scheduled| {
                change_crash_point(scheduled, |point| match point {
                    CrashPoint::Now => CrashPoint::Now,
                    CrashPoint::Events(_) => CrashPoint::Events(1),
                    CrashPoint::Saves(_) => CrashPoint::Saves(1),
                    CrashPoint::Sends(_) => CrashPoint::Sends(1),
                    CrashPoint::Indications(_) => CrashPoint::Indications(1),
                    CrashPoint::Sync => CrashPoint::Sync,
                });
            },
            |scheduled| {
                if let Fault::Crash { keep, .. } = &mut scheduled.fault {
                    *keep = 0;
                }
            },
            |scheduled| {
                if let Fault::Crash { compacted, .. } = &mut scheduled.fault {
                    *compacted = false;
                }
            },
        ];
        for index in 0..self.plan.faults.len() {
            for change in changes {
                let mut plan = self.plan.clone();
                change(&mut plan.faults[index]);
                if plan.faults[index] != self.plan.faults[index] {
                    plan.faults.sort_by_key(|scheduled| scheduled.at);
                    self.try_plan(plan);
                }
            }
        }
    }

    /// Removes adverse conditions that the violation does not need.
    fn calm_conditions(&mut self) {
        let changes: [fn(&mut Conditions); 10] = [
            |conditions| {
                let trusts_page_cache = conditions.trusts_page_cache;
                *conditions = Conditions { trusts_page_cache, ..Conditions::calm() };
            },
            |conditions| conditions.loss_ppm = 0,
            |conditions| conditions.duplicate_ppm = 0,
            |conditions| conditions.crash_loses_in_flight = false,
            |conditions| conditions.late_ppm = 0,
            |conditions| conditions.slow_sync_ppm = 0,
            |conditions| conditions.drift_ppm = 0,
            |conditions| conditions.ordered = true,
            |conditions| conditions.delay = Conditions::calm().delay,
            |conditions| conditions.sync = Conditions::calm().sync,
        ];
        for change in changes {
            let mut plan = self.plan.clone();
            change(&mut plan.conditions);
            if plan != self.plan {
                self.try_plan(plan);
            }
        }
    }

    /// Heals right after the last planned event: a violation after healing may need less time
    /// before it.
    fn heal_earlier(&mut self) {
        let last = |plan: &Plan| {
            let faults = plan.faults.iter().map(|scheduled| scheduled.at);
            faults.chain(plan.operations.iter().map(|operation| operation.at)).max().unwrap_or(0)
        };
        let heal = last(&self.plan) + 1;
        if heal < self.plan.heal {
            self.try_plan(Plan { heal, ..self.plan.clone() });
        }
    }
}

/// Removes as many items as possible, in chunks of halves, quarters and so on down to single items,
/// as long as `is_enough` accepts the rest (after Zeller's delta debugging).
fn minimize<T: Clone>(mut items: Vec<T>, mut is_enough: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let mut chunk = items.len();
    while chunk > 0 {
        let mut at = 0;
        while at < items.len() {
            let end = (at + chunk).min(items.len());
            let fewer: Vec<T> = items[..at].iter().chain(&items[end..]).cloned().collect();
            if is_enough(&fewer) {
                items = fewer;
            } else {
                at = end;
            }
        }
        chunk /= 2;
    }
    items
}

fn change_crash_point(scheduled: &mut ScheduledFault, change: fn(CrashPoint) -> CrashPoint) {
    if let Fault::Crash { point, .. } = &mut scheduled.fault {
        *point = change(*point);
    }
}

#[cfg(test)]
mod tests {
    use super::minimize;

    #[test]
    fn minimizing_keeps_only_the_necessary_items() {
        let mut tries = 0;
        let left = minimize((0..100).collect(), |items: &[u32]| {
            tries += 1;
            items.contains(&17) && items.contains(&60)
        });
        assert_eq!(left, [17, 60]);
        assert!(tries < 60, "{tries} tries");
    }
}
