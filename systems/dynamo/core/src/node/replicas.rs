//! What a replica does for a coordinator, and the repair of single keys.
//!
//! A change is small, but fits only the versions that its coordinator had. A replica with others
//! gets the whole key, or [transfers](super::transfers) a large one. Either way it then has the
//! join of its own state and the coordinator's.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use dynamo_types::{Change, Dot, VersionVector};
use model::{NodeId, Out};

use super::message::Message;
use super::transfers::{Outline, Transfer};
use super::{Mutant, Node};
use crate::key::{Key, Partition};
use crate::store::{Replica, State, Update, change_bytes};

/// The ticks for which a node does not send the same repair again: a small one, and a large one
/// whose arrival is not confirmed.
const REPAIR_TICKS: (u64, u64) = (3, 20);

/// The size of the largest change in a message, in parts. A message has room for 64.
const MAX_CHANGE_PARTS: usize = 48;

/// Hints may take one part in this many of the data that a node may hold.
pub(super) const HINT_SHARE: u64 = 4;

/// A repair that may be in flight.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct SentRepair {
    context: VersionVector,
    /// The tick at which it counts as lost.
    until: u64,
    /// The later messages about its key, if it is large. They would be dropped behind it, and the
    /// replica would need the next repair at once.
    held: Option<Vec<Message>>,
}

impl Node {
    /// Tells a coordinator what this node has of a key beyond its state.
    pub(super) fn check(
        &mut self,
        from: NodeId,
        operation: u64,
        key: Key,
        (digest, context): (u64, &VersionVector),
        out: &mut Out<Self>,
    ) {
        self.note_reader(from, &key);
        self.note_check(from, operation, &key);
        let ((object, mut news), view) = (self.store.get(&key), self.standing(key.place()));
        let own = object.map_or(0, |it| it.digest());
        let is_primary = self.ring.is_primary(self.me, self.partition(key.place()));
        let is_stale = (is_primary && own != digest && !news.covers(context)).then(|| key.clone());
        if view.is_none() {
            self.send_met(from, out);
        }
        news.strip(context);
        if news.is_empty() {
            let answer = Message::Checked { operation, view, news: None, is_stale };
            return out.send(from, self.warn_of_rival(from, &key, answer));
        } else if own != digest {
            self.send_repair(from, &key, &news, out);
        }
        let answer = Message::Checked { operation, view, news: Some((own, news)), is_stale };
        self.send_after_repair(from, &key, self.warn_of_rival(from, &key, answer), out);
    }

    /// Returns the message that asks a node to store a change. If the change is too large, the
    /// message has an empty one, which fits only the result. The node then gets a repair.
    pub(super) fn update_for(
        &self,
        operation: u64,
        (before, after): (u64, Option<u64>),
        update: &Arc<Update>,
    ) -> Message {
        if change_bytes(&update.change) <= MAX_CHANGE_PARTS * self.settings.part_bytes {
            return Message::Update { operation, before, after, update: update.clone() };
        }
        let key = update.key.clone();
        let (before, context) = match after {
            Some(digest) => (digest, update.context.clone()),
            None => (self.digest(&key), self.store.get(&key).1),
        };
        let update = Update { key, dot: None, change: Change::default(), context };
        Message::Update { operation, before, after, update: update.into() }
    }

    /// Stores the change of a coordinator, if it fits.
    pub(super) fn take_update(
        &mut self,
        from: NodeId,
        operation: u64,
        (before, after): (u64, Option<u64>),
        update: Arc<Update>,
        out: &mut Out<Self>,
    ) {
        let (Update { key, dot, context, .. }, (object, own)) =
            (&*update, self.store.get(&update.key));
        if self.hint_bytes as u64 > self.settings.max_bytes / HINT_SHARE
            && !self.ring.is_primary(self.me, self.partition(key.place()))
        {
            return;
        }
        let (digest, is_covered) = (object.map_or(0, |it| it.digest()), own.covers(context));
        let fits = match is_covered {
            true => after.is_none_or(|after| digest == after),
            false => digest == before && !dot.is_some_and(|dot| own.contains(dot)),
        };
        if !fits && !self.is(Mutant::IgnoresDigest) {
            return out.send(from, Message::Differs { operation, key: key.clone(), dot: *dot });
        }
        let view = self.standing(key.place());
        let answer = self.warn_of_rival(from, key, Message::Stored { operation, view });
        if !is_covered {
            self.absorb(update, None, out);
        } else if let Some(replica) = self.store.replica(key.place())
            && dot.is_some_and(|dot| !replica.header().seen.contains(dot))
        {
            let (key, change, context) = (key.clone(), Change::default(), VersionVector::default());
            self.absorb(Update { key, dot: *dot, change, context }.into(), None, out);
        }
        match self.is(Mutant::AcknowledgesEarly) {
            true => out.send(from, answer),
            false => out.send_durable(from, answer),
        }
    }

