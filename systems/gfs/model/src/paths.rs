//! The calls by path that the client of GFS offers, made by the superuser.

use alloc::string::String;
use alloc::vec::Vec;

use gfs_names::{
    Caller, Change, Command, FileId, Layout, Mode, Query, Read, Refusal, RenameOptions, Reply,
    Status,
};

use crate::contents::File;
use crate::file_system::FileSystem;

/// The default layout of a file.
pub const LAYOUT: Layout = Layout { replication: 3, chunk_size: 64 << 20 };

impl FileSystem {
    /// Creates an empty file and its missing directories. Fails if the path exists.
    pub fn create(&mut self, path: &str) -> Result<FileId, Refusal> {
        let reply = self.try_apply(Command::create(path, LAYOUT))?;
        Ok(reply.file().expect("A creation returns its file."))
    }

    /// Creates a directory and its missing ancestors.
    pub fn make_directories(&mut self, path: &str) -> Result<(), Refusal> {
        self.try_apply(Command::new(path, Change::MakeDirectories(Mode::exactly(0o755)))).map(drop)
    }

    /// Moves a file or a tree to exactly this path.
    pub fn rename(&mut self, from: &str, to: &str, options: RenameOptions) -> Result<(), Refusal> {
        self.try_apply(Command::new(from, Change::Rename(to.into(), Some(options)))).map(drop)
    }

    /// Deletes a file or a tree for good, and returns whether it has existed.
    pub fn purge(&mut self, path: &str) -> bool {
        self.status(path).is_some() && !self.apply(Command::purge(path)).is_refusal()
    }

    /// Returns the status of a file or a directory, if it exists.
    pub fn status(&self, path: &str) -> Option<Status> {
        match self.ask(path, Read::Status) {
            Reply::Status(status) => Some(status),
            _ => None,
        }
    }

    /// Returns the bytes of the regular file at a path.
    pub fn open(&self, path: &str) -> Option<&File> {
        self.contents(self.status(path)?.file)
    }

    /// Returns the entries of a directory in the order of their names, if it exists.
    pub fn list(&self, path: &str) -> Option<Vec<Status>> {
        let mut entries: Vec<Status> = Vec::new();
        loop {
            let after = entries.last().map_or_else(String::new, |last| last.name.clone());
            let Reply::Listing(batch, remaining) = self.ask(path, Read::List(after)) else {
                return None;
            };
            entries.extend(batch);
            if remaining == 0 {
                return Some(entries);
            }
        }
    }

    fn try_apply(&mut self, command: Command) -> Result<Reply, Refusal> {
        match self.apply(command) {
            Reply::Refused(refusal) => Err(refusal),
            reply => Ok(reply),
        }
    }

    fn ask(&self, path: &str, read: Read) -> Reply {
        self.query(&Query { caller: Caller::superuser(), path: path.into(), read })
    }
}
