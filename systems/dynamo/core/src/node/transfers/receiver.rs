//! The node that merges a large key of another.
//!
//! It compares the parts with its *base*, the key as it was at the beginning. The key goes on
//! changing, so the staged clone follows those changes too:
//!
//! | a version is | and the clone |
//! |---|---|
//! | removed from the key | loses it |
//! | added to the key, and new to the sender | gets it |
//! | added to the key, and seen by the sender | has it only if a part brings it |
//! | brought by a part, and seen by the key | is dropped, because the key may have removed it |

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use dynamo_types::{Actor, Change, Dot, Object, Section, VersionVector};
use model::{NodeId, Out};

use super::SILENT_TICKS;
use super::message::{Delivery, Fetch, Outline, Transfer};
use crate::key::Key;
use crate::node::replicas::HINT_SHARE;
use crate::node::{Mutant, Node, is_retry};
use crate::store::{Record, Staging, State, Update, change_bytes};

/// The most that one step stages of a part and of the key's own changes. A frame has 64 MiB.
const MAX_STAGED_BYTES: usize = 60 << 20;

/// The ticks after which a question is first repeated. A busy sender needs some to make a part.
const FIRST_RETRY_TICKS: u64 = 8;

/// A transfer to this node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Incoming {
    sender: NodeId,
    number: u64,
    /// Whether anti-entropy has begun it.
    is_pulled: bool,
    base: Arc<Object>,
    base_context: VersionVector,
    /// The key at the last part.
    followed: Arc<Object>,
    /// The digest and the context of the sender's clone, since the first part.
    source: Option<(u64, VersionVector)>,
    /// For each actor, the lowest count among the versions that the parts have brought.
    earliest: BTreeMap<Actor, u64>,
    /// Whether a part has changed anything.
    has_changes: bool,
    /// The question that has no answer, and its tick.
    index: u64,
    section: Section,
    asked_at: u64,
}

impl Incoming {
    /// Iterates over some dots. A context that has a version of the parts has one of these.
    fn earliest_dots(&self) -> impl Iterator<Item = Dot> + Clone {
        self.earliest.iter().map(|(actor, count)| Dot { actor: *actor, count: *count })
    }

    fn note_part(&mut self, change: &Change) {
        self.has_changes |= !change.is_empty();
        for Dot { actor, count } in change.added.iter().map(|entry| entry.version.dot) {
            let lowest = self.earliest.entry(actor).or_insert(count);
            *lowest = count.min(*lowest);
        }
    }

    fn question(&self, key: &Key) -> Transfer {
        Transfer::Fetch(Fetch {
            number: self.number,
            index: self.index,
            key: key.clone(),
            seen: self.base_context.clone(),
            section: self.section.clone(),
        })
    }
}

impl Node {
    /// Returns whether a key reflects an outline. Otherwise a transfer is in progress. `source` is
    /// the node of a page.
    pub(in crate::node) fn take_outline(
        &mut self,
        from: NodeId,
        Outline { key, digest, context }: Outline,
        source: Option<NodeId>,
        out: &mut Out<Self>,
    ) -> bool {
        if self.store.get(&key).1.covers(&context) {
            return true;
        }
        if self.digest(&key) != digest {
            self.begin_transfer(from, key, source.is_some(), out);
            return false;
        }
        let update = Update { key, dot: None, change: Change::default(), context };
        self.absorb(update.into(), source, out);
        true
    }

    /// Returns whether a state takes more than one step, because this node's key is large.
    pub(in crate::node) fn needs_transfer(&self, state: &State) -> bool {
        let (object, own) = self.store.get(&state.key);
        object.is_some_and(|it| self.is_large(it))
            && !own.covers(&state.context)
            && !state.context.covers(&own)
    }

