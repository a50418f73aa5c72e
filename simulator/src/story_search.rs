//! Turns a failing run into a short story.
//!
//! A plan fixes times, so its run includes every timer that fires and every message that arrives
//! meanwhile. A story has no times: removing a step delays its effect, possibly forever, and the
//! rest goes on without it. In the end, only the events that matter remain.
//!
//! Delaying a step forever is legal only in asynchronous models. In a synchronous model such a
//! story would prove nothing, so there is none. Nor is there one for runs with Byzantine nodes or
//! corrupted messages, because those messages do not come from the protocol.
//!
//! The story cannot reproduce Byzantine nodes, lost disks, drifting clocks, random choices at a
//! node's first start, or the requests of etcd's clients. The story of a liveness failure is saved
//! only if it has at most 20,000 steps.

use std::time::Instant;

use crate::story::{self, Packet, Stage, Step, StepError, StoryHeader};
use crate::{AnySubject, Failures, Violation};
use model::NodeId;

use crate::plan::Plan;
use crate::workload::{HistoryVerdict, Probes};

/// The number of requests after healing that a story may name. Nine nodes receive twenty rounds in
/// each of five settling spans, which makes 900.
const PROBES_NAMED: u64 = 1_000;

/// A story that shows the violation of a run.
pub(crate) struct FoundStory {
    /// The text of the story, ready to be replayed.
    pub(crate) text: String,
    /// The number of steps that are events.
    pub(crate) events: u64,
    /// The number of stories that the search tried.
    pub(crate) runs: u64,
}

/// Counts the steps that are events: requests, deliveries, timers and faults. Flushes and syncs,
/// which a node does by itself, do not count.
pub(crate) fn count_events(steps: &[Step]) -> u64 {
    let is_event = |step: &&Step| !matches!(step, Step::Flush { .. } | Step::Sync { .. });
    steps.iter().filter(is_event).count() as u64
}

/// The violation that a story must show, and the limits of the search for it.
pub(crate) struct StoryGoal<'a> {
    pub(crate) subject: &'a AnySubject,
    pub(crate) wanted: &'a Violation,
    /// The seed that found the violation. Shrinking may have replaced the seed of the plan.
    pub(crate) seed: u64,
    /// The failures that may occur in the model.
    pub(crate) failures: Failures,
    /// The maximum number of stories that are tried.
    pub(crate) runs_limit: u64,
    pub(crate) deadline: Instant,
}

/// One search for a short story.
struct Search<'t, 'a> {
    goal: &'t StoryGoal<'a>,
    /// Whether every node flushes after every step.
    auto_flush: bool,
    runs: u64,
}

impl StoryGoal<'_> {
    /// Returns the shortest story found that shows the violation of this plan's run, whose events
    /// are `steps`; `None` if there is none.
    pub(crate) fn find(&self, plan: &Plan, steps: &[Step]) -> Option<FoundStory> {
        let mut search = Search { goal: self, auto_flush: true, runs: 0 };
        let eager: Vec<Step> =
            steps.iter().filter(|step| !matches!(step, Step::Flush { .. })).cloned().collect();
        let mut story = search.attempt(&eager).or_else(|| {
            search.auto_flush = false;
            search.attempt(steps)
        })?;
        loop {
            let before = story.len();
            story = search.remove_steps(story);
            if story.len() == before {
                break;
            }
        }
        search.simplify_requests(&mut story);
        self.write(plan, &search, &story)
    }

    /// Returns the text of a story with these steps.
    pub(crate) fn text(&self, plan: &Plan, auto_flush: bool, story: &[Step]) -> String {
        let (subject, nodes) = (self.subject.name().to_string(), self.subject.nodes());
        let header = StoryHeader { subject, nodes, auto_flush, variant: Vec::new() };
        let comment = format!("Found by seed {}: {}", self.seed, self.wanted);
        let mut text = story::text(&header, &comment, story);
        let drawn = self.drawn_requests(plan, story);
        if !drawn.is_empty() {
            let end = text.find("\nnodes ").map_or(0, |at| at + 1);
            let end = text[end..].find('\n').map_or(text.len(), |length| end + length + 1);
            let counts: Vec<String> = drawn.iter().map(u64::to_string).collect();
            text.insert_str(end, &format!("draw {} {}\n", plan.seed, counts.join(" ")));
        }
        text
    }

    /// Returns the story as text, if replaying the text shows the same violation.
    fn write(&self, plan: &Plan, search: &Search<'_, '_>, story: &[Step]) -> Option<FoundStory> {
        let mut text = self.text(plan, search.auto_flush, story);
        let (stage, _) = story::perform(self.subject, &text).ok()?;
        if !self.shows(&stage) {
            return None;
        }
        // The shorter run may violate the same property with other values.
        if let Some(shown) = stage.violation() {
            text = text.replacen(&self.wanted.to_string(), &shown.to_string(), 1);
        }
        Some(FoundStory { text, events: count_events(story), runs: search.runs })
    }

    /// Returns the numbers of the random requests that the story names, without those that the
    /// subject offers anyway.
    fn drawn_requests(&self, plan: &Plan, story: &[Step]) -> Vec<u64> {
        let mut drawn = Vec::new();
        for step in story {
            let Step::Request { node, request } = step else { continue };
            if self.subject.requests(*node).contains(request) {
                continue;
            }
            let draws_it = |count: &u64| {
                self.subject.request(plan.seed, *node, *count).as_ref() == Some(request)
            };
            let planned = plan.operations.iter().map(|operation| operation.count);
            let mut counts = planned.chain(Probes::FIRST..Probes::FIRST + PROBES_NAMED);
            drawn.extend(counts.find(draws_it).filter(|count| !drawn.contains(count)));
        }
        drawn
    }

    /// Returns whether the stage shows the wanted violation.
    fn shows(&self, stage: &Stage<'_>) -> bool {
        match (stage.violation(), self.wanted) {
            (Some(violation), wanted) => violation.is_like(wanted),
            // Clients check their history at the end.
            (None, Violation::Safety(_)) => {
                let verdict = self.subject.workload().check_history(stage.interface());
                matches!(verdict, HistoryVerdict::Violated(_))
            }
            (None, _) => false,
        }
    }
}

