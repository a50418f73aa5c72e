//! Reads ranges of a replica's snapshot on another thread. A scan bypasses the cache of blocks, and
//! returns about a page of keys at most.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::ControlFlow;

use files::Files;
use lsm::tree::{File, FileId, Tree, Unreadable};
use model::{NodeId, Out};

use super::sweeping::{Step, Swept};
use super::{Job, Outcome};
use crate::key::Partition;
use crate::node::Node;
use crate::node::listings::Listing;
use crate::node::operation::Operation;
use crate::node::pages::{Pull, bytes_in_page};
use crate::request::{Answer, Failure};
use crate::store::{Found, Slot, Snapshot};

/// The scans in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Scans {
    /// The number of those that read each file.
    pub readers: BTreeMap<FileId, usize>,
    /// The nodes whose pages are being read.
    pullers: BTreeSet<NodeId>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Scan {
    partition: Partition,
    snapshot: Arc<Snapshot>,
    page_bytes: usize,
    purpose: Purpose,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Purpose {
    /// The keys of the page that answers a pull.
    Page(Pull),
    /// The rows in the ranges of a page that has arrived.
    Ranges {
        ranges: Vec<(u64, u64)>,
        last_seal: Option<FileId>,
    },
    Listing(Box<Operation>, Listing),
    Sweep(Step),
}

pub(crate) enum Scanned {
    /// Keys in their order, and the place of the first one for which there was no room.
    Keys(Vec<Slot>, Option<u64>),
    Listed(Answer),
    Swept(Swept),
}

impl Scan {
    pub(super) fn run(&self, files: &impl Files) -> Result<Scanned, Unreadable> {
        let Snapshot { layout, digests, .. } = &*self.snapshot;
        match &self.purpose {
            Purpose::Page(pull) => {
                let leaves = layout.leaves_from(pull.from).filter(|(first, _)| {
                    pull.digests.get(layout.leaf(*first)) != digests.get(layout.leaf(*first))
                });
                self.read_keys(leaves, files)
            }
            Purpose::Ranges { ranges, .. } => self.read_keys(ranges.iter().copied(), files),
            Purpose::Listing(_, listing) => {
                let mut listing = listing.clone();
                self.snapshot.pass(files).visit(listing.places(), |found| {
                    if listing.examines(found.key())? {
                        listing.add(&found.into_slot(), true);
                    }
                    ControlFlow::Continue(())
                })?;
                Ok(Scanned::Listed(listing.into_answer()))
            }
            Purpose::Sweep(step) => step.run(&self.snapshot, files).map(Scanned::Swept),
        }
    }

    /// Reads the keys in some ranges until a page is full. Keys with one place stay together.
    fn read_keys(
        &self,
        ranges: impl Iterator<Item = (u64, u64)>,
        files: &impl Files,
    ) -> Result<Scanned, Unreadable> {
        let mut pass = self.snapshot.pass(files);
        let mut slots: Vec<Slot> = Vec::new();
        let mut bytes = 0;
        let mut next = None;
        let mut add = |found: Found<'_>, next: &mut Option<u64>| {
            let place = found.key().place();
            if bytes >= self.page_bytes && slots.last().is_some_and(|it| it.key.place() != place) {
                *next = Some(place);
                return ControlFlow::Break(());
            }
            let slot = found.into_slot();
            bytes += bytes_in_page(&slot);
            slots.push(slot);
            ControlFlow::Continue(())
        };
        for (first, last) in ranges {
            pass.visit(first..=last, |found| add(found, &mut next))?;
            if next.is_some() {
                break;
            }
        }
        Ok(Scanned::Keys(slots, next))
    }
}

impl Node {
    /// Begins to answer a pull, unless the last one of its node is unanswered. Pulls are repeated.
    pub(in crate::node) fn read_page(&mut self, pull: Pull, snapshot: Arc<Snapshot>) {
        if self.files.scans.pullers.insert(pull.by) {
            self.begin_scan(self.partition(pull.from), snapshot, Purpose::Page(pull));
        }
    }