    /// Returns the update that merges a state in one step, unless that has no news.
    pub(in crate::node) fn merger(&self, state: State) -> Option<Update> {
        let (object, own) = self.store.get(&state.key);
        if let Some(object) = object.filter(|it| self.is_large(it))
            && state.entries.len() < object.field_count() / 2
            && state.context.covers(&own)
            && state.context != own
        {
            let change = object.replacement(&state.entries, &state.context);
            return Some(Update { key: state.key, dot: None, change, context: state.context });
        }
        self.store.merger(state)
    }

    /// Begins to fetch a key, unless that is in progress.
    pub(in crate::node) fn begin_transfer(
        &mut self,
        sender: NodeId,
        key: Key,
        is_pulled: bool,
        out: &mut Out<Self>,
    ) {
        if self.transfers.incoming.contains_key(&key) {
            return;
        }
        let number = self.next_number();
        let (object, base_context) = self.store.get(&key);
        let base = object.cloned().unwrap_or_default();
        let incoming = Incoming {
            sender,
            number,
            is_pulled,
            section: base.section(None, self.settings.part_bytes),
            followed: base.clone(),
            base,
            base_context,
            source: None,
            earliest: BTreeMap::new(),
            has_changes: false,
            index: 0,
            asked_at: self.ticks,
        };
        self.stage(&key, Staging::Begin, out);
        // The sender only leaves out what the context has. After a crash, the transfer is void.
        out.send(sender, incoming.question(&key).into());
        self.transfers.incoming.insert(key, incoming);
    }

    /// Drops what the transfers before a restart have staged.
    pub(in crate::node) fn abort_transfers(&mut self, out: &mut Out<Self>) {
        for key in Vec::from_iter(self.store.staged_keys().cloned()) {
            self.stage(&key, Staging::Abort, out);
        }
    }

    /// Gives up the transfers from a node at some places.
    pub(in crate::node) fn abort_transfers_from(
        &mut self,
        sender: NodeId,
        places: RangeInclusive<u64>,
        out: &mut Out<Self>,
    ) {
        let is_chosen =
            |key: &Key, it: &mut Incoming| it.sender == sender && places.contains(&key.place());
        for (key, incoming) in Vec::from_iter(self.transfers.incoming.extract_if(.., is_chosen)) {
            self.abort_transfer(&key, &incoming, out);
        }
    }

    pub(super) fn take_part(&mut self, from: NodeId, delivery: Delivery, out: &mut Out<Self>) {
        let Delivery { number, index, source, part } = delivery;
        let is_awaited = |it: &Incoming| (it.sender, it.number, it.index) == (from, number, index);
        let awaited = self.transfers.incoming.iter().find(|(_, it)| is_awaited(it));
        let Some(key) = awaited.map(|(key, _)| key.clone()) else { return };
        let Some(mut incoming) = self.transfers.incoming.remove(&key) else { return };
        let is_same_clone = *incoming.source.get_or_insert_with(|| source.clone()) == source;
        let (_, context) = source;
        let next = incoming.section.next(&part);
        let change = incoming.base.difference_in(&incoming.section, part, &context);
        incoming.note_part(&change);
        let room = MAX_STAGED_BYTES.saturating_sub(change_bytes(&change));
        let own_change = self.follow_key(&key, &mut incoming, &context, room);
        let (true, Some(own_change)) = (is_same_clone, own_change) else {
            return self.abort_transfer(&key, &incoming, out);
        };
        for change in [change, own_change].into_iter().filter(|it| !it.is_empty()) {
            self.saved_bytes += change_bytes(&change);
            self.stage(&key, Staging::Change(change), out);
        }
        if self.is_too_large_for_hint(&key) {
            return self.abort_transfer(&key, &incoming, out);
        }
        if next.is_none() || self.is(Mutant::CommitsEarly) {
            return self.commit_transfer(&key, &incoming, context, out);
        }
        incoming.index += 1;
        incoming.section = incoming.base.section(next, self.settings.part_bytes);
        incoming.asked_at = self.ticks;
        out.send(from, incoming.question(&key).into());
        self.transfers.incoming.insert(key, incoming);
    }

