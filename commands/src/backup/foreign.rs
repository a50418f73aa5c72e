//! Recognises the backups of other systems.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::failure::Failure;
use crate::file;

/// The subdirectory that has the files of a backup of ZooKeeper, and the start of its snapshot.
pub const ZOOKEEPER_DIRECTORY: &str = "version-2";
const ZOOKEEPER_MAGIC: &[u8] = b"ZKSN";

/// Checks that a path is not the backup of another system. The caller reports any other fault.
///
/// # Errors
/// Names the program that restores it.
pub fn refuse_foreign(path: &Path, system: &str) -> Result<(), Failure> {
    let mut beginning = Vec::new();
    if path.join(ZOOKEEPER_DIRECTORY).is_dir() {
        beginning.extend(ZOOKEEPER_MAGIC);
    } else if path.is_file()
        && let Ok(file) = File::open(path)
    {
        _ = file.take(archive::HEADING_BYTES as u64).read_to_end(&mut beginning);
    }
    archive::refuse_foreign(&beginning, system).map_err(|why| file::fail(path, why))
}
