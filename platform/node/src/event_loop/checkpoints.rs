//! Checkpoints of a running node, written by a thread of their own.

use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use std::{io, mem};

use crate::log::{LogError, SEGMENT};

/// The number of bytes that a checkpoint must free, at least. With the checkpoint, the segment in
/// use and the one that is prepared, the folder of a small store stays below 64 MiB.
const MIN_FREED: u64 = 16 << 20;

/// The log may be replaced once it has a quarter of the checkpoint's size, because a restart reads
/// a checkpoint several times as fast as it replays a log.
const EARLY_DIVISOR: u64 = 4;

/// The pause before such an early checkpoint, as a multiple of the duration of the last one. Early
/// checkpoints thus occupy the disk for at most a third of the time.
const EARLY_PAUSE: u32 = 2;

/// The pause after a checkpoint that has lacked space or a file descriptor.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// On a full disk, a checkpoint is worth its writes if it frees a sixteenth of its size.
const FULL_DISK_DIVISOR: u64 = 16;

/// The niceness of the thread. On a busy core, it gets a tenth of the time of another thread.
const NICENESS: i32 = 10;

/// A task that writes a checkpoint.
pub type WriteCheckpoint = Box<dyn FnOnce() -> Result<(), LogError> + Send>;

/// The thread that writes checkpoints, one at a time.
#[derive(Debug)]
pub struct Checkpoints {
    tasks: Option<Sender<WriteCheckpoint>>,
    results: Receiver<Result<(), LogError>>,
    thread: Option<JoinHandle<()>>,
    writing_since: Option<Instant>,
    /// The time from which an early checkpoint is allowed.
    rested_at: Instant,
    /// The time of the next attempt, if the last one has lacked something.
    retry_at: Option<Instant>,
    /// The size of the log when the last checkpoint began.
    begun_at: u64,
    /// The size of the state in the last checkpoint.
    size: u64,
    /// See [`crate::Config::checkpoint_bytes`].
    min_growth: u64,
}

impl Checkpoints {
    /// Starts the thread. `size` is that of the state in the last checkpoint, in bytes.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn start(size: u64, min_growth: u64) -> io::Result<Checkpoints> {
        let (tasks, queue) = mpsc::channel::<WriteCheckpoint>();
        let (sender, results) = mpsc::channel();
        let work = move || {
            // Elsewhere this would slow down the whole process. A failure only costs latency.
            if cfg!(target_os = "linux") {
                _ = rustix::process::nice(NICENESS);
            }
            // The task also holds the state, so dropping it happens on this thread, too.
            _ = queue.into_iter().try_for_each(|write| sender.send(write()).map_err(drop));
        };
        let thread = thread::Builder::new().name("checkpoints".into()).spawn(work)?;
        let (tasks, thread) = (Some(tasks), Some(thread));
        let (writing_since, rested_at) = (None, Instant::now());
        Ok(Checkpoints {
            tasks,
            results,
            thread,
            writing_since,
            rested_at,
            retry_at: None,
            begun_at: 0,
            size,
            min_growth,
        })
    }

    /// Returns whether a checkpoint is due. That is so when the log has grown by the size of the
    /// last one (or a part of it, after a pause), or when the state has shrunk so much that a
    /// checkpoint frees more than half of the folder.
    pub fn is_due(&self, log_size: u64, state_size: u64, now: Instant) -> bool {
        if let Some(retry_at) = self.retry_at {
            return now >= retry_at;
        }
        let growth = log_size - self.begun_at;
        let has_shrunk = self.size + growth >= 2 * state_size + MIN_FREED;
        let limit = if now >= self.rested_at { self.size / EARLY_DIVISOR } else { self.size };
        self.writing_since.is_none() && (growth >= limit.max(self.min_growth) || has_shrunk)
    }

    /// Returns whether a checkpoint may give a full disk room. The log of a node that refuses
    /// writes would never grow until one is due. The size of an earlier run's one is not known.
    pub(super) fn may_make_room(&self, log_size: u64, state_size: u64, now: Instant) -> bool {
        if self.writing_since.is_some() || now < self.retry_at.unwrap_or(self.rested_at) {
            return false;
        }
        let is_first = self.begun_at == 0 && log_size > 0;
        let freed = (self.size + log_size - self.begun_at).saturating_sub(state_size);
        is_first || freed >= (SEGMENT / 2).max(state_size / FULL_DISK_DIVISOR)
    }

    /// Begins to write a checkpoint.
    pub fn begin(&mut self, log_size: u64, state_size: u64, write: WriteCheckpoint) {
        let tasks = self.tasks.as_ref().expect("The thread runs until the node stops.");
        self.writing_since = tasks.send(write).ok().map(|()| Instant::now());
        (self.begun_at, self.size, self.retry_at) = (log_size, state_size, None);
    }

    /// Notices the end of a checkpoint.
    ///
    /// # Errors
    /// Fails if the disk failed while it was written. A lack of space or of descriptors is
    /// harmless, because the log still has everything.
    pub fn poll(&mut self) -> Result<(), LogError> {
        let Ok(result) = self.results.try_recv() else { return Ok(()) };
        let took = self.writing_since.take().map(|since| since.elapsed()).unwrap_or_default();
        self.rested_at = Instant::now() + EARLY_PAUSE * took;
        match result {
            Err(error) if error.is_disk_full() => {
                tracing::warn!(event = "no-space", "{error}. Free some space on the disk");
            }
            Err(error) if error.lacks_descriptors() => {
                tracing::warn!(event = "open-files", "{error}. Raise LimitNOFILE or ulimit -n");
            }
            result => return result,
        }
        self.retry_at = Some(self.rested_at + RETRY_PAUSE);
        Ok(())
    }
}

impl Drop for Checkpoints {
    fn drop(&mut self) {
        // The thread must not write to the folder after another process has opened it.
        self.tasks = None;
        let _ = mem::take(&mut self.thread).map(JoinHandle::join);
    }
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn a_full_disk_gets_a_checkpoint_after_fewer_deletes() {
        const SIZE: u64 = 1 << 30;
        let mut checkpoints = Checkpoints::start(SIZE, 100).expect("A thread can be started.");
        let now = Instant::now();
        assert!(checkpoints.may_make_room(1, SIZE, now));
        checkpoints.begun_at = 1;
        assert!(!checkpoints.may_make_room(1, SIZE, now));
        assert!(!checkpoints.is_due(2, SIZE / 10 * 9, now));
        assert!(checkpoints.may_make_room(2, SIZE / 10 * 9, now));
    }

    #[test]
    fn a_checkpoint_is_repeated_only_if_it_lacked_space_or_descriptors() {
        let mut checkpoints = Checkpoints::start(0, 100).expect("A thread can be started.");
        for (code, is_harmless) in [(Errno::NOSPC, true), (Errno::MFILE, true), (Errno::IO, false)]
        {
            let error = LogError::Io { action: "write", path: "file".into(), source: code.into() };
            checkpoints.begin(100, 0, Box::new(|| Err(error)));
            let mut result = Ok(());
            while checkpoints.writing_since.is_some() {
                result = checkpoints.poll();
            }
            assert_eq!(result.is_ok(), is_harmless);
            let is_due = |pause| checkpoints.is_due(100, 0, checkpoints.rested_at + pause);
            assert_eq!([Duration::ZERO, RETRY_PAUSE].map(is_due), [false, is_harmless]);
        }
    }
}
