//! *Orphans*: files whose last name a client of NFS has removed while another has them open.
//!
//! An orphan stays readable and writable by its number until its last open ends
//! (RFC 8881 §18.25.4). It may be in the trash as well, and is freed once neither holds it.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::contents::FileId;
use crate::deleted::Clock;
use crate::inode::Inode;
use crate::resolve::Resolved;
use crate::store::{Namespace, Table};

/// The number whose row says that orphans are kept. No file has it.
const SWITCH: FileId = 0;

#[derive(Serialize, Deserialize)]
pub(crate) struct Orphan {
    /// The number of its last name.
    entry: FileId,
    /// The directories that were above that name. Only their exports still lead to it.
    pub ancestors: Vec<FileId>,
    /// Its record in the trash, which may have expired.
    deletion: Option<u64>,
}

impl Namespace {
    /// Lets all later removals keep an open file. Until then, its number is stale at once.
    pub fn begin_orphans(&mut self) {
        self.put(&Table::Orphans.key(SWITCH, ""), &());
    }

    pub(crate) fn keeps_orphans(&self) -> bool {
        self.get::<()>(&Table::Orphans.key(SWITCH, "")).is_some()
    }

    pub(crate) fn orphan(&self, file: &Inode) -> Option<Orphan> {
        self.get(&Table::Orphans.key(file.id, ""))
    }

    /// Removes the last name of an open file. With `keeps`, it also enters the trash.
    pub(crate) fn make_orphan(&mut self, at: &Resolved, file: &Inode, keeps: bool, clock: Clock) {
        // The trash may have given another link of an orphan back.
        self.release_orphan(file.id);
        let ancestors = self.ancestry(file.parent).map(|it| it.id).collect();
        let mut deletion = None;
        if keeps {
            self.keep(at, file, clock);
            deletion = Some(self.totals.deletions);
        } else {
            self.unlink(at, file, clock.now);
        }
        let orphan = Orphan { entry: file.entry(), ancestors, deletion };
        self.put(&Table::Orphans.key(file.id, ""), &orphan);
    }

    /// Lets a sweep free a file that nobody has open, if it is an orphan and not in the trash.
    pub(crate) fn release_orphan(&mut self, file: FileId) {
        let key = Table::Orphans.key(file, "");
        let Some(Orphan { entry, deletion, .. }) = self.get(&key) else { return };
        self.remove(&key);
        if !deletion.is_some_and(|id| self.has_deletion(id)) {
            self.put(&Table::Garbage.key(entry, ""), &());
        }
    }

    /// Returns whether the top of a deletion is the last name of an orphan.
    pub(crate) fn is_orphaned(&self, top: &Inode) -> bool {
        self.orphan(top).is_some_and(|it| it.entry == top.entry())
    }
}
