//! Lists or counts the keys of one partition.
//!
//! A listing has the quorum of a read that finds no key. It merges nothing: its coordinator only
//! *probes* the others, and an answer counts if the coordinator has all that the other has.
//! Otherwise the origin tries the next home, until anti-entropy has closed the gap.

use alloc::boxed::Box;
use alloc::vec::Vec;

use model::{NodeId, Out};

use super::anti_entropy::offer;
use super::message::{Message, Offer};
use super::{Mutant, Node, micros};
use crate::key::Partition;
use crate::request::{Action, Answer, Failure, Outcome, Request};
use crate::store::Slot;

/// The most keys that one listing examines, so that it takes a millisecond.
const MAX_LISTED: usize = 10_000;

impl Node {
    /// Returns whether a listing has its outcome without probes. Earlier programs answer none.
    pub(super) fn lists_alone(&self, request: &Request) -> bool {
        !self.is_current(self.partition(request.place()), request.consistency)
            || self.peers.values().any(|peer| peer.is_reachable && !peer.knows_probes)
            || self.is(Mutant::ListsEarly)
    }

    /// Sends a probe. It follows the earlier changes, so that the roots are usually equal.
    pub(super) fn probe(&self, operation: u64, place: u64, node: NodeId, out: &mut Out<Self>) {
        if let Some(replica) = self.store.replica(place)
            && self.peers.get(&node).is_some_and(|peer| peer.knows_probes)
        {
            let partition = self.partition(place);
            out.send_durable(node, Message::Probe { operation, partition, root: replica.root() });
        }
    }

    pub(super) fn answer_probe(
        &self,
        to: NodeId,
        operation: u64,
        partition: Partition,
        root: u64,
        out: &mut Out<Self>,
    ) {
        let view = self.standing(self.settings.layout.start(partition));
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

    /// Executes a listing. It needs a replica that has caught up with the other homes.
    pub(super) fn list(&self, request: &Request, out: &Out<Self>) -> Outcome {
        let layout = self.settings.layout;
        let partition = self.partition(request.place());
        let is_current =
            self.is_current(partition, request.consistency) || self.is(Mutant::ListsEarly);
        if !is_current {
            return Err(Failure::Incomplete);
        }
        let replica = self.store.replicas().get(&partition).ok_or(Failure::Incomplete)?;
        let now = micros(out) / 1_000;
        let kind = |slot: &Slot| {
            if slot.key.database != request.key.database {
                return None;
            }
            self.visible(&slot.key, &slot.object, now).kind(now)
        };
        let Action::Keys { from, count } = request.action else {
            let slots = replica.slots(layout.start(partition));
            return Ok(Answer::Count(slots.filter_map(kind).count() as u64));
        };
        let count = (count as usize).clamp(1, MAX_LISTED);
        let mut slots = replica.slots(from).peekable();
        let mut keys = Vec::new();
        let mut examined = 0;
        let mut last = from;
        // Keys with one place stay together, because the cursor cannot point between them.
        while let Some(slot) = slots.next_if(|slot| examined < count || slot.key.place() == last) {
            keys.extend(kind(slot).map(|kind| (slot.key.name.clone(), kind)));
            examined += 1;
            last = slot.key.place();
        }
        let end = layout.partition_end(from).checked_add(1);
        Ok(Answer::Keys(keys, slots.next().map(|slot| slot.key.place()).or(end)))
    }
}
