//! A client: the served cache manager on a simulated disk, and the programs that use it.

mod contents;
mod copies;
mod damage;
mod durability;
mod names;
mod pulls;
mod reference;

use std::collections::{BTreeMap, BTreeSet};

use files::{Files, Image, MemoryFiles};
use replica::Operation;

use super::VOLUME;
use super::interface::{Ledger, Message, Record, Request};
use crate::Namespace;
use crate::interface::{Command, Founding, Refusal, Reply};
use crate::object::{Access, Blob, Link, Time};
use crate::venus::{Error, Settings, Step, Venus};
use crate::version::Id;
use contents::View;
use pulls::hoard;
pub use reference::check_indexes;

/// The process that reads files and saves them later, and that of all other programs.
const EDITOR: u32 = 0;
const OTHER: u32 = 1;

/// The size from which a client asks whether GFS has a piece before it sends it.
const LARGE_PIECE: usize = 8;

/// One blob in this many also arrives damaged.
const DAMAGED_DOWNLOADS: u32 = 8;

/// The size of a sector. The header of the journal fits into one.
const SECTOR: usize = 256;

const ACCESS: Access = Access { mode: 0o755, owner: 0, group: 0 };

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    /// The cache manager, unless the node is down.
    pub venus: Option<Venus<MemoryFiles>>,
    pub ledger: Ledger,
    /// An error that no correct client has.
    pub failure: Option<String>,
    /// The files for the next start.
    image: Image,
    settings: Settings,
    starts: u64,
    /// The number of the latest request since the start.
    calls: u64,
    /// The time of day, and what each request adds to it.
    now: Time,
    tick: Time,
    /// Whether a hoarded file has not fit into the cache.
    has_forgone: bool,
    /// The request that waits for the download of a blob.
    waiting: Option<(Blob, Request)>,
    /// The files that programs keep open.
    writer: Option<Id>,
    pub reader: Option<Id>,
    views: BTreeMap<Id, View>,
    /// The checksum that the editor has last read under each name.
    last_read: BTreeMap<Link, u32>,
    /// The names that another program has read since then.
    read_by_others: BTreeSet<Link>,
    /// The names under which a program has appended to a version that the editor has missed.
    inherited: BTreeSet<Link>,
    /// Whether a file that was opened to write in place may still be open.
    may_write_blindly: bool,
    /// The files that got another version while they were open, and that nobody has opened since.
    missed: BTreeSet<Id>,
    /// The states since the last sync.
    history: Vec<Namespace>,
    /// The checksum of the pages that the kernel has of each closed file.
    pages: BTreeMap<Id, u32>,
    /// The number of transactions after which the servers have the blobs of the last `fsync`.
    sync_goal: Option<(u64, BTreeSet<Blob>)>,
    /// Whether the calls that a program can repeat find no room on the disk.
    is_disk_full: bool,
}

impl Client {
    pub fn new(settings: Settings, tick: Time) -> Client {
        Client {
            venus: None,
            ledger: Ledger::default(),
            failure: None,
            image: Image::new(),
            settings,
            starts: 0,
            calls: 0,
            now: 0,
            tick,
            has_forgone: false,
            waiting: None,
            writer: None,
            reader: None,
            views: BTreeMap::new(),
            last_read: BTreeMap::new(),
            read_by_others: BTreeSet::new(),
            inherited: BTreeSet::new(),
            may_write_blindly: false,
            missed: BTreeSet::new(),
            history: Vec::new(),
            pages: BTreeMap::new(),
            sync_goal: None,
            is_disk_full: false,
        }
    }

    pub fn start(&mut self) {
        let files = MemoryFiles::new(SECTOR, &std::mem::take(&mut self.image));
        self.start_on(files);
    }

    /// Returns the disk as the end of the process leaves it.
    pub fn record(&self) -> Record {
        let image = self.venus.as_ref().map_or(self.image.clone(), |venus| {
            let read = |name: String| {
                (name.clone(), venus.files().read(&name, 0, usize::MAX).unwrap_or_default())
            };
            venus.files().list().unwrap_or_default().into_iter().map(read).collect()
        });
        Record::Client { image, ledger: self.ledger.clone(), starts: self.starts }
    }

