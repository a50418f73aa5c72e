//! The folders of a log that is not open.

use std::fs::File;
use std::path::Path;

use node::log;

use super::error::{LogError, store_error};
use super::foreign::{check_folder, check_segment_folder};
use super::identity::Identity;
use crate::order::StoreOrder;

/// Returns whether the data folder has a log, or names another folder that must have it.
///
/// # Errors
/// Fails if the folder cannot be read.
pub fn exists(dir: &Path) -> Result<bool, LogError> {
    log::exists(dir).map_err(store_error)
}

/// Returns the owner that the first intact header in the data folder names, or its `wal.json`.
/// An [`Identity`] can name only Raft and Multi-Paxos, so a log of another protocol has none.
pub fn owner(dir: &Path) -> Option<Identity> {
    Identity::of_store(&log::owner(dir)?)
}

/// Returns the owner as [`owner`] does, with any protocol of the store.
pub(crate) fn store_owner(dir: &Path) -> Option<log::Identity> {
    log::owner(dir).filter(|owner| StoreOrder::of_engine(owner.engine).is_some())
}

/// Writes a checkpoint that includes all frames before `next`, and returns its size in bytes.
///
/// # Errors
/// Fails if the disk does.
pub fn write_checkpoint(
    dir: &Path,
    identity: Identity,
    next: u64,
    encode: impl FnMut(&mut Vec<u8>) -> bool,
) -> Result<u64, LogError> {
    log::write_checkpoint(dir, identity.into(), next, encode).map_err(store_error)
}

/// Locks a data folder. Refuses the folder of another program before it changes anything.
pub(crate) fn lock(dir: &Path) -> Result<File, LogError> {
    check_folder(dir)?;
    log::lock(dir).map_err(store_error)
}

pub(crate) fn check_wal_folder(dir: &Path, wal: &Path) -> Result<(), LogError> {
    if !log::is_same(dir, wal) {
        check_segment_folder(wal)?;
    }
    log::check_wal_folder(dir, wal).map_err(store_error)
}

pub(crate) fn use_wal_folder(
    dir: &Path,
    wal: &Path,
    identity: log::Identity,
) -> Result<(), LogError> {
    if !log::is_same(&log::segment_folder(dir).map_err(store_error)?, wal) {
        check_folder(dir)?;
        if !log::is_same(dir, wal) {
            check_segment_folder(wal)?;
        }
    }
    log::use_wal_folder(dir, wal, identity).map_err(store_error)
}
