//! Venus, the cache manager of a client.
//!
//! It keeps all names of the volume, and the contents of some files. It serves every call from
//! these, whether or not it reaches the servers, so the paper's three states are one.
//!
//! A call that changes something appends one record to the journal, which survives the end of the
//! process. A [sync](Venus::begin_sync) makes all records so far survive a power cut. Without one,
//! a power cut leaves the state after some earlier call, and every file in it is whole.

mod appends;
mod blocks;
mod cache;
#[cfg(feature = "lab")]
mod checks;
mod copies;
mod downloads;
mod drafts;
mod durability;
mod error;
mod eviction;
mod expired;
mod fetches;
mod git;
mod hoard;
mod holds;
mod journal;
mod locks;
mod loose_refs;
mod names;
mod open_files;
mod outdated;
mod packs;
mod pruning;
mod ranges;
mod readers;
mod recovery;
mod reintegration;
mod repair;
mod state;
mod tree_repair;
mod truncation;
mod uploads;
mod write_back;
mod xattrs;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use files::Files;

use crate::mutant::Mutant;
use crate::namespace::Namespace;
use crate::object::{Contents, MAX_ATTACHMENT_BYTES, PIECE_BYTES};
use crate::transaction::{Change, Identity, PART_BYTES};
use crate::version::Id;
use blocks::{Addition, Stored};
use cache::{Cache, Health};
use hoard::Arrivals;
use holds::Holds;
use journal::Journal;
use open_files::OpenFile;
use readers::Readers;
use reintegration::Progress;
use state::{Record, State};

pub use blocks::PACK_SUFFIX;
pub use downloads::Download;
pub use durability::SyncPlan;
pub use error::Error;
pub use fetches::{Fetch, Goal};
pub use git::RefsConflict;
pub use journal::FORMAT;
pub use locks::{Locks, Moment, Verdict};
pub use names::{AttributeChange, MAX_LINKS, Replacement};
pub use open_files::OpenMode;
pub use ranges::Lock;
pub use readers::{Caller, OpenFlags, Process};
pub use reintegration::{Invalidations, Step};
pub use repair::Keep;
pub use tree_repair::TreeRepair;

/// The cache manager.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Venus<F> {
    files: F,
    settings: Settings,
    state: State,
    journal: Journal,
    cache: Cache,
    open: BTreeMap<Id, OpenFile>,
    /// The files that another client has written since they were last opened here.
    rewritten: BTreeSet<Id>,
    /// The version on which a save is based in place of an unseen one, until the next open.
    last_seen: BTreeMap<Id, Contents>,
    readers: Readers,
    /// The conflict copies of this client that the kernel has not heard of.
    copied: Option<Invalidations>,
    progress: Progress,
    /// The git repositories whose changes it has sent since the last pull.
    sent_repositories: BTreeSet<Id>,
    arrivals: Arrivals,
    holds: Holds,
    /// The error of a sync. Nobody knows what the disk has after it, so nothing more is written.
    failure: Option<String>,
}

/// The sizes by which a cache manager works.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Settings {
    /// The bytes of contents that the cache may hold.
    pub limit: u64,
    /// The size of a part of a transaction.
    pub part_bytes: usize,
    /// The bytes by which the journal may exceed twice its snapshot.
    pub journal_slack: u64,
    /// The size up to which a file is sent and downloaded whole. Up to there, the further request
    /// for a layout takes longer than the bytes.
    pub small_bytes: u64,
    /// The size up to which a file is offered to the volume, before it is uploaded to GFS.
    pub attachment_bytes: u64,
    /// The size of a pack, which small blocks share.
    pub pack_bytes: u64,
    /// Packs may take one in this many bytes of the cache; at least 1.
    pub pack_share: u64,
    /// The bytes by which streamed files may exceed the limit: two pieces for one write, with their
    /// dead bytes, and the copy of one.
    pub window: u64,
    /// A further cap on the pieces of a request and on the spans of a piece; at least 1. Only
    /// simulations set one.
    pub max_batch: usize,
    /// The deliberate bug, if any.
    pub mutant: Option<Mutant>,
}

/// The size of the cache and of the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Usage {
    /// The number of cached files.
    pub files: usize,
    /// Their bytes.
    pub bytes: u64,
    /// The number of objects whose changes the servers have not acknowledged.
    pub changes: usize,
}

