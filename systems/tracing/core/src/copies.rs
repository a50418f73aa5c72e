//! Chooses the peer that keeps the second copy of an export.
//!
//! Peers take turns, so that their disks fill alike. An export that no peer takes is acknowledged
//! with one copy: an SDK drops what stays refused, and would leave none.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

/// The time for which a peer that has failed gets no copy, so that few exports wait for it.
const REST: Duration = Duration::from_secs(5);

/// What a collector knows about the peers that could take its copies. All times are those of one
/// monotonic clock.
#[derive(Debug, Default)]
pub struct Rota {
    /// The number of exports so far.
    turn: usize,
    /// The time of the last failure of each peer, unless it has taken a copy since.
    failures: BTreeMap<String, Duration>,
}

impl Rota {
    /// Returns the places in `peers` of those that the next export tries, until one takes it.
    ///
    /// Example: among `a`, `b` and `c`, successive exports try `a b c`, `b c a` and `c a b`. For
    /// five seconds after `b` has failed, they try `a c` and `c a`.
    pub fn next(&mut self, peers: &[String], now: Duration) -> Vec<usize> {
        let is_resting = |peer| self.failures.get(peer).is_some_and(|at| now < *at + REST);
        let mut order = Vec::from_iter((0..peers.len()).filter(|it| !is_resting(&peers[*it])));
        let first = self.turn.checked_rem(order.len()).unwrap_or_default();
        order.rotate_left(first);
        self.turn = self.turn.wrapping_add(1);
        order
    }

    /// Notes that a peer has not taken a copy. Returns whether it has worked until now.
    pub fn note_failure(&mut self, peer: &str, now: Duration) -> bool {
        self.failures.insert(peer.into(), now).is_none()
    }

    /// Notes that a peer has taken a copy.
    pub fn note_success(&mut self, peer: &str) {
        self.failures.remove(peer);
    }
}
