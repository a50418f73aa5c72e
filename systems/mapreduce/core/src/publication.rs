//! How the output of a job appears at once, although its publisher can crash at any step.
//!
//! The client creates a staging folder beside the output, with the *staged* folder in it, which
//! has only the marker of success. Each attempt writes a file of its own into the staging folder.
//! The publisher moves the committed ones into the staged folder, and renames that to the output.
//!
//! No attempt ever creates a folder. So the staged folder is missing only after the rename or the
//! clean-up, and an attempt that comes after either changes nothing. Every step can thus be
//! repeated, also by two publishers at the same time.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::Mutant;
use crate::names::AttemptId;

/// A file or folder of a job.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Place {
    /// The file that an attempt has written.
    Attempt(AttemptId),
    /// A part in the staged folder.
    Part(u32),
    /// The staged folder.
    Staged,
    /// The folder that the user has named.
    Output,
}

/// The file system, as one job sees it.
pub trait Folders {
    /// A failure of the file system.
    type Error;

    /// Renames atomically. Returns false if the source is missing or the target exists.
    ///
    /// # Errors
    /// Fails for any other reason. The rename may then have taken effect.
    fn rename(&mut self, from: Place, to: Place) -> Result<bool, Self::Error>;

    /// Returns whether something is at a place.
    ///
    /// # Errors
    /// Fails if that is unknown.
    fn exists(&mut self, place: Place) -> Result<bool, Self::Error>;

    /// Returns whether the output exists and is this job's staged folder, and not another job's.
    ///
    /// # Errors
    /// Fails if that is unknown.
    fn has_own_output(&mut self) -> Result<bool, Self::Error>;
}

/// The reason why an output cannot appear.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Obstacle {
    /// Somebody else has created the output.
    Occupied,
    /// Somebody else has removed files of the job.
    Removed,
}

/// One atomic call of [`Folders`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Call {
    /// Calls [`Folders::rename`].
    Rename(Place, Place),
    /// Calls [`Folders::exists`].
    Exists(Place),
    /// Calls [`Folders::has_own_output`].
    HasOwnOutput,
}

/// What the driver of a publisher does next. After an error, it ends the attempt.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// Calls the file system.
    Call(Call),
    /// Makes the names in the staged folder durable: after a power cut, an output that exists must
    /// have all its parts.
    SyncStaged,
    /// Makes the name of the output durable.
    SyncParent,
    /// Reports success.
    Published,
    /// Reports that the output cannot appear.
    Obstructed(Obstacle),
}

/// One attempt to publish. Other attempts can make calls between any two of its own.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Publisher {
    parts: Vec<AttemptId>,
    /// The number of renames that are known to have happened: those of the parts, and the last one.
    renamed: usize,
    step: Step,
    mutant: Option<Mutant>,
}

impl Call {
    /// Makes the call, and returns its answer.
    ///
    /// # Errors
    /// Fails if the file system does.
    pub fn execute<F: Folders>(self, folders: &mut F) -> Result<bool, F::Error> {
        match self {
            Call::Rename(from, to) => folders.rename(from, to),
            Call::Exists(place) => folders.exists(place),
            Call::HasOwnOutput => folders.has_own_output(),
        }
    }
}

impl Publisher {
    /// Begins to publish the files of these committed attempts.
    pub fn new(parts: Vec<AttemptId>, mutant: Option<Mutant>) -> Publisher {
        let mut publisher = Publisher { parts, renamed: 0, step: Step::SyncStaged, mutant };
        publisher.step = publisher.next_rename();
        publisher
    }

    /// Returns what to do next.
    pub fn step(&self) -> Step {
        self.step
    }

    /// Takes the answer of the present step. That of a sync is ignored.
    ///
    /// # Panics
    /// The publisher has ended.
    pub fn returned(&mut self, answer: bool) {
        let is_last = self.renamed == self.parts.len();
        self.step = match (self.step, answer) {
            (Step::SyncStaged, _) => Step::Call(Call::Rename(Place::Staged, Place::Output)),
            (Step::SyncParent, _) => Step::Published,
            (Step::Call(Call::Rename(_, Place::Output)), false)
                if self.mutant == Some(Mutant::AdoptsOutput) =>
            {
                Step::Call(Call::Exists(Place::Output))
            }
            (Step::Call(Call::Rename(_, Place::Output)), false) => {
                Step::Call(Call::Exists(Place::Staged))
            }
            // Only the committed attempt's file is ever moved to a part.
            (Step::Call(Call::Rename(_, part)), false) => Step::Call(Call::Exists(part)),
            (Step::Call(Call::Exists(Place::Staged)), true) => {
                Step::Obstructed(if is_last { Obstacle::Occupied } else { Obstacle::Removed })
            }
            (Step::Call(Call::Exists(Place::Staged)), false) => Step::Call(Call::HasOwnOutput),
            (Step::Call(Call::Exists(_)), false) => Step::Call(Call::Exists(Place::Staged)),
            (Step::Call(Call::HasOwnOutput), _)
                if !answer || self.mutant == Some(Mutant::ForgetsRename) =>
            {
                Step::Obstructed(Obstacle::Removed)
            }
            (Step::Call(_), _) => {
                self.renamed += 1;
                self.next_rename()
            }
            (Step::Published | Step::Obstructed(_), _) => panic!("The publisher has ended."),
        };
    }

    fn next_rename(&self) -> Step {
        match self.parts.get(self.renamed) {
            Some(&attempt) => {
                Step::Call(Call::Rename(Place::Attempt(attempt), Place::Part(attempt.task.index)))
            }
            None if self.renamed == self.parts.len() => Step::SyncStaged,
            None => Step::SyncParent,
        }
    }
}

/// Takes one of the steps from 0 to `parts.len()`: one rename of a [`Publisher`], without its
/// syncs. They must be taken in order.
///
/// # Errors
/// Fails if the file system does.
pub fn take_step<F: Folders>(
    folders: &mut F,
    parts: &[AttemptId],
    step: usize,
    mutant: Option<Mutant>,
) -> Result<Option<Obstacle>, F::Error> {
    let mut publisher = Publisher::new(parts.get(step).copied().into_iter().collect(), mutant);
    while publisher.renamed == 0 {
        match publisher.step() {
            Step::Call(call) => publisher.returned(call.execute(folders)?),
            Step::Obstructed(obstacle) => return Ok(Some(obstacle)),
            _ => publisher.returned(true),
        }
    }
    Ok(None)
}

impl Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Obstacle::Occupied => "something else has created the output while the job ran",
            Obstacle::Removed => "files of the job were removed from its staging directory",
        })
    }
}
