//! The log of a running node, and the thread that syncs it.
//!
//! A slow disk is synced by that thread, so reads, heartbeats and commits go on meanwhile. A fast
//! disk is synced by the event loop itself, because waking a thread twice would cost more than the
//! wait. The simulator covers both: its syncs take any time, and events arrive during them.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::log::{Log, LogError};
use crate::status::Status;

/// The mean duration of a sync from which a disk counts as slow. On a faster one, waking a
/// thread costs more than the wait.
const SLOW_SYNC: Duration = Duration::from_millis(1);

/// The duration of a sync after which the event loop waits for it: two heartbeats. This bounds the
/// frames in memory. A leader with a hung disk also falls silent, so the others elect another one.
const MAX_UNATTENDED: Duration = Duration::from_millis(100);

/// The log after a sync, with the time that it took.
type Synced = Result<(Box<Log>, Duration), LogError>;

/// The log, which is either here or with the thread.
#[derive(Debug)]
pub struct Disk {
    state: State,
    /// The size of the log at the last sync, in bytes.
    size: u64,
    mean_sync: Duration,
    status: Arc<Status>,
    logs: Option<Sender<Box<Log>>>,
    results: Receiver<Synced>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug)]
enum State {
    Idle(Box<Log>),
    /// This many frames are being synced. The payloads of later ones wait.
    Syncing {
        frames: usize,
        since: Instant,
        later: Vec<Vec<u8>>,
    },
}

impl Disk {
    /// Starts the thread. It calls `wake` after each sync.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn start(
        log: Log,
        status: Arc<Status>,
        wake: impl Fn() + Send + 'static,
    ) -> io::Result<Disk> {
        let ((logs, queue), (sender, results)) = (mpsc::channel(), mpsc::channel());
        let shared = status.clone();
        let work = move || {
            for log in queue {
                _ = sender.send(sync(log, &shared)); // The node may be stopping.
                wake();
            }
        };
        let thread = Some(thread::Builder::new().name("sync".into()).spawn(work)?);
        let (size, state) = (log.size(), State::Idle(Box::new(log)));
        Ok(Disk {
            state,
            size,
            mean_sync: Duration::ZERO,
            status,
            logs: Some(logs),
            results,
            thread,
        })
    }

    /// Returns the log, unless it is being synced.
    pub fn log(&self) -> Option<&Log> {
        if let State::Idle(log) = &self.state { Some(log) } else { None }
    }

    /// Returns [`Log::size`] as of the last sync.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Appends a frame as [`Log::append`] does.
    pub fn append(&mut self, encode: impl FnOnce(&mut Vec<u8>)) -> Result<(), LogError> {
        match &mut self.state {
            State::Idle(log) => _ = log.append(encode)?,
            State::Syncing { later, .. } => encode(later.push_mut(Vec::new())),
        }
        Ok(())
    }

    /// Works towards making the `pending` frames durable, and returns how many have become so. With
    /// `must_wait`, that is at least one.
    ///
    /// # Errors
    /// Fails if the disk does. The node must stop then.
    pub fn advance(&mut self, pending: usize, must_wait: bool) -> Result<usize, LogError> {
        let begun = State::Syncing { frames: pending, since: Instant::now(), later: Vec::new() };
        match std::mem::replace(&mut self.state, begun) {
            State::Idle(log) if must_wait || self.mean_sync < SLOW_SYNC => {
                self.finish(sync(log, &self.status), Vec::new()).map(|()| pending)
            }
            State::Idle(log) => {
                let sent = self.logs.as_ref().and_then(|logs| logs.send(log).ok());
                sent.map(|()| 0).ok_or(LogError::Poisoned)
            }
            State::Syncing { frames, since, later } => {
                let result = match must_wait || since.elapsed() > MAX_UNATTENDED {
                    true => self.results.recv().map_err(TryRecvError::from),
                    false => self.results.try_recv(),
                };
                if let Err(TryRecvError::Empty) = result {
                    self.state = State::Syncing { frames, since, later };
                    return Ok(0);
                }
                self.finish(result.unwrap_or(Err(LogError::Poisoned)), later).map(|()| frames)
            }
        }
    }

    fn finish(&mut self, synced: Synced, later: Vec<Vec<u8>>) -> Result<(), LogError> {
        let (log, took) = synced?;
        // A rare long sync, such as one at the end of a segment, does not make a disk slow.
        self.mean_sync = (self.mean_sync * 15 + took.min(2 * SLOW_SYNC)) / 16;
        (self.size, self.state) = (log.size(), State::Idle(log));
        later.iter().try_for_each(|payload| self.append(|buffer| buffer.extend(payload)))
    }
}

fn sync(mut log: Box<Log>, status: &Status) -> Synced {
    let begin = Instant::now();
    status.set_syncing(Some(begin));
    log.write().and_then(|()| log.sync())?;
    status.set_syncing(None);
    let took = begin.elapsed();
    status.syncs.add(took);
    Ok((log, took))
}

impl Drop for Disk {
    fn drop(&mut self) {
        // The log must be closed before the folder is opened again.
        self.logs = None;
        _ = self.thread.take().map(JoinHandle::join);
    }
}
