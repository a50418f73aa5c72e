//! The way of a request from the node of its client to its coordinator, and of the result back.
//!
//! A read with R = 1 stays at its origin if that is a primary.
//!
//! A coordinator executes a write at most once. If it fails, nobody knows whether it has. A plain
//! `SET` is still tried again at the next coordinator, which declares the earlier attempt void.
//!
//! Any other write is then abandoned. The origin stores a *fence* in the key, which orders that
//! write before all later ones. It sends no further write of the key until the fence is stored.
//!
//! A `SET` is not retried if it is linearizable, or if the retry could reorder it. Reads are
//! retried. A request waits for 50 heartbeats, and for at most 7 s.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use dynamo_types::commands::passes_hold;
use model::{NodeId, Out};

use super::coordinator::OPERATION_TICKS;
use super::fences::Batch;
use super::grace::GRACE_TICKS;
use super::interface::Reply;
use super::message::{Forward, Message};
use super::operation::Origin;
use super::queue::SLOW_TICKS;
use super::unfinished::Coordinator;
use super::{Mutant, Node, is_retry};
use crate::key::Key;
use crate::request::{Action, Answer, Failure, Quorum, Request};

/// The ticks after which a request fails, unless its coordinator has said so before.
const REQUEST_TICKS: u64 = OPERATION_TICKS + 10;

/// The most keys whose fences are retried at once: up to 2,560 a second.
const MAX_RETRIED_KEYS: usize = 256;

/// A request or a call that waits for its reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Attempt {
    /// The call of its client. A fence may have none.
    call: Option<u64>,
    /// The tags of the fences that its request stores.
    fenced: Vec<u64>,
    /// The write of the client that waits for those fences, or else for earlier writes. If it has
    /// fences and no such write, its write is among them.
    held: Option<Arc<Request>>,
    /// The request, unless the call is about the members.
    request: Option<Arc<Request>>,
    coordinator: Coordinator,
    began: u64,
    /// Its place among the calls of this node.
    arrival: u64,
    /// The earlier attempts, each with its coordinator.
    earlier: Vec<(u64, NodeId)>,
}

/// The writes of one origin that a coordinator has accepted, by their tags.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Window {
    /// The origin no longer waits for a lower tag.
    oldest: u64,
    pub writes: BTreeMap<u64, Accepted>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Accepted {
    /// The place of its key.
    place: u64,
    pub result: Option<Reply>,
}

impl Node {
    /// Begins the request of a client.
    pub(super) fn begin_call(&mut self, call: u64, request: Arc<Request>, out: &mut Out<Self>) {
        let writes = request.action.writes();
        if writes && self.follow_bundle(call, &request) {
            return;
        }
        let attempt = Attempt { arrival: self.next_number(), ..self.attempt(Some(call)) };
        if writes {
            self.unfinished.add(&request.key, attempt.arrival);
        }
        if self.settings.eviction.tracks_usage() && self.reads_alone(&request) {
            self.report_use(&request, out);
        }
        self.begin(attempt, request, out);
    }

    /// Abandons the calls below a number, for which no client waits any more.
    pub(super) fn forget(&mut self, before: u64) {
        self.grace.forget(before);
        self.stops.forget(before);
        self.pacing.forget(before);
        let old = self.attempts.iter().filter(|(_, it)| it.call.is_some_and(|call| call < before));
        for tag in Vec::from_iter(old.map(|(tag, _)| *tag)) {
            let Some(mut attempt) = self.attempts.remove(&tag) else { continue };
            attempt.earlier.push((tag, self.me));
            self.end_write(&attempt, false);
            self.abandon(&attempt);
        }
    }

    /// Returns whether a write of this node waits for one of some coordinators, or for its turn.
    pub(super) fn awaits_write(&self, is_chosen: impl Fn(NodeId) -> bool) -> bool {
        if is_chosen(self.me) && self.bundles.has_call() {
            return true;
        }
        self.attempts.values().any(|attempt| {
            // Without a request, it is a reply that waits for the disk.
            let writes = attempt.request.as_ref().is_none_or(|request| request.action.writes());
            attempt.held.is_some() || (writes && is_chosen(attempt.coordinator.0))
        })
    }

    /// Replies to a call once all that this node has saved is durable.
    pub(super) fn reply_when_durable(&mut self, call: u64, reply: Reply, out: &mut Out<Self>) {
        let tag = self.next_number();
        self.attempts.insert(tag, self.attempt(Some(call)));
        out.send_durable(self.me, Message::Result(tag, reply));
    }