    pub fn recover(&mut self, record: Record) {
        let Record::Client { image, ledger, starts } = record else { return };
        *self = Client { image, ledger, starts, ..Client::new(self.settings, self.tick) };
    }

    /// Gives up on the requests in flight, and returns the next one, or else a watch.
    pub fn retry(&mut self) -> Option<Message> {
        let venus = self.venus.as_mut()?;
        venus.repeat_pull();
        if venus.is_disconnected() {
            venus.doubt();
            if let Err(error) = venus.set_disconnected(false) {
                return self.fail(&error);
            }
        }
        self.next_message().or_else(|| Some(Message::Watch(self.venus.as_ref()?.version())))
    }

    /// Returns the next request to the servers, if there is work.
    pub fn next_message(&mut self) -> Option<Message> {
        if self.venus.as_ref()?.is_disconnected() {
            return None;
        }
        self.calls += 1;
        let call = self.starts << 32 | self.calls;
        let next = |client: &mut Client| loop {
            let venus = client.venus()?;
            return Ok(match venus.step(true)? {
                Step::Sync => {
                    client.sync()?;
                    continue;
                }
                Step::Register => {
                    let founding = Founding { volume: VOLUME, access: ACCESS, now: 0 };
                    Some(Message::Call(call, Operation::Update(Command::Register(founding))))
                }
                Step::Call(operation) => Some(Message::Call(call, operation)),
                Step::Upload(id, pieces) if pieces[0].size() >= LARGE_PIECE => {
                    Some(Message::Upload(call, id, pieces[0], None))
                }
                Step::Upload(id, pieces) => {
                    Some(Message::Upload(call, id, pieces[0], Some(venus.read_piece(pieces[0])?)))
                }
                Step::Compare(_, pairs) => Some(Message::Compare(call, pairs[0])),
                Step::Wait if venus.holds_pull() => {
                    let Some((id, blob)) = venus.awaited().next() else {
                        client.pull(Venus::resume_pull)?;
                        continue;
                    };
                    Some(Message::Download(id, blob))
                }
                Step::Wait => None,
            });
        };
        next(self).unwrap_or_else(|error: Error| self.fail(&error))
    }

    /// Handles a message, and returns the next request.
    pub fn handle(&mut self, message: Message) -> Option<Message> {
        let (latest, venus) = (self.starts << 32 | self.calls, self.venus.as_mut()?);
        let result = match message {
            // The client tries again until GFS has room.
            Message::Reply(_, Reply::Refused(Refusal::Full)) => return None,
            Message::Reply(call, reply) if call == latest => self.receive(reply),
            Message::Missing(call, id, piece) if call == latest => match venus.read_piece(piece) {
                Ok(bytes) => return Some(Message::Upload(call, id, piece, Some(bytes))),
                Err(error) => Err(error),
            },
            Message::Compared(call, pair, is_equal) if call == latest => {
                venus.note_compared(pair, is_equal);
                Ok(())
            }
            Message::Uploaded(call, piece) if call == latest => {
                venus.note_uploaded(piece);
                Ok(())
            }
            // A client that is busy already must not begin a second chain of requests.
            Message::Callback(version) if venus.is_current() && version > venus.version() => {
                venus.receive(Reply::Version(version)).map(drop)
            }
            Message::Contents(id, blob, bytes) => {
                let is_awaited = venus.holds_pull() && venus.awaited().any(|it| it.1 == blob);
                match download(venus, id, blob, &bytes) {
                    Err(error @ Error::Disk(_)) => Err(error),
                    _ if !is_awaited => {
                        let (_, request) = self.waiting.take_if(|it| it.0 == blob)?;
                        // A program tries once more, so a full cache causes no endless downloads.
                        self.serve(&request);
                        self.waiting = None;
                        return None;
                    }
                    Ok(()) => Ok(()),
                    Err(_) if blocks_pull(venus, id, blob) => {
                        Err(violation("a hoard that fits before and after a pull blocks it"))
                    }
                    Err(_) if venus.forgo(blob) => {
                        self.has_forgone = true;
                        Ok(())
                    }
                    // The user hoards less, as the error asks.
                    Err(_) => {
                        venus.repeat_pull();
                        venus.set_hoard(BTreeSet::new())
                    }
                }
            }
            _ => return None,
        };
        match result {
            Ok(()) => self.next_message(),
            Err(error) => self.fail(&error),
        }
    }

