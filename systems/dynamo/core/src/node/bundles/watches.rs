//! What a member does for a bundle: it watches the keys, and stores the writes if none is touched.
//!
//! A watch locks nothing, but later messages wait while its keys are loaded from files. A key is
//! *touched* when this member writes it, or answers a check that may be for a write. The checks of
//! the origin do not count, since that stages no key in use.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use dynamo_types::{Change, Content, Field, Kind, VersionVector};
use model::{NodeId, Out};

use super::COPIES;
use super::message::{BundleMessage, Verdict};
use crate::key::Key;
use crate::node::coordinator::OPERATION_TICKS;
use crate::node::operation::Operation;
use crate::node::{Mutant, Node};
use crate::store::{Bundle, BundledWrite, Update};

/// The most bytes of the values that a bundle replaces. Its frame has those that were in files.
const MAX_REPLACED_BYTES: usize = 1 << 20;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Watches {
    /// The last watch for each origin, this node included.
    all: BTreeMap<NodeId, Watch>,
    /// The places of recently refused writes, with their ticks. Another replica may have them.
    refused: BTreeMap<u64, u64>,
}

/// Invariant: `keys` only shrinks, and `digests` is set once. So a refusal is final.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Watch {
    bundle: u64,
    /// The start of the origin.
    boot: u64,
    ticket: u64,
    view: u64,
    began: u64,
    /// The keys before the first one that is touched.
    keys: Vec<Key>,
    /// The index that each key had, by its place.
    indices: BTreeMap<u64, usize>,
    /// The operations of other coordinators that only read.
    excused: BTreeSet<u64>,
    digests: Option<Vec<u64>>,
    is_stored: bool,
}

impl Watches {
    /// Touches a key in the watch of one origin.
    pub fn touch_for(&mut self, origin: NodeId, key: &Key) {
        if let Some(watch) = self.all.get_mut(&origin) {
            watch.touch(key);
        }
    }

    pub fn excuse(&mut self, operation: u64) {
        for watch in self.all.values_mut().filter(|watch| !watch.keys.is_empty()) {
            watch.excused.insert(operation);
        }
    }

    pub fn remove(&mut self, origin: NodeId) {
        self.all.remove(&origin);
    }

    /// Returns whether the bundle of another origin may have a key.
    fn has_foreign(&self, me: NodeId, key: &Key) -> bool {
        self.all.iter().any(|(origin, it)| *origin != me && it.indices.contains_key(&key.place()))
    }
}

impl Watch {
    fn touch(&mut self, key: &Key) {
        if let Some(index) = self.indices.get(&key.place()) {
            self.keys.truncate(*index);
        }
    }

    /// Gives up its keys. It still tells its origin whether the bundle is stored.
    fn end(&mut self) {
        self.keys = Vec::new();
        self.indices.clear();
        self.excused.clear();
    }
}

impl Node {
    /// Notes that a coordinator checks a key at this node.
    pub(in crate::node) fn note_check(&mut self, from: NodeId, operation: u64, key: &Key) {
        if self.is(Mutant::IgnoresChecks) {
            return;
        }
        for (origin, watch) in &mut self.bundles.watches.all {
            if *origin != from && !watch.excused.contains(&operation) {
                watch.touch(key);
            }
        }
    }

    /// Notes that this node executes a write of a key.
    pub(in crate::node) fn note_own_write(&mut self, key: &Key) {
        self.bundles.watches.all.values_mut().for_each(|watch| watch.touch(key));
    }

    /// Keeps the check of a read from spoiling a bundle. Its other members read this message too.
    pub(in crate::node) fn excuse_read(
        &self,
        to: NodeId,
        id: u64,
        operation: &Operation,
        out: &mut Out<Self>,
    ) {
        if self.bundles.watches.has_foreign(self.me, &operation.request.key)
            && !self.writes(operation)
        {
            // Harmless to forget: the check then counts as that of a write.
            out.send(to, BundleMessage::OnlyReads { operation: id }.into());
        }
    }

