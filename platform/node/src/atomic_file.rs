//! Replaces a file so that a reader or a crash sees all of its old content, or all of the new.

use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::Path;

use crate::private;

/// Lets `write` fill a private file, and then gives it the name `path`, durably. A symbolic link
/// with that name is replaced, not followed.
///
/// # Errors
/// Fails if `write` or the disk does. No partial file remains.
pub fn replace<T>(path: &Path, write: impl FnOnce(&mut File) -> io::Result<T>) -> io::Result<T> {
    // Another user could have put a link at a name that is known in advance.
    let draft = path.with_file_name(format!(".synod-{:016x}", RandomState::new().hash_one(0)));
    let file = private::options().write(true).create_new(true).open(&draft)?;
    replace_with(path, &draft, file, write)
}

/// Syncs the open file or directory at `draft`, and gives it the name `path`, durably.
///
/// # Errors
/// Fails if the disk does, or if a directory with entries has that name.
pub fn rename(file: &File, draft: &Path, path: &Path) -> io::Result<()> {
    file.sync_all()?;
    fs::rename(draft, path)?;
    sync_name(path)
}

/// Makes the name of a file or directory durable, unless its file system cannot sync a directory,
/// as some network shares say with `EINVAL`. A node's log refuses such a place by itself.
///
/// # Errors
/// Fails if the directory above it cannot be read, or if the disk fails.
pub fn sync_name(path: &Path) -> io::Result<()> {
    let directory = File::open(path.with_file_name("."))?;
    match crate::stalls::watched(|| directory.sync_all()) {
        Err(why) if why.kind() == io::ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}

/// Writes the open file at `draft`, and renames it to `path`. A failure removes it.
pub(crate) fn replace_with<T>(
    path: &Path,
    draft: &Path,
    mut file: File,
    write: impl FnOnce(&mut File) -> io::Result<T>,
) -> io::Result<T> {
    let renamed = write(&mut file).and_then(|written| rename(&file, draft, path).map(|()| written));
    renamed.inspect_err(|_| _ = fs::remove_file(draft))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    #[cfg(target_os = "linux")]
    fn a_file_system_that_cannot_sync_a_directory_is_no_failure() {
        assert!(File::open("/proc").unwrap().sync_all().is_err());
        sync_name(Path::new("/proc/version")).unwrap();
        assert!(sync_name(Path::new("/proc/absent/version")).is_err());
    }

    #[test]
    fn a_failed_write_leaves_only_the_old_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("users");
        replace(&path, |file| file.write_all(b"old")).unwrap();
        let full: io::Result<()> = Err(io::ErrorKind::StorageFull.into());
        assert!(replace(&path, |file| file.write_all(b"ne").and(full)).is_err());
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
    }
}
