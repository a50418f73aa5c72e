//! Notices a peer that sends but does not receive.
//!
//! Its heartbeats still arrive, so it would remain the coordinator of its keys until TCP gives the
//! connection up. A node therefore tells each peer whose heartbeats it misses, and that peer then
//! counts it as unreachable. Heartbeats go on in any case, so both return once the link works.

use model::{NodeId, Out};
use protocols_detector::Status;

use super::Node;
use super::members::START_TICKS;
use super::message::Message;

/// The ticks for which complaints must go on, and for which the last one counts. Those that have
/// waited out a pause or a partition arrive at once, and so have no effect.
const COMPLAINT_TICKS: u64 = 3;

/// The ticks of the first and of the last in a series of [`Message::Unheard`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Complaints {
    first: u64,
    last: u64,
}

impl Complaints {
    pub fn show_deafness(self) -> bool {
        self.last - self.first >= COMPLAINT_TICKS
    }
}

impl Node {
    /// Complains to the silent peers, and forgets the complaints that have ended.
    pub(super) fn tick_deafness(&mut self, out: &mut Out<Self>) {
        let mut has_ended = false;
        for (node, peer) in &mut self.peers {
            let ended = peer.complaints.take_if(|it| self.ticks > it.last + COMPLAINT_TICKS);
            has_ended |= ended.is_some_and(Complaints::show_deafness);
            let is_silent = self.accrual.status(*node) != Some(Status::Alive);
            let is_connected = self.connected.as_ref().is_none_or(|all| all.contains(node));
            if is_silent && is_connected && self.ticks >= START_TICKS {
                // Harmless to forget: it only makes the other avoid this node for a moment.
                out.send(*node, Message::Unheard);
            }
        }
        if has_ended {
            self.follow_reachability(out);
        }
    }

    pub(super) fn note_complaint(&mut self, from: NodeId, out: &mut Out<Self>) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let first = peer.complaints.map_or(self.ticks, |it| it.first);
        peer.complaints = Some(Complaints { first, last: self.ticks });
        self.follow_reachability(out);
    }
}
