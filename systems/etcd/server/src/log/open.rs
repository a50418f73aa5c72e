//! A log that is open.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use node::Gate;
use node::log::{self, Opened, SEGMENT};

use super::error::{LogError, store_error};
use super::foreign::check_folder;
use super::identity::Identity;

/// An open log. Dropping it loses the frames that were appended but not written.
#[derive(Debug)]
pub struct Log(pub(crate) log::Log);

/// A checkpoint that has begun, but is not written yet.
#[derive(Debug)]
pub struct PendingCheckpoint(log::PendingCheckpoint);

/// A damaged log whose last frame is intact.
#[derive(Debug)]
pub struct DamagedLog(log::DamagedLog);

impl Log {
    /// Opens the log in `dir`, or creates it, and passes every durable frame to `on_frame`.
    ///
    /// # Errors
    /// Fails as [`node::log::Log::open`] does, or if the folder belongs to another program.
    pub fn open(
        dir: &Path,
        identity: Identity,
        on_frame: impl FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<(Log, Opened), LogError> {
        Log::open_with(dir, identity, SEGMENT, on_frame)
    }

    /// Opens a log like [`Log::open`], and gives new segments a size of `segment_size` bytes.
    ///
    /// # Errors
    /// See [`Log::open`].
    pub fn open_with(
        dir: &Path,
        identity: Identity,
        segment_size: u64,
        on_frame: impl FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<(Log, Opened), LogError> {
        check_folder(dir)?;
        let opened = log::Log::open_with(dir, identity.into(), segment_size, on_frame);
        opened.map(|(log, opened)| (Log(log), opened)).map_err(store_error)
    }

    /// Appends one frame to the write buffer, and returns its sequence number.
    ///
    /// # Errors
    /// Fails if the payload is too large.
    pub fn append(&mut self, encode: impl FnOnce(&mut Vec<u8>)) -> Result<u64, LogError> {
        self.0.append(encode).map_err(store_error)
    }

    /// Writes all appended frames.
    ///
    /// # Errors
    /// Fails if the operating system does. The log is then unusable.
    pub fn write(&mut self) -> Result<(), LogError> {
        self.0.write().map_err(store_error)
    }

    /// Makes all written frames durable.
    ///
    /// # Errors
    /// Fails if the operating system does. The log is then unusable.
    pub fn sync(&mut self) -> Result<(), LogError> {
        self.0.sync().map_err(store_error)
    }

    /// Returns the time at which this process locked the folder.
    pub fn locked_at(&self) -> Instant {
        self.0.locked_at()
    }

    /// Lets a test stall syncs, or make them fail.
    pub fn set_gate(&mut self, gate: Arc<Gate>) {
        self.0.set_gate(gate);
    }

    /// Returns the injected faults of the node, if a test has started it.
    pub fn gate(&self) -> Option<Arc<Gate>> {
        self.0.gate()
    }

    /// Returns the number of bytes of all frames that were recovered or written.
    pub fn size(&self) -> u64 {
        self.0.size()
    }

    /// Returns the sequence number of the next frame.
    pub fn next(&self) -> u64 {
        self.0.next()
    }

    /// Returns the lowest sequence number that is not durable.
    pub fn durable(&self) -> u64 {
        self.0.durable()
    }

    /// Returns the number of bytes that are appended but not written.
    pub fn buffered(&self) -> usize {
        self.0.buffered()
    }

    /// Begins a checkpoint that replaces all frames so far.
    ///
    /// # Panics
    /// Panics unless all frames are durable.
    pub fn begin_checkpoint(&self) -> PendingCheckpoint {
        PendingCheckpoint(self.0.begin_checkpoint())
    }
}

impl PendingCheckpoint {
    /// Writes the checkpoint, and then removes the files that it replaces.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn write(self, encode: impl FnMut(&mut Vec<u8>) -> bool) -> Result<(), LogError> {
        self.0.write(encode).map_err(store_error)
    }
}

impl DamagedLog {
    /// Finds the last frame of a log. Returns `None` if it is damaged, or may not be the last.
    ///
    /// # Errors
    /// Fails if the folder is in use, belongs to another program or cannot be read.
    pub fn open(dir: &Path, identity: Identity) -> Result<Option<DamagedLog>, LogError> {
        check_folder(dir)?;
        Ok(log::DamagedLog::open(dir, identity.into()).map_err(store_error)?.map(DamagedLog))
    }

    /// Returns the payload of the last frame.
    pub fn last_frame(&self) -> &[u8] {
        self.0.last_frame()
    }

    /// Replaces all frames by those that `encode` appends. Returns the folder of the old files.
    ///
    /// # Errors
    /// Fails if the disk does. The repair can then be repeated.
    pub fn replace(self, encode: impl FnMut(&mut Vec<u8>) -> bool) -> Result<PathBuf, LogError> {
        self.0.replace(encode).map_err(store_error)
    }
}
