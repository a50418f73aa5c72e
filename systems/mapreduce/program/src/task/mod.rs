//! One attempt of a task, from its assignment to its report.

mod aggregate;
pub mod context;
mod input;
pub mod map;
mod output;
mod program;
mod reduce;
mod runs;
pub mod shipped;
pub mod shuffle;
mod side_files;
pub mod tracker;

use std::io;

use mapreduce::interface::{Report, Work};
use mapreduce::names::AttemptId;
use mapreduce::publication::{Folders, Place, Publisher, Step};
use spans::Span;

use crate::plan::MARKER;
use crate::storage::{Deletion, Entry, UNAVAILABLE};
use context::{Context, LocalJob};
use runs::LostMaps;
use shuffle::Peers;
use tracker::Tracker;

/// Runs an attempt to its end. It is sampled like a request.
pub fn run(job: &LocalJob, id: AttemptId, work: &Work, peers: &Peers, tracker: &Tracker) -> Report {
    let mut obstacle = None;
    let mut attempt = || match work {
        Work::Map(place) => {
            let splits = peers.dialer.token.open_split(&job.plan, id.task.index, place)?;
            let context = Context::new(job, id, &splits, tracker)?;
            map::run(&context, &splits)?;
            side_files::stage(&context)
        }
        Work::Reduce(sources) => {
            let context = Context::new(job, id, &[], tracker)?;
            reduce::run(&context, shuffle::fetch(&context, sources, peers)?)?;
            side_files::stage(&context)
        }
        Work::Publish(parts) => publish(job, parts, tracker).map(|found| obstacle = found),
        Work::Clean => clean_up(job),
    };
    let mut span = Span::server("task", None);
    span.rename(format_args!("{} task", id.task.stage));
    span.set("attempt", id.to_string().as_str());
    // The text of an error may quote records.
    let result = span.run(&mut attempt).inspect_err(|error| span.fail(error.kind()));
    match result.map_err(io::Error::downcast) {
        Ok(()) => match obstacle {
            None => Report::Done(tracker.counters()),
            Some(obstacle) => Report::Obstructed(format!("{}: {obstacle}", job.plan.output)),
        },
        Err(Ok(LostMaps(maps))) => Report::LacksMaps(maps),
        Err(Err(error)) if error.kind() == UNAVAILABLE => Report::Interrupted(error.to_string()),
        Err(Err(error)) => Report::Failed(tracker.describe(error)),
    }
}

/// Lets the output appear. Returns why it cannot, if it cannot.
fn publish(
    mut job: &LocalJob,
    parts: &[AttemptId],
    tracker: &Tracker,
) -> io::Result<Option<String>> {
    if let Some(name) = side_files::gather(job, parts, tracker)? {
        return Ok(Some(format!("two tasks have written {name} in mapreduce_task_output_dir")));
    }
    let (plan, storage) = (&job.plan, &job.storage);
    let mut publisher = Publisher::new(wanted_parts(job, parts, tracker)?, None);
    loop {
        let answer = match publisher.step() {
            Step::Call(call) => tracker.advance().and_then(|()| call.execute(&mut job))?,
            Step::SyncStaged => storage.sync_folder(&plan.locate(Place::Staged)).map(|()| true)?,
            Step::SyncParent => storage.sync_folder(&plan.output.parent()).map(|()| true)?,
            Step::Published => return Ok(None),
            Step::Obstructed(obstacle) => return Ok(Some(obstacle.to_string())),
        };
        publisher.returned(answer);
    }
}

/// Returns the parts without those that a lazy output leaves out. Their files are never moved, so
/// all publishers agree until the clean-up. After that, no step of theirs has an effect.
fn wanted_parts(
    job: &LocalJob,
    parts: &[AttemptId],
    tracker: &Tracker,
) -> io::Result<Vec<AttemptId>> {
    if !job.plan.extras.output.is_lazy {
        return Ok(parts.into());
    }
    let mut wanted = Vec::new();
    for &part in parts {
        tracker.advance()?;
        let file = job.storage.entry(&job.plan.locate(Place::Attempt(part)))?;
        if !matches!(file, Some(Entry::File { length: 0, .. })) {
            wanted.push(part);
        }
    }
    Ok(wanted)
}

fn clean_up(mut job: &LocalJob) -> io::Result<()> {
    let cleaned = job.plan.clean_up(&job.storage);
    // Publishers need the marker, so it stays until the job has its verdict.
    if job.plan.extras.output.removes_marker && job.has_own_output()? {
        job.storage.delete(&job.plan.output.join(MARKER), Deletion::Final)?;
    }
    cleaned
}

impl Folders for &LocalJob {
    type Error = io::Error;

    fn rename(&mut self, from: Place, to: Place) -> io::Result<bool> {
        self.storage.rename(&self.plan.locate(from), &self.plan.locate(to))
    }

    fn exists(&mut self, place: Place) -> io::Result<bool> {
        Ok(self.storage.entry(&self.plan.locate(place))?.is_some())
    }

    fn has_own_output(&mut self) -> io::Result<bool> {
        Ok(self.storage.identity(&self.plan.output.join(MARKER))? == Some(self.plan.marker))
    }
}
