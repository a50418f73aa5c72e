//! The state of a client that survives a crash, and the records that change it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::blocks::{Addition, Block, Stored};
use crate::namespace::Namespace;
use crate::object::{Blob, Contents, Object, Time};
use crate::transaction::{Change, Identity, Transaction};
use crate::version::Id;

/// The number of hoarded paths. Each eviction resolves them all.
pub const MAX_HOARDED_PATHS: usize = 10_000;

/// Objects by id. `None` stands for one that does not exist.
pub type Objects = BTreeMap<Id, Option<Object>>;

/// Everything but the contents of files.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct State {
    pub identity: Option<Identity>,
    /// The objects as programs see them: those of the servers, with the client's own changes.
    pub names: Namespace,
    /// The version of the volume that was pulled last.
    pub version: u64,
    /// The log: the former state of each object that differs from it now. A change that undoes or
    /// repeats another one thus adds nothing.
    pub log: Objects,
    /// The changes before the log, which the servers may or may not have.
    pub sealed: Option<Transaction>,
    /// The number of transactions that the servers have acknowledged.
    pub transactions: u64,
    /// The last value of the counter for ids: now, at the latest seal, and at the latest seal that
    /// the servers have acknowledged.
    pub counter: u64,
    pub sealed_counter: u64,
    pub committed_counter: u64,
    /// The paths of the trees that stay in the cache.
    pub hoard: BTreeSet<Bytes>,
    /// Whether the user has asked to work offline.
    pub is_disconnected: bool,
    /// Whether a program of format 1 or 2 has pulled the objects, without extended attributes.
    #[serde(skip)]
    pub lacks_xattrs: bool,
    /// Whether the servers may hold versions for this client.
    #[serde(skip)]
    pub has_holds: bool,
    #[serde(skip)]
    pub refs_bases: RefsBases,
    #[serde(skip)]
    pub disputed_refs: DisputedRefs,
}

/// The references of git whose files both sides have removed, by repository and name.
pub type DisputedRefs = BTreeMap<Id, BTreeMap<Bytes, DisputedRef>>;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct DisputedRef {
    /// The checksum of the removed file.
    pub checksum: u32,
    /// The version of the volume that has shown that one side has deleted it. Without that, only a
    /// merge of both sides' `packed-refs` can tell.
    pub deleted_in: Option<u64>,
}

impl DisputedRef {
    /// Returns whether the removed file has named this object.
    pub fn is(&self, object: &[u8]) -> bool {
        crc32c::crc32c_append(crc32c::crc32c(object), b"\n") == self.checksum
    }
}

/// The versions of `packed-refs` on which this client's own ones are based.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct RefsBases {
    /// Their bytes, by repository.
    pub texts: BTreeMap<Id, Bytes>,
    /// The counter of the last own write whose conflicts a pull has shown.
    pub settled: u64,
}

/// A blob at the beginning of a file, and the object that has it, as in formats 1 and 2.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Cached {
    pub blob: Blob,
    pub file: u64,
    pub object: Id,
}

/// The effect of one call of a program. The objects, the log and the cache change together.
#[derive(Default, Serialize, Deserialize)]
pub struct Edit {
    pub objects: Objects,
    pub counter: u64,
    /// The blob of a write in formats 1 and 2.
    pub written: Option<Cached>,
    /// The contents on which a write or a removal is based, if programs have not seen the newest.
    pub seen: Option<(Id, Contents)>,
}

/// A record of the journal.
#[derive(Serialize, Deserialize)]
pub enum Record {
    /// The checkpoint of formats 1 and 2.
    Snapshot(State, Vec<Cached>),
    Registered(Identity),
    Edited(Edit),
    /// The log becomes a transaction with parts of this size.
    Sealed(usize),
    Acknowledged,
    Pulled {
        version: u64,
        objects: Objects,
        log: Objects,
    },
    /// A download in formats 1 and 2.
    Downloaded(Cached),
    Hoard(BTreeSet<Bytes>),
    Disconnected(bool),
    /// The truncation of an open file, which only older programs write. It has no effect.
    Truncated {
        id: Id,
        base: Option<Id>,
        time: Time,
    },
    /// The state, and the cached blobs from the least recently used one on.
    Checkpoint {
        state: State,
        lacks_xattrs: bool,
        has_holds: bool,
        blobs: Vec<Stored>,
    },
    /// An edit with a new blob.
    Wrote(Edit, Addition),
    /// A blob of the servers enters the cache, with some or all of its pieces.
    Added(Addition),
    /// A further piece of such a blob arrives.
    Fetched {
        blob: Id,
        index: u32,
        block: Block,
    },
    /// A pull has brought all objects with their extended attributes.
    Completed,
    Holding(bool),
    /// It also follows each checkpoint.
    RefsBases(RefsBases),
    /// It follows the bases of a checkpoint, unless it is empty.
    DisputedRefs(DisputedRefs),
}

