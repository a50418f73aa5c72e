//! A private temporary directory with one backup. A backup that is a directory travels in tar.

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::failure::Failure;

const PREFIX: &str = "synod-backup-";

/// The file whose lock shows that a directory is in use. It gets this name once it is locked.
const LOCK: &str = "lock";

/// The end of the mark of a tar file, and that mark.
const TAR_MARK_END: u64 = 262;
const TAR_MARK: &[u8] = b"ustar";

/// A directory that is removed when this is dropped, or after a crash by the next one.
pub struct Scratch {
    directory: TempDir,
    _lock: File,
}

impl Scratch {
    pub fn new() -> Result<Scratch, Failure> {
        let create = || {
            let mut builder = tempfile::Builder::new();
            let directory =
                builder.prefix(PREFIX).permissions(Permissions::from_mode(0o700)).tempdir()?;
            let lock = tempfile::NamedTempFile::new_in(&directory)?;
            lock.as_file().lock()?;
            let lock = lock.persist(directory.path().join(LOCK))?;
            remove_abandoned(directory.path())?;
            Ok(Scratch { directory, _lock: lock })
        };
        create().map_err(|why: io::Error| Failure::new(format!("TMPDIR cannot be used: {why}")))
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns the path of the backup.
    pub fn backup(&self) -> PathBuf {
        self.path("backup")
    }

    /// Returns the backup as one file.
    pub fn open(&self) -> io::Result<File> {
        let backup = self.backup();
        if !backup.is_dir() {
            return File::open(backup);
        }
        let mut tar = tar::Builder::new(node::private::create(self.path("packed"))?);
        for entry in fs::read_dir(&backup)? {
            let name = entry?.file_name();
            tar.append_dir_all(&name, backup.join(&name))?;
        }
        tar.finish()?;
        File::open(self.path("packed"))
    }

    /// Returns the backup as its system reads it.
    pub fn unpack(&self) -> io::Result<PathBuf> {
        if !is_packed(&self.backup()) {
            return Ok(self.backup());
        }
        tar::Archive::new(File::open(self.backup())?).unpack(self.path("unpacked"))?;
        Ok(self.path("unpacked"))
    }
}

/// Returns whether a file has a backup that is a directory.
pub fn is_packed(path: &Path) -> bool {
    let mut beginning = Vec::new();
    if path.is_file()
        && let Ok(file) = File::open(path)
    {
        _ = file.take(TAR_MARK_END).read_to_end(&mut beginning);
    }
    // Any other backup may have the mark among its data.
    let is_named = |name: &str| beginning.starts_with(name.as_bytes());
    beginning.ends_with(TAR_MARK) && is_named(crate::backup::ZOOKEEPER_DIRECTORY)
}

/// Removes the directories that killed commands of this user have left beside one.
fn remove_abandoned(own: &Path) -> io::Result<()> {
    let user = own.metadata()?.uid();
    for entry in own.parent().into_iter().flat_map(fs::read_dir).flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.metadata().is_ok_and(|it| it.is_dir() && it.uid() == user)
            && File::open(entry.path().join(LOCK)).is_ok_and(|lock| lock.try_lock().is_ok())
        {
            _ = fs::remove_dir_all(entry.path());
        }
    }
    Ok(())
}
