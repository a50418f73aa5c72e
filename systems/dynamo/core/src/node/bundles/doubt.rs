//! The origin between the staging of a bundle and its end.
//!
//! A replica may have the bundle by then, and show it. So the origin takes part in no quorum of its
//! keys: operations wait before they begin, and the questions of other coordinators wait too.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;

use model::{NodeId, Out};

use super::message::{BundleMessage, Verdict};
use super::{Client, reply};
use crate::key::{Key, Partition};
use crate::node::coordinator::OPERATION_TICKS;
use crate::node::interface::Reply;
use crate::node::operation::Operation;
use crate::node::queue::SLOW_TICKS;
use crate::node::{Message, Mutant, Node, is_retry};
use crate::request::{BundleOutcome, Failure, Request};
use crate::roster::Stage;
use crate::store::{Bundle, Record};

/// The ticks between a refusal and the force. After a partition, members return one by one.
const FORCE_TICKS: u64 = 2;

/// Those ticks if the silent replica can be reached. Its heartbeats go on while its disk hangs.
const SILENCE_TICKS: u64 = 6;

/// The bytes of the messages that may wait, so that they fit into one step. Further ones are lost.
const MAX_WAITING_BYTES: usize = 1 << 20;

/// The bytes that a message counts besides its versions.
const MESSAGE_BYTES: usize = 512;

/// What an origin knows about its staged bundle.
///
/// Invariant: a node that has started has one exactly while its store has a bundle.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Doubt {
    bundle: Arc<Bundle>,
    /// The call, until it has its reply.
    pub client: Option<Client>,
    /// Whether an earlier start has staged it. Only then can the directory be an older copy.
    is_inherited: bool,
    began: u64,
    places: BTreeSet<u64>,
    verdicts: BTreeMap<NodeId, Verdict>,
    /// The tick of the first verdict.
    judged_at: Option<u64>,
    /// The questions about its keys, with their senders.
    messages: Vec<(NodeId, Message)>,
    message_bytes: usize,
    /// The calls that write its keys while the client waits. They may be that client's next ones.
    later_writes: Vec<LaterWrite>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct LaterWrite {
    call: u64,
    request: Arc<Request>,
    /// The tick of its arrival.
    since: u64,
}

impl Node {
    /// Waits for the verdicts on the bundle in the store, if there is one.
    pub(super) fn begin_doubt(&mut self, client: Option<Client>) {
        self.bundles.doubt = self.store.bundle().map(|bundle| Doubt {
            bundle: bundle.clone(),
            is_inherited: client.is_none(),
            client,
            began: self.ticks,
            places: bundle.writes.iter().map(|write| write.state.key.place()).collect(),
            verdicts: BTreeMap::new(),
            judged_at: None,
            messages: Vec::new(),
            message_bytes: 0,
            later_writes: Vec::new(),
        });
    }

    /// Returns whether the staged bundle has a key.
    pub(super) fn is_in_doubt(&self, key: &Key) -> bool {
        self.bundles.doubt.as_ref().is_some_and(|doubt| doubt.places.contains(&key.place()))
    }

    /// Returns whether the staged bundle may be forced after writes that have come later. Their
    /// outage markers must stay until then.
    pub(in crate::node) fn has_late_bundle(&self) -> bool {
        let is_late = |it: &Doubt| it.client.is_none() || self.ticks - it.began >= FORCE_TICKS;
        self.bundles.doubt.as_ref().is_some_and(is_late)
    }

    fn has_doubt_in(&self, partition: Partition) -> bool {
        let mut places = self.bundles.doubt.iter().flat_map(|doubt| &doubt.places);
        places.any(|place| self.partition(*place) == partition)
    }

