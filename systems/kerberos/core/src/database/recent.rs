//! The replay cache: the timestamps and authenticators that have been used.
//!
//! A proof in the same request again is a retransmission, and gets the first outcome. In another
//! request it is a replay (RFC 4120, 3.1.2). Old proofs are forgotten, and the time of the last
//! forgotten one is a floor below which none is accepted. So neither a slow clock nor a late
//! command brings one back.
//!
//! One node cannot tell that a proof is too old for the others, because its own clock may be fast.
//! A cache that nodes share therefore forgets nothing until it is full. The clients of a node
//! that is nine minutes ahead need 1,850 logins a second to fill it with proofs of the future.

pub use gss::ticket::MAX_SKEW;
use model::Named;
use serde::{Deserialize, Serialize};
use storage::tree::Position;

use super::{Outcome, Table, get, put};
use crate::crypto::digest;
use crate::messages::{Encrypted, Time};

/// The number of proofs that are remembered: 3,300 a second for all of [`MAX_SKEW`], in 45 MB.
/// At a higher rate they are forgotten earlier, and a client's clock may be less slow.
pub const MAX_PROOFS: u64 = 1_000_000;

/// The seconds for which a proof is remembered in any case. That allows 100,000 a second.
const MIN_MEMORY: i64 = 10;

/// An encrypted timestamp or authenticator that a node has verified.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Proof {
    /// The time in it, in seconds since 1970.
    pub time: u32,
    /// A digest of its ciphertext, which begins with a random block.
    pub id: [u8; 8],
    /// A digest of the whole request.
    pub request: [u8; 12],
    /// The node's time.
    pub now: u32,
}

/// The proofs by time and id, each with its request, its arrival and its outcome.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Recent {
    pub(super) table: Table,
    pub(super) count: u64,
    pub(super) floor: u32,
}

impl Proof {
    /// Returns the proof in a request with this digest.
    pub fn new(encrypted: &Encrypted, time: Time, request: &[u8; 32], now: i64) -> Proof {
        let clamp = |time: i64| time.clamp(0, u32::MAX.into()) as u32;
        let request = core::array::from_fn(|index| request[index]);
        Proof { time: clamp(time.0), id: digest(&encrypted.cipher), request, now: clamp(now) }
    }

    fn name(&self) -> [u8; 12] {
        let time = self.time.to_be_bytes();
        core::array::from_fn(|index| if index < 4 { time[index] } else { self.id[index - 4] })
    }
}

impl Recent {
    /// Returns the outcome of a request that must not be executed, with the time of its first
    /// arrival. A request that gets `None` is executed, and then passed to [`Recent::remember`].
    /// All proofs must have been verified under one clock.
    pub fn screen(&mut self, proof: &Proof) -> Option<(Outcome, i64)> {
        if let Some(known) = self.look_up(proof) {
            return Some(known);
        }
        let now = i64::from(proof.now);
        // Each new proof removes up to two old ones, so the cache shrinks after a burst.
        self.forget_one(now - MAX_SKEW);
        self.forget_one(now - if self.count < MAX_PROOFS { MAX_SKEW } else { MIN_MEMORY });
        (self.count >= MAX_PROOFS).then_some((Outcome::Busy, now))
    }

    /// Screens a proof for nodes whose clocks may differ.
    pub(super) fn screen_shared(&mut self, proof: &Proof, capacity: u64) -> Option<(Outcome, i64)> {
        if let Some(known) = self.look_up(proof) {
            return Some(known);
        }
        let now = i64::from(proof.now);
        if self.count >= capacity {
            self.forget_one(now - MIN_MEMORY);
        }
        if self.count >= capacity {
            self.forget_one_from_future(proof.now);
        }
        (self.count >= capacity).then_some((Outcome::Busy, now))
    }

    fn look_up(&self, proof: &Proof) -> Option<(Outcome, i64)> {
        let now = i64::from(proof.now);
        if (i64::from(proof.time) - now).abs() > MAX_SKEW {
            return Some((Outcome::Skew, now));
        }
        if let Some(seen) = get(&self.table, &proof.name()) {
            return Some(match seen.strip_prefix(&proof.request) {
                Some(&[a, b, c, d, outcome]) => {
                    (Outcome::ALL[usize::from(outcome)], u32::from_be_bytes([a, b, c, d]).into())
                }
                _ => (Outcome::Replay, now),
            });
        }
        // A floor far in the future comes from a clock that was wrong, and would refuse everybody.
        if proof.time <= self.floor && i64::from(self.floor) <= now + MAX_SKEW {
            return Some((Outcome::Skew, now));
        }
        None
    }

    /// Notes the outcome of a request.
    pub fn remember(&mut self, proof: &Proof, outcome: Outcome) {
        let value = [&proof.request[..], &proof.now.to_be_bytes(), &[outcome as u8]].concat();
        self.count += u64::from(put(&mut self.table, &proof.name(), &value));
    }

    /// Forgets a proof that no clock near this one has accepted. A clock that was a year fast could
    /// otherwise keep the cache full for a year.
    fn forget_one_from_future(&mut self, now: u32) {
        let future = now.saturating_add(2 * MAX_SKEW as u32).to_be_bytes();
        let found = self.table.from(Position { name: &future, revision: 0 }).next();
        if let Some(&name) = found.and_then(|it| it.name.first_chunk::<12>()) {
            self.table.remove(Position { name: &name, revision: 0 });
            self.count -= 1;
        }
    }

    /// Forgets the oldest proof if it is from before a time.
    fn forget_one(&mut self, before: i64) {
        let oldest = self.table.from(Position::FIRST).next();
        let Some(&name) = oldest.and_then(|it| it.name.first_chunk::<12>()) else { return };
        let time = u32::from_be_bytes([name[0], name[1], name[2], name[3]]);
        if i64::from(time) < before {
            self.table.remove(Position { name: &name, revision: 0 });
            (self.floor, self.count) = (time, self.count - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CAPACITY: u64 = 20;

    fn admit(recent: &mut Recent, time: u32) -> Option<Outcome> {
        let proof = Proof { time, id: [0; 8], request: [0; 12], now: time };
        let screened = recent.screen_shared(&proof, CAPACITY);
        if screened.is_none() {
            recent.remember(&proof, Outcome::Done);
        }
        screened.map(|(outcome, _)| outcome)
    }

    #[test]
    fn a_full_cache_serves_two_clocks_and_refuses_what_it_has_forgotten() {
        let recent = &mut Recent::default();
        for time in (1000..9000).step_by(60) {
            assert_eq!([time + 541, time].map(|it| admit(recent, it)), [None; 2]);
        }
        assert_eq!(recent.count, CAPACITY);
        let forgotten = recent.floor;
        assert_eq!(admit(recent, forgotten), Some(Outcome::Skew));
    }

    #[test]
    fn a_cache_that_is_full_of_the_future_makes_room() {
        let recent = &mut Recent::default();
        for time in (9_000_000..9_000_100).chain(1000..1100) {
            assert_eq!(admit(recent, time), None);
        }
        assert_eq!(recent.count, CAPACITY);
    }
}
