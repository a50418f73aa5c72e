//! Decides what happens to the files of one node's trees, and when.
//!
//! - The *owner* is the process that has the trees, their log and an [`Engine`].
//! - A *job* is work on files. The owner gives it to a thread, and its outcome to the engine.
//! - A *flush* writes a memtable and some files to one file. A *merge* takes all that it may.
//! - The node is *congested* while flushes are so far behind that writers must wait.
//! - A file is *suspect* after a read of it has failed, and *damaged* once a second read has.
//! - The *scrub* reads all files in the background, so that damage shows while other copies last.
//!
//! The engine has no tree and no log, because an owner's records also split, send and patch its
//! trees. So the owner names the trees in each call, and keeps four rules:
//! 1. It logs each seal before [`Engine::begin_flush`], and the result at [`Event::Flushed`].
//! 2. It [removes](Engine::remove) unused files only once all its earlier records are durable.
//! 3. It runs the jobs that [change files](Job::changes_files) one at a time, in their order.
//! 4. It gives no file the number of another, even after a crash.
//!
//! A crash then loses no version. **The engine never removes a file that a tree has, however it
//! fails to read it.** An error may pass, and the other blocks may be the last copies of their
//! versions. Only the owner knows whether another node can replace them.
//!
//! If a flush cannot write, its versions stay in memory and in the log, and it is repeated after a
//! pause. A full disk causes no congestion, because the deletions that free it must get through.

mod damage;
mod flushing;
mod job;
mod scrub;

use alloc::collections::btree_map::Entry;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};

use crate::table::{Block, Cache};
use crate::tree::{BlockId, Fetch, File, FileId, Flushed, Retention};
pub use damage::Repair;
use damage::Suspects;
use flushing::Flushing;
pub use flushing::{Input, Plan};
pub use job::{Job, Outcome, Read};
use scrub::Scrub;
pub use scrub::{OwnedPosition, Verification, Verified};

/// The short reads that may overtake a long one.
const MAX_OVERTAKING_READS: usize = 256;

/// The storage engine. `T` names a tree, `W` holds those who wait for a block, and `R` is a read of
/// the owner.
///
/// Invariant: once a job has removed the orphans, each file on the disk is in `files`, or
/// a job writes or removes it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Engine<T, W, R> {
    limits: Limits,
    now: u64,
    counts: Counts,
    /// The files that may exist, with their lengths.
    files: BTreeMap<FileId, u64>,
    /// The number of the owner's reads that need each file.
    readers: BTreeMap<FileId, usize>,
    /// The tick before which no file counts as unused, if the last removal has failed.
    retry_removal_at: Option<u64>,
    /// The tick from which it looks for orphans again, if that has failed.
    retry_orphans_at: Option<u64>,
    has_warned_of_orphans: bool,
    cache: Cache<FileId>,
    /// The first block of each unfinished fetch.
    awaited: BTreeMap<BlockId, W>,
    /// The jobs that no thread has taken.
    changes: VecDeque<Job<R>>,
    reads: VecDeque<Job<R>>,
    long_reads: VecDeque<Job<R>>,
    overtaking_reads: usize,
    flushing: Flushing<T>,
    suspects: Suspects,
    scrub: Scrub<T>,
}

/// The sizes of an engine in bytes, and its times in ticks. The owner sets each.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct Limits {
    /// The size of all memtables above which one is flushed.
    pub flush_bytes: u64,
    /// Their size above which merges wait.
    pub urgent_bytes: u64,
    /// Their size above which writers wait.
    pub congestion_bytes: u64,
    /// The capacity of the block cache.
    pub cache_bytes: u64,
    /// The size of a block before compression.
    pub block_bytes: usize,
    /// The output that a flush gathers before it writes, unless that is the usual 512 KiB.
    pub write_bytes: Option<usize>,
    /// The most files of similar size that join a memtable.
    pub similar_files: usize,
    /// The pause after a flush that cannot write, and after a removal that fails.
    pub flush_pause: u64,
    /// The bytes that the scrub reads in a tick.
    pub scrub_bytes: u64,
    /// The least time from the beginning of one scrub to that of the next.
    pub scrub_period: u64,
    /// The least time between two repairs of a file.
    pub min_repair_pause: u64,
    /// The most time between those.
    pub max_repair_pause: u64,
}

/// The work of an engine since its start.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Counts {
    /// The bytes of the files that it has written.
    pub flushed_bytes: u64,
    /// The blocks that it has fetched.
    pub fetched_blocks: u64,
    /// The bytes that the scrub has read.
    pub scrubbed_bytes: u64,
    /// The times that congestion has begun.
    pub stalls: u64,
}