    /// Returns whether an operation must not begin yet. A read with R = 1 may be stale anyway.
    pub(in crate::node) fn awaits_bundle(&self, operation: &Operation) -> bool {
        if self.bundles.doubt.is_none() || self.is(Mutant::VotesInDoubt) {
            return false;
        }
        let request = &operation.request;
        let is_concerned = if request.action.is_listing() {
            self.has_doubt_in(self.partition(request.place()))
        } else {
            self.is_in_doubt(&request.key)
        };
        is_concerned && (self.quorums(request.consistency).0 > 1 || self.writes(operation))
    }

    /// Returns a message, unless its answer would be a vote on a key in doubt. It waits then.
    pub(in crate::node) fn pass_doubt(
        &mut self,
        from: NodeId,
        message: Message,
    ) -> Option<Message> {
        if self.bundles.doubt.is_none() || self.is(Mutant::VotesInDoubt) {
            return Some(message);
        }
        let bytes = match &message {
            Message::Check { key, .. } if self.is_in_doubt(key) => key.name.len(),
            Message::Update { update, .. } if self.is_in_doubt(&update.key) => update.bytes(),
            Message::Probe { partition, .. } if self.has_doubt_in(*partition) => 0,
            _ => return Some(message),
        };
        let doubt = self.bundles.doubt.as_mut()?;
        if doubt.message_bytes + MESSAGE_BYTES + bytes <= MAX_WAITING_BYTES {
            doubt.message_bytes += MESSAGE_BYTES + bytes;
            doubt.messages.push((from, message));
        }
        None
    }

    /// Orders the write of a call after this node's bundle. Returns whether it waits for that.
    pub(in crate::node) fn follow_bundle(&mut self, call: u64, request: &Arc<Request>) -> bool {
        self.bundles.watches.touch_for(self.me, &request.key);
        let Some(doubt) = &mut self.bundles.doubt else { return false };
        let must_wait = doubt.client.is_some() && doubt.places.contains(&request.key.place());
        if must_wait {
            doubt.later_writes.push(LaterWrite {
                call,
                request: request.clone(),
                since: self.ticks,
            });
        }
        must_wait
    }

    /// Sends the staged bundle to the replicas that have not answered.
    pub(super) fn send_staged(&self, out: &mut Out<Self>) {
        self.peers.keys().for_each(|node| self.send_staged_to(*node, out));
    }

    /// Sends the staged bundle to a node, if that is a replica which has not answered.
    pub(in crate::node) fn send_staged_to(&self, node: NodeId, out: &mut Out<Self>) {
        let Some(doubt) = &self.bundles.doubt else { return };
        let is_judge =
            self.has_new_members(doubt) || doubt.bundle.tickets.iter().any(|it| it.node == node);
        let is_awaited = is_judge && !doubt.verdicts.contains_key(&node);
        // Its offers may still show that this node's directory is an older copy.
        let has_offered = self.exchanges.get(&node).is_none_or(|it| it.has_offered);
        if is_awaited && self.is_ready && has_offered && self.can_reach(node) {
            self.send_bundle(node, doubt.bundle.clone(), out);
        }
    }

    fn send_bundle(&self, node: NodeId, bundle: Arc<Bundle>, out: &mut Out<Self>) {
        out.send_durable(node, BundleMessage::Store { bundle, view: self.ring.view() }.into());
    }

    /// Returns whether an inherited bundle was staged among other primaries than today's. Any
    /// member may then be the only one with its abort marker.
    fn has_new_members(&self, doubt: &Doubt) -> bool {
        let replicas = doubt.bundle.tickets.iter().map(|ticket| &ticket.node);
        let is_active = |node: &NodeId| self.store.roster().stage(*node) == Some(Stage::Active);
        let are_same = replicas.eq(self.exchanges.keys())
            && self.exchanges.keys().all(is_active)
            && self.ring.replicas() == self.exchanges.len() + 1;
        doubt.is_inherited && !are_same
    }

    /// Lets a node go on with a merge for which its step had no room.
    pub(super) fn continue_merge(&mut self, node: NodeId, out: &mut Out<Self>) {
        if node == self.me { self.decide(out) } else { self.send_staged_to(node, out) }
    }