impl State {
    /// Applies a record. The cache handles the blobs that it names.
    pub fn apply(&mut self, record: Record) {
        match record {
            Record::Snapshot(state, _) => *self = State { lacks_xattrs: true, ..state },
            Record::Checkpoint { state, lacks_xattrs, has_holds, .. } => {
                *self = State { lacks_xattrs, has_holds, ..state }
            }
            Record::Registered(identity) => self.identity = Some(identity),
            Record::Edited(edit) | Record::Wrote(edit, _) => self.edit(edit),
            Record::Sealed(part_bytes) => self.seal(part_bytes),
            Record::Acknowledged => {
                (self.sealed, self.committed_counter) = (None, self.sealed_counter);
                self.transactions += 1;
            }
            Record::Pulled { version, objects, log } => {
                self.names.update_with_hoard(&objects, &mut self.hoard);
                (self.version, self.log) = (version, log);
                self.set_refs_bases(self.refs_bases_after_pull());
            }
            Record::RefsBases(bases) => self.set_refs_bases(bases),
            Record::DisputedRefs(disputed) => self.disputed_refs = disputed,
            Record::Holding(has_holds) => self.has_holds = has_holds,
            Record::Completed => self.lacks_xattrs = false,
            Record::Downloaded(_)
            | Record::Truncated { .. }
            | Record::Added(_)
            | Record::Fetched { .. } => {}
            Record::Hoard(paths) => self.hoard = paths,
            Record::Disconnected(is_disconnected) => self.is_disconnected = is_disconnected,
        }
        assert!(
            self.committed_counter <= self.sealed_counter && self.sealed_counter <= self.counter,
            "An id is used before it is sealed, and sealed before it is acknowledged."
        );
    }

    /// Returns the log as changes.
    pub fn changes(&self) -> impl Iterator<Item = Change> {
        let change = |(id, before): (&Id, &Option<Object>)| Change {
            before: before.clone(),
            after: self.names.get(*id),
        };
        self.log.iter().map(change)
    }

    /// Returns whether only this client has a blob.
    pub fn is_dirty(&self, blob: Id) -> bool {
        self.identity.is_some_and(|it| it.client == blob.client())
            && blob.counter() > self.committed_counter
    }

    /// Returns whether an object or the sealed transaction needs a blob.
    pub fn needs(&self, blob: Blob, object: Id) -> bool {
        (self.is_dirty(blob.id) && blob.id.counter() <= self.sealed_counter)
            || self.is_current(blob, object)
    }

    /// Returns whether an object has a blob now.
    pub fn is_current(&self, blob: Blob, object: Id) -> bool {
        self.names.get(object).is_some_and(|it| it.contents.blob() == Some(blob))
    }

    /// Replaces the bases. No merge follows in a repository without one.
    fn set_refs_bases(&mut self, bases: RefsBases) {
        self.disputed_refs.retain(|repository, refs| {
            refs.retain(|_, it| it.deleted_in.is_some() || bases.texts.contains_key(repository));
            !refs.is_empty()
        });
        self.refs_bases = bases;
    }

    fn edit(&mut self, Edit { objects, counter, seen, .. }: Edit) {
        for (id, after) in &objects {
            if self.log.entry(*id).or_insert_with(|| self.names.get(*id)) == after {
                self.log.remove(id);
            }
        }
        if let Some((id, contents)) = seen
            && let Some(Some(before)) = self.log.get_mut(&id)
        {
            before.contents = contents;
        }
        self.names.update_with_hoard(&objects, &mut self.hoard);
        self.counter = counter;
    }

    /// Adds the folders above all changes, so that the servers can bring removed ones back.
    fn seal(&mut self, part_bytes: usize) {
        let Some(identity) = self.identity else { return };
        assert!(self.sealed.is_none(), "A transaction begins only after the last has committed.");
        let (mut changes, mut visited) = (Vec::from_iter(self.changes()), BTreeSet::new());
        let links = changes.iter().flat_map(|it| &it.after).flat_map(|it| &it.links);
        for parent in BTreeSet::from_iter(links.map(|link| link.parent)) {
            let folders = self.names.ancestors(parent).take_while(|it| visited.insert(it.id));
            let unchanged =
                folders.filter(|it| it.id != Id::ROOT && !self.log.contains_key(&it.id));
            changes
                .extend(unchanged.map(|it| Change { before: Some(it.clone()), after: Some(it) }));
        }
        self.sealed = Some(Transaction::new(identity, self.transactions + 1, changes, part_bytes));
        self.sealed_counter = self.counter;
        self.log.clear();
    }
}

impl Namespace {
    /// Applies changes. If they leave a hoarded path empty, the hoard also gets the new path of
    /// its object. The old one stays, because an editor may be about to save a new file there.
    pub(super) fn update_with_hoard(&mut self, objects: &Objects, hoard: &mut BTreeSet<Bytes>) {
        let is_moved =
            |new: &Object| self.get(new.id).is_some_and(|old| !old.links.is_subset(&new.links));
        let mut tops = Vec::new();
        if !hoard.is_empty() && objects.values().flatten().any(is_moved) {
            tops.extend(hoard.iter().filter_map(|path| Some((path.clone(), self.resolve(path)?))));
        }
        self.update(objects.iter().map(|(id, object)| (*id, object.as_ref())));
        for (path, id) in tops {
            if self.resolve(&path).is_none()
                && let Some(link) = self.get(id).and_then(|mut it| it.links.pop_first())
            {
                hoard.insert(self.path(&link).into());
                if hoard.len() > MAX_HOARDED_PATHS {
                    hoard.remove(&path);
                }
            }
        }
    }
}

impl Record {
    /// Returns the blocks that it puts into the cache, each with its index.
    pub fn blocks(&self) -> Vec<(u32, &Block)> {
        match self {
            Record::Wrote(_, addition) | Record::Added(addition) => {
                addition.stored.blocks.from(0).collect()
            }
            Record::Fetched { index, block, .. } => Vec::from([(*index, block)]),
            _ => Vec::new(),
        }
    }

    /// Returns the blob that it puts there in formats 1 and 2.
    pub fn prefix(&self) -> Option<Cached> {
        match self {
            Record::Edited(edit) => edit.written,
            Record::Downloaded(cached) => Some(*cached),
            _ => None,
        }
    }
}
