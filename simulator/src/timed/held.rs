//! Messages that the network holds back until the cluster has changed.

use model::{NodeId, NodeSet, Random};

use super::network::InFlight;

/// The messages that are held back, and the links on which further ones will be. They arrive after
/// a number of changes, which are restarts of nodes and elections of leaders. A message from an
/// earlier term thus meets a later one, which a random delay rarely achieves.
pub(super) struct HeldMessages {
    holds: Vec<Hold>,
    /// The messages, each with the number of the change after which it arrives.
    messages: Vec<(u64, InFlight)>,
    /// The number of changes so far.
    changes: u64,
    /// The highest epoch that has had a leader.
    led: u64,
    delays: Random,
}

/// A period in which messages on some links are held back.
#[derive(Clone, Copy)]
pub(super) struct Hold {
    pub(super) from: NodeSet,
    pub(super) to: NodeSet,
    /// The time at which the period ends.
    pub(super) end: u64,
    /// The number of changes after which a message arrives.
    pub(super) changes: u32,
    /// Whether the messages also arrive as usual, and only copies are held back.
    pub(super) copies: bool,
}

impl HeldMessages {
    pub(super) fn new(seed: u64) -> HeldMessages {
        HeldMessages {
            holds: Vec::new(),
            messages: Vec::new(),
            changes: 0,
            led: 0,
            delays: Random::child(seed, "held messages"),
        }
    }

    /// Begins to hold back messages. `led` is the current epoch that has a leader.
    pub(super) fn begin(&mut self, hold: Hold, led: u64) {
        self.led = self.led.max(led);
        self.holds.push(hold);
    }

    /// Returns whether changes matter: messages are held back, or soon may be.
    pub(super) fn awaits_changes(&self) -> bool {
        !self.holds.is_empty() || !self.messages.is_empty()
    }

    /// Returns the period that holds back a message on this link, if there is one.
    pub(super) fn find(&mut self, from: NodeId, to: NodeId, now: u64) -> Option<Hold> {
        if self.holds.is_empty() {
            return None;
        }
        self.holds.retain(|hold| hold.end > now);
        self.holds.iter().find(|hold| hold.from.contains(from) && hold.to.contains(to)).copied()
    }

    pub(super) fn keep(&mut self, hold: Hold, message: InFlight) {
        self.messages.push((self.changes + u64::from(hold.changes), message));
    }

    /// Notes that a node leads this epoch. Returns whether its election is a change.
    pub(super) fn note_leader(&mut self, epoch: u64) -> bool {
        let is_new = epoch > self.led;
        self.led = self.led.max(epoch);
        is_new
    }

    /// Notes a change, and returns the messages that now arrive.
    pub(super) fn change(&mut self) -> Vec<InFlight> {
        self.changes += 1;
        let changes = self.changes;
        let due = self.messages.extract_if(.., |(due, _)| *due <= changes);
        due.map(|(_, message)| message).collect()
    }

    /// Ends all periods, and returns all messages.
    pub(super) fn end(&mut self) -> Vec<InFlight> {
        self.holds.clear();
        self.messages.drain(..).map(|(_, message)| message).collect()
    }

    /// Returns random bits for the delay of a message that is no longer held back.
    pub(super) fn delay_bits(&mut self) -> u64 {
        self.delays.bits()
    }
}
