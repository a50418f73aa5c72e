//! Objects as private files.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use super::store::{MARKER, MAX_OBJECT_BYTES, Store};
use crate::durable::sync_directory;

/// A directory with objects.
pub struct Directory(pub PathBuf);

impl Directory {
    /// Fails if the repository has vanished. Backups must not go to the disk below a mount point,
    /// and an empty one must not pass for a repository without backups.
    fn check_presence(&self) -> io::Result<()> {
        match self.0.join(MARKER).metadata() {
            Ok(_) => Ok(()),
            Err(why) => Err(io::Error::other(format!("{MARKER}: {why}. Is its disk mounted?"))),
        }
    }
}

impl Store for Directory {
    fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        if name != MARKER {
            self.check_presence()?;
        }
        let path = self.0.join(name);
        let directory = path.parent().expect("An object is below the top.");
        create_durably(directory)?;
        let mut partial = tempfile::Builder::new().prefix(".partial-").tempfile_in(directory)?;
        partial.write_all(bytes)?;
        partial.as_file().sync_all()?;
        partial.persist(&path)?;
        sync_directory(directory)
    }

    fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        if name != MARKER {
            self.check_presence()?;
        }
        let mut bytes = Vec::new();
        File::open(self.0.join(name))?.take(MAX_OBJECT_BYTES).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        if !directory.is_empty() {
            self.check_presence()?;
        }
        let entries = match fs::read_dir(self.0.join(directory)) {
            Err(why) if matches!(why.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return Ok(Vec::new());
            }
            entries => entries?,
        };
        let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into()));
        let mut names = names.collect::<io::Result<Vec<String>>>()?;
        names.sort();
        Ok(names)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        let path = self.0.join(name);
        let directory = path.parent().expect("An object is below the top.");
        match fs::remove_file(&path).and_then(|()| sync_directory(directory)) {
            // No object is a directory. A NAS may have added one, such as `@eaDir`.
            Err(why) if why.kind() == ErrorKind::NotFound || path.is_dir() => {}
            Err(why) => return Err(io::Error::new(why.kind(), format!("{name}: {why}"))),
            Ok(()) => {}
        }
        // This fails while the directory has other objects.
        _ = fs::remove_dir(directory);
        Ok(())
    }
}

fn create_durably(directory: &Path) -> io::Result<()> {
    if directory.is_dir() {
        return Ok(());
    }
    let parent = directory.parent().ok_or(ErrorKind::InvalidFilename)?;
    create_durably(parent)?;
    DirBuilder::new().mode(0o700).recursive(true).create(directory)?;
    sync_directory(parent)
}
