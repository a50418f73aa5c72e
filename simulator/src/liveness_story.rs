//! Turns a run that makes no progress into a story.
//!
//! No step is removed, unlike in the story of any other violation: without its messages and timers,
//! a sound protocol would make no progress either. A story also cannot show that something never
//! happens. So it ends where progress stops, and its last comment describes the rest of the run.

use std::time::Duration;

use model::NodeId;
use monitors::InterfaceEvent;

use crate::any::AnyInterfaceEvent;
use crate::explain::Explanation;
use crate::plan::Plan;
use crate::story::{self, Stage, Step};
use crate::story_search::{FoundStory, StoryGoal, count_events, have_same_name};
use crate::timed::Notes;

/// The number of steps after the last change. They show what becomes of the last request.
const STEPS_AFTER_CHANGE: usize = 20;

/// The maximum number of steps. They make about a megabyte of text; a run without an end has a
/// hundred times as many.
const MAX_STEPS: usize = 20_000;

impl StoryGoal<'_> {
    /// Returns the story of this plan's run up to where progress stops, or `None` if a story cannot
    /// repeat the outputs of the run.
    pub(crate) fn transcribe(
        &self,
        plan: &Plan,
        notes: &Notes,
        explanation: &Explanation,
    ) -> Option<FoundStory> {
        let timeline = timeline(notes)?;
        // Most protocols read no clock, and their stories are half as long without `wait`.
        (1..).zip([false, true]).find_map(|(runs, has_waits)| {
            let steps = self.repeat(plan.seed, &timeline, has_waits)?;
            let mut text = self.text(plan, false, &steps);
            text.push_str("show\n# Progress stops here. At the end of the run:\n");
            text.extend(explanation.to_string().lines().map(|line| format!("# {line}\n")));
            let (stage, violation) = story::perform(self.subject, &text).ok()?;
            let is_same =
                |node| outputs(stage.interface(), node) == outputs(&notes.interface, node);
            (violation.is_none() && plan.core.iter().all(is_same)).then(|| FoundStory {
                text,
                events: count_events(&steps),
                runs,
            })
        })
    }

    /// Performs the steps of a run on a stage. Returns them with the random choices of the nodes.
    fn repeat(&self, seed: u64, timeline: &[(u64, &Step)], has_waits: bool) -> Option<Vec<Step>> {
        let mut stage = Stage::silent(self.subject, false).ok()?;
        stage.draw_choices(seed);
        let (mut steps, mut now) = (Vec::new(), 0);
        for &(at, step) in timeline {
            if has_waits && at > now {
                let wait = Step::Wait { span: Duration::from_nanos(at - now) };
                stage.apply(&wait).ok()?;
                steps.push(wait);
                now = at;
            }
            let step = with_message_in_flight(&stage, step.clone());
            stage.apply(&step).ok()?;
            steps.extend(stage.take_choices().into_iter().chain([step]));
        }
        Some(steps)
    }
}

/// Returns the steps and the losses of a run with their times, until shortly after the last change:
/// a request, an output, a sync, a crash or a restart. Returns `None` if there are too many.
fn timeline(notes: &Notes) -> Option<Vec<(u64, &Step)>> {
    let losses = notes.losses.iter().map(|(at, step)| (*at, step));
    let mut all: Vec<_> = notes.times.iter().copied().zip(&notes.steps).chain(losses).collect();
    all.sort_by_key(|(at, _)| *at);
    let last_at_interface = notes.interface.last().map_or(0, |(at, _)| *at);
    let last_change = all.iter().rposition(|(at, step)| {
        *at <= last_at_interface || matches!(step, Step::Sync { .. } | Step::Restart { .. })
    });
    all.truncate(last_change.map_or(0, |index| index + 1) + STEPS_AFTER_CHANGE);
    (all.len() <= MAX_STEPS).then_some(all)
}

/// Replaces the message of a step by the most similar one in flight. They differ if they contain a
/// time, or a number that a node has drawn at its first start.
fn with_message_in_flight(stage: &Stage<'_>, mut step: Step) -> Step {
    if let Step::Deliver { from, to, message }
    | Step::Drop { from, to, message }
    | Step::Duplicate { from, to, message } = &mut step
    {
        let on_link = stage.packets().iter().filter(|it| (it.from, it.to) == (*from, *to));
        let wanted = message.to_string();
        let similar = on_link
            .map(|packet| (&packet.message, packet.message.to_string()))
            .filter(|(_, text)| have_same_name(text, &wanted))
            .min_by_key(|(_, text)| *text != wanted);
        if let Some((similar, _)) = similar {
            message.clone_from(similar);
        }
    }
    step
}

/// Returns the outputs of a node since its last crash, the latest first. Earlier ones may differ,
/// because a story cannot crash a node between two of its messages to itself.
fn outputs(interface: &[(u64, AnyInterfaceEvent)], node: NodeId) -> Vec<String> {
    let events = interface.iter().rev().map(|(_, event)| event);
    events
        .filter(|event| event.node() == Some(node))
        .take_while(|event| !matches!(event, InterfaceEvent::Crash(_)))
        .filter(|event| matches!(event, InterfaceEvent::Indication(..)))
        .map(ToString::to_string)
        .collect()
}
