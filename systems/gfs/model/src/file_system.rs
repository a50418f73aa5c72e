//! The operations of a file system, and its recovery.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use gfs_names::{Command, FileId, Lengths, Namespace, Query, Reply, inodes};

use crate::change::Change;
use crate::contents::{File, Files, MAX_PADDED_LENGTH, Reach};

/// The time of the log, which stands still. No deletion and no recorded result expires.
const TIME: u64 = 0;

/// All names and bytes. Every operation that changes them notes a [`Change`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct FileSystem {
    names: Namespace,
    files: Files,
    unsaved: Vec<Change>,
}

/// The reason why a mutation has had no effect.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Error {
    /// The file is deleted, or read-only.
    NoSuchFile,
    /// A stream is open at the end of the file.
    Busy,
    /// The file would get zeros beyond [`MAX_PADDED_LENGTH`].
    TooLarge,
    /// The file takes no more mutations.
    Sealed,
}

impl FileSystem {
    /// Returns the namespace.
    pub fn names(&self) -> &Namespace {
        &self.names
    }

    /// Exchanges the namespace, for a caller that keeps it between calls. It notes no change.
    pub fn swap_names(&mut self, names: &mut Namespace) {
        mem::swap(&mut self.names, names);
    }

    /// Executes a command by path.
    pub fn apply(&mut self, command: Command) -> Reply {
        let reply = self.names.apply(command.clone(), TIME, &mut self.files);
        if !reply.is_refusal() {
            self.unsaved.push(Change::Names(Box::new(command)));
        }
        reply
    }

    /// Executes such a command at a time of the log, for a caller that replays it by itself.
    pub fn apply_at(&mut self, command: Command, time: u64) -> Reply {
        self.names.apply(command, time, &mut self.files)
    }

    /// Executes a query by path.
    pub fn query(&self, query: &Query) -> Reply {
        self.names.query(query, &self.files)
    }

    /// Executes a command by number, unless it has a recorded result.
    pub fn change_inode(&mut self, command: inodes::Command) -> inodes::Reply {
        let reply = self.names.change_inode(&command, TIME, &mut self.files);
        self.unsaved.push(Change::Inodes(Box::new(command)));
        reply
    }

    /// Executes such a command at a time of the log, for a caller that replays it by itself.
    pub fn change_inode_at(&mut self, command: &inodes::Command, time: u64) -> inodes::Reply {
        self.names.change_inode(command, time, &mut self.files)
    }

    /// Executes a query by number.
    pub fn read_inode(&self, query: &inodes::Query) -> inodes::Reply {
        self.names.read_inode(query, &self.files)
    }

    /// Returns the bytes of a regular file, also in a snapshot or after a deletion that keeps it.
    pub fn contents(&self, file: FileId) -> Option<&File> {
        static EMPTY: File = File::EMPTY;
        self.files.0.get(&file).or_else(|| self.names.is_readable(file).then_some(&EMPTY))
    }

    /// Writes bytes at an offset. A hole before them has zeros.
    pub fn write(
        &mut self,
        file: FileId,
        offset: u64,
        bytes: Bytes,
        reach: Reach,
    ) -> Result<(), Error> {
        self.check_mutation(file, offset)?;
        self.change(Change::Write(file, offset, bytes, reach));
        Ok(())
    }

    /// Makes one attempt to append a record, and returns its offset.
    pub fn append(&mut self, file: FileId, record: Bytes, reach: Reach) -> Result<u64, Error> {
        let offset = self.files.length(file);
        self.check_mutation(file, offset)?;
        self.change(Change::Append(file, record, reach));
        Ok(offset)
    }

    /// Makes a file refuse all further mutations.
    pub fn seal(&mut self, file: FileId) -> Result<(), Error> {
        self.names.layout(file).ok_or(Error::NoSuchFile)?;
        self.change(Change::Seal(file));
        Ok(())
    }

    /// Adds zeros up to a length, as GFS does when a record does not fit into its chunk.
    pub fn pad(&mut self, file: FileId, length: u64) -> Result<(), Error> {
        self.check_mutation(file, length)?;
        self.change(Change::Pad(file, length));
        Ok(())
    }

    /// Adds the next bytes of a stream at the end. All replicas have what readers see of a stream.
    pub fn stream(&mut self, file: FileId, bytes: Bytes) -> Result<(), Error> {
        self.names.layout(file).ok_or(Error::NoSuchFile)?;
        if self.files.is_sealed(file) {
            return Err(Error::Sealed);
        }
        self.change(Change::Write(file, self.files.length(file), bytes, Reach::All));
        Ok(())
    }

    /// Opens or ends a stream. While it is open, other mutations of the file are refused.
    pub fn set_writer(&mut self, file: FileId, has_writer: bool) {
        if self.names.is_readable(file) {
            self.change(Change::Writer(file, has_writer));
        }
    }

    /// Returns the changes since the last call, for the caller to save.
    pub fn take_changes(&mut self) -> Vec<Change> {
        mem::take(&mut self.unsaved)
    }

    /// Returns changes that turn an empty file system into this one.
    pub fn checkpoint(&self) -> Vec<Change> {
        let mut changes = Vec::new();
        let mut next = Some(Bytes::new());
        while let Some(place) = next {
            let (part, after) = self.names.part(&place);
            changes.push(Change::Part(part));
            next = after;
        }
        changes.extend(self.files.0.iter().map(|(id, file)| Change::File(*id, file.clone())));
        changes
    }

    /// Repeats a change that was saved.
    pub fn replay(&mut self, change: Change) {
        let FileSystem { names, files, .. } = self;
        match change {
            Change::Names(command) => _ = names.apply(*command, TIME, files),
            Change::Inodes(command) => _ = names.change_inode(&command, TIME, files),
            Change::Write(file, offset, bytes, reach) => {
                files.entry(file).write(offset as usize, bytes, reach);
                self.note_commit(file, reach);
            }
            Change::Append(file, record, reach) => {
                files.entry(file).append(record, reach);
                self.note_commit(file, reach);
            }
            Change::Pad(file, length) => files.entry(file).pad(length as usize),
            Change::Writer(file, has_writer) => files.entry(file).has_writer = has_writer,
            Change::Seal(file) => files.entry(file).is_sealed = true,
            Change::Part(part) => names.add_part(part),
            Change::File(file, contents) => *files.entry(file) = contents,
        }
    }

    /// Checks a mutation that begins at an offset.
    fn check_mutation(&self, file: FileId, offset: u64) -> Result<(), Error> {
        if self.names.layout(file).is_none() {
            Err(Error::NoSuchFile)
        } else if self.files.is_sealed(file) {
            Err(Error::Sealed)
        } else if self.files.has_writer(file) {
            Err(Error::Busy)
        } else if offset > self.files.length(file).max(MAX_PADDED_LENGTH) {
            Err(Error::TooLarge)
        } else {
            Ok(())
        }
    }

    /// Moves the times of a file. The master learns only of mutations that all replicas have.
    fn note_commit(&mut self, file: FileId, reach: Reach) {
        if reach == Reach::All {
            self.names.touch(file, TIME);
        }
    }

    fn change(&mut self, change: Change) {
        self.unsaved.push(change.clone());
        self.replay(change);
    }
}
