//! The keys of a replica that have left its leaves for an LSM tree.
//!
//! A key in a leaf is *dirty*: only the log has its state. A seal turns all dirty keys into rows.
//! A *clean* key is a row that is in memory for requests, or the knowledge that there is no row.
//!
//! An update has only the change of a key, and recovery reads no file. So a clean key becomes dirty
//! through a record with its whole state. A restart then costs as much as the dirty keys, and a
//! damaged block cannot stop it.
//!
//! A row is read and written as a whole. So the first change of a small key or a string after a
//! flush costs its whole size twice, and later ones cost only their own. The row of a large
//! collection is [amended](super::amendments) instead.
//!
//! Some metadata is never collected: a version vector entry for each past coordinator, the markers
//! of retried and abandoned writes, and tombstones that depend on a lost disk.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::{iter, mem};

use bytes::Bytes;
use dynamo_types::{Actor, VersionVector};
use lsm::tree::{Bounds, File, FileId, Flushed, Missing, Position, Reader, Tree};
use serde::{Deserialize, Serialize};

use super::amendments::{Amended, Amendment, Amendments};
use super::chores::Chores;
use super::holes::Hole;
use super::leaves::Leaves;
use super::patches::{Baseline, Excess, Patch};
use super::resident::Resident;
use super::rows::{self, Head};
use super::totals::{Measure, Totals};
use super::upcoming::{Expiry, Upcoming};
use super::{Header, Replica, Slot, State};
use crate::key::{Key, Layout};

/// A record about the layers of a replica. A new variant goes at the end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Layering {
    /// Makes a clean key dirty, and ends its amendment. The context has only the key's own part.
    Dirty(State),
    /// Turns the dirty keys into a memtable, which a flush writes to this file.
    Seal(FileId),
    /// Replaces that memtable, and perhaps some files, by the new file.
    Flushed(Flushed),
    /// Drops the tree, all of whose keys are dirty.
    Detach,
    /// Drops a damaged tree. The replica fills again under this actor. Only format 8 writes it.
    Discard(Actor),
    /// Restores a row of the sealed memtable. Only a checkpoint has it, before the manifest.
    Row(Bytes, Option<Bytes>),
    /// Restores the tree. Only a checkpoint has it, before the dirty keys.
    Manifest(Box<Manifest>),
    /// Gives up some blocks at some of their places, until a patch replaces those.
    Condemn(Vec<Hole>),
    /// Replaces the rows at some places.
    Patch(Box<Patch>),
    /// Removes the rows that patches have replaced from the totals.
    Recount(Box<Excess>),
    /// Notes that a recount is due. Only a checkpoint has it, after the manifest.
    Miscounted,
    /// Keeps the baseline of a repair, until the recount.
    Baseline(Box<Baseline>),
    /// Begins a change of a clean key whose state is not logged.
    Amend(Key),
    /// Adds that change to the amendment of its key, which is clean again.
    Amended(Box<Amended>),
    /// Restores an amendment. Only a checkpoint has it, after the manifest.
    Amendment(Key, Box<Amendment>),
}

/// The description of a replica's tree in a checkpoint.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Manifest {
    files: Vec<File>,
    sealed: Option<FileId>,
    /// The sums over the rows that no dirty key hides.
    totals: Totals,
    top: VersionVector,
    chores: Chores,
    /// The hybrid clock, which no stamp of a row exceeds.
    pub(super) clock: u64,
}

/// The tree of a replica, and its clean keys.
///
/// Invariant: no key is both clean and dirty, and without rows no key is clean.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Layers {
    pub tree: Tree,
    /// The last seal since the start. While that stays, the rows do.
    pub last_seal: Option<FileId>,
    /// The join of the contexts of all keys at the last seal, and of all amendments.
    pub top: VersionVector,
    /// The chores of the rows, except those that the current sweep has not reached, and the
    /// expiries that the index has.
    chores: Chores,
    unswept: Chores,
    pub upcoming: Upcoming,
    pub clean: Leaves,
    pub amendments: Amendments,
    /// The holes that it will not read again.
    pub condemned: Vec<Hole>,
    /// Whether the totals still include the rows that patches have replaced.
    pub is_miscounted: bool,
    /// The baseline of the repair that has made those patches, unless it had format 9.
    pub baseline: Option<Box<Baseline>>,
}

