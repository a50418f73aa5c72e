//! Damages a log on purpose, as [`node::log::damage`] does. The node must be down, and every
//! function fails if the disk does.

use std::path::Path;

use node::log::damage;
pub use node::log::damage::FrameLocation;

use super::error::{LogError, store_error};

/// Returns the locations of all frames of the log in `dir`, in order.
pub fn locate_frames(dir: &Path) -> Result<Vec<FrameLocation>, LogError> {
    damage::locate_frames(dir).map_err(store_error)
}

/// Flips one bit in the middle of a frame, and returns its location if the log has frames.
pub fn flip_bit(dir: &Path, frame: u64) -> Result<Option<FrameLocation>, LogError> {
    damage::flip_bit(dir, frame).map_err(store_error)
}

/// Flips one bit in the last frame, so that the log cannot be repaired.
pub fn flip_last_bit(dir: &Path) -> Result<Option<FrameLocation>, LogError> {
    damage::flip_last_bit(dir).map_err(store_error)
}

/// Flips one bit in the middle of the latest checkpoint. Returns whether there is one.
pub fn flip_checkpoint_bit(dir: &Path) -> Result<bool, LogError> {
    damage::flip_checkpoint_bit(dir).map_err(store_error)
}

/// Clears a frame that later frames follow. Returns whether the log has such a frame.
pub fn drop_write(dir: &Path) -> Result<bool, LogError> {
    damage::drop_write(dir).map_err(store_error)
}

/// Removes the last `count` frames, and returns how many there were.
pub fn remove_last_frames(dir: &Path, count: u64) -> Result<u64, LogError> {
    damage::remove_last_frames(dir, count).map_err(store_error)
}
