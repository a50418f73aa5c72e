//! The simulated jobs, and the file system that all nodes share.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::names::{AttemptId, JobId};
use crate::publication::{Folders, Place};

/// The number of words in a split.
pub const WORDS_PER_SPLIT: u32 = 3;

/// A job that counts words.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Shape {
    pub maps: u8,
    pub reduces: u8,
    /// The first attempts of its first map fail: this many of them.
    pub failures: u8,
}

/// Words with their counts.
pub type Counts = BTreeMap<char, u32>;

/// A file of output. Programs need not be deterministic, so each attempt signs its own.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Content {
    pub counts: Counts,
    /// The splits in the order in which their values have reached the program.
    pub splits: Vec<u32>,
    pub signature: u32,
}

/// One partition of the output of a map.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Run {
    pub split: u32,
    pub counts: Counts,
    pub is_damaged: bool,
}

/// The parts in a folder.
pub type Parts = BTreeMap<u32, Content>;

/// The files of one job.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Files {
    pub shape: Shape,
    /// The files of attempts in the staging folder, if that exists.
    pub attempts: Option<BTreeMap<AttemptId, Content>>,
    pub staged: Option<Parts>,
    pub output: Option<Parts>,
    /// Whether somebody else has created something under the name of the output.
    pub is_occupied: bool,
    /// Whether a call has failed with an error that counts against its task.
    pub has_failed: bool,
}

/// The files of all jobs.
pub type FileSystem = BTreeMap<JobId, Files>;

impl Shape {
    pub fn plan(self) -> Bytes {
        vec![self.maps, self.reduces, self.failures].into()
    }

    pub fn from_plan(plan: &[u8]) -> Shape {
        Shape { maps: plan[0], reduces: plan[1], failures: plan[2] }
    }

    /// Returns the counts of some splits, in one partition or in all.
    pub fn count(self, splits: impl Iterator<Item = u32>, partition: Option<u32>) -> Counts {
        let words =
            splits.flat_map(|split| (0..WORDS_PER_SPLIT).map(move |at| (split + at * at) % 4));
        let is_wanted =
            |word: &u32| partition.is_none_or(|it| word % u32::from(self.reduces) == it);
        let mut counts = Counts::new();
        for word in words.filter(is_wanted) {
            *counts.entry(char::from(b'a' + word as u8)).or_default() += 1;
        }
        counts
    }

    /// Returns the parts of a sequential run, each with the order of its splits.
    pub fn reference(self) -> Vec<(Counts, Vec<u32>)> {
        let maps = 0..u32::from(self.maps);
        let reduce = |part| (self.count(maps.clone(), Some(part)), maps.clone().collect());
        match self.reduces {
            0 => maps.clone().map(|map| (self.count(map..=map, None), vec![map])).collect(),
            parts => (0..parts.into()).map(reduce).collect(),
        }
    }
}

impl Content {
    /// Returns what the reducer makes of these runs.
    pub fn reduce(runs: impl Iterator<Item = Run>, signature: u32) -> Content {
        let mut content = Content { counts: Counts::new(), splits: Vec::new(), signature };
        for run in runs {
            content.splits.push(run.split);
            for (word, count) in run.counts {
                *content.counts.entry(word).or_default() += count;
            }
        }
        content
    }
}

impl Files {
    /// Returns the folders that a client creates before it submits a job.
    pub fn new(shape: Shape) -> Files {
        Files {
            shape,
            attempts: Some(BTreeMap::new()),
            staged: Some(Parts::new()),
            output: None,
            is_occupied: false,
            has_failed: false,
        }
    }

    fn places(&self) -> BTreeSet<Place> {
        let attempts = self.attempts.iter().flatten().map(|(id, _)| Place::Attempt(*id));
        let parts = self.staged.iter().flatten().map(|(index, _)| Place::Part(*index));
        let staged = self.staged.is_some().then_some(Place::Staged);
        let output = (self.output.is_some() || self.is_occupied).then_some(Place::Output);
        attempts.chain(parts).chain(staged).chain(output).collect()
    }
}

impl Folders for Files {
    type Error = Infallible;

    fn rename(&mut self, from: Place, to: Place) -> Result<bool, Infallible> {
        if !self.exists(from)? || self.exists(to)? {
            return Ok(false);
        }
        match (from, to, &mut self.attempts, &mut self.staged) {
            (Place::Attempt(id), Place::Part(index), Some(attempts), Some(staged)) => {
                staged.extend(attempts.remove(&id).map(|content| (index, content)));
            }
            (Place::Staged, Place::Output, _, staged) => self.output = staged.take(),
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn exists(&mut self, place: Place) -> Result<bool, Infallible> {
        Ok(self.places().contains(&place))
    }

    fn has_own_output(&mut self) -> Result<bool, Infallible> {
        Ok(self.output.is_some())
    }
}

impl Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = Vec::from_iter(self.counts.iter().map(|(word, n)| format!("{word}={n}")));
        write!(f, "[{}]#{}", counts.join(" "), self.signature)
    }
}
