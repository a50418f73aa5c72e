//! The checkpoints of [`node::event_loop`], with the errors of this crate.

use std::io;
use std::time::Instant;

use node::one_per_frame;
use serde::Serialize;

use crate::log::{LogError, PendingCheckpoint, store_error};

/// The thread that writes checkpoints, one at a time.
#[derive(Debug)]
pub struct Checkpoints(pub(super) node::event_loop::Checkpoints);

impl Checkpoints {
    /// Starts the thread. `size` is that of the state in the last checkpoint, in bytes.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn start(size: u64, min_growth: u64) -> io::Result<Checkpoints> {
        node::event_loop::Checkpoints::start(size, min_growth).map(Checkpoints)
    }

    /// Returns whether a checkpoint is due.
    pub fn is_due(&self, log_size: u64, state_size: u64, now: Instant) -> bool {
        self.0.is_due(log_size, state_size, now)
    }

    /// Begins to write a checkpoint.
    pub fn begin(
        &mut self,
        log_size: u64,
        state_size: u64,
        write: Box<dyn FnOnce() -> Result<(), LogError> + Send>,
    ) {
        let write = || write().map_err(|error| error.of_node());
        self.0.begin(log_size, state_size, Box::new(write));
    }

    /// Notices the end of a checkpoint.
    ///
    /// # Errors
    /// Fails if the disk failed while it was written.
    pub fn poll(&mut self) -> Result<(), LogError> {
        self.0.poll().map_err(store_error)
    }
}

/// Writes a checkpoint with one frame for each record.
///
/// # Errors
/// Fails if the disk does.
pub fn write_records(
    checkpoint: PendingCheckpoint,
    records: impl Iterator<Item: Serialize>,
) -> Result<(), LogError> {
    checkpoint.write(one_per_frame(records))
}
