//! The directory of a cache.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use commands::print::print_or_continue;
pub use node::DiskFiles as Disk;
use node::private;

/// The only folder in a cache.
const CONTENTS: &str = "contents";

/// The time for which a mount waits for the process of the last one. That sends its log after the
/// unmount, and syncs the disk.
const LOCK_TIMEOUT: Duration = Duration::from_secs(60);
const LOCK_INTERVAL: Duration = Duration::from_millis(20);

/// Creates the directory if it is missing, and locks it until this process ends.
pub fn open(root: &Path) -> io::Result<Disk> {
    private::create_dir_all(root)?;
    // Recovery deletes the files that it does not know.
    if !is_cache_or_empty(root)? {
        return Err(io::Error::other("it has other files: name an empty directory with --cache"));
    }
    let lock = private::options().create(true).write(true).open(root.join("lock"))?;
    let root = root.canonicalize()?;
    acquire(&lock, &root)?;
    fs::set_permissions(&root, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
    private::create_dir_all(root.join(CONTENTS))?;
    std::mem::forget(lock);
    Ok(Disk::new(&root, None).with_subdirectories([CONTENTS.into()]))
}

/// Returns whether a directory has a cache, or only what a first mount creates, in its order.
fn is_cache_or_empty(root: &Path) -> io::Result<bool> {
    let has = |name: &&str| root.join(name).exists();
    if ["lock", CONTENTS, "journal"].iter().all(has) {
        return Ok(true);
    }
    let own = ["lock", CONTENTS, "journal.new"].into_iter().take_while(has).count();
    Ok(fs::read_dir(root)?.count() == own)
}

/// Locks a cache. It waits for a process that holds the lock without a mount.
fn acquire(lock: &File, root: &Path) -> io::Result<()> {
    let mut began = None;
    loop {
        match lock.try_lock() {
            Ok(()) => return Ok(()),
            Err(TryLockError::Error(error)) => return Err(error),
            Err(TryLockError::WouldBlock) => {}
        }
        if super::table::mounts().iter().any(|it| it.cache == root)
            || began.is_some_and(|it: Instant| it.elapsed() > LOCK_TIMEOUT)
        {
            return Err(io::Error::other("another mount uses it: name another --cache"));
        }
        began.get_or_insert_with(|| {
            print_or_continue("waiting for the last process of this cache to end");
            Instant::now()
        });
        std::thread::park_timeout(LOCK_INTERVAL);
    }
}
