//! The replicated state: znodes and sessions.
//!
//! ZooKeeper's leader turns each request into a change of its own, tentative state, and broadcasts
//! the change. Here the log has the requests, and every node computes the same change. A zxid
//! therefore counts transactions, and has no epoch in its upper half.

mod checks;
mod command;
mod holds;
mod import;
mod intent;
mod journal;
mod keys;
mod machine;
mod quota;
mod reads;
mod sessions;
mod writes;
mod znode;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use storage::tree::{Entry, NewEntry, Tree};

pub use command::{Applied, Batch, Change, Command, Handshake, Ownership, Password};
#[cfg(feature = "lab")]
pub(crate) use holds::Hold;
pub use import::Import;
pub use journal::JournalEntry;
pub use machine::{Barrier, Part, SKIPPED_ZXIDS};
pub use sessions::{GRACE, Session};
pub use writes::{CONTAINER_DELAY, MAX_TTL};
use znode::Footprint;
pub use znode::Znode;

use crate::acl::{Acl, Id, READ};
use crate::path;
use crate::response::{Content, Zxid};

/// The version of what logs and checkpoints store: the commands, and the entries of the tree.
/// Format 2 adds the intent of a `reconfig`, which programs of format 1 ignore. Format 3 adds
/// holds. A cluster uses them after [`Command::Upgrade`]. In format 4, versions skip -1 after
/// [`Command::SkipAnyVersion`].
pub const FORMAT: u64 = 4;

/// The maximum size of a block of the tree in bytes. A write may copy one, and each takes about 80
/// bytes in addition to its content.
const BLOCK_SIZE: usize = 4096;

/// The zxid before the first transaction: that of ZooKeeper's first epoch.
const FIRST_ZXID: Zxid = 1 << 32;

/// The znodes and the sessions. A clone takes constant time.
///
/// Invariants: every znode but the root has a parent that counts it; the owner of an ephemeral
/// znode exists and lists it; a deadline is listed if and only if its znode has it, or its
/// session has it and is not held.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Database {
    totals: Totals,
    tree: Tree<BLOCK_SIZE>,
    /// The changes that the server has not taken yet, once it follows them. They are not
    /// replicated.
    changes: Option<Vec<Change>>,
    has_journal: bool,
    limits: Limits,
}

/// How much a database does at a time. All replicas have the same, because they decide what a
/// command does. Only simulations change them, so no disk and no message has them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Limits {
    /// The sessions and znodes that one command ends or releases.
    pub sessions_at_once: usize,
    /// The size at which a part is full, in bytes.
    pub part_bytes: usize,
}

impl Default for Limits {
    /// Returns the limits with which a command takes a few milliseconds.
    fn default() -> Limits {
        Limits { sessions_at_once: 1024, part_bytes: 256 << 10 }
    }
}

/// The numbers that describe a whole database.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Totals {
    /// The last transaction.
    pub zxid: Zxid,
    /// The number of znodes.
    pub znodes: u64,
    /// The number of ephemeral znodes.
    pub ephemerals: u64,
    /// The number of sessions.
    pub sessions: u64,
    /// The number of paths with a quota.
    pub quotas: u64,
    /// The version of the last [`Command::Configure`] that has taken effect.
    pub configuration: u64,
    /// Whether an import has begun and not finished. Nothing else happens meanwhile.
    pub is_importing: bool,
    /// Whether an import has finished.
    pub is_imported: bool,
}

impl Default for Database {
    /// Returns the database with the znodes that every ZooKeeper has.
    fn default() -> Database {
        let totals = Totals { zxid: FIRST_ZXID, ..Totals::default() };
        let mut database = Database::without_entries(totals, Limits::default());
        let with = |children| Znode { children, length: Some(0), ..Znode::default() };
        let acl = Vec::from([Acl { permissions: READ, id: Id::Anyone }]);
        let config = Znode { acl, aversion: -1, ..with(0) };
        for (path, znode) in [
            ("/", with(1)),
            ("/zookeeper", with(2)),
            (path::QUOTA, with(0)),
            (path::CONFIG, config),
        ] {
            database.add_znode(path, &znode, &[]);
        }
        database
    }
}

impl Database {
    /// Returns the last transaction, and the numbers of znodes and sessions.
    pub fn totals(&self) -> Totals {
        self.totals
    }

    /// Returns whether an import would end no session, and replace no data or ACL of the znodes
    /// that every ZooKeeper has. Further znodes prevent an import anyway.
    pub(crate) fn is_blank(&self) -> bool {
        let mut built_in =
            ["/", "/zookeeper", path::QUOTA].into_iter().flat_map(|it| self.znode(it));
        let config_acl = |database: &Database| database.znode(path::CONFIG).map(|it| it.acl);
        self.totals.sessions == 0
            && config_acl(self) == config_acl(&Database::default())
            && built_in.all(|it| it.version == 0 && it.aversion == 0)
    }