/// A consequence of a job, which the owner handles.
pub enum Event<T, W, R: Read> {
    /// Files cannot be read, each for its own reason. The owner
    /// [suspects](Engine::suspect) those that a tree still has.
    Unreadable(BTreeMap<FileId, String>),
    /// The operator should read these sentences.
    Warning(String),
    /// A new file is durable.
    Flushed {
        /// The tree whose memtable it has.
        tree: T,
        /// The result for the owner's log.
        flushed: Flushed,
        /// The rule by which the flush has dropped versions, if it has merged all layers.
        retention: Option<Retention>,
    },
    /// A flush has failed. Its memtable stays sealed.
    FlushFailed {
        /// Its seal, if it is a merge that could not write. The owner should try that again.
        postponed_merge: Option<FileId>,
    },
    /// The fetch of a block has brought it and some later ones, or has failed for a reason.
    Fetched(BlockId, W, Result<Vec<(BlockId, Block)>, String>),
    /// A read has ended. It has no result if it has failed.
    Read(R, Option<R::Output>),
}

impl<T: Copy + Ord + Default, W: Default, R: Read> Engine<T, W, R> {
    /// Creates an engine without files.
    pub fn new(limits: Limits) -> Self {
        Engine {
            limits,
            now: 0,
            counts: Counts::default(),
            files: BTreeMap::new(),
            readers: BTreeMap::new(),
            retry_removal_at: None,
            retry_orphans_at: None,
            has_warned_of_orphans: false,
            cache: Cache::default(),
            awaited: BTreeMap::new(),
            changes: VecDeque::new(),
            reads: VecDeque::new(),
            long_reads: VecDeque::new(),
            overtaking_reads: 0,
            flushing: Flushing::default(),
            suspects: Suspects::default(),
            scrub: Scrub::default(),
        }
    }

