//! What a leader knows about one member, and how much it may send to it.

use super::zxid::Zxid;

/// How far a member has come in the leader's epoch.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) enum Stage {
    /// It has not reported its history.
    #[default]
    Unknown,
    /// It has reported a history that ends at this zxid, and has not acknowledged NewLeader.
    Synchronising(Zxid),
    /// It has the initial history and the epoch, and receives proposals.
    Synchronised,
}

/// A leader's knowledge of a member.
///
/// Invariant: `acknowledged <= sent`, and both are 0 until the member is synchronised.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Progress {
    pub stage: Stage,
    /// The last slot that the member has acknowledged.
    pub acknowledged: u64,
    /// The last slot that was sent to it and does not count as lost.
    pub sent: u64,
    /// The last committed slot that was sent to it since the last heartbeat.
    pub sent_commit: Option<u64>,
    /// The last round of pings that it has replied to.
    pub round: u64,
    /// The number of messages with transactions that have no reply.
    in_flight: u32,
    /// Whether a message was lost. The leader then sends one at a time until the member advances.
    is_recovering: bool,
    /// The number of heartbeats since the member last advanced, while it owes a reply.
    silent_heartbeats: u8,
    /// Whether it lacks heavy transactions, and has not replied since the last ping. That ping may
    /// wait behind the transactions, and a copy of them would only add to the delay.
    pub is_link_busy: bool,
}

impl Progress {
    /// Returns whether the member is synchronised and lacks at most `lag` of the first slots.
    pub fn has_reached(&self, slot: u64, lag: u64) -> bool {
        self.stage == Stage::Synchronised && self.acknowledged.saturating_add(lag) >= slot
    }

    /// Returns the slot after which the messages in flight probably begin.
    pub fn known_slot(&self) -> u64 {
        match self.stage {
            Stage::Synchronising(last) => last.counter,
            Stage::Unknown | Stage::Synchronised => self.acknowledged,
        }
    }

    /// Returns whether the window has room for another message.
    pub fn can_send(&self, max_in_flight: u32) -> bool {
        let is_streaming = self.stage == Stage::Synchronised && !self.is_recovering;
        self.in_flight < if is_streaming { max_in_flight } else { 1 }
    }

    /// Notes a message that needs a reply.
    pub fn note_sent(&mut self) {
        self.in_flight += 1;
    }

    /// Notes that the member is to receive a state, and nothing else until it replies.
    pub fn await_state(&mut self) {
        self.go_back();
        self.note_sent();
    }

    /// Notes the end of the member's history. A repeated report causes no second reply.
    pub fn note_history(&mut self, last: Zxid) {
        let stage = Stage::Synchronising(last);
        if self.stage != Stage::Synchronised && self.stage != stage {
            *self = Progress { stage, round: self.round, ..Progress::default() };
        }
    }

    /// Notes that the member is synchronised and has the slots up to this one.
    pub fn note_ack(&mut self, slot: u64) {
        if self.stage == Stage::Synchronised && slot <= self.acknowledged {
            return;
        }
        (self.stage, self.acknowledged) = (Stage::Synchronised, slot);
        self.sent = self.sent.max(slot);
        self.in_flight = if self.sent == slot { 0 } else { self.in_flight.saturating_sub(1) };
        (self.is_recovering, self.silent_heartbeats) = (false, 0);
    }

    /// Sends everything after this slot again, unless the report of the gap is old or repeated.
    pub fn note_gap(&mut self, slot: u64) {
        if slot == self.acknowledged && slot < self.sent && !self.is_recovering {
            self.go_back();
        }
    }

    /// Counts a heartbeat. After `limit` of them without a reply, the messages in flight count as
    /// lost.
    pub fn note_heartbeat(&mut self, limit: u8, lacks_heavy: bool) {
        self.sent_commit = None; // A Commit has no reply, so it is repeated.
        if self.in_flight == 0 && self.sent == self.acknowledged {
            self.silent_heartbeats = 0;
        } else if lacks_heavy && self.is_link_busy {
            // This heartbeat does not count.
        } else if self.silent_heartbeats < limit {
            self.silent_heartbeats += 1;
        } else {
            self.go_back();
        }
        self.is_link_busy = lacks_heavy;
    }

    fn go_back(&mut self) {
        (self.sent, self.is_recovering) = (self.acknowledged, true);
        (self.in_flight, self.silent_heartbeats) = (0, 0);
    }
}
