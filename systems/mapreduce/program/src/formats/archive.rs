//! Unpacks the archives that a job ships.
//!
//! Nothing is created outside the given directory: no name may have `..`, and no path that is
//! written leads through a symbolic link. Links themselves may point anywhere, as those of a
//! virtual environment of Python do.

use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, symlink};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use tar::EntryType;

use super::codec::Codec;
use super::records::invalid;
use crate::storage::Location;

/// The limits of an archive: ten times a large environment of conda.
const MAX_ENTRIES: u64 = 1_000_000;
const MAX_BYTES: u64 = 64 << 30;

/// The bytes that are copied at once.
const BLOCK: usize = 64 << 10;

/// The bytes of the target of a link that Linux takes.
const MAX_TARGET: u64 = 4096;

/// The mode of every file, so that it can run.
pub const SHIPPED_MODE: u32 = 0o700;

/// The format of an archive.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Archive {
    Zip,
    Tar,
    GzippedTar,
}

/// A directory that is being filled.
struct Tree<'a> {
    root: &'a Path,
    entries: u64,
    bytes: u64,
    step: &'a dyn Fn() -> io::Result<()>,
}

impl Archive {
    /// Returns the format that the name of a file shows.
    pub fn of(file: &Location) -> Option<Archive> {
        let endings = [
            (".zip", Archive::Zip),
            (".jar", Archive::Zip),
            (".tar", Archive::Tar),
            (".tar.gz", Archive::GzippedTar),
            (".tgz", Archive::GzippedTar),
        ];
        endings.into_iter().find(|(ending, _)| file.has_ending(ending)).map(|it| it.1)
    }

    /// Unpacks a file into a new directory. `step` is called for each entry and each block.
    pub fn unpack(
        self,
        file: File,
        root: &Path,
        step: &dyn Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        fs::create_dir(root)?;
        let mut tree = Tree { root, entries: 0, bytes: 0, step };
        let mut file = BufReader::new(file);
        match self {
            Archive::Zip => tree.add_zip(file),
            Archive::Tar => tree.add_tar(&mut file),
            Archive::GzippedTar => tree.add_tar(&mut Codec::Gzip.decoder(file)?),
        }
    }
}

impl Tree<'_> {
    fn add_zip(&mut self, file: BufReader<File>) -> io::Result<()> {
        let mut archive = zip::ZipArchive::new(file)?;
        for index in 0..archive.len() {
            let mut entry = archive.by_index(index)?;
            // Many tools write UTF-8 without saying so, and Java reads every name as that.
            let name = String::from_utf8_lossy(entry.name_raw()).replace('\\', "/");
            let path = self.make_room(Path::new(&name))?;
            if entry.is_dir() {
                create_directory(&path)?;
            } else if entry.is_symlink() {
                let mut target = String::new();
                entry.take(MAX_TARGET).read_to_string(&mut target)?;
                symlink(target, path)?;
            } else {
                self.write_file(&path, &mut entry)?;
            }
        }
        Ok(())
    }

    fn add_tar(&mut self, source: &mut dyn Read) -> io::Result<()> {
        let mut archive = tar::Archive::new(source);
        for entry in archive.entries()? {
            let mut entry = entry?;
            let kind = entry.header().entry_type();
            if kind == EntryType::XGlobalHeader {
                continue;
            }
            let name = entry.path()?.into_owned();
            let target = entry.link_name()?.unwrap_or_default().into_owned();
            let path = self.make_room(&name)?;
            match kind {
                EntryType::Directory => create_directory(&path)?,
                EntryType::Symlink => symlink(target, path)?,
                EntryType::Link => fs::hard_link(self.resolve(&target)?, path)?,
                EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                    let file = self.write_file(&path, &mut entry)?;
                    // Python uses a compiled module only if its source has the time of then.
                    let seconds = Duration::from_secs(entry.header().mtime().unwrap_or(0));
                    file.set_modified(UNIX_EPOCH.checked_add(seconds).unwrap_or(UNIX_EPOCH))?;
                }
                _ => return Err(invalid(format!("{name:?} is no file, directory or link"))),
            }
        }
        // The checksum of gzip follows the last entry.
        io::copy(&mut archive.into_inner().take(BLOCK as u64), &mut io::sink()).map(drop)
    }

    /// Returns the path of a new entry, at which there is now a directory or nothing.
    fn make_room(&mut self, name: &Path) -> io::Result<PathBuf> {
        (self.step)()?;
        self.entries += 1;
        if self.entries > MAX_ENTRIES {
            return Err(invalid(format!("it has more than {MAX_ENTRIES} entries")));
        }
        let path = self.resolve(name)?;
        if path.symlink_metadata().is_ok_and(|it| !it.is_dir()) {
            fs::remove_file(&path)?;
        }
        Ok(path)
    }

    /// Returns the path of a name, and creates its parents. A leading slash is dropped.
    fn resolve(&self, name: &Path) -> io::Result<PathBuf> {
        let mut path = self.root.to_path_buf();
        for component in name.components() {
            match component {
                Component::Normal(part) => {
                    let explain = |it: io::Error| invalid(format!("{name:?}: {it}"));
                    create_directory(&path).map_err(explain)?;
                    path.push(part);
                }
                Component::RootDir | Component::CurDir => {}
                _ => return Err(invalid(format!("{name:?} leads out of its directory"))),
            }
        }
        Ok(path)
    }

    fn write_file(&mut self, path: &Path, content: &mut dyn Read) -> io::Result<File> {
        let mut file =
            File::options().write(true).create_new(true).mode(SHIPPED_MODE).open(path)?;
        let mut block = vec![0; BLOCK];
        while let count @ 1.. = content.read(&mut block)? {
            self.bytes += count as u64;
            if self.bytes > MAX_BYTES {
                return Err(invalid(format!("it has more than {} GiB", MAX_BYTES >> 30)));
            }
            file.write_all(&block[..count])?;
            (self.step)()?;
        }
        Ok(file)
    }
}

/// Creates a directory unless it exists. A link to one does not count.
fn create_directory(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => Ok(()),
        Ok(_) => Err(invalid("its path leads through a link or a file")),
        Err(error) if error.kind() == ErrorKind::NotFound => fs::create_dir(path),
        Err(error) => Err(error),
    }
}