    /// Lets a write with R = 1 read a second replica, if that may have a bundle with its key. It
    /// relies on being the key's only coordinator.
    pub(in crate::node) fn widen_read(&self, operation: &mut Operation) {
        let watches = &self.bundles.watches;
        let key = &operation.request.key;
        if usize::from(operation.request.consistency.read) < COPIES
            && (watches.has_foreign(self.me, key) || watches.refused.contains_key(&key.place()))
            && operation.request.action.writes()
            && self.is_drained()
        {
            Arc::make_mut(&mut operation.request).consistency.read = COPIES as u8;
        }
    }

    /// Begins a watch for an origin, and returns its ticket.
    pub(super) fn watch(&mut self, origin: NodeId, bundle: u64, view: u64, keys: Vec<Key>) -> u64 {
        let ticket = self.next_number();
        let mut indices = BTreeMap::new();
        for (index, key) in keys.iter().enumerate() {
            indices.entry(key.place()).or_insert(index);
        }
        let watch = Watch {
            bundle,
            boot: self.boot_of(origin),
            ticket,
            view,
            began: self.ticks,
            keys,
            indices,
            excused: BTreeSet::new(),
            digests: None,
            is_stored: false,
        };
        self.bundles.watches.all.insert(origin, watch);
        ticket
    }

    pub(super) fn answer_watch(
        &mut self,
        origin: NodeId,
        bundle: u64,
        view: u64,
        keys: Vec<Key>,
        out: &mut Out<Self>,
    ) {
        // The last watch may be a late one from an earlier start, whose numbers were higher.
        let last = self.bundles.watches.all.get(&origin);
        let recent = last.filter(|it| self.ticks - it.began < OPERATION_TICKS);
        if recent.is_some_and(|it| it.boot == self.boot_of(origin) && it.bundle >= bundle) {
            return;
        }
        let ticket = self.watch(origin, bundle, view, keys);
        // Harmless to forget: no later start knows the ticket.
        out.send(origin, BundleMessage::Watching { bundle, ticket }.into());
    }

    pub(super) fn answer_inspection(&mut self, origin: NodeId, ticket: u64, out: &mut Out<Self>) {
        let watch = self.bundles.watches.all.get(&origin);
        let Some(watch) = watch.filter(|it| it.ticket == ticket && it.digests.is_none()) else {
            return;
        };
        let bundle = watch.bundle;
        let digests = self.inspect(origin);
        // Harmless to forget: a crash ends this node's writes, and its watch.
        out.send(origin, BundleMessage::Inspected { bundle, digests }.into());
    }

    /// Returns the digests of the first keys of a watch that are plain and untouched, and of which
    /// this node has no write in progress.
    pub(super) fn inspect(&mut self, origin: NodeId) -> Vec<u64> {
        let Some(mut watch) = self.bundles.watches.all.remove(&origin) else { return Vec::new() };
        for operation in self.operations.values().filter(|it| self.writes(it)) {
            watch.touch(&operation.request.key);
        }
        let is_healthy = watch.view == self.ring.view() && self.may_bundle();
        let count = if is_healthy { self.count_plain(&watch.keys) } else { 0 };
        watch.keys.truncate(count);
        let digests = Vec::from_iter(watch.keys.iter().map(|key| self.digest(key)));
        watch.digests = Some(digests.clone());
        self.bundles.watches.all.insert(origin, watch);
        digests
    }

    /// Counts the first keys for which this node votes, and which have at most plain values.
    /// Counters, expiries and markers need the rules of a usual write.
    pub(super) fn count_plain(&mut self, keys: &[Key]) -> usize {
        let string = Field::first(Kind::String);
        let mut bytes = 0;
        for (index, key) in keys.iter().enumerate() {
            if self.standing(key.place()).is_none() || self.is_in_doubt(key) || !self.load(key) {
                return index;
            }
            let Some(object) = self.store.get(key).0 else { continue };
            bytes += object.bytes();
            let mut versions = object.iter();
            if bytes > MAX_REPLACED_BYTES
                || self.is_large(object)
                || !versions
                    .all(|(at, it)| *at == string && matches!(it.content, Content::Value(_)))
            {
                return index;
            }
        }
        keys.len()
    }

