//! The directory of a node's data files.

use std::ffi::OsStr;
use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use bytes::Bytes;
use node::{Config, DiskFiles, atomic_file, private};
use spanner::{Directory, Disk};

/// The disk of this machine. A place is a path.
struct LocalDisk;

/// Returns the directory of a member. Its name has the member, so that the files stay whole when a
/// node that joins sets an earlier log aside.
pub fn directory(config: &Config) -> Directory {
    let path = config.data.join(format!("sstables-{:016x}-{}", config.cluster, config.me));
    Directory::new::<LocalDisk>(Bytes::copy_from_slice(path.as_os_str().as_bytes()))
}

impl Disk for LocalDisk {
    type Files = DiskFiles;

    fn open(place: &[u8], is_changed: bool) -> Result<DiskFiles, files::Error> {
        let path = Path::new(OsStr::from_bytes(place));
        if is_changed {
            // The sync is repeated, because a crash may have come before the first.
            let created = match private::create_dir(path) {
                Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
                _ => atomic_file::sync_name(path),
            };
            created.map_err(|error| match error.kind() {
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded => files::Error::Full,
                _ => files::Error::Failed(format!("{}: {error}", path.display())),
            })?;
        }
        Ok(DiskFiles::new(path, None))
    }
}
