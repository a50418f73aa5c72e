//! The folders of a log that is not open.

use std::fs::File;
use std::path::Path;

use node::log::{self, LogError};

use super::foreign::{check_folder, check_segment_folder};
use crate::order::StoreOrder;

/// Returns the owner of the log in a data folder, unless it runs another system.
pub(crate) fn store_owner(dir: &Path) -> Option<log::Identity> {
    log::owner(dir).filter(|owner| StoreOrder::of_engine(owner.engine).is_some())
}

/// Locks a data folder. Refuses the folder of another program before it changes anything.
pub(crate) fn lock(dir: &Path) -> Result<File, LogError> {
    check_folder(dir)?;
    log::lock(dir)
}

pub(crate) fn check_wal_folder(dir: &Path, wal: &Path) -> Result<(), LogError> {
    if !log::is_same(dir, wal) {
        check_segment_folder(wal)?;
    }
    log::check_wal_folder(dir, wal)
}

pub(crate) fn use_wal_folder(
    dir: &Path,
    wal: &Path,
    identity: log::Identity,
) -> Result<(), LogError> {
    if !log::is_same(&log::segment_folder(dir)?, wal) {
        check_folder(dir)?;
        if !log::is_same(dir, wal) {
            check_segment_folder(wal)?;
        }
    }
    log::use_wal_folder(dir, wal, identity)
}
