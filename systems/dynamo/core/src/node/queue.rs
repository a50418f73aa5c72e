//! A coordinator executes the writes of a key in the order of their arrival.
//!
//! A write can wait for a rename, or for a slow replica. Its client may give up meanwhile, and
//! write again. That write must not run first.

use alloc::vec::Vec;

use dynamo_types::commands;
use model::Out;

use super::Node;
use super::message::Message;
use super::operation::{Operation, Phase, Step, Turn};
use super::successors::SLOW_TICKS;
use crate::key::Key;
use crate::request::Failure;
use crate::store::Update;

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
    /// quorum, so that a strict client does not stop the sloppy ones.
    pub(super) fn must_queue(&self, operation: &Operation, out: &Out<Self>) -> bool {
        operation.phase == Phase::Reading
            && has_place(operation)
            && self
                .earlier(operation)
                .any(|(_, it)| !matches!(self.next_step(it, out), Step::Stall))
    }

    /// Refuses the writes that an operation passes, and continues the next one.
    pub(super) fn advance_queue(&mut self, operation: &Operation, out: &mut Out<Self>) {
        if self.queue.is_empty() || !has_place(operation) {
            return;
        }
        let key = &operation.request.key;
        self.queue.remove(&(key.clone(), operation.arrival));
        for id in Vec::from_iter(self.earlier(operation).map(|(id, _)| id)) {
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
    pub(super) fn note_rival(&mut self, update: &Update) {
        if self.queue.is_empty() || update.change.is_empty() {
            return;
        }
        let delayed = self.queued(&update.key).filter(|(_, it)| it.turn == Turn::Delayed);
        // No client gives up sooner, and two coordinators can share a busy key.
        let old = delayed.filter(|(_, it)| self.ticks - it.began >= SLOW_TICKS);
        for id in Vec::from_iter(old.map(|(id, _)| id)) {
            self.operations.entry(id).and_modify(|it| it.turn = Turn::Missed);
        }
    }

    fn earlier(&self, operation: &Operation) -> impl Iterator<Item = (u64, &Operation)> {
        let arrival = operation.arrival;
        self.queued(&operation.request.key).take_while(move |(_, it)| it.arrival < arrival)
    }
}

fn has_place(Operation { origin, request, .. }: &Operation) -> bool {
    origin.is_some() && request.action.writes() && !commands::skips_queue(request.action.commands())
}
