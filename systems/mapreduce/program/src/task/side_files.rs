//! The *side files* that programs leave in `mapreduce_task_output_dir`, and that join the output.
//!
//! That folder is on the worker. An attempt whose programs have succeeded copies it into the
//! staging folder, before it reports. The publisher moves the copies of the attempts that it
//! publishes into the staged folder, before their parts. It does not know which maps of a job with
//! reduces have committed, so the first complete copy of each counts.
//!
//! The publisher only renames, and replaces nothing. So it can crash, or run beside another one.

use std::collections::BTreeSet;
use std::io;

use mapreduce::names::{AttemptId, Stage};
use mapreduce::publication::Place;

use super::context::{Context, LocalJob};
use super::shipped::copy_file;
use super::tracker::Tracker;
use crate::plan::{MARKER, Plan};
use crate::storage::{Entry, Location, if_present};

/// The maximum number of files and folders of one attempt. The publisher may move each on its own.
const MAX_ENTRIES: usize = 10_000;

/// The ending of the copy that counts for a map of a job with reduces.
const CHOSEN: &str = ".chosen";

/// Copies the side files of an attempt into the staging folder, if it has some.
pub fn stage(context: &Context<'_>) -> io::Result<()> {
    let Context { job, plan, id, .. } = *context;
    let storage = &job.storage;
    let source = Location { is_in_gfs: false, path: context.side_folder().display().to_string() };
    let names = if_present(storage.list(&source))?.unwrap_or_default();
    if names.is_empty() {
        return Ok(());
    }
    if let Some(name) = names.iter().find(|name| is_reserved(plan, name)) {
        let why =
            format!("{name} in mapreduce_task_output_dir is a name that the job needs itself");
        return Err(io::Error::other(why));
    }
    let target = copy_of(plan, id);
    let copied = copy(context, &source, &target, &mut 0);
    // A late attempt has created the staging folder again.
    if storage.entry(&plan.locate(Place::Staged))?.is_none() {
        return storage.remove(&plan.staging);
    }
    copied?;
    if id.task.stage == Stage::Map && plan.reduces > 0 {
        storage.rename(&target, &plan.staging.join(format_args!("{}{CHOSEN}", id.task)))?;
        storage.sync_folder(&plan.staging)?;
    }
    Ok(())
}

/// Moves the side files into the staged folder. Returns a path that two tasks have, if one exists.
pub fn gather(
    job: &LocalJob,
    parts: &[AttemptId],
    tracker: &Tracker,
) -> io::Result<Option<String>> {
    let plan = &job.plan;
    let committed = BTreeSet::from_iter(parts.iter().map(|part| copy_of(plan, *part)));
    let staged = plan.locate(Place::Staged);
    for name in if_present(job.storage.list(&plan.staging))?.unwrap_or_default() {
        let folder = plan.staging.join(&name);
        if (name.ends_with(CHOSEN) || committed.contains(&folder))
            && let Some(taken) = merge(job, &folder, &staged, tracker)?
        {
            return Ok(Some(taken.path[staged.path.len() + 1..].into()));
        }
    }
    Ok(None)
}

fn copy_of(plan: &Plan, attempt: AttemptId) -> Location {
    plan.staging.join(format_args!("{}.files", plan.locate(Place::Attempt(attempt)).name()))
}

/// Returns whether a name is that of the marker or of a part.
fn is_reserved(plan: &Plan, name: &str) -> bool {
    let index = name.strip_prefix("part-").and_then(|rest| rest.split('.').next()?.parse().ok());
    name == MARKER || index.is_some_and(|index| plan.locate(Place::Part(index)).name() == name)
}

/// Copies a file or a tree, and counts its entries. It follows links.
fn copy(
    context: &Context<'_>,
    source: &Location,
    target: &Location,
    entries: &mut usize,
) -> io::Result<()> {
    let storage = &context.job.storage;
    match storage.entry(source)? {
        Some(Entry::File { length, .. }) => {
            let mut file = context.job.create_output(target)?;
            let advance = || context.tracker.advance();
            copy_file(source.name(), &mut storage.open(source, 0..length)?, &mut file, advance)?;
            file.close()
        }
        Some(Entry::Folder) => {
            let names = storage.list(source)?;
            *entries += names.len();
            if *entries > MAX_ENTRIES {
                let why = format!("mapreduce_task_output_dir has over {MAX_ENTRIES} entries");
                return Err(io::Error::other(why));
            }
            storage.create_folder(target)?;
            storage.hand_over(target, &context.plan.staging)?;
            for name in names {
                context.tracker.advance()?;
                copy(context, &source.join(&name), &target.join(&name), entries)?;
            }
            Ok(())
        }
        _ => Err(source.explain(io::Error::other("it is neither a file nor a directory"))),
    }
}

/// Moves the entries of a folder into another. Returns a place that has another file already.
fn merge(
    job: &LocalJob,
    source: &Location,
    target: &Location,
    tracker: &Tracker,
) -> io::Result<Option<Location>> {
    let storage = &job.storage;
    for name in if_present(storage.list(source))?.unwrap_or_default() {
        tracker.advance()?;
        let from = source.join(&name);
        let to = target.join(&name);
        if storage.rename(&from, &to)? {
            continue;
        }
        // The target comes first: if another publisher has moved the source there, that is gone.
        let taken = match (storage.entry(&to)?, storage.entry(&from)?) {
            (Some(Entry::Folder), Some(Entry::Folder)) => merge(job, &from, &to, tracker)?,
            (Some(_), Some(_)) => Some(to),
            // Another publisher was faster, or files were removed. The parts then tell which.
            _ => None,
        };
        if taken.is_some() {
            return Ok(taken);
        }
    }
    storage.sync_folder(target)?;
    Ok(None)
}
