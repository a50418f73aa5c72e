//! The step from format 1 to format 2, which adds what NFS needs.
//!
//! The step is a command in the log. So a node that replays older commands gets the same state as
//! one that loads an older checkpoint, and a cluster without NFS pays for none of it.

use crate::contents::FileId;
use crate::store::{FORMAT, Namespace, Table, decode, split_key};

impl Namespace {
    /// Lists the entries of all directories by number, and counts their subdirectories.
    pub(crate) fn upgrade(&mut self) {
        if self.is_upgraded {
            return;
        }
        let before = self.clone();
        self.put(&Table::Format.key(0, ""), &FORMAT);
        self.is_upgraded = true;
        for row in before.scan([Table::Children as u8].into(), &[]) {
            let ((directory, name), entry) = (split_key(row.name), decode::<FileId>(row.value));
            self.put(&Table::Listing.pair(directory, entry), &name);
            self.cookies.insert(directory, name, entry);
            if before.inode(entry).is_directory() {
                let mut parent = self.inode(directory);
                parent.unix.subdirectories += 1;
                self.save_for_snapshots_too(&parent);
            }
        }
        self.count_old_subdirectories();
    }
}