    /// Returns the format that all members are known to read, if the cluster has ever upgraded.
    pub fn format(&self) -> Option<u64> {
        if self.skips_any_version() { Some(4) } else { self.is_upgraded().then_some(3) }
    }

    /// Returns a znode.
    pub fn znode(&self, path: &str) -> Option<Znode> {
        self.entry(&keys::znode(path)).map(|entry| Znode::decode(&entry))
    }

    /// Returns a znode with its data.
    pub fn znode_with_data(&self, path: &str) -> Option<(Znode, Content)> {
        let mut entry = self.entry(&keys::znode(path))?;
        let znode = Znode::decode(&entry);
        if znode.has_large_data() {
            entry = self.entry(&keys::large_data(entry.name))?;
        }
        let data = znode.length.map(|_| entry.share(entry.value));
        Some((znode, data))
    }

    /// Moves the changes since the last call to `changes`, which must be empty. Returns false if
    /// this is the first call for this state, whose history is then unknown.
    pub fn take_changes(&mut self, changes: &mut Vec<Change>) -> bool {
        let is_followed = self.changes.is_some();
        core::mem::swap(self.changes.get_or_insert_default(), changes);
        is_followed
    }

    pub(crate) fn limits(&self) -> Limits {
        self.limits
    }

    pub(crate) fn with_limits(self, limits: Limits) -> Database {
        Database { limits, ..self }
    }

    fn without_entries(totals: Totals, limits: Limits) -> Database {
        Database { totals, tree: Tree::default(), changes: None, has_journal: false, limits }
    }

    fn note(&mut self, change: impl FnOnce() -> Change) {
        if let Some(changes) = &mut self.changes {
            changes.push(change());
        }
    }

    fn entry(&self, key: &[u8]) -> Option<Entry<'_>> {
        self.tree.get(keys::position(key))
    }

    /// Returns the entries whose keys begin with these bytes.
    fn entries<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = Entry<'a>> {
        self.tree.from(keys::position(prefix)).take_while(move |it| it.name.starts_with(prefix))
    }

    fn insert(&mut self, name: &[u8], attributes: &[u8], value: &[u8]) {
        self.tree.insert(NewEntry { name, revision: 0, attributes, value });
    }

    fn remove(&mut self, key: &[u8]) {
        self.tree.remove(keys::position(key));
    }

    /// Moves the deadline of the session or the znode with this key.
    fn reschedule(&mut self, key: &[u8], old: Option<u64>, new: Option<u64>) {
        if old != new {
            old.inspect(|time| self.remove(&keys::deadline(*time, key)));
            new.inspect(|time| self.insert(&keys::deadline(*time, key), &[], &[]));
        }
    }

    /// Adds a znode to the tree and to the lists, but not to its parent.
    fn add_znode(&mut self, path: &str, znode: &Znode, data: &[u8]) {
        self.replace_znode(path, None, znode, data);
        self.totals.znodes += 1;
        self.totals.quotas += u64::from(quota::is_limit(path));
        if znode.owner != 0 {
            let session = self.entry(&keys::session(znode.owner));
            assert!(session.is_some(), "An ephemeral znode belongs to a live session.");
            self.totals.ephemerals += 1;
            self.insert(&keys::ephemeral(znode.owner, path), &[], &[]);
        }
    }

    /// Stores a znode with new data, in place of the `old` one.
    fn replace_znode(&mut self, path: &str, old: Option<Footprint>, znode: &Znode, data: &[u8]) {
        let (key, (deadline, had_large_data)) = (keys::znode(path), old.unwrap_or_default());
        if znode.has_large_data() {
            self.insert(&keys::large_data(&key), &[], data);
        } else if had_large_data {
            self.remove(&keys::large_data(&key));
        }
        self.insert(&key, &znode.encode(), if znode.has_large_data() { &[] } else { data });
        self.reschedule(&key, deadline, znode.deadline());
    }

    /// Changes a znode but not its data, and returns it.
    fn change_znode(&mut self, path: &str, change: impl FnOnce(&mut Znode)) -> Option<Znode> {
        let key = keys::znode(path);
        let entry = self.entry(&key)?;
        // Data that is shared with its block would force a copy of the whole block.
        let (mut znode, data) = (Znode::decode(&entry), entry.value.to_vec());
        let deadline = znode.deadline();
        change(&mut znode);
        self.insert(&key, &znode.encode(), &data);
        self.reschedule(&key, deadline, znode.deadline());
        Some(znode)
    }

    /// Undoes [`add_znode`](Database::add_znode).
    fn remove_znode(&mut self, path: &str, znode: &Znode) {
        let key = keys::znode(path);
        self.remove(&key);
        if znode.has_large_data() {
            self.remove(&keys::large_data(&key));
        }
        self.reschedule(&key, znode.deadline(), None);
        self.totals.znodes -= 1;
        self.totals.quotas -= u64::from(quota::is_limit(path));
        if znode.owner != 0 {
            self.totals.ephemerals -= 1;
            self.remove(&keys::ephemeral(znode.owner, path));
        }
    }
}
