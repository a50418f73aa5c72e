//! The cache manager as the threads of a mount share it, and the calls that wait for the network.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, VecDeque};
use std::fmt::{self, Display};
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use coda::Venus;
use coda::interface::{Query, Reply};
use coda::object::{Blob, PIECE_BYTES};
use coda::venus::{Error, Goal, Invalidations, OpenMode};
use coda::version::Id;
use commands::print::{print_notice, visible};
use fuser::Notifier;
use net::Backoff;
use replica::Operation;

use super::disk::Disk;
use super::lock_state::LockState;
use super::nodes::Nodes;
use crate::remote::{BACKOFF, Remote, in_parallel, now};

/// The number of files that `status` lists as missed.
const MAX_MISSES: usize = 20;

/// The number of downloads for one call. A file may change again during each.
const MAX_DOWNLOADS: usize = 10;

/// The time for which a program's call waits for servers that fail.
const CALL_PATIENCE: Duration = Duration::from_secs(2);

/// A mounted client.
pub struct Client {
    shared: Mutex<Shared>,
    /// Signals every change of `shared` for which a thread may wait.
    news: Condvar,
    /// The disk, for one sync at a time.
    syncer: Mutex<Disk>,
    pub disk: Disk,
    pub remote: Remote,
    pub kernel: OnceLock<Notifier>,
    pub nodes: Nodes,
}

pub struct Shared {
    pub venus: Venus<Disk>,
    /// The reason why the last attempt at the servers has failed.
    pub outage: Option<Outage>,
    /// The number of attempts that have failed.
    pub failures: u64,
    /// The pauses during the current outage.
    pub backoff: Backoff,
    /// The number of pulls that have ended.
    pub pulls: u64,
    /// What the kernel has yet to forget, each with the version that has made it stale.
    pub stale: VecDeque<(u64, Invalidations)>,
    /// The version up to which the kernel has forgotten what other clients have changed.
    pub shown: u64,
    /// The number of threads that wait for the log to be sent.
    pub waiting: u32,
    /// The latest paths that programs could not open offline.
    pub misses: VecDeque<String>,
    pub locks: LockState,
    /// The objects in git repositories whose conflicts this process has resolved.
    pub resolved: BTreeSet<Id>,
    downloading: BTreeSet<Id>,
}

pub struct Outage {
    pub why: String,
    /// The time of its first failure.
    pub since: Instant,
    /// Whether the attempt took long. A program does not try again by itself then.
    pub is_slow: bool,
    /// Whether a download for a held pull has failed. A reply of the volume does not end that.
    pub is_of_download: bool,
}

/// The reason why a call that may need the servers has failed.
pub enum Failed {
    Local(Error),
    Offline(String),
}

