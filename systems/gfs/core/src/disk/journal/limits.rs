//! The limits of a journal, and the jobs that it takes.

use crate::disk::Job;

/// The limits of a journal.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct JournalLimits {
    /// The size of its file in bytes.
    pub size: u64,
    /// The most bytes that a small job writes.
    pub small: usize,
    /// The number of files that wait for a sync. The program keeps them open.
    pub files: usize,
    /// The number of those that one step of a checkpoint syncs.
    pub step: usize,
    /// The ticks without a record after which it begins a checkpoint.
    pub idle: u32,
}

impl Default for JournalLimits {
    /// A thousand writes of 4 KiB share a checkpoint, which syncs at most 64 files. Writing
    /// 128 KiB a second time takes about as long as the sync that it saves.
    fn default() -> JournalLimits {
        JournalLimits { size: 4 << 20, small: 128 << 10, files: 64, step: 8, idle: 3 }
    }
}

/// The way in which a job must run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Lane {
    /// It goes to [`run`](super::Journal::run).
    Journal,
    /// It tries [`Job::run_beside`]. If that finds damage, it goes to the journal, because a
    /// checkpoint may have written the header meanwhile.
    Read,
    /// It needs [`release`](super::Journal::release), and then runs beside the journal.
    Large,
    /// It concerns no replica.
    Other,
}

impl JournalLimits {
    /// Returns the way in which a job must run.
    pub fn lane(&self, job: &Job) -> Lane {
        match job {
            Job::Checked { job, .. } => self.lane(job),
            Job::List
            | Job::Create { replaces: None, original: None, .. }
            | Job::CreateWith { replaces: None, original: None, .. } => Lane::Journal,
            Job::Write { writes, .. }
                if writes.iter().map(|(_, data)| data.len()).sum::<usize>() <= self.small =>
            {
                Lane::Journal
            }
            Job::Read { .. } | Job::Inspect { .. } => Lane::Read,
            Job::Measure
            | Job::SaveScrub(_)
            | Job::LoadScrub
            | Job::Receive { .. }
            | Job::Remove { version: None, .. } => Lane::Other,
            _ => Lane::Large,
        }
    }
}
