//! A coordinator executes the writes of a key in the order of their arrival.
//!
//! A write can wait for a rename, or for a slow replica. Its client may give up meanwhile, and
//! write again. That write must not run first.
//!
//! A plain `SET` may have to write again. The `SET`s that have followed it then do so too. It no
//! longer may once one of those is acknowledged, or another kind of write has followed it.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use dynamo_types::commands;
use model::Out;

use super::Node;
use super::message::Message;
use super::operation::{Operation, Phase, Step, Turn};
use crate::key::Key;
use crate::request::Failure;

/// The ticks after which a client may have given up on a write, and have gone on at another node.
pub(super) const SLOW_TICKS: u64 = 3;

impl Node {
    /// Gives an operation that begins to read its place, if it is a client's write.
    pub(super) fn enqueue(&mut self, id: u64, operation: &Operation) {
        if has_place(operation) {
            self.queue.insert((operation.request.key.clone(), operation.arrival), id);
        }
    }

    /// Iterates over the writes that read a key, except the one that this node is driving.
    pub(super) fn queued(&self, key: &Key) -> impl Iterator<Item = (u64, &Operation)> {
        let places = self.queue.range((key.clone(), 0)..=(key.clone(), u64::MAX));
        places.filter_map(|(_, id)| Some((*id, &**self.operations.get(id)?)))
    }

    /// Returns whether an operation must wait for an earlier write. It waits for none that lacks a
    /// quorum, so that a strict client does not stop the sloppy ones. A rename passes those that
    /// wait for it.
    pub(super) fn must_queue(&self, operation: &Operation, out: &Out<Self>) -> bool {
        operation.phase == Phase::Reading
            && has_place(operation)
            && self
                .earlier(operation)
                .any(|(_, it)| !matches!(self.next_step(it, out), Step::Stall | Step::Hold))
    }

    /// Refuses the writes that an operation passes, and continues the next one.
    pub(super) fn advance_queue(&mut self, operation: &Operation, out: &mut Out<Self>) {
        if self.queue.is_empty() || !has_place(operation) {
            return;
        }
        let key = &operation.request.key;
        self.queue.remove(&(key.clone(), operation.arrival));
        let stalled = self.earlier(operation).filter(|(_, it)| !self.is_held(&it.request, out));
        for id in Vec::from_iter(stalled.map(|(id, _)| id)) {
            let passed = self.operations.remove(&id).expect("A queued write has an operation.");
            let is_behind = self.is_behind(&passed.request);
            let failure = if is_behind { Failure::Behind } else { Failure::Unavailable };
            self.finish(&passed, Err(failure), out);
        }
        if let Some((id, next)) = self.queued(key).next()
            && next.turn != Turn::Free
        {
            out.send(self.me, Message::Continue(id));
        }
    }

    /// Notes a change from another node. The delayed writes of its key must no longer run.
    pub(super) fn note_rival(&mut self, key: &Key) {
        if self.queue.is_empty() {
            return;
        }
        let delayed = self.queued(key).filter(|(_, it)| it.turn == Turn::Delayed);
        // Two coordinators can share a busy key, whose recent writes must not all fail.
        let old = delayed.filter(|(_, it)| self.ticks - it.began >= SLOW_TICKS);
        for id in Vec::from_iter(old.map(|(id, _)| id)) {
            self.operations.entry(id).and_modify(|it| it.turn = Turn::Missed);
        }
    }

    /// Notes an operation that begins to replicate its change.
    pub(super) fn note_written(&mut self, id: u64, operation: &Operation) {
        let key = &operation.request.key;
        if operation.request.is_repeatable() {
            self.repeatable.insert((key.clone(), operation.arrival), id);
        } else if operation.has_written {
            self.take_repeatable(key, 0..=u64::MAX);
        }
    }

    /// Notes that an operation has ended.
    pub(super) fn note_finished(&mut self, operation: &Operation, is_acknowledged: bool) {
        if operation.set_digest.is_some() {
            let first = if is_acknowledged { 0 } else { operation.arrival };
            self.take_repeatable(&operation.request.key, first..=operation.arrival);
        }
    }

    pub(super) fn may_write_again(&self, operation: &Operation) -> bool {
        self.repeatable.contains_key(&(operation.request.key.clone(), operation.arrival))
    }

    /// Takes the `SET`s that must write again after one, which this node is driving.
    pub(super) fn take_later_sets(
        &mut self,
        operation: &Operation,
    ) -> impl Iterator<Item = Box<Operation>> + use<> {
        let ids = self.take_repeatable(&operation.request.key, operation.arrival..=u64::MAX);
        Vec::from_iter(ids.iter().filter_map(|id| self.operations.remove(id))).into_iter()
    }

    fn take_repeatable(&mut self, key: &Key, arrivals: RangeInclusive<u64>) -> Vec<u64> {
        let range = (key.clone(), *arrivals.start())..=(key.clone(), *arrivals.end());
        self.repeatable.extract_if(range, |_, _| true).map(|(_, id)| id).collect()
    }

    fn earlier(&self, operation: &Operation) -> impl Iterator<Item = (u64, &Operation)> {
        let arrival = operation.arrival;
        self.queued(&operation.request.key).take_while(move |(_, it)| it.arrival < arrival)
    }
}

fn has_place(Operation { origin, request, .. }: &Operation) -> bool {
    origin.is_some() && request.action.writes() && !commands::skips_queue(request.action.commands())
}
