//! Replaces a private file as a whole.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use node::private;

/// Writes a private file beside `path`, syncs it, and renames it. So nobody reads a part of it.
pub fn replace<T>(path: &Path, write: impl FnOnce(&mut File) -> io::Result<T>) -> io::Result<T> {
    let partial = path.with_added_extension("partial");
    let mut file = private::create(&partial)?;
    let written = write(&mut file).and_then(|written| file.sync_all().map(|()| written));
    let written = written.inspect_err(|_| _ = fs::remove_file(&partial))?;
    fs::rename(&partial, path)?;
    File::open(fs::canonicalize(path)?.parent().unwrap_or(path))?.sync_all()?;
    Ok(written)
}