impl Client {
    pub fn new(venus: Venus<Disk>, remote: Remote) -> Client {
        let (disk, shown) = (venus.files().clone(), venus.version());
        let (outage, failures, pulls, stale, waiting, misses, downloading) = Default::default();
        let shared = Shared {
            venus,
            outage,
            failures,
            backoff: BACKOFF,
            pulls,
            stale,
            shown,
            waiting,
            misses,
            locks: LockState::default(),
            resolved: BTreeSet::new(),
            downloading,
        };
        let (news, kernel) = Default::default();
        Client {
            shared: shared.into(),
            news,
            syncer: disk.clone().into(),
            disk,
            remote,
            kernel,
            nodes: Nodes::default(),
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().expect("A panic ends the process.")
    }

    pub fn notify(&self) {
        self.news.notify_all();
    }

    /// Waits for news, or for some time.
    pub fn wait<'a>(
        &self,
        shared: MutexGuard<'a, Shared>,
        time: Duration,
    ) -> MutexGuard<'a, Shared> {
        self.news.wait_timeout(shared, time).expect("A panic ends the process.").0
    }

    /// Calls the cache manager, and wakes the other threads if they have work now.
    pub fn with<T>(&self, call: impl FnOnce(&mut Venus<Disk>) -> T) -> T {
        let mut shared = self.lock();
        let was_clean = shared.venus.is_clean();
        let result = call(&mut shared.venus);
        if let Some(changed) = shared.venus.take_invalidations() {
            let version = shared.venus.version();
            shared.stale.push_back((version, changed));
            self.notify();
        } else if was_clean && !shared.venus.is_clean() {
            self.notify();
        }
        result
    }

    /// Repeats a call about a file after it has provided the contents or the room that it lacks.
    pub fn insist<T>(
        &self,
        id: Id,
        call: impl Fn(&mut Venus<Disk>) -> Result<T, Error>,
    ) -> Result<T, Failed> {
        // The servers hold a streamed version only while it is open, and `truncate` has no handle.
        let has_opened = Cell::new(false);
        let result = self.provide(id, |venus| {
            let result = call(venus);
            if matches!(result, Err(Error::NotHeld | Error::NotFetched(_))) && !venus.is_open(id) {
                has_opened.set(venus.open(id, OpenMode::Read, now()).is_ok());
            }
            result
        });
        if has_opened.get() {
            self.with(|venus| venus.close(id, OpenMode::Read).map(|_| venus.forget_pages(id)))?;
        }
        result
    }

    fn provide<T>(
        &self,
        id: Id,
        call: impl Fn(&mut Venus<Disk>) -> Result<T, Error>,
    ) -> Result<T, Failed> {
        let file = self.with(|venus| venus.attributes(id)).map_or(id, |it| it.id);
        let (mut attempts, mut last_piece) = (0, None);
        while attempts < MAX_DOWNLOADS {
            attempts += 1;
            let provided = match self.with_room(&call) {
                Err(Error::NotCached(blob)) => self.download(file, blob, Goal::Opening),
                Err(Error::NotFetched(piece)) => {
                    // The first write to a plain blob needs each piece once, for its sum.
                    if last_piece < Some(piece.index) {
                        last_piece = Some(piece.index);
                        attempts = 0;
                    }
                    self.download(file, piece.blob, Goal::Piece(piece.index))
                }
                Err(Error::NotHeld) => self.await_holds().map_err(Failed::Offline),
                Err(Error::NoSpace) if self.spill(id) => Ok(()),
                result => return Ok(result?),
            };
            match provided {
                Err(Failed::Local(Error::NoSpace)) if self.spill(id) => {}
                provided => provided.inspect_err(|it| self.note_miss(file, it))?,
            }
        }
        Err(Error::Disk("it changes or leaves the cache faster than it arrives".into()).into())
    }

    /// Reads from a streamed file. A small cache may have room for only one piece at a time.
    pub fn read_streamed(&self, id: Id, offset: u64, length: usize) -> Result<Vec<u8>, Failed> {
        let mut bytes = Vec::new();
        while bytes.len() < length {
            let start = offset + bytes.len() as u64;
            let wanted = (length - bytes.len()).min((PIECE_BYTES - start % PIECE_BYTES) as usize);
            let more = self.insist(id, |venus| venus.read(id, start, wanted))?;
            bytes.extend_from_slice(&more);
            if more.len() < wanted {
                break;
            }
        }
        Ok(bytes)
    }

    /// Downloads as much of a blob as a program needs to open it.
    pub fn download_to_open(&self, id: Id, blob: Blob) -> Result<(), Failed> {
        self.download(id, blob, Goal::Opening)
    }

    /// Asks where the files of several pieces below some paths have holes, until the first failure.
    pub fn find_holes(&self, paths: &BTreeSet<Bytes>) {
        let all = self.with(|venus| venus.names().clone()).blobs_below(paths);
        let large = Vec::from_iter(all.into_iter().filter(|(_, blob)| blob.piece_count() > 1));
        _ = in_parallel(&large, |(id, blob)| self.download(*id, *blob, Goal::Layout));
    }

    /// Makes everything so far survive a power cut. Other calls go on meanwhile.
    pub fn sync_disk(&self) -> Result<(), Error> {
        let mut disk = self.syncer.lock().expect("A panic ends the process.");
        let plan = self.lock().venus.begin_sync();
        let result = plan.run(&mut *disk);
        self.lock().venus.end_sync(plan, result)
    }

    /// Waits until the servers have every change so far.
    pub fn send_log(&self, patience: Duration) -> Result<(), String> {
        let (_, needed) = self.lock().venus.transactions();
        self.wait_for(patience, |it| it.venus.is_clean() || it.venus.transactions().0 >= needed)
    }

    /// Does the same while the servers work. If they fail, the log simply waits.
    pub fn try_send_log(&self) {
        if self.lock().outage.is_none() {
            _ = self.send_log(CALL_PATIENCE);
        }
    }

    /// Waits until programs see every change that the servers have now.
    pub fn catch_up(&self, patience: Duration) -> Result<(), String> {
        let version = self.pull(patience)?;
        self.wait_for(Duration::MAX, |it| it.shown >= version)
    }

    /// Waits until the cache manager has those changes, and returns their version.
    fn pull(&self, patience: Duration) -> Result<u64, String> {
        let began = Instant::now();
        let mut backoff = BACKOFF;
        let reply = loop {
            self.check_connected(&self.lock())?;
            match self.remote.call(Operation::Read(Query::Version)) {
                Err(_) if began.elapsed() < patience => std::thread::park_timeout(backoff.pause()),
                reply => break reply?,
            }
        };
        let Reply::Version(version) = reply else { return Err(crate::remote::unexpected()) };
        let mut shared = self.lock();
        // Only a pull shows whether the servers accept this cache.
        shared.venus.doubt();
        let pulls = shared.pulls;
        drop(shared);
        self.wait_for(patience, |it| it.pulls > pulls && it.venus.version() >= version)
            .map(|()| version)
    }

    /// Downloads the hoarded files that the cache lacks. Returns the number and size of all.
    pub fn fill_hoard(&self) -> Result<(usize, u64), Failed> {
        let (names, paths) = self.with(|venus| (venus.names().clone(), venus.hoard().clone()));
        let all = names.blobs_below(&paths);
        let missing =
            self.with(|venus| Vec::from_iter(all.iter().filter(|it| !venus.is_cached(&it.1))));
        // A file that cannot be had must not keep the others out.
        let first_error = OnceLock::new();
        in_parallel(&missing, |(id, blob)| match self.download(*id, *blob, Goal::Whole) {
            Err(Failed::Local(error)) => {
                _ = first_error.set(error);
                Ok(())
            }
            result => result,
        })?;
        first_error.into_inner().map_or(Ok(()), Err)?;
        Ok((all.len(), all.iter().map(|(_, blob)| blob.size).sum()))
    }

    /// Downloads a blob for which a pull waits, or lets the pull go on without it.
    pub fn download_awaited(&self, id: Id, blob: Blob) -> Result<(), String> {
        self.check_connected(&self.lock())?;
        let why = match self.transfer(id, blob, Goal::Whole) {
            Ok(true) => return Ok(()),
            // Usually a newer version has replaced it, and the next pull waits for that one.
            Ok(false) => {
                self.with(Venus::repeat_pull);
                "GFS lacks its contents".into()
            }
            Err(Failed::Local(error)) => error.to_string(),
            Err(Failed::Offline(why)) => return Err(why),
        };
        let why = format!("the hoard lacks the new version of inode {}: {why}", id.0);
        if !self.with(|venus| venus.forgo(blob)) {
            return Err(format!(
                "{why}. The changes of other clients wait for it, or for `hoard --remove`"
            ));
        }
        print_notice(why);
        Ok(())
    }

    /// Makes a call, and again after the servers have taken the log if the cache is full.
    fn with_room<T>(
        &self,
        call: impl Fn(&mut Venus<Disk>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        match self.with(&call) {
            Err(Error::NoSpace) => {
                self.try_send_log();
                _ = self.await_holds();
                self.sync_disk().and_then(|()| self.with(&call))
            }
            result => result,
        }
    }

    /// Brings a blob into the cache, or else the version that has replaced it.
    fn download(&self, id: Id, blob: Blob, goal: Goal) -> Result<(), Failed> {
        let mut shared = self.lock();
        while shared.downloading.contains(&blob.id) {
            shared = self.wait(shared, Duration::MAX);
        }
        if shared.venus.is_cached(&blob) {
            return Ok(());
        }
        self.check_connected(&shared).map_err(Failed::Offline)?;
        if let Some(outage) = shared.outage.as_ref().filter(|it| it.is_slow) {
            return Err(Failed::Offline(outage.why.clone()));
        }
        shared.downloading.insert(blob.id);
        drop(shared);
        let result = self.transfer(id, blob, goal);
        self.lock().downloading.remove(&blob.id);
        self.notify();
        if result? {
            return Ok(());
        }
        self.pull(CALL_PATIENCE).map_err(Failed::Offline)?;
        match self.with(|venus| venus.names().get(id)).and_then(|it| it.contents.blob()) {
            current if current == Some(blob) || matches!(goal, Goal::Piece(_)) => {
                Err(Error::Lost.into())
            }
            _ => Ok(()),
        }
    }

    /// Fetches what the cache lacks of a blob. Returns whether GFS has that.
    fn fetch(&self, id: Id, blob: Blob, goal: Goal) -> Result<bool, Failed> {
        let fetch = RefCell::new(self.with(|venus| venus.begin_fetch(id, blob, goal)));
        let receive = || {
            while let Some(request) = self.with_room(|it| it.advance(&mut fetch.borrow_mut()))? {
                if self.with(|venus| venus.is_overfull()) {
                    self.sync_disk()?;
                }
                let response = self.remote.send(&request).map_err(Failed::Offline)?;
                if fetch.borrow_mut().receive(response).is_err() {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        let received = receive();
        self.with(|venus| venus.end_fetch(fetch.into_inner()));
        received
    }

    /// Waits until the servers hold the versions of the streamed files, while they work.
    fn await_holds(&self) -> Result<(), String> {
        if let Some(outage) = &self.lock().outage {
            return Err(outage.why.clone());
        }
        self.wait_for(CALL_PATIENCE, |it| it.venus.are_holds_current())
    }

    /// Stores a file that has outgrown the cache, if the servers can take it. Returns whether that
    /// may make room.
    fn spill(&self, id: Id) -> bool {
        let is_online = self.lock().outage.is_none();
        is_online && self.with(|venus| !venus.is_disconnected() && venus.spill(id) == Ok(true))
    }

    /// Downloads a blob as far as the goal says. Returns whether GFS has that.
    fn transfer(&self, id: Id, blob: Blob, goal: Goal) -> Result<bool, Failed> {
        if !self.with(|venus| venus.is_small(&blob)) {
            return self.fetch(id, blob, goal);
        }
        let volume = self.with(|venus| venus.identity()).ok_or(Error::Stale)?.volume;
        let (mut download, mut disk) =
            (self.with_room(|it| it.begin_download(id, blob))?, self.disk.clone());
        let mut receive = || {
            if self.with(|venus| venus.is_overfull()) {
                self.sync_disk()?;
            }
            while let Some(piece) = download.next_piece() {
                let Some(bytes) = self.remote.download(volume, piece).map_err(Failed::Offline)?
                else {
                    return Ok(false);
                };
                download.add(&mut disk, &bytes)?;
            }
            Ok(true)
        };
        let received = receive();
        self.with(|venus| venus.end_download(download))?;
        received
    }

    /// Waits for a condition. It gives up at the first failure after `patience`.
    fn wait_for(
        &self,
        patience: Duration,
        is_done: impl Fn(&Shared) -> bool,
    ) -> Result<(), String> {
        let (began, mut shared) = (Instant::now(), self.lock());
        let (mut failures, mut result) = (shared.failures, Ok(()));
        shared.waiting += 1;
        self.notify();
        while !is_done(&shared) && result.is_ok() {
            let has_failed = std::mem::replace(&mut failures, shared.failures) < failures;
            result = match shared
                .outage
                .as_ref()
                .filter(|_| has_failed && began.elapsed() >= patience)
            {
                Some(outage) => Err(outage.why.clone()),
                None => self.check_connected(&shared),
            };
            if result.is_ok() {
                shared = self.wait(shared, Duration::MAX);
            }
        }
        shared.waiting -= 1;
        result
    }

    fn check_connected(&self, shared: &Shared) -> Result<(), String> {
        match shared.venus.is_disconnected() {
            true => Err("the mount is disconnected until `synod-coda reconnect`".into()),
            false => Ok(()),
        }
    }

    fn note_miss(&self, id: Id, failed: &Failed) {
        let mut shared = self.lock();
        let names = shared.venus.names();
        let path =
            names.get(id).and_then(|it| Some(names.path(it.links.first()?))).unwrap_or_default();
        let path = String::from_utf8_lossy(&path).into_owned();
        if !shared.misses.contains(&path) {
            shared.misses.push_front(path.clone());
            shared.misses.truncate(MAX_MISSES);
            drop(shared);
            print_notice(format_args!(
                "cannot open {}: it is not cached, and {failed}",
                visible(path)
            ));
        }
    }
}

impl From<Error> for Failed {
    fn from(error: Error) -> Failed {
        Failed::Local(error)
    }
}

impl Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failed::Local(error) => error.fmt(f),
            Failed::Offline(why) => write!(f, "the servers cannot be used ({why})"),
        }
    }
}
