//! Keeps the requests of healthy nodes away from a slow disk.
//!
//! A coordinator syncs each write before it sends it, so a node with a slow disk *steps back*: it
//! comes last among the primaries of its keys. It still stores every write, and still coordinates
//! if no other primary can be reached.
//!
//! It first *yields*: as before a stop, the origins park their requests for its keys, and release
//! it once they have the results of their writes. Otherwise the next coordinator would miss the
//! writes that wait for the slow disk, and two clients could get the same lock.
//!
//! It takes its keys back without that, as a node does after a restart.

use alloc::collections::BTreeSet;

use model::{NodeId, Out};
use serde::{Deserialize, Serialize};

use super::Node;
use super::message::Message;
use crate::key::Partition;

/// The ticks for which an announcement counts. Each tick repeats it.
const ANNOUNCEMENT_TICKS: u64 = 10;

/// The ticks after which a node steps back without all releases: several slow syncs.
const YIELD_TICKS: u64 = 20;

/// Whether a node coordinates the keys for which it is the first primary.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Stance {
    /// It coordinates them.
    Coordinates,
    /// It finishes their writes, and new requests wait.
    Yields,
    /// Another primary coordinates them.
    StepsBack,
}

/// How far a node has come in stepping back.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) enum Pace {
    /// Its disk is not slow.
    #[default]
    Usual,
    Yielding {
        deadline: u64,
        released_by: BTreeSet<NodeId>,
    },
    SteppedBack,
}

/// The stance of a peer, and the tick at which it expires.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Announcement {
    stance: Stance,
    expires_at: u64,
}

impl Node {
    pub(super) fn set_slow_disk(&mut self, is_slow: bool, out: &mut Out<Self>) {
        self.is_disk_slow = is_slow;
        self.review_pace(out);
    }

    /// Begins to step back, or returns. A disk that takes no data file is as bad as a slow one.
    fn review_pace(&mut self, out: &mut Out<Self>) {
        match (self.is_disk_slow || self.engine.is_stuck(), &self.pace) {
            (true, Pace::Usual) => {
                let deadline = self.ticks + YIELD_TICKS;
                self.set_pace(Pace::Yielding { deadline, released_by: BTreeSet::new() }, out);
            }
            (true, _) | (false, Pace::Usual) => {}
            (false, _) => self.set_pace(Pace::Usual, out),
        }
    }

    /// Steps back once all reachable peers have released this node.
    pub(super) fn advance_pace(&mut self, out: &mut Out<Self>) {
        let Pace::Yielding { deadline, released_by } = &self.pace else { return };
        let is_released =
            self.peers.keys().all(|node| released_by.contains(node) || !self.can_reach(*node));
        if self.ticks >= *deadline || (is_released && !self.awaits_write(|node| node == self.me)) {
            self.set_pace(Pace::SteppedBack, out);
        }
    }

    pub(super) fn tick_pace(&mut self, out: &mut Out<Self>) {
        self.review_pace(out);
        // The announcement of a peer may have expired with this tick.
        self.resume_parked(out);
        if self.pace != Pace::Usual {
            self.announce_stance(out);
        }
    }

    pub(super) fn note_stance(&mut self, from: NodeId, stance: Stance, out: &mut Out<Self>) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let expires_at = self.ticks + ANNOUNCEMENT_TICKS;
        peer.announcement = Some(Announcement { stance, expires_at });
        self.stops.set_asker(from, stance == Stance::Yields || peer.is_stopping());
        if stance == Stance::Coordinates {
            // A node of release 5 yields only after this. Harmless to forget: it asks again.
            out.send(from, Message::Understood);
        }
        self.resume_parked(out);
    }

    /// Iterates over the preference list of a partition, with slow primaries after the others.
    pub(super) fn preference(&self, partition: Partition) -> impl Iterator<Item = NodeId> {
        let primaries = self.ring.primaries(partition);
        let with_pace = move |is_slow: bool| {
            let steps_back = move |node| self.stance(node) == Stance::StepsBack;
            primaries.iter().filter(move |node| steps_back(**node) == is_slow)
        };
        let fallbacks = &self.ring.preference(partition)[primaries.len()..];
        with_pace(false).chain(with_pace(true)).chain(fallbacks).copied()
    }

    /// Returns the first primary of that list which can be reached.
    pub(super) fn coordinating_primary(&self, partition: Partition) -> Option<NodeId> {
        self.preference(partition).take(self.ring.replicas()).find(|node| self.can_reach(*node))
    }

    pub(super) fn stance(&self, node: NodeId) -> Stance {
        if node == self.me {
            return match self.pace {
                Pace::Usual => Stance::Coordinates,
                Pace::Yielding { .. } => Stance::Yields,
                Pace::SteppedBack => Stance::StepsBack,
            };
        }
        match self.peers.get(&node).and_then(|peer| peer.announcement) {
            Some(Announcement { stance, expires_at }) if self.ticks < expires_at => stance,
            _ => Stance::Coordinates,
        }
    }

    fn set_pace(&mut self, pace: Pace, out: &mut Out<Self>) {
        self.pace = pace;
        self.announce_stance(out);
        self.resume_parked(out);
    }

    fn announce_stance(&self, out: &mut Out<Self>) {
        for node in self.peers.keys().copied().filter(|node| self.can_reach(*node)) {
            // Harmless to forget: the announcement expires.
            out.send(node, Message::Stance(self.stance(self.me)));
        }
    }
}

impl Pace {
    pub fn note_release(&mut self, from: NodeId) {
        if let Pace::Yielding { released_by, .. } = self {
            released_by.insert(from);
        }
    }
}
