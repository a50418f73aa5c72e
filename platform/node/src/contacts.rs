//! When a node has heard from each of the others. Failure detection works on the same silences: a
//! follower that hears nothing from its leader begins an election.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use model::NodeId;

use crate::peer_table::PeerTable;

/// The time for which the longest silence is shown; after that, it is forgotten at some point.
const SHOWN: Duration = Duration::from_secs(300);

/// The last messages of all nodes.
#[derive(Debug)]
pub struct Contacts {
    start: Instant,
    nodes: PeerTable<Contact>,
}

/// The contact with a node, with times in milliseconds since the start plus one, or 0.
#[derive(Debug, Default)]
struct Contact {
    last: AtomicU64,
    /// The longest silence before one of the recent messages, and its end.
    longest: (AtomicU64, AtomicU64),
}

/// The silences of a node.
#[derive(Clone, Copy, Debug)]
pub struct Silence {
    /// The time since its last message.
    pub current: Duration,
    /// The longest time between two recent messages.
    pub longest: Duration,
}

impl Default for Contacts {
    fn default() -> Contacts {
        Contacts { start: Instant::now(), nodes: PeerTable::default() }
    }
}

impl Contacts {
    /// Notes a message from a node. Only the event loop calls this.
    pub fn note(&self, node: NodeId, now: Instant) {
        let Some(contact) = self.nodes.get_or_add(node) else { return };
        let now = self.millis(now);
        let before = contact.last.swap(now, Ordering::Relaxed);
        let (longest, ended) = &contact.longest;
        let silence = if before == 0 { 0 } else { now.saturating_sub(before) };
        let is_old = now.saturating_sub(ended.load(Ordering::Relaxed)) > SHOWN.as_millis() as u64;
        if is_old || silence > longest.load(Ordering::Relaxed) {
            longest.store(silence, Ordering::Relaxed);
            ended.store(now, Ordering::Relaxed);
        }
    }

    /// Returns the silences of a node, if it has ever sent a message.
    pub fn silence(&self, node: NodeId) -> Option<Silence> {
        let contact = self.nodes.get(node)?;
        let last = Some(contact.last.load(Ordering::Relaxed)).filter(|last| *last > 0)?;
        let current = Duration::from_millis(self.millis(Instant::now()).saturating_sub(last));
        let longest = Duration::from_millis(contact.longest.0.load(Ordering::Relaxed));
        Some(Silence { current, longest: longest.max(current) })
    }

    /// Forgets all other nodes.
    pub(crate) fn retain(&self, nodes: &[NodeId]) {
        self.nodes.retain(nodes, |Contact { last, longest }| {
            [last, &longest.0, &longest.1].iter().for_each(|it| it.store(0, Ordering::Relaxed));
        });
    }

    fn millis(&self, at: Instant) -> u64 {
        at.saturating_duration_since(self.start).as_millis() as u64 + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_silence_is_forgotten_after_a_while() {
        let contacts = Contacts::default();
        let note =
            |millis| contacts.note(NodeId(1), contacts.start + Duration::from_millis(millis));
        assert!(contacts.silence(NodeId(1)).is_none());
        note(0);
        note(70);
        note(100);
        let longest = || {
            contacts.nodes.get(NodeId(1)).expect("It is known.").longest.0.load(Ordering::Relaxed)
        };
        assert_eq!(longest(), 70);
        let after = 70 + SHOWN.as_millis() as u64;
        (100..after + 40).step_by(20).for_each(note);
        assert_eq!(longest(), 20);
    }
}
