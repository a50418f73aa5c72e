//! The versions that programs have read.
//!
//! An editor reads a file, closes it, and saves much later. A version that arrives meanwhile is
//! *unread*, and a save over it is a conflict. Each save may make a new object, so the table goes
//! by names.
//!
//! A rename over the file is always a save. An overwrite is one only if its own program has read
//! the file: compilers and git overwrite files whose contents they do not need.

use alloc::collections::{BTreeMap, VecDeque};

use files::Files;

use super::{Error, OpenMode, Replacement, Venus};
use crate::mutant::Mutant;
use crate::object::{Contents, Link, Time};
use crate::version::Id;

/// The number of live threads that one name remembers. At twice as many, it drops the others.
const MAX_THREADS: usize = 32;

/// The entries beyond twice those of the last cleanup at which removed names are dropped.
const CLEANUP_SLACK: usize = 1000;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Readers {
    /// The last reading of each thread under each name, the latest first.
    names: BTreeMap<Link, VecDeque<Reading>>,
    /// The number of entries after the last cleanup.
    kept: usize,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Reading {
    thread: u32,
    write: Option<Id>,
}

/// What a program says when it opens a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpenFlags {
    /// The purpose of the handle.
    pub mode: OpenMode,
    /// Whether it may read.
    pub reads: bool,
    /// Whether it writes only at the end.
    pub appends: bool,
}

/// The thread that makes a call, and what the operating system knows about other threads.
pub trait Caller {
    /// Returns the number of the thread.
    fn thread(&self) -> u32;

    /// Returns whether a thread belongs to the same process.
    fn is_sibling(&self, thread: u32) -> bool;

    /// Returns whether a thread still exists.
    fn is_alive(&self, thread: u32) -> bool;
}

/// A number stands for a process with one thread, among processes that never end.
impl Caller for u32 {
    fn thread(&self) -> u32 {
        *self
    }

    fn is_sibling(&self, thread: u32) -> bool {
        *self == thread
    }

    fn is_alive(&self, _: u32) -> bool {
        true
    }
}

impl<F: Files> Venus<F> {
    /// Opens a file, and notes what that says about the version which the caller knows. Returns
    /// whether the kernel must drop its pages.
    ///
    /// # Errors
    /// Fails as [`Venus::open`] does.
    pub fn open_for(
        &mut self,
        id: Id,
        OpenFlags { mode, reads, appends }: OpenFlags,
        caller: &impl Caller,
        now: Time,
    ) -> Result<bool, Error> {
        if mode == OpenMode::Truncate {
            self.note_saver(id, caller);
        }
        let is_rewritten = self.open(id, mode, now)?;
        if mode == OpenMode::Write && !appends && self.note_writer(id, caller) {
            // The kernel reports a read only if it lacks the page.
            return Ok(true);
        }
        if mode != OpenMode::Truncate && reads {
            self.note_reader(id, caller);
        }
        Ok(is_rewritten)
    }

    /// Notes that a program is about to take a name from its file, as a save may do.
    pub fn note_unlink(&mut self, link: &Link, caller: &impl Caller) {
        if let Some(id) = self.names().lookup(link) {
            self.note_saver(id, caller);
        }
    }

    /// Notes that a program is about to rename an object.
    pub fn note_rename(&mut self, from: &Link, to: &Link, how: Replacement, caller: &impl Caller) {
        self.note_unlink(from, caller);
        if how != Replacement::Refuse {
            self.note_unlink(to, caller);
        }
    }

    /// Notes that a thread has just opened a file with the right to read.
    pub fn note_reader(&mut self, id: Id, caller: &impl Caller) {
        let Some(object) = self.names().get(id) else { return };
        let Some(open) = self.open.get_mut(&id) else { return };
        if open.draft.is_none() && open.blind_writer.is_some_and(|it| caller.is_sibling(it)) {
            open.blind_writer = None;
        }
        let thread = caller.thread();
        let readers = &mut self.readers;
        for link in object.links {
            let readings = readers.names.entry(link).or_default();
            readings.retain(|it| it.thread != thread);
            if readings.len() >= 2 * MAX_THREADS {
                readings.retain(|it| caller.is_alive(it.thread));
                readings.truncate(MAX_THREADS);
            }
            readings.push_front(Reading { thread, write: open.object.contents.version.latest() });
        }
        if readers.names.len() > 2 * readers.kept + CLEANUP_SLACK {
            readers.names.retain(|link, _| self.state.names.lookup(link).is_some());
            readers.kept = readers.names.len();
        }
    }

    /// Notes that a program is about to empty, replace, remove or move a file. If it has read an
    /// older version and not the present one, the present one survives the save.
    pub fn note_saver(&mut self, id: Id, caller: &impl Caller) {
        if self.is_unread_by(id, caller) {
            self.last_seen.entry(id).or_default();
        }
    }

    /// Notes that a program has just opened a file to write in place. Returns whether it has only
    /// read an older version. Its writes are then a conflict, unless it reads first.
    pub fn note_writer(&mut self, id: Id, caller: &impl Caller) -> bool {
        let is_blind = self.is_unread_by(id, caller) && !self.is_outdated(id);
        if is_blind {
            self.open.entry(id).and_modify(|it| it.blind_writer = Some(caller.thread()));
        }
        is_blind
    }

    /// Notes a read through a handle that can write.
    pub fn note_read_by_writer(&mut self, id: Id) {
        if let Some(open) = self.open.get(&id)
            && let Some(thread) = open.blind_writer
        {
            self.note_reader(id, &thread);
        }
    }

    /// Returns the contents on which a rename over a name is based, if its version is unread.
    pub(super) fn base_of_replacement(&self, link: &Link) -> Option<Contents> {
        self.is_unread(link, |_| true).then(Contents::default)
    }

    /// Notes that this client has itself put the present version under a name.
    pub(super) fn note_placed(&mut self, link: &Link) {
        let write = self.write_at(link);
        for reading in self.readers.names.get_mut(link).into_iter().flatten() {
            reading.write = write;
        }
    }

    fn is_unread_by(&self, id: Id, caller: &impl Caller) -> bool {
        let mut links = self.names().get(id).into_iter().flat_map(|it| it.links);
        links.any(|link| self.is_unread(&link, |thread| caller.is_sibling(thread)))
    }

    /// Returns whether another client's version has arrived since the last read of some threads.
    fn is_unread(&self, link: &Link, counts: impl Fn(u32) -> bool) -> bool {
        let Some(readings) = self.readers.names.get(link) else { return false };
        let Some(write) = self.write_at(link) else { return false };
        let is_own = self.identity().is_some_and(|it| it.client == write.client());
        if is_own || self.has(Mutant::ForgetsReaders) {
            return false;
        }
        readings.iter().find(|it| counts(it.thread)).is_some_and(|it| it.write != Some(write))
    }

    fn write_at(&self, link: &Link) -> Option<Id> {
        Some(self.names().get(self.names().lookup(link)?)?.contents.blob()?.id)
    }
}
