//! Keeps a coordinator from executing a write whose client may have gone on elsewhere.
//!
//! A write can wait in a socket during a pause or a partition, while its origin dies. After either,
//! a coordinator drops the writes of an origin until that has answered a new survey. A connection
//! keeps its order, so older writes precede the answer. An origin that still waits retries.

use alloc::vec::Vec;
use core::time::Duration;

use model::{NodeId, Out};

use super::operation::{Operation, Origin};
use super::{Mutant, Node};

/// The deviations by which a step is late after a pause. Others suspect a node after about six.
const PAUSE_JITTERS: u32 = 5;

/// The ticks after which a heartbeat counts as held up by a long message.
const DELAYED_TICKS: u32 = 2;

/// The ticks for which a write may wait behind a long message: half of what its origin waits.
const DOUBT_TICKS: u32 = 25;

impl Node {
    /// Begins a step. After a pause, the node acts as if it had been cut off.
    pub(super) fn begin_step(&mut self, out: &mut Out<Self>) {
        self.saved_bytes = 0;
        let pause = self.settings.tick + PAUSE_JITTERS * self.settings.jitter;
        let has_paused = self.last_step.replace(out.now()).is_some_and(|it| it + pause < out.now());
        if !has_paused || self.peers.is_empty() {
            return;
        }
        self.doubt_writes_of(self.me);
        for node in Vec::from_iter(self.peers.keys().copied()) {
            if self.can_reach(node) {
                self.doubt_writes_of(node);
                self.restart_exchange(node, out);
            }
        }
    }

    /// Postpones the suspicion of a peer whose heartbeats wait behind a long message. A suspicion
    /// would drop the question that this message answers, again and again. The peer's writes wait
    /// there too, so after a while they are as doubtful as those from before a partition.
    pub(super) fn await_long_message(&mut self, from: NodeId, out: &mut Out<Self>) {
        let Some(peer) = self.peers.get_mut(&from).filter(|peer| peer.is_reachable) else { return };
        let silence = peer.clock.map_or(Duration::ZERO, |it| it.age(out.now()));
        if silence > DOUBT_TICKS * self.settings.tick {
            peer.doubted_at = Some(self.last_number);
            self.doubt_writes_of(from);
        }
        if silence > DELAYED_TICKS * self.settings.tick {
            self.with_accrual(out, |accrual, out| accrual.watch(from, out));
        }
    }

    /// Notes the answer to a survey or a pull. All writes from before that question have arrived.
    pub(super) fn note_answer(&mut self, from: NodeId, question: u64) {
        if let Some(peer) = self.peers.get_mut(&from)
            && peer.doubted_at.is_none_or(|number| number < question)
        {
            peer.is_fresh = true;
        }
    }

    /// Notes that an origin may have abandoned the writes that it has sent so far.
    pub(super) fn doubt_writes_of(&mut self, node: NodeId) {
        self.fault_time = self.store.clock();
        self.peers.entry(node).and_modify(|peer| peer.is_fresh = false);
        for operation in self.operations.values_mut() {
            operation.is_in_doubt |= operation.origin.is_some_and(|it| it.node == node);
        }
    }

    /// Returns whether a write that arrives now from an origin is recent.
    pub(super) fn is_fresh(&self, Origin { node, boot, .. }: Origin) -> bool {
        let Some(peer) = self.peers.get(&node) else { return true };
        // A node that still joins gets no surveys.
        let has_answered = peer.is_fresh || !self.exchanges.contains_key(&node);
        (peer.is_reachable && peer.boot == Some(boot) && has_answered) || self.is(Mutant::NoFences)
    }

    /// Returns whether an operation is a write that must no longer be executed.
    pub(super) fn may_be_abandoned(&self, operation: &Operation) -> bool {
        (operation.is_in_doubt || operation.origin.is_some_and(|it| !self.is_fresh(it)))
            && operation.request.action.writes()
            && !self.is(Mutant::NoFences)
    }
}