impl Search<'_, '_> {
    fn is_spent(&self) -> bool {
        self.runs >= self.goal.runs_limit || Instant::now() >= self.goal.deadline
    }

    /// Performs those steps that are possible; returns them if they show the wanted violation.
    fn attempt(&mut self, steps: &[Step]) -> Option<Vec<Step>> {
        if self.is_spent() {
            return None;
        }
        self.runs += 1;
        let mut stage = Stage::silent(self.goal.subject, self.auto_flush).ok()?;
        let mut taken = Vec::with_capacity(steps.len());
        for step in steps {
            // A step takes longer the more messages are in flight, so one long story can outlast
            // the whole search.
            if Instant::now() >= self.goal.deadline {
                return None;
            }
            for step in self.possible_steps(&stage, step) {
                match stage.apply(&step) {
                    Ok(_) => taken.push(step),
                    Err(StepError::Impossible(_)) => {}
                    Err(StepError::Violation(_)) => {
                        taken.push(step);
                        return self.goal.shows(&stage).then_some(taken);
                    }
                }
            }
        }
        self.goal.shows(&stage).then_some(taken)
    }

    /// Returns the step in the form in which it is possible now. Message contents may differ after
    /// an earlier step was removed, so a message or timer of the same name is enough. Returns no
    /// steps if there is none, or if the model rules the step out.
    fn possible_steps(&self, stage: &Stage<'_>, step: &Step) -> Vec<Step> {
        let failures = &self.goal.failures;
        match step {
            Step::Deliver { from, to, message } => {
                let all = stage.packets().iter();
                let on_link: Vec<&Packet> =
                    all.filter(|packet| (packet.from, packet.to) == (*from, *to)).collect();
                let text = message.to_string();
                let same = on_link.iter().position(|packet| packet.message == *message);
                let same_name =
                    || on_link.iter().position(|p| have_same_name(&p.message.to_string(), &text));
                let Some(index) = same.or_else(same_name) else { return Vec::new() };
                let overtaken = if failures.reordering { &[] } else { &on_link[..index] };
                if !overtaken.is_empty() && !failures.loss {
                    return Vec::new();
                }
                let of = |packet: &&Packet| packet.message.clone();
                let (from, to) = (*from, *to);
                let lost = overtaken.iter().map(|p| Step::Drop { from, to, message: of(p) });
                let delivery = Step::Deliver { from, to, message: of(&on_link[index]) };
                lost.chain([delivery]).collect()
            }
            Step::Fire { node, timer } => {
                let text = timer.to_string();
                let same = stage.timers(*node).find(|armed| *armed == timer);
                let same_name =
                    || stage.timers(*node).find(|a| have_same_name(&a.to_string(), &text));
                let armed = same.or_else(same_name).cloned();
                armed.map(|timer| Step::Fire { node: *node, timer }).into_iter().collect()
            }
            Step::Crash { .. } => {
                let nodes = NodeId::first(self.goal.subject.nodes());
                let down = nodes.filter(|node| !stage.is_up(*node)).count();
                if down < failures.crashes { vec![step.clone()] } else { Vec::new() }
            }
            _ => vec![step.clone()],
        }
    }

    /// Removes as many steps as possible, in chunks of halves, quarters and so on down to single
    /// steps. Steps that become impossible without a removed one are removed with it.
    fn remove_steps(&mut self, mut story: Vec<Step>) -> Vec<Step> {
        let mut chunk = story.len().div_ceil(2);
        while chunk > 0 {
            let mut at = 0;
            while at < story.len() && !self.is_spent() {
                let end = (at + chunk).min(story.len());
                let fewer: Vec<Step> = story[..at].iter().chain(&story[end..]).cloned().collect();
                match self.attempt(&fewer) {
                    Some(shorter) => story = shorter,
                    None => at = end,
                }
            }
            chunk /= 2;
        }
        story
    }

    /// Replaces random requests by requests that the subject offers, which are easier to read.
    fn simplify_requests(&mut self, story: &mut Vec<Step>) {
        for index in 0..story.len() {
            if self.is_spent() {
                return;
            }
            let Some(Step::Request { node, request }) = story.get(index) else { continue };
            let offered = self.goal.subject.requests(*node);
            if offered.contains(request) {
                continue;
            }
            let node = *node;
            for request in offered {
                let mut simpler = story.clone();
                simpler[index] = Step::Request { node, request };
                if let Some(shorter) = self.attempt(&simpler)
                    && shorter.len() <= story.len()
                {
                    *story = shorter;
                    break;
                }
            }
        }
    }
}

/// Returns whether two messages or two timers have the same name.
pub(crate) fn have_same_name(first: &str, second: &str) -> bool {
    let name = |text: &str| text.split([' ', '(']).next().map(str::to_string);
    name(first) == name(second)
}
