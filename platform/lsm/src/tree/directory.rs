//! The directory with the files of a node's trees.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use files::{Error, Files};

use super::file::FileId;

/// Removes all files of trees but these. Returns those of them that are missing.
///
/// # Errors
/// Fails if the files cannot be listed. Fails if one cannot be removed, unless any is missing.
pub fn tidy(kept: &BTreeSet<FileId>, files: &mut impl Files) -> Result<Vec<FileId>, Error> {
    let found = BTreeSet::from_iter(files.list()?.iter().filter_map(|it| FileId::of_name(it)));
    let missing = Vec::from_iter(kept.difference(&found).copied());
    match remove(&Vec::from_iter(found.difference(kept).copied()), files) {
        Err(error) if missing.is_empty() => Err(error),
        _ => Ok(missing),
    }
}

/// Removes files without a sync. One that a power cut brings back is left to [`tidy`].
///
/// # Errors
/// Returns the first error of the disk, after it has tried all files.
pub fn remove(ids: &[FileId], files: &mut impl Files) -> Result<(), Error> {
    let mut result = Ok(());
    for id in ids {
        match files.remove(&id.name()) {
            Ok(()) | Err(Error::Missing) => {}
            Err(error) => result = result.and(Err(error)),
        }
    }
    result
}
