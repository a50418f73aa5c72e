//! A simulated machine: a replica's real files, and what a power cut leaves of them.

use std::fs;
use std::path::{Path, PathBuf};

use bayou::{ReplicaId, State, View};
use rusqlite::{Connection, OpenFlags};

use crate::error::Result;
use crate::folder::Folder;
use crate::log::Identity;
use crate::sql::connection;
use crate::transfer::{self, Counts, Extent};

pub struct Machine {
    pub folder: Folder,
    /// The commits that the log had omitted when each database last reached the disk.
    written_back: [Option<u64>; 2],
}

impl Machine {
    pub fn create(path: &Path, identity: &Identity, id: ReplicaId) -> Result<Machine> {
        Ok(Machine { folder: Folder::create(path, identity, id)?, written_back: [None; 2] })
    }

    pub fn state(&self) -> Result<State> {
        self.folder.with(|replica| Ok(replica.state().clone()))
    }

    /// Opens a database as an application does.
    pub fn open(&self, view: View) -> Result<Connection> {
        connection::open_existing(&self.file(view, "db"), OpenFlags::SQLITE_OPEN_READ_ONLY)
    }

    /// Sends another replica what it lacks.
    pub fn send(&self, receiver: &Machine, extent: Extent) -> Result<Counts> {
        let mut bytes = Vec::new();
        transfer::export(&self.folder, receiver.state()?.known, None, extent, &mut bytes)?;
        let mut input = &bytes[..];
        let header = transfer::read_header(&mut input)?;
        let mut counts = Counts::default();
        transfer::import(&receiver.folder, &header, &mut input, &mut counts)?;
        Ok(counts)
    }

    /// Remembers a database as the one that is on the disk.
    pub fn write_back(&mut self, view: View) -> Result<()> {
        self.folder.catch_up()?;
        let omitted = self.state()?.omitted;
        connection::copy(&self.open(view)?, &mut Connection::open(self.file(view, "durable"))?)?;
        self.written_back[view as usize] = Some(omitted);
        Ok(())
    }

    /// Restarts the replica. Each database goes back to its last write-back, unless a truncation or
    /// a snapshot has since synced it. Returns whether one has gone back.
    pub fn cut_power(&mut self) -> Result<bool> {
        let omitted = self.state()?.omitted;
        // This closes the files, and opens them at the next request.
        self.folder = Folder::open(&self.folder.path)?;
        let mut has_lost_state = false;
        for view in [View::Committed, View::Tentative] {
            let Some(then) = self.written_back[view as usize].take() else { continue };
            if view == View::Tentative || then == omitted {
                fs::rename(self.file(view, "durable"), self.file(view, "db"))?;
                has_lost_state = true;
            }
        }
        Ok(has_lost_state)
    }

    fn file(&self, view: View, extension: &str) -> PathBuf {
        self.folder.path.join(format!("{view}.{extension}"))
    }
}
