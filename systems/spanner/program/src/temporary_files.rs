//! The temporary files of statements, in the node's data directory.
//!
//! A file has no name while it has data, so not even `kill -9` leaves any behind.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use node::{Handle, private};
use spanner::StoredNode;
use spanner_sql::{Task, TemporaryFile, TemporaryFiles};

/// The start of the name that a file has from its creation to its removal a moment later.
const NAME_PREFIX: &str = "temporary-rows-";

/// The place of a node's temporary files.
pub struct UnnamedFiles {
    directory: PathBuf,
    node: Handle<StoredNode>,
    created: AtomicU64,
}

struct UnnamedFile {
    /// It is missing only during the drop.
    file: Option<Arc<File>>,
    node: Handle<StoredNode>,
}

impl UnnamedFiles {
    /// Returns the files of a node that has locked its directory. It removes the empty ones whose
    /// names a crash has left.
    pub fn new(directory: &Path, node: Handle<StoredNode>) -> UnnamedFiles {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(NAME_PREFIX) {
                // A name that stays fails the one statement that needs it.
                _ = fs::remove_file(entry.path());
            }
        }
        UnnamedFiles { directory: directory.into(), node, created: AtomicU64::new(0) }
    }
}

impl TemporaryFiles for UnnamedFiles {
    fn create(&self) -> Task<'_, io::Result<Box<dyn TemporaryFile>>> {
        let number = self.created.fetch_add(1, Relaxed);
        let path = self.directory.join(format!("{NAME_PREFIX}{number}"));
        Box::pin(async move {
            let file = in_background(move || {
                let file =
                    private::options().read(true).write(true).create_new(true).open(&path)?;
                fs::remove_file(&path).map(|()| file)
            });
            let file = UnnamedFile { file: Some(file.await?.into()), node: self.node.clone() };
            Ok(Box::new(file) as Box<dyn TemporaryFile>)
        })
    }
}

impl UnnamedFile {
    fn share(&self) -> Arc<File> {
        self.file.clone().expect("It is not dropped.")
    }
}

impl TemporaryFile for UnnamedFile {
    fn write(&self, offset: u64, bytes: Vec<u8>) -> Task<'_, io::Result<()>> {
        // The reserve of the disk belongs to the log and to its checkpoints.
        if self.node.status().health().is_disk_full() {
            return Box::pin(async { Err(io::ErrorKind::StorageFull.into()) });
        }
        let file = self.share();
        Box::pin(in_background(move || file.write_all_at(&bytes, offset)))
    }

    fn read(&self, offset: u64, length: usize) -> Task<'_, io::Result<Vec<u8>>> {
        let file = self.share();
        Box::pin(in_background(move || {
            let mut bytes = vec![0; length];
            file.read_exact_at(&mut bytes, offset).map(|()| bytes)
        }))
    }
}

impl Drop for UnnamedFile {
    /// Closes it on another thread, because freeing the blocks of a large file takes long.
    fn drop(&mut self) {
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            let file = self.file.take();
            runtime.spawn_blocking(move || drop(file));
        }
    }
}

async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}
