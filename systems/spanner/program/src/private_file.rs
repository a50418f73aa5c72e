//! Replaces a private file as a whole.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

use node::private;

use crate::scram::random;

/// Writes a private file beside `path`, syncs it, and renames it. So nobody reads a part of it.
/// It keeps the owner of the old file, so a node can still read one that root has changed.
pub fn replace<T>(path: &Path, write: impl FnOnce(&mut File) -> io::Result<T>) -> io::Result<T> {
    // A symbolic link stays, and its target is replaced.
    let path = &fs::canonicalize(path).unwrap_or_else(|_| path.into());
    let unique = u64::from_be_bytes(random());
    let partial = path.with_added_extension(format!("{unique:016x}.partial"));
    let mut file = private::options().write(true).create_new(true).open(&partial)?;
    let owned = fs::metadata(path).map_or(Ok(()), |old| fchown(&file, Some(old.uid()), None));
    let written = owned.and_then(|()| write(&mut file));
    let written = written.and_then(|written| file.sync_all().map(|()| written));
    let written = written.inspect_err(|_| _ = fs::remove_file(&partial))?;
    fs::rename(&partial, path)?;
    File::open(fs::canonicalize(path)?.parent().unwrap_or(path))?.sync_all()?;
    Ok(written)
}