    /// Merges the state that another node has of a key.
    pub(super) fn repair(&mut self, from: NodeId, state: State, out: &mut Out<Self>) {
        out.send(from, Message::Repaired(state.key.clone()));
        if self.ignores_tombstone(&state.key) {
            let State { key, entries: added, context } = state;
            let change = Change { removed: Vec::new(), added };
            self.absorb(Update { key, dot: None, change, context }.into(), None, out);
        } else if self.needs_transfer(&state) {
            self.begin_transfer(from, state.key, false, out);
        } else if let Some(update) = self.merger(state) {
            self.repairs.by_requests += u64::from(!update.change.is_empty());
            self.absorb(update.into(), None, out);
        }
    }

    /// Returns whether a mutant treats a deleted key like one that has never existed.
    pub(super) fn ignores_tombstone(&self, key: &Key) -> bool {
        self.is(Mutant::NoTombstones) && self.store.get(key).0.is_none_or(|it| it.is_empty())
    }

    /// Sends the state of a key, unless one with these writes may still be in flight.
    pub(super) fn send_repair(
        &mut self,
        to: NodeId,
        key: &Key,
        needed: &VersionVector,
        out: &mut Out<Self>,
    ) {
        let recent = self.sent_repairs.get(&(to, key.clone()));
        if recent.is_some_and(|it| it.held.is_some() || it.context.covers(needed)) {
            return;
        }
        let (object, context) = self.store.get(key);
        if let Some(object) = object.filter(|it| self.is_large(it)) {
            let outline = Outline { key: key.clone(), digest: object.digest(), context };
            return out.send_durable(to, Transfer::Outline(outline).into());
        }
        let is_large = object.is_some_and(|it| it.bytes() > self.settings.page_bytes);
        let (state, ticks) =
            (self.store.state(key), if is_large { REPAIR_TICKS.1 } else { REPAIR_TICKS.0 });
        let (context, until, held) =
            (state.context.clone(), self.ticks + ticks, is_large.then(Vec::new));
        self.sent_repairs.insert((to, key.clone()), SentRepair { context, until, held });
        out.send_durable(to, Message::Repair(Box::new(state)));
    }

    /// Sends a message about a key, but not while a large repair of that key is in flight.
    pub(super) fn send_after_repair(
        &mut self,
        to: NodeId,
        key: &Key,
        message: Message,
        out: &mut Out<Self>,
    ) {
        let repair =
            (!self.sent_repairs.is_empty()).then(|| self.sent_repairs.get_mut(&(to, key.clone())));
        match repair.flatten().and_then(|it| it.held.as_mut()) {
            Some(held) => held.push(message),
            None => out.send_durable(to, message),
        }
    }

    /// Sends what has waited for a repair.
    pub(super) fn end_repair(&mut self, to: NodeId, key: Key, out: &mut Out<Self>) {
        let held = self.sent_repairs.get_mut(&(to, key)).and_then(|repair| {
            repair.until = repair.until.min(self.ticks + REPAIR_TICKS.0);
            repair.held.take()
        });
        held.into_iter().flatten().for_each(|message| out.send_durable(to, message));
    }

    pub(super) fn tick_replicas(&mut self) {
        self.sent_repairs.retain(|_, repair| repair.until > self.ticks);
        if self.is_drained() {
            self.forget_swept();
        }
        self.hint_bytes = self.hints().map(|(_, replica)| replica.counts().2).sum();
    }

    /// Iterates over the replicas whose primary this node is not.
    pub(crate) fn hints(&self) -> impl Iterator<Item = (Partition, &Replica)> {
        let all = self.store.replicas().iter().map(|(partition, replica)| (*partition, replica));
        all.filter(|(partition, _)| !self.ring.is_primary(self.me, *partition))
    }

    /// Applies and saves what another node has written. `source` is the node of a page.
    pub(super) fn absorb(
        &mut self,
        update: Arc<Update>,
        source: Option<NodeId>,
        out: &mut Out<Self>,
    ) {
        self.open_replica(self.partition(update.key.place()), out);
        self.saved_bytes += update.bytes();
        self.save(self.store.record_of(update.clone()), out);
        if source.is_some() {
            self.note_fetched(&update.key);
        }
        self.note_merge(&update.key, !update.change.is_empty(), update.added_dots(), source, out);
    }

    /// Notes that a key has merged the writes of others, which have added versions with some dots.
    pub(super) fn note_merge(
        &mut self,
        key: &Key,
        has_changed: bool,
        dots: impl Iterator<Item = Dot> + Clone,
        source: Option<NodeId>,
        out: &mut Out<Self>,
    ) {
        self.swept.remove(key);
        if has_changed {
            self.note_rival(key);
        }
        if dots.clone().next().is_some() {
            self.note_foreign_use(key, out);
        }
        self.note_late_versions(key, dots, source);
        self.wake(key, out);
    }
}