    /// Does what a program asks. Returns what it sees, and the downloads that it needs.
    pub fn serve(&mut self, request: &Request) -> (Option<String>, Vec<Message>) {
        self.now += self.tick;
        let cached = self.venus.as_ref().map(|venus| hoard(venus)[0].clone()).unwrap_or_default();
        let mut result = self.try_serve(request);
        if let Some(venus) = &self.venus
            && !matches!(request, Request::PowerCut { .. })
        {
            result = check_eviction(venus, &cached).and(result);
        }
        match (self.check_views().and(result), request.path()) {
            (Ok(seen), _) if matches!(request, Request::Hoard(_)) => (seen, self.fill_hoard()),
            (Ok(seen), _) => (seen, Vec::new()),
            (Err(Error::NotCached(blob)), Some(path)) => {
                self.waiting = Some((blob, request.clone()));
                let download = self.find(path).map(|id| Message::Download(id, blob));
                (Some(format!("{path} is not cached")), Vec::from_iter(download))
            }
            (Err(error @ Error::Disk(_)), _) => (None, Vec::from_iter(self.fail(&error))),
            (Err(error), _) => (Some(format!("{request}: {error}")), Vec::new()),
        }
    }

    fn try_serve(&mut self, request: &Request) -> Result<Option<String>, Error> {
        match request {
            Request::List => return self.list().map(Some),
            Request::Hoard(path) => {
                let path = self.expand(path)?;
                self.venus()?.set_hoard([path.into()].into())?;
            }
            Request::Unhoard => self.venus()?.set_hoard(BTreeSet::new())?,
            Request::Disconnect => self.venus()?.set_disconnected(true)?,
            Request::Fsync => {
                self.sync_and_check()?;
                let venus = self.venus()?;
                let blobs = venus.changes().filter_map(|it| it.new_blob()).collect();
                self.sync_goal = Some((venus.transactions().1, blobs));
            }
            Request::OnFullDisk(request) => {
                self.is_disk_full = true;
                let result = self.use_contents(request);
                self.is_disk_full = false;
                return result;
            }
            Request::Kill { syncs, seed } => self.kill(*syncs, *seed)?,
            Request::Unmount => {
                self.store_all()?;
                self.kill(0, 0)?;
            }
            Request::Rot(seed) => self.fail_sync().and_then(|()| self.rot(*seed))?,
            Request::DuringSync { request, is_early } => self.sync_during(request, *is_early)?,
            Request::PowerCut { syncs, seed } => self.cut_power(*syncs, *seed)?,
            _ => return self.use_contents(request),
        }
        Ok(None)
    }

    /// Returns the downloads of the hoarded files that the cache lacks.
    fn fill_hoard(&self) -> Vec<Message> {
        let Some(venus) = &self.venus else { return Vec::new() };
        let all = venus.names().blobs_below(venus.hoard()).into_iter();
        let missing = all.filter(|(_, blob)| !venus.is_cached(blob));
        missing.map(|(id, blob)| Message::Download(id, blob)).collect()
    }