    /// Applies the changes that follow a transfer, if the key has no others.
    pub(super) fn take_sequel(&mut self, before: u64, mut update: Update, out: &mut Out<Self>) {
        let (_, own) = self.store.get(&update.key);
        if self.digest(&update.key) == before && !own.covers(&update.context) {
            // The key may have got some of these versions, and lost them again.
            update.change.added.retain(|entry| !own.contains(entry.version.dot));
            self.absorb(update.into(), None, out);
        }
    }

    /// Repeats the questions that have no answer, and gives up the old ones.
    pub(super) fn tick_incoming(&mut self, out: &mut Out<Self>) {
        for (key, mut incoming) in core::mem::take(&mut self.transfers.incoming) {
            let age = self.ticks - incoming.asked_at;
            if age >= SILENT_TICKS || !self.can_reach(incoming.sender) {
                self.abort_transfer(&key, &incoming, out);
                continue;
            }
            if !self.has_just_heard(incoming.sender, out) {
                incoming.asked_at += 1;
            } else if age >= FIRST_RETRY_TICKS && is_retry(age) {
                out.send(incoming.sender, incoming.question(&key).into());
            }
            self.transfers.incoming.insert(key, incoming);
        }
    }

    /// Returns what the clone needs of the key's changes since the last part, unless the transfer
    /// has become needless or cannot go on. The sender has seen some writes.
    fn follow_key(
        &self,
        key: &Key,
        incoming: &mut Incoming,
        seen: &VersionVector,
        max_bytes: usize,
    ) -> Option<Change> {
        let (object, own) = self.store.get(key);
        let may_revive = incoming.earliest_dots().any(|dot| own.contains(dot));
        if self.store.staged(key).is_none() || own.covers(seen) || may_revive {
            return None;
        }
        assert!(own.covers(&incoming.base_context), "Only the end of a replica shrinks a context.");
        let object = object.cloned().unwrap_or_default();
        if Arc::ptr_eq(&object, &incoming.followed) || self.is(Mutant::IgnoresOwnChanges) {
            return Some(Change::default());
        }
        let mut change = incoming.followed.change_to(&object, max_bytes)?;
        change.added.retain(|entry| !seen.contains(entry.version.dot));
        incoming.followed = object;
        Some(change)
    }

    /// Returns whether this node stands in for a key whose clone exceeds the room for hints.
    fn is_too_large_for_hint(&self, key: &Key) -> bool {
        let bytes = self.store.staged(key).map_or(0, Object::bytes);
        bytes as u64 > self.settings.max_bytes / HINT_SHARE
            && !self.ring.is_primary(self.me, self.partition(key.place()))
    }

    fn commit_transfer(
        &mut self,
        key: &Key,
        incoming: &Incoming,
        context: VersionVector,
        out: &mut Out<Self>,
    ) {
        self.open_replica(self.partition(key.place()), out);
        self.stage(key, Staging::Commit(context), out);
        self.note_merge(key, incoming.has_changes, incoming.earliest_dots(), None, out);
        if incoming.is_pulled {
            self.note_fetched(key);
            self.repairs.by_anti_entropy += u64::from(incoming.has_changes);
        } else {
            self.repairs.by_requests += u64::from(incoming.has_changes);
        }
        self.end_transfer(key, incoming, out);
        self.repeat_questions(incoming.sender, key, out);
        self.resume_pulls(key.place(), out);
    }

    fn abort_transfer(&mut self, key: &Key, incoming: &Incoming, out: &mut Out<Self>) {
        self.stage(key, Staging::Abort, out);
        self.end_transfer(key, incoming, out);
    }

    fn end_transfer(&self, key: &Key, incoming: &Incoming, out: &mut Out<Self>) {
        let digest = self.digest(key);
        // The receiver of a sequel checks this digest again.
        let end = Transfer::End { number: incoming.number, key: key.clone(), digest };
        out.send(incoming.sender, end.into());
    }

    fn stage(&mut self, key: &Key, step: Staging, out: &mut Out<Self>) {
        self.save(Record::Staging(key.clone(), Box::new(step)), out);
    }
}