    /// Passes the result of an attempt to its client.
    pub(super) fn answer(&mut self, tag: u64, mut reply: Reply, out: &mut Out<Self>) {
        let Some(mut attempt) = self.attempts.remove(&tag) else { return };
        match &mut reply {
            Reply::Outcome(Err(Failure::Incomplete)) => {
                attempt.earlier.push((tag, attempt.coordinator.0));
                return self.try_next(attempt, Failure::Incomplete, out);
            }
            Reply::Outcome(Err(Failure::Unknown)) => attempt.earlier.push((tag, self.me)),
            Reply::Outcome(Err(failure)) if attempt.may_have_written() => {
                *failure = Failure::Unknown
            }
            _ => {}
        }
        self.conclude(attempt, reply, out);
    }

    /// Takes a request as its coordinator, unless it is a write that it has taken before. It
    /// refuses a write that arrives after a later one of its origin and key.
    pub(super) fn accept(&mut self, from: NodeId, forward: Forward, out: &mut Out<Self>) {
        let Forward { tag, oldest, boots: (boot, own), request, earlier } = forward;
        let origin = Origin { node: from, boot, tag };
        if request.action.writes() && !self.is(Mutant::ExecutesTwice) {
            let is_fresh = self.is_fresh(origin);
            let window = self.accepted.entry((from, boot)).or_default();
            window.oldest = window.oldest.max(oldest);
            while window.writes.first_entry().is_some_and(|it| *it.key() < window.oldest) {
                window.writes.pop_first();
            }
            match window.writes.get(&tag) {
                Some(Accepted { result: Some(reply), .. }) => {
                    // The origin may not hear this node, and then abandons the write.
                    self.fault_time = self.store.clock();
                    return out.send_durable(from, Message::Result(tag, reply.clone()));
                }
                None if tag >= window.oldest && own == self.boot && is_fresh => {}
                _ => return,
            }
            let place = request.place();
            if window.writes.range(tag..).any(|(_, later)| later.place == place) {
                let refusal = Reply::Outcome(Err(Failure::Unavailable));
                window.writes.insert(tag, Accepted { place, result: Some(refusal.clone()) });
                return out.send(from, Message::Result(tag, refusal));
            }
            window.writes.insert(tag, Accepted { place, result: None });
        }
        self.coordinate(Some(origin), request, earlier, out);
    }

    /// Repeats the attempts that may have been lost, and gives up the old ones.
    pub(super) fn tick_attempts(&mut self, out: &mut Out<Self>) {
        for tag in Vec::from_iter(self.attempts.keys().copied()) {
            let Some(attempt) = self.attempts.get(&tag) else { continue };
            let age = self.ticks - attempt.began;
            if age >= REQUEST_TICKS {
                let is_read = attempt.request.as_ref().is_some_and(|it| !it.action.writes());
                let failure = if is_read { Failure::Unavailable } else { Failure::Unknown };
                self.answer(tag, Reply::Outcome(Err(failure)), out);
            } else if is_retry(age) && attempt.coordinator.0 != self.me {
                self.forward(tag, out);
            }
        }
        self.drive_attempts(out);
        for id in self.grace.expire(self.ticks) {
            self.reply(id, Reply::Outcome(Err(Failure::Unknown)), out);
        }
        if self.is_drained() {
            self.fences.forget_stored();
        }
        if !self.fences.are_stored() && self.attempts.values().all(|it| it.call.is_some()) {
            let keys = MAX_RETRIED_KEYS.min(self.settings.batch);
            for batch in Vec::from_iter(self.fences.batches().take(keys)) {
                self.store_fences(self.attempt(None), batch, out);
            }
        }
    }

    /// Ends the attempts whose coordinator is gone.
    pub(super) fn drive_attempts(&mut self, out: &mut Out<Self>) {
        let is_gone = |attempt: &Attempt| {
            let (node, boot) = attempt.coordinator;
            let is_there = self.can_reach(node) && self.boot_of(node) == boot;
            !is_there
        };
        let gone = self.attempts.iter().filter(|(_, attempt)| is_gone(attempt));
        for tag in Vec::from_iter(gone.map(|(tag, _)| *tag)) {
            let Some(mut attempt) = self.attempts.remove(&tag) else { continue };
            if attempt.request.is_none()
                && let Some(write) = attempt.held.take()
            {
                self.begin(attempt, write, out);
                continue;
            }
            attempt.earlier.push((tag, self.me));
            match &attempt.request {
                Some(it) if !it.action.writes() || !attempt.fenced.is_empty() => {
                    attempt.earlier.clear()
                }
                Some(it) if self.may_retry(it, attempt.arrival) => {}
                _ => {
                    self.conclude(attempt, Reply::Outcome(Err(Failure::Unknown)), out);
                    continue;
                }
            }
            self.try_next(attempt, Failure::Unknown, out);
        }
    }