    /// Makes a call on a disk that may be full.
    fn attempt<T>(
        &mut self,
        call: impl FnOnce(&mut Venus<MemoryFiles>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let is_full = self.is_disk_full;
        let venus = self.venus()?;
        venus.files_mut().is_full = is_full;
        let result = call(venus);
        venus.files_mut().is_full = false;
        result
    }

    fn start_on(&mut self, files: MemoryFiles) {
        *self = Client {
            ledger: Ledger { unsynced: BTreeSet::new(), ..self.ledger.clone() },
            failure: self.failure.take(),
            starts: self.starts + 1,
            now: self.now,
            has_forgone: self.has_forgone,
            ..Client::new(self.settings, self.tick)
        };
        self.venus = Venus::recover(files, self.settings).inspect_err(|it| _ = self.fail(it)).ok();
        if let Some(Err(error)) = self.venus.as_ref().map(durability::check_appends) {
            self.fail(&error);
        }
        self.note_state();
    }

    fn venus(&mut self) -> Result<&mut Venus<MemoryFiles>, Error> {
        self.venus.as_mut().ok_or(Error::Stale)
    }

    fn names(&self) -> Result<&Namespace, Error> {
        self.venus.as_ref().map(Venus::names).ok_or(Error::Stale)
    }

    fn fail(&mut self, error: &Error) -> Option<Message> {
        self.failure.get_or_insert(error.to_string());
        None
    }
}

/// Returns a blob of the log whose bytes the cache lacks.
pub fn find_missing_blob(venus: &Venus<MemoryFiles>) -> Option<Blob> {
    let checksum = |blob: &Blob| {
        let whole = 0..blob.size as u32;
        Some(crc32c::crc32c(&venus.read_ranges(blob.pieces().next()?, &[whole]).ok()?))
    };
    let mut logged = venus.changes().filter_map(|change| change.new_blob());
    logged.find(|blob| checksum(blob) != Some(blob.checksum))
}

/// Returns the error for a result that no correct cache manager gives.
fn violation(why: impl Into<String>) -> Error {
    Error::Disk(why.into())
}

fn download(venus: &mut Venus<MemoryFiles>, id: Id, blob: Blob, bytes: &[u8]) -> Result<(), Error> {
    if blob.checksum.is_multiple_of(DAMAGED_DOWNLOADS) {
        damage::check_download(venus, id, blob)?;
    }
    let [cached, _] = hoard(venus);
    let result = grow(venus, blob.size, |venus| {
        let mut download = venus.begin_download(id, blob)?;
        let added = download.add(venus.files_mut(), bytes);
        venus.end_download(download).and(added)
    });
    check_eviction(venus, &cached).and(result)
}

/// Returns whether the cache refuses an awaited download, although the new hoard would fit.
fn blocks_pull(venus: &Venus<MemoryFiles>, id: Id, blob: Blob) -> bool {
    // The hoard may have changed since the pull began to wait.
    let mut copy = venus.clone();
    _ = copy.resume_pull();
    copy.holds_pull()
        && copy.awaited().any(|it| it.1 == blob)
        && copy.has_room_for_pull()
        && copy.begin_download(id, blob).is_err()
}

/// Makes a call that needs at most so many bytes. Checks that the cache keeps its limit, and
/// refuses only what does not fit.
fn grow<T>(
    venus: &mut Venus<MemoryFiles>,
    bytes: u64,
    call: impl FnOnce(&mut Venus<MemoryFiles>) -> Result<T, Error>,
) -> Result<T, Error> {
    let ceiling = venus.ceiling().max(venus.usage().bytes);
    let result = call(venus);
    let used = venus.usage().bytes;
    let has_room = || venus.has_spare_blob() || used + bytes <= venus.ceiling();
    match result {
        _ if used > ceiling => Err(violation("the cache exceeds its limit")),
        Err(Error::NoSpace) if !venus.files().is_full && has_room() => {
            Err(violation("the cache refuses bytes for which it has room"))
        }
        Err(Error::TooLarge) if bytes <= venus.limit() => Err(violation("a small file is refused")),
        result => result,
    }
}

/// Checks that the hoarded files which were cached still are.
fn check_eviction(venus: &Venus<MemoryFiles>, cached: &BTreeSet<(Id, Blob)>) -> Result<(), Error> {
    if cached.is_empty() || hoard(venus)[1].is_disjoint(cached) {
        return Ok(());
    }
    Err(violation("a hoarded file has left the cache"))
}