impl Manifest {
    /// Drops the bounds, which a node changes without a record.
    #[cfg(feature = "lab")]
    pub(crate) fn forget_bounds(&mut self) {
        self.chores = Chores::default();
        self.clock = 0;
    }
}

impl Layers {
    pub(super) fn new(layout: Layout) -> Layers {
        Layers {
            tree: Tree::default(),
            last_seal: None,
            top: VersionVector::default(),
            chores: Chores::default(),
            unswept: Chores::default(),
            upcoming: Upcoming::default(),
            clean: Leaves::new(layout),
            amendments: Amendments::default(),
            condemned: Vec::new(),
            is_miscounted: false,
            baseline: None,
        }
    }

    /// Reads the row of a key.
    pub fn read<'a>(&'a self, key: &Key, reader: &mut Reader<'a>) -> Result<Slot, Missing> {
        Ok(self.amendments.apply(rows::read(&self.tree, key, reader)?))
    }

    pub fn is_condemned(&self, place: u64) -> bool {
        self.condemned.iter().any(|hole| hole.contains(place))
    }

    /// Returns whether a patch has cut a file into parts.
    pub fn has_cut_file(&self) -> bool {
        self.tree.files().windows(2).any(|pair| pair[0].id() == pair[1].id())
    }

    pub fn has_file(&self, id: FileId) -> bool {
        self.tree.files().iter().any(|file| file.id() == id)
    }

    /// Returns a bound on the chores of all rows.
    pub fn chores(&self) -> Chores {
        let mut all = self.chores_of_sweep();
        all.add_expiry(self.upcoming.first());
        all
    }

    /// Returns a bound on the chores that only a sweep finds.
    pub fn chores_of_sweep(&self) -> Chores {
        let mut all = self.chores.clone();
        all.add(&self.unswept);
        all
    }

    pub fn begin_sweep(&mut self) {
        self.unswept = self.chores_of_sweep();
        self.chores = Chores::default();
    }

    /// Notes the chores that a step of a sweep has left for later.
    pub fn note_swept(&mut self, left: &Chores, is_last_step: bool) {
        self.chores.add(left);
        if is_last_step {
            self.unswept = Chores::default();
        }
    }

    /// Notes the last millisecond of a row.
    pub fn note_expiry(&mut self, layout: Layout, expiry: &Expiry) {
        let dropped = self.upcoming.add(layout, expiry);
        self.chores.add_expiry(dropped);
    }

    /// Notes the chores of a new or an amended row that has a size.
    pub(super) fn note_row(&mut self, layout: Layout, key: &Key, head: Head, bytes: usize) {
        let mut chores = Chores::of(head);
        if let Some(time) = chores.take_expiry() {
            self.note_expiry(layout, &Expiry { time, key: key.clone(), bytes });
        }
        self.chores.add(&chores);
    }

    /// Evicts the clean keys that were not used since the last call, except at the needed places.
    pub fn evict(&mut self, is_needed: impl Fn(u64) -> bool) {
        self.clean.evict(is_needed);
    }
}

impl Replica {
    /// Returns whether some keys may be only in its tree.
    pub(crate) fn has_files(&self) -> bool {
        !self.layers.tree.is_only_memtable()
    }

    /// Returns false if no key of a database can show. The markers of an outage can restore one.
    pub(crate) fn may_have_database(&self, database: u8) -> bool {
        self.populations().contains_key(&database)
            || !self.marked().is_empty()
            || self.layers.chores().needs_cleanup()
    }

    /// Returns whether it knows a key without a read of its tree. It opens the key, and counts that
    /// as a use.
    pub(crate) fn use_key(&mut self, key: &Key) -> bool {
        let use_clean = |resident: &mut Resident| {
            resident.open();
            resident.is_used = true;
        };
        self.leaves.open(key)
            || !self.has_files()
            || self.layers.clean.change(key, use_clean).is_some()
    }