    /// Begins a listing of a replica with files. Its end finishes the operation.
    pub(in crate::node) fn read_listing(&mut self, operation: Box<Operation>, listing: Listing) {
        let partition = self.partition(operation.request.place());
        let snapshot = self.store.replicas()[&partition].snapshot();
        self.begin_scan(partition, snapshot.into(), Purpose::Listing(operation, listing));
    }

    pub(super) fn begin_scan(
        &mut self,
        partition: Partition,
        snapshot: Arc<Snapshot>,
        purpose: Purpose,
    ) {
        for file in snapshot.tree.files() {
            *self.files.scans.readers.entry(file.id()).or_default() += 1;
        }
        let scan = Scan { partition, snapshot, page_bytes: self.settings.page_bytes, purpose };
        self.files.reads.push_back(Job::Scan(Box::new(scan)));
    }

    pub(super) fn end_scan(&mut self, scan: Scan, outcome: Outcome, out: &mut Out<Self>) {
        let Scan { partition, snapshot, purpose, .. } = scan;
        let Scans { readers, pullers } = &mut self.files.scans;
        for file in snapshot.tree.files().iter().map(File::id) {
            if let Some(count @ 2..) = readers.remove(&file) {
                readers.insert(file, count - 1);
            }
        }
        if let Purpose::Page(pull) = &purpose {
            pullers.remove(&pull.by);
        }
        if let Outcome::Unreadable(why) = &outcome {
            self.note_damage(why.file, &why.to_string(), out);
        }
        let scanned = if let Outcome::Scanned(scanned) = outcome { Some(scanned) } else { None };
        match (purpose, scanned) {
            (Purpose::Page(pull), Some(Scanned::Keys(slots, _))) => {
                // The page counts its keys as the scan has, so it ends no later.
                self.send_page(&pull, Some(&excerpt(&snapshot, slots)), out);
            }
            (Purpose::Page(pull), _) => {
                self.forget_snapshot(pull.by);
                self.send_page(&pull, None, out);
            }
            (Purpose::Ranges { last_seal, .. }, _) if !self.has_rows_of(partition, last_seal) => {
                self.forget_ranges();
            }
            (Purpose::Ranges { .. }, Some(Scanned::Keys(slots, next))) => {
                self.take_ranges(partition, slots, next);
            }
            (Purpose::Ranges { .. }, _) => self.drop_page(),
            (Purpose::Listing(operation, _), Some(Scanned::Listed(answer))) => {
                self.finish(&operation, Ok(answer), out);
            }
            (Purpose::Listing(operation, _), _) => {
                self.finish(&operation, Err(Failure::Incomplete), out);
            }
            (Purpose::Sweep(step), Some(Scanned::Swept(swept))) => {
                self.end_sweep_step(partition, &step, swept, out);
            }
            (Purpose::Sweep(_), _) => self.abort_sweep(),
        }
    }

    /// Returns whether a replica has the same rows as after some seal.
    pub(super) fn has_rows_of(&self, partition: Partition, last_seal: Option<FileId>) -> bool {
        let replica = self.store.replicas().get(&partition);
        replica.is_some_and(|it| it.has_files() && it.layers.last_seal == last_seal)
    }
}

/// Returns a snapshot that has only some keys of another, all in memory.
fn excerpt(snapshot: &Snapshot, slots: Vec<Slot>) -> Snapshot {
    let Snapshot { header, layout, digests, .. } = snapshot;
    let mut leaves = alloc::vec![Arc::<Vec<Slot>>::default(); layout.leaves()];
    for slot in slots {
        Arc::make_mut(&mut leaves[layout.leaf(slot.key.place())]).push(slot);
    }
    let (header, digests) = (header.clone(), digests.clone());
    Snapshot { header, layout: *layout, leaves, digests, tree: Tree::default() }
}