    /// Takes the files of the recovered trees, and removes all others. The log must be durable.
    pub fn start<'a>(&mut self, files: impl Iterator<Item = &'a File>) {
        self.files.extend(files.map(|file| (file.id(), file.length())));
        self.remove_orphans();
    }

    fn remove_orphans(&mut self) {
        self.changes.push_back(Job::RemoveOrphans(self.files.keys().copied().collect()));
    }

    /// Lets a tick pass.
    pub fn tick(&mut self) {
        self.now += 1;
        self.scrub.debt = self.scrub.debt.saturating_sub(self.limits.scrub_bytes.max(1));
        // The file of a running flush would pass for an orphan.
        if self.retry_orphans_at.is_some_and(|it| self.now >= it) && self.flushing_tree().is_none()
        {
            self.retry_orphans_at = None;
            self.remove_orphans();
        }
    }

    /// Returns its work since its start.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Returns the length of each file.
    pub fn file_lengths(&self) -> impl ExactSizeIterator<Item = u64> {
        self.files.values().copied()
    }

    /// Returns the block cache.
    pub fn cache(&self) -> &Cache<FileId> {
        &self.cache
    }

    /// Fetches blocks into the cache, unless that has begun. Returns those who wait for them.
    pub fn fetch(&mut self, fetch: Fetch) -> &mut W {
        let entry = self.awaited.entry(fetch.first());
        if matches!(entry, Entry::Vacant(_)) {
            self.reads.push_back(Job::Fetch(fetch));
        }
        entry.or_default()
    }

    /// Begins a read. Its files stay until it has ended.
    pub fn read(&mut self, read: R) {
        for file in read.files() {
            *self.readers.entry(file.id()).or_default() += 1;
        }
        let queue = if read.is_long() { &mut self.long_reads } else { &mut self.reads };
        queue.push_back(Job::Read(read));
    }

    /// Returns the files that neither the owner nor a read needs, unless removals pause.
    pub fn unused_files(&self, used: impl Iterator<Item = FileId>) -> Vec<FileId> {
        if self.retry_removal_at.is_some_and(|tick| self.now < tick) {
            return Vec::new();
        }
        let used = BTreeSet::from_iter(used.chain(self.readers.keys().copied()));
        self.files.keys().copied().filter(|file| !used.contains(file)).collect()
    }

    /// Removes unused files. Those that stay are among the unused files again.
    pub fn remove(&mut self, files: Vec<FileId>) {
        let mut lengths = BTreeMap::new();
        for file in files {
            assert!(!self.readers.contains_key(&file), "No read begins in an unused file.");
            lengths.insert(file, self.files.remove(&file).unwrap_or(0));
            self.clear_suspicion(file);
        }
        self.cache.forget(lengths.keys().copied());
        self.changes.push_back(Job::Remove(lengths));
    }

    /// Returns the next job. One that only reads needs an idle thread.
    pub fn next_job(&mut self, has_idle_thread: bool) -> Option<Job<R>> {
        if !self.changes.is_empty() || !has_idle_thread {
            return self.changes.pop_front();
        }
        if self.reads.is_empty() || self.overtaking_reads >= MAX_OVERTAKING_READS {
            self.overtaking_reads = 0;
            return self.long_reads.pop_front();
        }
        self.overtaking_reads += usize::from(!self.long_reads.is_empty());
        self.reads.pop_front()
    }

    /// Takes the outcome of a job. The owner handles the events in their order.
    pub fn end_job(&mut self, job: Job<R>, outcome: Outcome<R::Output>) -> Vec<Event<T, W, R>> {
        match (job, outcome) {
            (Job::Flush(flush), outcome) => self.end_flush(&flush, outcome),
            (Job::Fetch(fetch), outcome) => self.end_fetch(fetch.first(), outcome),
            (Job::Read(read), outcome) => self.end_read(read, outcome),
            (Job::Reread(file, _), it) => self.end_reread(file, matches!(it, Outcome::Intact)),
            (Job::Remove(files), outcome) => self.end_removal(files, outcome),
            (Job::RemoveOrphans(_), Outcome::Missing(files)) => {
                let reasons = files.iter().map(|it| (*it, format!("the file {it} is missing")));
                vec![Event::Unreadable(reasons.collect())]
            }
            (Job::RemoveOrphans(_), outcome) => {
                self.retry_orphans_at = Some(self.now + self.limits.flush_pause);
                let has_warned = core::mem::replace(&mut self.has_warned_of_orphans, true);
                if has_warned { Vec::new() } else { vec![outcome.into_failure()] }
            }
        }
    }

    fn end_fetch(&mut self, first: BlockId, outcome: Outcome<R::Output>) -> Vec<Event<T, W, R>> {
        let (file, _) = first;
        let waiters = self.awaited.remove(&first).expect("A fetch ends once.");
        let Outcome::Fetched(blocks) = outcome else {
            let reason = outcome.reason();
            let unreadable = Event::Unreadable([(file, reason.clone())].into());
            return vec![unreadable, Event::Fetched(first, waiters, Err(reason))];
        };
        self.counts.fetched_blocks += blocks.len() as u64;
        if self.files.contains_key(&file) {
            for (id, block) in &blocks {
                self.cache.insert(*id, block.clone(), self.limits.cache_bytes);
            }
        }
        vec![Event::Fetched(first, waiters, Ok(blocks))]
    }

    fn end_read(&mut self, read: R, outcome: Outcome<R::Output>) -> Vec<Event<T, W, R>> {
        for file in read.files() {
            let count = self.readers.remove(&file.id()).expect("A read holds its files.");
            if count > 1 {
                self.readers.insert(file.id(), count - 1);
            }
        }
        match outcome {
            Outcome::Read(result) => vec![Event::Read(read, Some(result))],
            _ => vec![outcome.into_failure(), Event::Read(read, None)],
        }
    }

    fn end_removal(
        &mut self,
        mut lengths: BTreeMap<FileId, u64>,
        mut outcome: Outcome<R::Output>,
    ) -> Vec<Event<T, W, R>> {
        if let Outcome::NotRemoved(mut failures) = outcome {
            lengths.retain(|file, _| failures.contains_key(file));
            let Some((_, error)) = failures.pop_first() else {
                self.retry_removal_at = None;
                return Vec::new();
            };
            outcome = Outcome::Failed(error);
        }
        for (file, length) in lengths {
            // Of two removals of a file, only the first has its length.
            let known = self.files.entry(file).or_default();
            *known = length.max(*known);
        }
        let has_warned = self.retry_removal_at.is_some();
        self.retry_removal_at = Some(self.now + self.limits.flush_pause);
        if has_warned { Vec::new() } else { vec![outcome.into_failure()] }
    }
}

impl<O> Outcome<O> {
    fn into_failure<T, W, R: Read>(self) -> Event<T, W, R> {
        match &self {
            Outcome::Unreadable(why) => Event::Unreadable([(why.file, self.reason())].into()),
            _ => Event::Warning(format!("The data files cannot be used: {}.", self.reason())),
        }
    }

    fn reason(&self) -> String {
        match self {
            Outcome::Unreadable(why) => why.to_string(),
            Outcome::Failed(error) => describe(error),
            _ => unreachable!("A job has its own outcome, or fails."),
        }
    }
}

/// Returns the reason for a failure of the disk as a phrase.
pub fn describe(error: &files::Error) -> String {
    match error {
        files::Error::Missing => "the directory of the data files is missing".into(),
        files::Error::Full => "the disk is full".into(),
        files::Error::Failed(why) => why.clone(),
    }
}