    /// Keeps a row as a clean key, unless it knows that key.
    pub(crate) fn keep_clean(&mut self, slot: Slot) {
        if self.has_files() && self.resident(&slot.key).is_none() {
            self.layers.clean.insert(&slot.key.clone(), Resident::new(slot));
        }
    }

    /// Turns the dirty keys into a sealed memtable, and keeps them as clean ones.
    pub(super) fn seal_and_keep(&mut self, id: FileId) {
        for mut resident in self.seal(id) {
            let key = resident.key().into_owned();
            resident.is_used = false;
            self.layers.clean.insert(&key, resident);
        }
    }

    /// Turns the dirty keys into a sealed memtable, and returns them.
    fn seal(&mut self, id: FileId) -> Vec<Resident> {
        // The log does not show when keys were settled, but recovery must arrive at the same rows.
        self.settle();
        let sealed = self.take_sealable();
        let mut rows = Vec::with_capacity(sealed.len());
        for slot in sealed.iter().map(Resident::slot) {
            let row = slot.to_row();
            let bytes = row.as_deref().map_or(0, <[u8]>::len);
            self.layers.note_row(self.layout, &slot.key, Head::of_slot(&slot), bytes);
            rows.push((rows::name_of(&slot.key), row));
        }
        let tree = &mut self.layers.tree;
        let versions = rows.iter().map(|(name, value)| (rows::position(name), value.as_deref()));
        tree.memtable_mut().add(versions);
        tree.seal(id, Bounds::default());
        self.layers.last_seal = Some(id);
        self.layers.top = self.top.clone();
        sealed
    }

    pub(super) fn apply_layering(&mut self, step: &Layering) {
        match step {
            Layering::Dirty(state) => self.make_dirty(state),
            Layering::Amend(key) => self.begin_amendment(key),
            Layering::Amended(amended) => self.end_amendment(amended),
            Layering::Amendment(key, amendment) => {
                self.layers.amendments.insert(key.clone(), Amendment::clone(amendment));
            }
            Layering::Seal(id) => _ = self.seal(*id),
            Layering::Flushed(flushed) => {
                self.layers.tree.finish_flush(flushed);
                if !self.has_files() {
                    self.drop_layers();
                }
            }
            Layering::Condemn(holes) => self.condemn(holes),
            Layering::Patch(patch) => {
                self.patch(patch);
                if !self.has_files() {
                    self.drop_layers();
                }
            }
            Layering::Recount(excess) => self.recount(excess),
            Layering::Miscounted => self.layers.is_miscounted = true,
            Layering::Baseline(baseline) => self.layers.baseline = Some(baseline.clone()),
            Layering::Detach => self.drop_layers(),
            Layering::Discard(actor) => self.discard(*actor),
            Layering::Row(name, value) => {
                let version = (rows::position(name), value.as_deref());
                self.layers.tree.memtable_mut().add([version].into_iter());
            }
            Layering::Manifest(manifest) => {
                let Manifest { files, sealed, totals, top, chores, .. } = Manifest::clone(manifest);
                self.layers.tree.set_files(files);
                if let Some(id) = sealed {
                    self.layers.tree.seal(id, Bounds::default());
                }
                self.totals = totals;
                self.top.join(&top);
                self.layers.top = top;
                self.layers.chores = chores;
            }
        }
    }

    fn make_dirty(&mut self, State { key, entries, context }: &State) {
        let kept_updates = self.layers.amendments.fold(key);
        // Recovery sees every change of a dirty key, so it has the same state.
        if self.leaves.get(key).is_some() {
            return;
        }
        let logged = || Slot::new(key.clone(), entries.clone(), context.clone());
        let clean = self.layers.clean.remove(key);
        self.insert_dirty(clean.unwrap_or_else(|| Resident::new(logged())));
        // Their dots are counted already. A second time could close a gap that was open then.
        kept_updates.iter().for_each(|update| self.apply_to_key(update));
    }

