//! The directory with the files of a node's trees.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use files::{Error, Files};

use super::file::FileId;

/// Removes all files of trees but these. Returns those of them that are missing.
///
/// # Errors
/// Fails if the disk does.
pub fn tidy(kept: &BTreeSet<FileId>, files: &mut impl Files) -> Result<Vec<FileId>, Error> {
    let found = BTreeSet::from_iter(files.list()?.iter().filter_map(|it| FileId::of_name(it)));
    remove(&Vec::from_iter(found.difference(kept).copied()), files)?;
    Ok(kept.difference(&found).copied().collect())
}

/// Removes files without a sync. One that a power cut brings back is left to [`tidy`].
///
/// # Errors
/// Fails if the disk does.
pub fn remove(ids: &[FileId], files: &mut impl Files) -> Result<(), Error> {
    for id in ids {
        match files.remove(&id.name()) {
            Ok(()) | Err(Error::Missing) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