    /// Stores a bundle or refuses it, and tells its origin.
    pub(super) fn judge_bundle(
        &mut self,
        origin: NodeId,
        bundle: &Bundle,
        view: u64,
        out: &mut Out<Self>,
    ) {
        let answer = |verdict| BundleMessage::Judged { bundle: bundle.number, verdict }.into();
        if bundle.writes.iter().any(|write| self.store.has_abort_marker(write)) {
            return out.send_durable(origin, answer(Verdict::Aborted));
        }
        if bundle.is_forced && self.may_lack_abort_marker(origin, bundle) {
            // The origin repeats it, until this node has caught up.
            return;
        }
        let ticket = bundle.tickets.iter().find(|it| it.node == self.me).map(|it| it.number);
        let watch = self.bundles.watches.all.get(&origin).filter(|it| Some(it.ticket) == ticket);
        let is_inspected = !bundle.is_forced && watch.is_some_and(|it| !it.is_stored);
        let verdict = match watch {
            _ if bundle.is_forced => Verdict::Stored,
            Some(watch) if watch.is_stored || self.is_intact(watch, bundle) => Verdict::Stored,
            Some(_) => Verdict::Refused,
            None if view == self.ring.view() => Verdict::Forgotten,
            // The origin may not know yet which members have the abort markers by now.
            None => return,
        };
        let Watches { all, refused } = &mut self.bundles.watches;
        if let Some(watch) = all.get_mut(&origin).filter(|it| Some(it.ticket) == ticket) {
            watch.is_stored = verdict == Verdict::Stored;
            watch.end();
        }
        if verdict != Verdict::Stored {
            refused.extend(bundle.writes.iter().map(|it| (it.state.key.place(), self.ticks)));
        } else if is_inspected {
            // The keys are as small as at their inspection, so all writes fit into one frame.
            bundle.writes.iter().for_each(|write| self.merge_write(write, out));
        } else if !self.merge_while_room(bundle, out) {
            // Harmless to forget: the origin repeats the bundle until it has a verdict.
            return out.send(origin, BundleMessage::Unfinished.into());
        }
        out.send_durable(origin, answer(verdict));
    }

    /// Returns whether this node may have lost an abort marker of a bundle with its disk. The other
    /// members may be in doubt too, so it must not wait for their bundles.
    fn may_lack_abort_marker(&self, origin: NodeId, bundle: &Bundle) -> bool {
        let is_complete = |write: &BundledWrite| self.standing(write.state.key.place()).is_some();
        !bundle.writes.iter().all(is_complete) && !self.has_fetched_from_all_but(origin)
    }

    /// Returns whether the keys of a bundle are untouched, and as they were at their inspection.
    fn is_intact(&self, watch: &Watch, bundle: &Bundle) -> bool {
        let Some(digests) = &watch.digests else { return false };
        let mut inspected = watch.keys.iter().zip(digests);
        watch.view == self.ring.view()
            && bundle.writes.iter().all(|write| {
                let key = &write.state.key;
                inspected.next() == Some((key, &self.digest(key)))
            })
    }

    /// Merges the writes of a bundle in their order, until the step is full. Returns whether this
    /// node has all of them. Their keys may have grown, and the log gets those that were in files.
    pub(super) fn merge_while_room(&mut self, bundle: &Bundle, out: &mut Out<Self>) -> bool {
        for write in &bundle.writes {
            if self.is_step_full() && !self.store.has_applied(write) {
                return false;
            }
            self.merge_write(write, out);
        }
        true
    }

    fn merge_write(&mut self, write: &BundledWrite, out: &mut Out<Self>) {
        if self.store.has_applied(write) {
            return;
        }
        let update = self.merger(write.state.clone()).unwrap_or_else(|| Update {
            key: write.state.key.clone(),
            dot: None,
            change: Change::default(),
            context: VersionVector::default(),
        });
        self.absorb(Update { dot: Some(write.dot), ..update }.into(), None, out);
        self.evictions.renew();
    }

    /// Ends the watches of lost origins, whose clients may have gone on elsewhere, and old ones.
    pub(super) fn tick_watches(&mut self) {
        let Watches { all, refused } = &mut self.bundles.watches;
        refused.retain(|_, tick| self.ticks - *tick < OPERATION_TICKS);
        all.retain(|origin, _| *origin == self.me || self.peers.contains_key(origin));
        for (origin, watch) in all {
            let is_lost = self.peers.get(origin).is_some_and(|peer| !peer.is_reachable);
            if is_lost || self.ticks - watch.began >= OPERATION_TICKS {
                watch.end();
            }
        }
    }
}
