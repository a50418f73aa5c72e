//! The reference for the conflict copies that a client makes itself.
//!
//! An append carries another client's bytes into a version of this client. If the editor has missed
//! them, its save must leave a copy of that version.

use super::contents::IN_PLACE;
use super::{Client, EDITOR, violation};
use crate::lab::interface::Request;
use crate::object::Object;
use crate::venus::{Error, OpenFlags, OpenMode};

impl Client {
    pub(super) fn append_and_save(&mut self, path: &str, number: u64) -> Result<(), Error> {
        let path = self.expand(path)?;
        self.use_contents(&Request::Append(path.clone(), number))?;
        self.save_somehow(path, number)
    }

    /// Lets the editor save a file in the way that the number chooses.
    pub(super) fn save_somehow(&mut self, path: String, number: u64) -> Result<(), Error> {
        let save = match number % 4 {
            0 => Request::Save(path, number),
            1 => Request::Patch(path, 0, number),
            2 => Request::Modify(path, 1),
            _ => Request::Remove(path),
        };
        self.use_contents(&save).map(drop)
    }

    /// Returns the checksum of the version that a request must leave as a conflict copy.
    pub(super) fn owed_copy(&self, request: &Request) -> Option<u32> {
        let (path, downloads) = match request {
            Request::Save(path, _) | Request::Patch(path, ..) => (path, true),
            Request::Modify(path, 0 | 1) if self.writer.is_none() => (path, true),
            Request::Remove(path) | Request::Move(_, path) => (path, false),
            _ => return None,
        };
        let venus = self.venus.as_ref()?;
        let file = venus.names().get(self.find(path).ok()?)?;
        let blob = file.contents.blob()?;
        let is_owed = file.links.iter().any(|link| self.inherited.contains(link))
            && !self.is_foreign(&file)
            && !venus.is_outdated(file.id)
            && (downloads || venus.is_cached(&blob));
        is_owed.then_some(blob.checksum)
    }

    /// Checks that a flagged file has the bytes of a version.
    pub(super) fn check_copy(&self, checksum: u32) -> Result<(), Error> {
        if self.names()?.in_conflict().any(|it| it.contents.checksum == checksum) {
            return Ok(());
        }
        Err(violation("a save loses bytes of another client that its program has not read"))
    }

    /// Notes an attempt to open a file. A save may settle what the editor has missed.
    pub(super) fn note_saving(&mut self, file: &Object, flags: OpenFlags) {
        if flags == IN_PLACE {
            // Its file may have any name when it writes.
            self.inherited.clear();
            self.may_write_blindly = true;
        } else if flags.mode == OpenMode::Truncate {
            self.inherited.retain(|link| !file.links.contains(link));
        }
    }

    /// Notes that a program has opened a file, before its reading counts.
    pub(super) fn note_opened(&mut self, file: &Object, flags: OpenFlags, process: u32) {
        let is_newest = self.venus.as_ref().is_some_and(|it| !it.is_outdated(file.id));
        if flags != IN_PLACE && self.writer.is_none() {
            self.may_write_blindly = false;
        }
        if flags.reads && process == EDITOR {
            self.inherited.retain(|link| !file.links.contains(link));
        } else if flags.appends && is_newest && !self.may_write_blindly && self.is_foreign(file) {
            for link in &file.links {
                if self.last_read.get(link).is_some_and(|it| *it != file.contents.checksum) {
                    self.inherited.insert(link.clone());
                }
            }
        }
    }

    /// Notes the state after a call that may have made a copy, and checks what the kernel hears.
    pub(super) fn note_copies(&mut self) -> Result<(), Error> {
        let changed = self.venus()?.take_invalidations().unwrap_or_default();
        if let Some(before) = self.history.last()
            && before != self.names()?
        {
            self.check_invalidations([before, self.names()?], &changed)?;
            self.note_state();
        }
        Ok(())
    }
}
