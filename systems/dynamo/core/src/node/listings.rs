//! Lists or counts the keys of one partition.
//!
//! A listing has the quorum of a read that finds no key. It merges nothing: its coordinator only
//! *probes* the others, and an answer counts if the coordinator has all that the other has.
//! Otherwise the origin tries the next primary, until anti-entropy has closed the gap.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::{ControlFlow, RangeInclusive};

use dynamo_types::Kind;
use model::{NodeId, Out};

use super::anti_entropy::offer;
use super::execution::visible;
use super::message::{Message, Offer};
use super::operation::Operation;
use super::{Mutant, Node, Settings, micros};
use crate::key::{Key, Partition};
use crate::request::{Action, Answer, Failure, Request};
use crate::store::Slot;

/// The most keys that one listing examines, so that it takes a millisecond.
const MAX_LISTED: usize = 10_000;

/// A listing in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Listing {
    database: u8,
    /// The time of day in milliseconds.
    now: u64,
    part_bytes: usize,
    /// The place of the last key that it has passed, and the last place of the partition.
    last: u64,
    end: u64,
    /// The number of keys that it may still examine.
    left: usize,
    answer: Answer,
}

impl Node {
    /// Returns whether a listing has its outcome without probes.
    pub(super) fn lists_alone(&self, request: &Request) -> bool {
        !self.is_current(self.partition(request.place()), request.consistency)
            || self.is(Mutant::ListsEarly)
    }

    /// Sends a probe. It follows the earlier changes, so that the roots are usually equal.
    pub(super) fn probe(&self, operation: u64, place: u64, node: NodeId, out: &mut Out<Self>) {
        if let Some(replica) = self.store.replica(place) {
            let partition = self.partition(place);
            out.send_durable(node, Message::Probe { operation, partition, root: replica.root() });
        }
    }

    pub(super) fn answer_probe(
        &mut self,
        to: NodeId,
        operation: u64,
        partition: Partition,
        root: u64,
        out: &mut Out<Self>,
    ) {
        let view = match self.is_damaged(partition) {
            true => None,
            false => self.standing(self.settings.layout.start(partition)),
        };
        let replica = self.store.replicas().get(&partition).filter(|it| it.root() != root);
        let offer = replica.map(|replica| Box::new(offer(partition, replica)));
        out.send_durable(to, Message::Probed { operation, view, offer });
    }

    pub(super) fn take_probe(
        &mut self,
        id: u64,
        from: NodeId,
        view: Option<u64>,
        offer: Option<&Offer>,
        out: &mut Out<Self>,
    ) {
        if offer.is_none_or(|offer| self.has_offer(from, offer)) {
            self.count_answer(id, from, view, out);
        } else if let Some(operation) = self.operations.remove(&id) {
            self.doubt_exchange(from);
            self.finish(&operation, Err(Failure::Incomplete), out);
        }
    }

    /// Executes a listing. It needs a replica that has caught up with the other primaries.
    pub(super) fn list(&mut self, operation: Box<Operation>, out: &mut Out<Self>) {
        let request = &operation.request;
        let partition = self.partition(request.place());
        let is_current =
            self.is_current(partition, request.consistency) || self.is(Mutant::ListsEarly);
        let (true, Some(replica)) = (is_current, self.store.replicas().get(&partition)) else {
            return self.finish(&operation, Err(Failure::Incomplete), out);
        };
        let mut listing = Listing::new(request, &self.settings, micros(out) / 1_000);
        if !replica.has_files() {
            for resident in replica.dirty_keys(*listing.places().start()) {
                let key = resident.key();
                let ControlFlow::Continue(is_examined) = listing.examines(&key) else { break };
                if !is_examined {
                    continue;
                }
                match resident.summary().certain_kind(listing.now) {
                    None => listing.add(&resident.slot(), !self.swept.contains(&key)),
                    kind => listing.add_kind(&key, kind),
                }
            }
        } else if replica.may_have_database(request.key.database) {
            return self.read_listing(operation, listing);
        }
        self.finish(&operation, Ok(listing.into_answer()), out);
    }
}

impl Listing {
    fn new(request: &Request, settings: &Settings, now: u64) -> Listing {
        let layout = settings.layout;
        let end = layout.partition_end(request.place());
        let (from, left, answer) = match request.action {
            Action::Keys { from, count } => {
                let answer = Answer::Keys(Vec::new(), end.checked_add(1));
                (from, (count as usize).clamp(1, MAX_LISTED), answer)
            }
            _ => (layout.start(layout.partition(end)), usize::MAX, Answer::Count(0)),
        };
        let (database, part_bytes) = (request.key.database, settings.part_bytes);
        Listing { database, now, part_bytes, last: from, end, left, answer }
    }

    /// Returns the places that it has not passed.
    pub fn places(&self) -> RangeInclusive<u64> {
        self.last..=self.end
    }

    /// Passes the next key. Returns whether that is in its database, unless the listing ends.
    pub fn examines(&mut self, key: &Key) -> ControlFlow<(), bool> {
        // Keys with one place stay together, because the cursor cannot point between them.
        if let Answer::Keys(_, next) = &mut self.answer
            && self.left == 0
            && key.place() != self.last
        {
            *next = Some(key.place());
            return ControlFlow::Break(());
        }
        self.left = self.left.saturating_sub(1);
        self.last = key.place();
        ControlFlow::Continue(key.database == self.database)
    }

    /// Adds a key if it shows.
    pub fn add(&mut self, Slot { key, object, .. }: &Slot, may_need_sweep: bool) {
        let needs_sweep = may_need_sweep && object.has_markers_to_apply();
        let object = visible(object, needs_sweep, self.part_bytes, self.now);
        self.add_kind(key, object.kind(self.now));
    }

    fn add_kind(&mut self, key: &Key, kind: Option<Kind>) {
        match (&mut self.answer, kind) {
            (Answer::Keys(keys, _), Some(kind)) => keys.push((key.name.clone(), kind)),
            (Answer::Count(count), Some(_)) => *count += 1,
            _ => {}
        }
    }

    pub fn into_answer(self) -> Answer {
        self.answer
    }
}
