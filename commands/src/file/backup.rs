//! The file that a `backup` command writes.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf, absolute};

use archive::sync_directory;
use tempfile::NamedTempFile;

use super::output::read_beginning;

/// The bit of a directory's mode that lets every user create files in it.
const WORLD_WRITABLE: u32 = 0o002;

/// The bits of an earlier backup's mode that its successor keeps.
const KEPT_MODE: u32 = 0o664;

/// A backup in progress, in a private file with a new name beside its target. The target changes
/// only in [`BackupFile::finish`]. Dropping this value removes the unfinished file.
pub struct BackupFile {
    partial: NamedTempFile,
    target: PathBuf,
    replaces: Replaces,
}

/// The file that a backup may replace.
#[derive(Clone, Copy)]
enum Replaces {
    Nothing,
    /// An empty file, as `mktemp` makes one, or with `may_lose` an earlier backup of a system.
    Earlier {
        system: &'static str,
        may_lose: bool,
    },
}

impl BackupFile {
    /// Begins a backup under a name that nothing has.
    ///
    /// # Errors
    /// Fails if the name exists, or if its directory cannot be written.
    pub fn create(path: &Path) -> io::Result<BackupFile> {
        BackupFile::begin(absolute(path)?, Replaces::Nothing)
    }

    /// Begins a backup that may replace an empty file. With `may_lose`, it may also replace a
    /// backup of this system in any format. A symbolic link stays, and its target is replaced.
    ///
    /// # Errors
    /// Fails if anything else has the name, or if its directory cannot be written.
    pub fn succeed(path: &Path, system: &'static str, may_lose: bool) -> io::Result<BackupFile> {
        BackupFile::begin(resolve(path)?, Replaces::Earlier { system, may_lose })
    }

    /// Returns the unfinished file, which is open for reading and writing.
    pub fn file(&self) -> &File {
        self.partial.as_file()
    }

    /// Makes the backup durable, and gives it its name.
    ///
    /// # Errors
    /// Fails if the disk does, or if another file has taken the name meanwhile.
    pub fn finish(self) -> io::Result<()> {
        let directory = parent(&self.target)?;
        self.file().sync_all()?;
        match find_earlier(&self.target, self.replaces)? {
            Some(earlier) => {
                self.inherit_access(&earlier, &directory.metadata()?)?;
                self.partial.persist(&self.target)?;
            }
            None => persist_new(self.partial, &self.target)?,
        }
        sync_directory(directory)
    }

    fn begin(target: PathBuf, replaces: Replaces) -> io::Result<BackupFile> {
        find_earlier(&target, replaces)?;
        // A killed command leaves this file behind, so its name must not hide it.
        let mut name = tempfile::Builder::new();
        let partial = name.prefix("backup-").suffix(".partial").tempfile_in(parent(&target)?);
        let partial = partial
            .map_err(|error| io::Error::new(error.kind(), format!("cannot be written: {error}")))?;
        Ok(BackupFile { partial, target, replaces })
    }

    /// Keeps the backup readable for the users that could read the earlier one.
    fn inherit_access(&self, earlier: &Metadata, directory: &Metadata) -> io::Result<()> {
        // In a directory such as `/tmp`, another user may have made the file to get the data.
        let is_shared = directory.mode() & WORLD_WRITABLE != 0;
        let is_foreign = earlier.uid() != self.file().metadata()?.uid();
        if earlier.len() == 0 || (is_shared && is_foreign) {
            return Ok(());
        }
        // The backup of a user who cannot give files away stays private.
        if fchown(self.file(), Some(earlier.uid()), Some(earlier.gid())).is_ok() {
            self.file().set_permissions(Permissions::from_mode(earlier.mode() & KEPT_MODE))?;
        }
        Ok(())
    }
}

fn resolve(path: &Path) -> io::Result<PathBuf> {
    fs::canonicalize(path).or_else(|_| absolute(path))
}

/// Returns the file that the backup replaces. Fails if anything else has the name.
fn find_earlier(target: &Path, replaces: Replaces) -> io::Result<Option<Metadata>> {
    let found = match target.symlink_metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        found => found?,
    };
    let refuse = |why| Err(io::Error::new(ErrorKind::AlreadyExists, why));
    let Replaces::Earlier { system, may_lose } = replaces else {
        return refuse("it exists already. Name a new file");
    };
    if found.is_file() && found.len() == 0 {
        return Ok(Some(found));
    }
    if !found.is_file() || archive::system_of(&read_beginning(target)?) != Some(system) {
        return refuse("it exists already, and is no backup of this system. Name a new file");
    }
    if !may_lose {
        return refuse("it exists already. Name a new file, or add --replace to lose that backup");
    }
    Ok(Some(found))
}

/// Renames a file, unless the new name exists.
fn persist_new(partial: NamedTempFile, target: &Path) -> io::Result<()> {
    if let Err(failed) = partial.persist_noclobber(target) {
        // Some file systems have neither such a rename nor links. An empty file reserves the name.
        File::create_new(target)?;
        failed.file.persist(target)?;
    }
    Ok(())
}

fn parent(target: &Path) -> io::Result<&Path> {
    target.parent().ok_or_else(|| ErrorKind::InvalidFilename.into())
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::fs::symlink;

    use super::*;

    const MAGIC: &str = "synod archive 1 queue 1\n";

    fn begin(path: &Path, content: &str) -> io::Result<BackupFile> {
        let backup = BackupFile::succeed(path, "queue", true)?;
        write!(backup.file(), "{MAGIC}{content}")?;
        Ok(backup)
    }

    #[test]
    fn only_a_finished_backup_replaces_the_earlier_one() {
        let directory = tempfile::tempdir().unwrap();
        let [file, link] = ["nightly", "link"].map(|name| directory.path().join(name));
        let mode = || file.metadata().unwrap().mode() & 0o777;
        fs::write(&file, "").unwrap();
        begin(&file, "backup 1").unwrap().finish().unwrap();
        assert_eq!(mode(), 0o600);
        assert!(BackupFile::create(&file).is_err());
        let refusal = BackupFile::succeed(&file, "queue", false).err().unwrap();
        assert!(refusal.to_string().contains("--replace"), "{refusal}");

        drop(begin(&file, "backup 2").unwrap());
        assert!(fs::read(&file).unwrap().ends_with(b"backup 1"));
        assert_eq!(directory.path().read_dir().unwrap().count(), 1);

        symlink(&file, &link).unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o640)).unwrap();
        begin(&link, "backup 3").unwrap().finish().unwrap();
        assert!(fs::read(&file).unwrap().ends_with(b"backup 3"));
        assert_eq!(mode(), 0o640);
    }

    #[test]
    fn no_other_file_is_replaced_even_if_it_appears_during_the_backup() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name| directory.path().join(name);
        let running = [BackupFile::create(&path("key")), begin(&path("key"), "backup 1")];
        fs::write(path("key"), "secret").unwrap();
        for backup in running {
            assert_eq!(backup.unwrap().finish().unwrap_err().kind(), ErrorKind::AlreadyExists);
        }
        symlink(path("key"), path("link")).unwrap();
        symlink(path("absent"), path("dangling")).unwrap();
        for name in ["key", "link", "dangling", "."] {
            assert!(BackupFile::create(&path(name)).is_err(), "{name}");
            assert!(begin(&path(name), "backup 1").is_err(), "{name}");
        }
        assert_eq!(fs::read(path("key")).unwrap(), b"secret");
        assert_eq!(directory.path().read_dir().unwrap().count(), 3);
    }
}