    pub(super) fn take_verdict(
        &mut self,
        from: NodeId,
        number: u64,
        verdict: Verdict,
        out: &mut Out<Self>,
    ) {
        if let Some(doubt) = &mut self.bundles.doubt
            && doubt.bundle.number == number
        {
            if verdict == Verdict::Aborted {
                return self.recover_from_older_copy(out);
            }
            // Any other answer to a forced bundle is from before the force.
            if verdict == Verdict::Stored || !doubt.bundle.is_forced {
                doubt.verdicts.entry(from).or_insert(verdict);
                doubt.judged_at.get_or_insert(self.ticks);
                self.decide(out);
            }
        } else if matches!(verdict, Verdict::Refused | Verdict::Forgotten)
            && let Some(bundle) = &self.bundles.committed
            && bundle.number == number
        {
            // Harmless to forget: anti-entropy would bring the writes too.
            self.send_bundle(from, forced(bundle), out);
        }
    }

    /// Repeats the staged bundle, and gives up its client if the verdicts are late.
    pub(super) fn tick_doubt(&mut self, out: &mut Out<Self>) {
        self.decide(out);
        let Some(doubt) = &mut self.bundles.doubt else { return };
        if !self.is_ready {
            // The pauses between its repetitions must still be short when it may send.
            doubt.began = self.ticks;
        }
        let age = self.ticks - doubt.began;
        if is_retry(age) {
            self.send_staged(out);
        }
        if age >= OPERATION_TICKS {
            self.end_call(None, out);
        }
    }

    /// Abandons the calls below a number, for which no client waits any more.
    pub(super) fn forget_doubtful_calls(&mut self, before: u64, out: &mut Out<Self>) {
        let Some(doubt) = &mut self.bundles.doubt else { return };
        doubt.later_writes.retain(|write| write.call >= before);
        if doubt.client.as_ref().is_some_and(|client| client.call < before) {
            self.end_call(None, out);
        }
    }

    /// Drops the bundle of a directory that is an older copy. It has ended long ago.
    pub(in crate::node) fn drop_staged_bundle(&mut self, out: &mut Out<Self>) {
        if self.bundles.doubt.is_some() {
            self.end_doubt(None, out);
        }
    }

    /// Commits, aborts or forces the staged bundle, if its verdicts allow that.
    fn decide(&mut self, out: &mut Out<Self>) {
        let Some(doubt) = &self.bundles.doubt else { return };
        let Doubt { bundle, verdicts, judged_at, .. } = doubt;
        let replicas = || bundle.tickets.iter().map(|ticket| ticket.node);
        let waited = judged_at.map_or(0, |tick| self.ticks - tick);
        let patience = |node| if self.can_reach(node) { SILENCE_TICKS } else { FORCE_TICKS };
        let is_settled = |node| verdicts.contains_key(&node) || waited >= patience(node);
        let may_force = if self.has_new_members(doubt) {
            self.exchanges.keys().all(|node| verdicts.contains_key(node))
        } else {
            replicas().all(is_settled)
        };
        let is_alone = if doubt.is_inherited {
            self.exchanges.is_empty()
        } else {
            replicas().all(|node| !self.peers.contains_key(&node))
        };
        if verdicts.values().any(|verdict| *verdict == Verdict::Stored) {
            let outcome = BundleOutcome::Stored(bundle.writes.len());
            self.commit(if bundle.is_forced { None } else { Some(outcome) }, out);
        } else if replicas().all(|node| verdicts.get(&node) == Some(&Verdict::Refused)) {
            self.abort(&bundle.clone(), out);
        } else if self.is_ready && is_alone {
            self.commit(None, out);
        } else if !bundle.is_forced && may_force {
            self.force(forced(bundle), out);
        }
    }

