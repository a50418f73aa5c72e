//! What a system provides for continuous backups: a base, the changes after it, and their replay.

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::Duration;

use archive::{Change, Mark, Moment};

use super::summary::Summary;

/// A running cluster, as a continuous backup reads it. It tries all its endpoints before it fails.
///
/// One thread saves bases while another reads changes. Neither prints anything.
pub trait Feed: Send + Sync {
    /// Returns the [`Mark::history`] that a base would have now. It names the cluster.
    ///
    /// # Errors
    /// Fails if no endpoint answers.
    fn history(&self) -> io::Result<u64>;

    /// Writes the whole state into an empty file, and names its contents: "7 keys".
    ///
    /// It passes the state's mark to `began` as early as it can, because the changes after it are
    /// read from then on. If it begins again at another endpoint, the last mark counts.
    ///
    /// # Errors
    /// Fails if no endpoint delivers the state.
    fn save_base(&self, file: &File, began: &mut dyn FnMut(Mark)) -> io::Result<Summary>;

    /// Passes the changes after a mark to `take`, each exactly once, and returns a later mark of
    /// the same history. It covers exactly those changes, and unless the cluster has many more, its
    /// time is about the present. No change has a time before `after` or behind the result.
    ///
    /// # Errors
    /// After a failure, the caller discards what it has taken.
    fn read_changes(
        &self,
        after: Mark,
        take: &mut dyn FnMut(Change) -> io::Result<()>,
    ) -> Result<Mark, FeedError>;

    /// Returns the pause between two reads of changes.
    fn interval(&self) -> Duration;
}

/// The reason why a feed has no changes.
#[derive(Debug)]
pub enum FeedError {
    /// The cluster has discarded them, or has another history. Only a new base helps.
    Gap(String),
    /// A further attempt may succeed.
    Failed(io::Error),
}

/// A base with later changes, from which a system makes an ordinary backup.
pub struct Recording<'a> {
    /// The file that [`Feed::save_base`] has written.
    pub base: &'a File,
    /// Exactly the changes after the base up to `at`, in the order in which a feed has passed them.
    pub changes: &'a mut dyn Iterator<Item = io::Result<Change>>,
    /// The moment of the result.
    pub at: Moment,
}

/// Writes a new file with the state of a recording, in the format that `restore` reads.
pub type Replay = fn(Recording<'_>, &Path) -> io::Result<()>;

impl<'a> Recording<'a> {
    /// Returns a recording.
    pub fn new(
        base: &'a File,
        changes: &'a mut dyn Iterator<Item = io::Result<Change>>,
        at: Moment,
    ) -> Recording<'a> {
        Recording { base, changes, at }
    }
}

impl From<io::Error> for FeedError {
    fn from(error: io::Error) -> FeedError {
        FeedError::Failed(error)
    }
}