    /// Returns the steps that recover its tree. They are made on the thread that takes them.
    pub(super) fn layering(&self, clock: u64) -> impl Iterator<Item = Layering> + Send + use<> {
        let tree = self.layers.tree.clone();
        let mut manifest = Manifest {
            files: tree.files().to_vec(),
            sealed: tree.sealed().map(|(_, id, _)| id),
            totals: self.totals.clone(),
            top: self.layers.top.clone(),
            chores: self.layers.chores(),
            clock,
        };
        let (layout, leaves) = (self.layout, self.leaves.clone());
        let steps = iter::once_with(move || {
            for slot in leaves.iter().map(Resident::slot) {
                manifest.totals.replace(layout, &slot.key, &slot.measure(), &Measure::default());
            }
            let sealed = tree.sealed().into_iter().flat_map(|it| it.0.versions(Position::FIRST));
            let rows = sealed.map(|version| {
                let value = version.value().map(|value| version.share(value));
                Layering::Row(version.share(version.key()), value)
            });
            Vec::from_iter(rows.chain([Layering::Manifest(Box::new(manifest))]))
        });
        let Layers { condemned, is_miscounted, baseline, .. } = &self.layers;
        let condemned = (!condemned.is_empty()).then(|| Layering::Condemn(condemned.clone()));
        let miscounted = is_miscounted.then_some(Layering::Miscounted);
        let baseline = baseline.clone().map(Layering::Baseline);
        let amendments = self.layers.amendments.clone().into_all();
        let amendments = amendments.map(|(key, it)| Layering::Amendment(key, Box::new(it)));
        steps.flatten().chain(amendments).chain(condemned).chain(miscounted).chain(baseline)
    }

    fn drop_layers(&mut self) {
        if mem::replace(&mut self.layers, Layers::new(self.layout)).is_miscounted {
            self.totals = Totals::new(self.layout);
            for slot in self.leaves.iter().map(Resident::slot) {
                self.totals.replace(self.layout, &slot.key, &Measure::default(), &slot.measure());
            }
        }
        let empty = self.leaves.iter().filter(|it| it.is_empty());
        for key in Vec::from_iter(empty.map(|it| it.key().into_owned())) {
            self.update(&key, |_, _| ());
        }
    }

    /// Becomes a new replica that has only the dirty keys, each with its whole context.
    fn discard(&mut self, actor: Actor) {
        let header =
            Header { actor, seen: VersionVector::default(), runs: Vec::new(), is_complete: false };
        let old = mem::replace(self, Replica::new(self.layout, header));
        for slot in old.leaves.iter().map(Resident::slot) {
            self.update(&slot.key, |object, extra| {
                *object = Arc::clone(&slot.object);
                *extra = old.context(Some(&slot));
            });
        }
    }
}

impl Display for Layering {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Layering::Dirty(state) => write!(f, "dirty {state}"),
            Layering::Amend(key) => write!(f, "amend {key}"),
            Layering::Amended(_) => f.write_str("amended"),
            Layering::Amendment(key, _) => write!(f, "amendment of {key}"),
            Layering::Seal(id) => write!(f, "seal {id}"),
            Layering::Flushed(flushed) => write!(f, "flushed {}", flushed.id()),
            Layering::Detach => f.write_str("detach"),
            Layering::Discard(_) => f.write_str("discard"),
            Layering::Condemn(holes) => write!(f, "condemn {} holes", holes.len()),
            Layering::Patch(patch) => {
                let Patch { first, last, dot, states } = &**patch;
                write!(f, "patch {first:x} to {last:x} with {} keys, {dot}", states.len())
            }
            Layering::Recount(_) => f.write_str("recount"),
            Layering::Miscounted => f.write_str("miscounted"),
            Layering::Baseline(baseline) => write!(f, "baseline {}", baseline.claimed),
            Layering::Row(..) => f.write_str("row"),
            Layering::Manifest(manifest) => write!(f, "manifest of {}", manifest.files.len()),
        }
    }
}
