//! Makes the name of a backup durable.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

/// Syncs a directory, unless its file system cannot, as some network shares say with `EINVAL`.
///
/// # Errors
/// Fails if the directory cannot be read, or if its disk fails.
pub fn sync_directory(directory: &Path) -> io::Result<()> {
    match File::open(directory)?.sync_all() {
        Err(why) if matches!(why.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => {
            Ok(())
        }
        synced => synced,
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_that_cannot_sync_a_directory_is_no_failure() {
        let directory = Path::new("/proc");
        assert!(File::open(directory).unwrap().sync_all().is_err());
        sync_directory(directory).unwrap();
        assert!(sync_directory(&directory.join("absent")).is_err());
    }
}