    /// Returns whether a write may go to the next coordinator. It must follow neither a later write
    /// that is acknowledged, nor an earlier one that still lacks its fence.
    fn may_retry(&self, request: &Request, arrival: u64) -> bool {
        request.is_repeatable()
            && self.unfinished.may_repeat(&request.key, arrival)
            && self.fences.batch(&request.key, 0, request.consistency).is_none()
    }

    /// Sends a request, or first the fences that it must follow.
    fn begin(&mut self, attempt: Attempt, mut request: Arc<Request>, out: &mut Out<Self>) {
        if self.grace.refuses(&request) {
            let attempt = Attempt { request: Some(request), ..attempt };
            return self.conclude(attempt, Reply::Outcome(Err(Failure::Unavailable)), out);
        }
        match self.fences.batch(&request.key, 0, request.consistency) {
            Some(batch) if request.action.writes() => {
                self.store_fences(Attempt { held: Some(request), ..attempt }, batch, out);
            }
            _ => {
                if self.fences.may_hide(&request) && self.asks_for_majorities(request.consistency) {
                    // Only a majority of the primaries may choose the type of the key.
                    Arc::make_mut(&mut request).consistency.quorum = Quorum::Strict;
                }
                let attempt = Attempt { request: Some(request), ..attempt };
                self.try_next(attempt, Failure::Unavailable, out);
            }
        }
    }

    fn store_fences(&mut self, attempt: Attempt, batch: Batch, out: &mut Out<Self>) {
        assert!(!batch.tags.is_empty(), "The tags tell a fence from the write of a client.");
        let attempt =
            Attempt { request: Some(batch.request.into()), fenced: batch.tags, ..attempt };
        self.try_next(attempt, Failure::Unavailable, out);
    }

    /// Notes the fences that the failed attempts of a write need, and returns their request.
    fn abandon(&mut self, attempt: &Attempt) -> Option<Batch> {
        let request = attempt.request.as_ref()?;
        if !attempt.may_have_written() || !attempt.fenced.is_empty() || self.is(Mutant::NoFences) {
            return None;
        }
        attempt.earlier.iter().for_each(|(tag, _)| self.fences.add(*tag, request));
        // By the end of a request, its coordinator has long given up.
        self.grace.begin(request, (self.ticks + GRACE_TICKS).min(attempt.began + REQUEST_TICKS));
        let (first, _) = attempt.earlier.first()?;
        self.fences.batch(&request.key, *first, request.consistency)
    }

    /// Ends a request that is not tried again.
    fn conclude(&mut self, attempt: Attempt, mut reply: Reply, out: &mut Out<Self>) {
        let next = Attempt {
            began: attempt.began,
            arrival: attempt.arrival,
            ..self.attempt(attempt.call)
        };
        let is_success = matches!(reply, Reply::Outcome(Ok(_)));
        self.end_write(&attempt, is_success && attempt.fenced.is_empty());
        if !attempt.fenced.is_empty() {
            // A key without room refuses a fence.
            let is_stored = matches!(&reply, Reply::Outcome(Ok(Answer::Replies(all, _)))
                if !all.iter().any(dynamo_types::Reply::is_error));
            if is_stored && let Some(request) = &attempt.request {
                self.fences.confirm(&request.key, &attempt.fenced);
            }
            reply = Reply::Outcome(Err(match attempt.held {
                Some(request) if is_stored => {
                    self.unfinished.add(&request.key, next.arrival);
                    return self.begin(next, request, out);
                }
                Some(_) => Failure::Unavailable,
                None => Failure::Unknown,
            }));
        } else if !is_success
            && let Some(batch) = self.abandon(&attempt)
            && self.ticks - attempt.began < OPERATION_TICKS
        {
            // The fence precedes the reply, because the client may go on at another node.
            return self.store_fences(next, batch, out);
        }
        let Some(id) = attempt.call else { return };
        let is_held = matches!(reply, Reply::Outcome(Err(Failure::Unknown)))
            && attempt.request.is_some_and(|request| self.grace.hold_reply(&request.key, id));
        if !is_held {
            self.reply(id, reply, out);
        }
    }