impl Settings {
    /// Returns the usual settings of a cache with this limit.
    pub fn new(limit: u64) -> Settings {
        Settings {
            limit,
            part_bytes: PART_BYTES,
            journal_slack: 16 << 20,
            small_bytes: 64 << 10,
            attachment_bytes: MAX_ATTACHMENT_BYTES,
            pack_bytes: packs::usual_size(limit),
            pack_share: packs::SHARE,
            window: 4 * PIECE_BYTES,
            max_batch: usize::MAX,
            mutant: None,
        }
    }
}

impl<F: Files> Venus<F> {
    /// Returns the objects as programs see them, without writes that are not closed yet.
    pub fn names(&self) -> &Namespace {
        &self.state.names
    }

    /// Returns the identity that the servers have given to this cache.
    pub fn identity(&self) -> Option<Identity> {
        self.state.identity
    }

    /// Returns the version of the volume that was pulled last. At 0, there is no root yet.
    pub fn version(&self) -> u64 {
        self.state.version
    }

    /// Returns whether the servers have acknowledged every change.
    pub fn is_clean(&self) -> bool {
        self.state.log.is_empty() && self.state.sealed.is_none()
    }

    /// Returns the changes that the servers have not acknowledged.
    pub fn changes(&self) -> impl Iterator<Item = Change> {
        let sealed = self.state.sealed.iter().flat_map(|it| it.changes());
        sealed.filter(|it| it.before != it.after).cloned().chain(self.state.changes())
    }

    /// Returns the bytes of contents that the cache may hold.
    pub fn limit(&self) -> u64 {
        self.settings.limit
    }

    /// Returns the size of the cache and of the log.
    pub fn usage(&self) -> Usage {
        let sealed = self.state.sealed.iter().flat_map(|it| it.changes());
        Usage {
            files: self.cache.entries.len(),
            bytes: self.cache.bytes,
            changes: self.state.log.len() + sealed.filter(|it| it.before != it.after).count(),
        }
    }

    /// Returns whether the user has asked to work offline.
    pub fn is_disconnected(&self) -> bool {
        self.state.is_disconnected
    }

    /// Notes whether the user asks to work offline.
    ///
    /// # Errors
    /// Fails if the journal cannot be written.
    pub fn set_disconnected(&mut self, is_disconnected: bool) -> Result<(), Error> {
        self.record(Record::Disconnected(is_disconnected))
    }

    /// Returns its disk.
    pub fn files(&self) -> &F {
        &self.files
    }

    /// Returns its disk, for the injection of faults.
    pub fn files_mut(&mut self) -> &mut F {
        &mut self.files
    }

    /// Appends a record to the journal, and applies it.
    fn record(&mut self, record: Record) -> Result<(), Error> {
        self.failure.clone().map_or(Ok(()), |why| Err(Error::Disk(why)))?;
        self.journal.append(&mut self.files, &record)?;
        for (_, block) in record.blocks() {
            let is_skipped = self.has(Mutant::SyncsPackOnce)
                && block.file.is_some_and(blocks::is_pack)
                && block.spans.iter().all(|span| span.offset > 0);
            if !is_skipped {
                self.cache.unsynced.extend(block.file);
            }
        }
        match record {
            Record::Wrote(edit, addition) => {
                self.add(addition);
                self.state.apply(Record::Edited(edit));
            }
            Record::Added(addition) => self.add(addition),
            Record::Fetched { blob, index, block } => self.cache.replace_block(blob, index, block),
            record => self.state.apply(record),
        }
        Ok(())
    }

    fn add(&mut self, addition: Addition) {
        let base = addition.base.map(|(blob, _)| self.cache.entries[&blob].stored.blocks.clone());
        self.cache.insert(addition.complete(base.unwrap_or_default()), Health::Sound);
    }

    /// Drops a blob from the cache, unless something needs it.
    fn release(&mut self, blob: Id) {
        let entry = self.cache.entries.get(&blob);
        if entry.is_some_and(|it| !self.cache.is_busy(it) && !self.needs(&it.stored)) {
            self.cache.remove(blob);
        }
    }

    fn needs(&self, stored: &Stored) -> bool {
        self.state.needs(stored.blob, stored.object)
            || self.arrivals.wanted.contains_key(&stored.blob)
            || self.cache.is_predecessor(stored)
    }

    fn has(&self, mutant: Mutant) -> bool {
        self.settings.mutant == Some(mutant)
    }
}
