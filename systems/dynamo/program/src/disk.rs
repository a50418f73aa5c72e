//! The directory of a leaderless node's data files.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use dynamo::{Disk, StoredNode};
use model::NodeId;
use node::{DiskFiles, atomic_file, private};

const PREFIX: &str = "sstables-";

/// The process of a leaderless node.
pub type RingNode = StoredNode<Directory>;

/// A directory of this machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Directory(Arc<Path>);

impl Directory {
    /// Returns the directory of a member. Its name has the member, so that the files stay whole
    /// when a node that joins sets an earlier log aside.
    pub fn new(data: &Path, cluster: u64, member: NodeId) -> Directory {
        Directory(data.join(format!("{PREFIX}{cluster:016x}-{member}")).into())
    }

    pub fn files(&self) -> DiskFiles {
        DiskFiles::new(&self.0, None)
    }
}

impl Disk for Directory {
    type Files = DiskFiles;

    fn open(&self, is_changed: bool) -> Result<DiskFiles, files::Error> {
        if is_changed {
            // The sync is repeated, because a crash may have come before the first.
            let created = match private::create_dir(&self.0) {
                Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
                _ => atomic_file::sync_name(&self.0),
            };
            created.map_err(|error| match error.kind() {
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded => files::Error::Full,
                _ => files::Error::Failed(format!("{}: {error}", self.0.display())),
            })?;
        }
        Ok(self.files())
    }
}