    /// Lets the later writes of a key go on without that of an attempt, if it has one.
    fn end_write(&mut self, attempt: &Attempt, is_acknowledged: bool) {
        let held = attempt.held.as_ref().map(|write| &write.key);
        let Some(key) = held.or_else(|| attempt.written_key()) else { return };
        if !is_acknowledged {
            self.unfinished.remove(key, attempt.arrival);
        } else if attempt.request.as_ref().is_some_and(|it| passes_hold(it.action.commands())) {
            self.unfinished.pass(key, attempt.arrival);
        } else {
            self.unfinished.acknowledge(key, attempt.arrival);
        }
    }

    fn attempt(&self, call: Option<u64>) -> Attempt {
        let coordinator = (self.me, self.boot);
        Attempt {
            call,
            fenced: Vec::new(),
            held: None,
            request: None,
            coordinator,
            began: self.ticks,
            arrival: 0,
            earlier: Vec::new(),
        }
    }

    /// Returns whether a read needs only one replica, and this node has one that is up to date.
    fn reads_alone(&self, request: &Request) -> bool {
        self.quorums(request.consistency).0 == 1
            && matches!(request.action, Action::Commands(_) | Action::Siblings)
            && !request.action.writes()
            && self.is_current(self.partition(request.place()), request.consistency)
    }

    pub(super) fn boot_of(&self, node: NodeId) -> u64 {
        self.peers.get(&node).map_or(Some(self.boot), |peer| peer.boot).unwrap_or_default()
    }

    /// Sends a request to the first node of its preference list that may execute it, or fails it.
    fn try_next(&mut self, mut attempt: Attempt, failure: Failure, out: &mut Out<Self>) {
        let place = attempt.request.as_ref().map_or(0, |request| request.place());
        let has_refused =
            |node| failure == Failure::Incomplete && attempt.earlier.iter().any(|it| it.1 == node);
        let is_local = attempt.request.as_ref().is_some_and(|it| self.reads_alone(it));
        let list = self.preference(self.partition(place));
        let list = is_local.then_some(self.me).into_iter().chain(list);
        let Some(node) = list.into_iter().find(|it| self.can_reach(*it) && !has_refused(*it))
        else {
            if failure == Failure::Incomplete && self.ticks - attempt.began < OPERATION_TICKS {
                return self.postpone(attempt);
            }
            return self.conclude(attempt, Reply::Outcome(Err(failure)), out);
        };
        attempt.coordinator = (node, self.boot_of(node));
        if let Some(key) = attempt.written_key()
            && !self.unfinished.assign(key, attempt.arrival, attempt.coordinator)
        {
            // A write that waited longer could overtake those of a client that has failed over.
            if attempt.may_have_written() || self.ticks - attempt.began >= SLOW_TICKS {
                return self.conclude(attempt, Reply::Outcome(Err(failure)), out);
            }
            attempt.held = attempt.request.take();
            return self.postpone(attempt);
        }
        let tag = self.next_number();
        self.attempts.insert(tag, attempt);
        self.forward(tag, out);
    }

    /// Lets an attempt begin again at the next tick, which finds no such coordinator.
    fn postpone(&mut self, attempt: Attempt) {
        let tag = self.next_number();
        self.attempts.insert(tag, Attempt { coordinator: (self.me, !self.boot), ..attempt });
    }

    fn forward(&mut self, tag: u64, out: &mut Out<Self>) {
        let Some(attempt @ Attempt { request: Some(request), .. }) = self.attempts.get(&tag) else {
            return;
        };
        let ((node, boot), request) = (attempt.coordinator, request.clone());
        let earlier = attempt.earlier.iter().filter(|_| !self.is(Mutant::NeverVoid));
        let earlier = earlier.map(|(tag, _)| *tag).collect();
        if node == self.me {
            return self.coordinate(Some(Origin { node, boot, tag }), request, earlier, out);
        }
        let oldest = self.attempts.keys().next().copied().unwrap_or(tag);
        let forward = Forward { tag, oldest, boots: (self.boot, boot), request, earlier };
        out.send(node, Message::Forward(Box::new(forward)));
    }
}

impl Attempt {
    /// Returns the key of its request, if that is the write of a client.
    fn written_key(&self) -> Option<&Key> {
        let request = self.request.as_ref()?;
        (self.fenced.is_empty() && request.action.writes()).then_some(&request.key)
    }

    fn may_have_written(&self) -> bool {
        !self.earlier.is_empty() && self.request.as_ref().is_some_and(|it| it.action.writes())
    }
}
