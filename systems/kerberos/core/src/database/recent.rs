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
//! From format 4 on, such a cache also keeps a cutoff for each clock.

pub use gss::ticket::MAX_SKEW;
use model::Named;
use serde::{Deserialize, Serialize};
use storage::tree::Position;

use super::cutoffs::Cutoffs;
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
    pub(super) cutoffs: Cutoffs,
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

    /// Screens a proof for nodes whose clocks may differ. It keeps cutoffs if it gets the time of
    /// the log, which is so from format 4 on.
    pub(super) fn screen_shared(
        &mut self,
        proof: &Proof,
        capacity: u64,
        log_time: Option<u64>,
    ) -> Option<(Outcome, i64)> {
        if let Some(known) = self.look_up(proof) {
            return Some(known);
        }
        let now = i64::from(proof.now);
        if log_time.is_some_and(|it| self.cutoffs.covers(proof.time, proof.now, it)) {
            return Some((Outcome::Skew, now));
        }
        let mut evicted = None;
        if self.count >= capacity {
            evicted = self.forget_one(now - MIN_MEMORY);
        }
        if self.count >= capacity {
            evicted = self.forget_one_from_future(proof.now);
        }
        if let (Some(time), Some(log_time)) = (evicted, log_time) {
            self.cutoffs.add(time, log_time);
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

    /// Forgets a proof that no clock near this one has accepted, and returns its time. A clock that
    /// was a year fast could otherwise keep the cache full for a year.
    fn forget_one_from_future(&mut self, now: u32) -> Option<u32> {
        let future = now.saturating_add(2 * MAX_SKEW as u32).to_be_bytes();
        self.forget_first(Position { name: &future, revision: 0 }, i64::MAX)
    }

    /// Forgets the oldest proof if it is from before a time, and returns its time.
    fn forget_one(&mut self, before: i64) -> Option<u32> {
        self.floor = self.forget_first(Position::FIRST, before)?;
        Some(self.floor)
    }

    fn forget_first(&mut self, from: Position<'_>, before: i64) -> Option<u32> {
        let name = *self.table.from(from).next()?.name.first_chunk::<12>()?;
        let time = u32::from_be_bytes([name[0], name[1], name[2], name[3]]);
        if i64::from(time) >= before {
            return None;
        }
        self.table.remove(Position { name: &name, revision: 0 });
        self.count -= 1;
        Some(time)
    }
}

#[cfg(test)]
mod tests {
    use model::Random;

    use super::*;

    const CAPACITY: u64 = 20;

    fn admit(recent: &mut Recent, time: u32) -> Option<Outcome> {
        offer(recent, Proof { time, id: [0; 8], request: [0; 12], now: time }, Some(0))
    }

    fn offer(recent: &mut Recent, proof: Proof, log_time: Option<u64>) -> Option<Outcome> {
        let screened = recent.screen_shared(&proof, CAPACITY, log_time);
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

    /// Returns whether the first of some proofs is accepted again after the others. Each has the
    /// time of its node.
    fn accepts_replay(times: &[u32], log_time: Option<u64>) -> bool {
        let recent = &mut Recent::default();
        let proof = |time| Proof { time, id: [0; 8], request: [0; 12], now: time };
        for &time in times {
            assert_eq!(offer(recent, proof(time), log_time), None);
        }
        offer(recent, Proof { request: [1; 12], ..proof(times[0]) }, log_time).is_none()
    }

    #[test]
    fn a_fast_clock_refuses_the_proof_that_another_has_evicted() {
        let times = Vec::from_iter((1600..1620).chain([1000]));
        assert!(!accepts_replay(&times, Some(0)));
        assert!(accepts_replay(&times, None), "A log of format 3 replays as it has run.");
    }

    #[test]
    fn a_slow_clock_brings_back_no_proof_of_the_others() {
        let times = Vec::from_iter((9000..9021).chain([1000, 1020]));
        assert!(!accepts_replay(&times, Some(0)));
        assert!(accepts_replay(&times, None), "A log of format 3 replays as it has run.");
    }

    #[test]
    fn a_clock_that_was_fast_stops_no_login_when_its_time_comes() {
        let recent = &mut Recent::default();
        for time in (9_000_000..9_000_020).chain(1000..1020) {
            assert_eq!(admit(recent, time), None);
        }
        let proof = Proof { time: 9_000_000, id: [1; 8], request: [0; 12], now: 9_000_000 };
        assert_eq!(offer(recent, proof, Some(3_600_000)), None);
    }

    #[test]
    fn no_node_accepts_a_proof_twice_whatever_the_other_clocks_show() {
        const OFFSETS: [u32; 4] = [100_000, 0, 200_000, 900_000];
        for seed in 0..200 {
            let (mut random, mut recent) = (Random::new(seed), Recent::default());
            let (mut seconds, mut accepted) = (0, Vec::new());
            let pace = 2 << random.below(6);
            for number in 0..400_u64 {
                seconds += random.below(pace) as u32;
                let offset = OFFSETS[random.below(2 + seed % 3) as usize];
                let (now, log_time) = (1000 + offset + seconds, Some(1000 * u64::from(seconds)));
                let time = now + random.below(21) as u32 - 10;
                let proof = Proof { time, id: number.to_be_bytes(), request: [0; 12], now };
                if offer(&mut recent, proof, log_time).is_none() {
                    accepted.push((offset, proof));
                }
                let (offset, old) = accepted[random.below(accepted.len() as u64) as usize];
                let replay = Proof { request: [1; 12], now: 1000 + offset + seconds, ..old };
                assert!(offer(&mut recent, replay, log_time).is_some(), "seed {seed}: {replay:?}");
            }
        }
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