    /// Ends the staged bundle without its writes, and adds its abort markers. Its dots stay unused.
    fn abort(&mut self, bundle: &Bundle, out: &mut Out<Self>) {
        assert!(!bundle.is_forced, "A forced bundle may be on a replica.");
        for write in &bundle.writes {
            let partition = self.partition(write.state.key.place());
            self.change_header(partition, out, |header| header.seen.add(write.abort_marker()));
        }
        self.end_doubt(Some(BundleOutcome::Stored(0)), out);
    }

    /// Saves the force before any replica hears of it, so that no later start aborts the bundle.
    fn force(&mut self, bundle: Arc<Bundle>, out: &mut Out<Self>) {
        self.save(Record::Bundle(bundle.clone()), out);
        let doubt = self.bundles.doubt.as_mut().expect("Only a staged bundle is forced.");
        doubt.bundle = bundle;
        doubt.verdicts.clear();
        self.send_staged(out);
    }

    /// Applies the staged bundle, once its keys are in memory. Each tick tries again.
    fn commit(&mut self, outcome: Option<BundleOutcome>, out: &mut Out<Self>) {
        let Some(Doubt { bundle, verdicts, .. }) = &self.bundles.doubt else { return };
        let bundle = bundle.clone();
        let lacking = verdicts.iter().filter(|(_, verdict)| **verdict != Verdict::Stored);
        let lacking = Vec::from_iter(lacking.map(|(node, _)| *node));
        if bundle.writes.iter().filter(|write| !self.load(&write.state.key)).count() > 0 {
            return;
        }
        if !self.merge_while_room(&bundle, out) {
            return out.send(self.me, BundleMessage::Unfinished.into());
        }
        for node in lacking {
            // Harmless to forget: the other replica never takes its verdict back.
            self.send_bundle(node, forced(&bundle), out);
        }
        self.bundles.write_count += bundle.writes.len() as u64;
        self.bundles.committed = Some(bundle);
        self.end_doubt(outcome, out);
    }

    /// Ends the staged bundle, and continues all that has waited for it.
    fn end_doubt(&mut self, outcome: Option<BundleOutcome>, out: &mut Out<Self>) {
        self.save(Record::BundleEnd, out);
        self.end_call(outcome, out);
        let doubt = self.bundles.doubt.take().expect("Only a staged bundle ends.");
        for (from, message) in doubt.messages {
            if let Some(message) = self.admit(from, message) {
                self.take_message(from, message, out);
            }
        }
        self.resume_loading(out);
    }

    /// Replies to the client of the staged bundle, if that still waits. Without an outcome, its
    /// writes are abandoned.
    fn end_call(&mut self, outcome: Option<BundleOutcome>, out: &mut Out<Self>) {
        let Some(doubt) = &mut self.bundles.doubt else { return };
        let Some(Client { call, requests }) = doubt.client.take() else { return };
        let tag = doubt.bundle.number;
        let later_writes = mem::take(&mut doubt.later_writes);
        match outcome {
            // No later start may force an aborted bundle, whose writes the client sends again. And
            // a read with R = 1 or a backup finds only the writes of a committed one.
            Some(outcome) => self.reply_when_durable(call, Reply::Bundle(outcome), out),
            None => {
                if !self.is(Mutant::NoFences) {
                    requests.iter().for_each(|request| self.fences.add(tag, request));
                }
                reply(call, BundleOutcome::Unknown(requests.len()), out);
            }
        }
        for LaterWrite { call, request, since } in later_writes {
            if self.ticks - since >= SLOW_TICKS {
                // It could overtake the writes of a client that has gone on at another node.
                self.reply(call, Reply::Outcome(Err(Failure::Unavailable)), out);
            } else {
                self.submit(call, request, out);
            }
        }
    }
}

fn forced(bundle: &Bundle) -> Arc<Bundle> {
    Arc::new(Bundle { is_forced: true, ..bundle.clone() })
}
